/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/slurm/directives.h"

#include <strings.h>

#include "base/check.h"
#include "base/nearest.h"

#define MARK     "#SBATCH"
#define MARK_LEN (sizeof MARK - 1)
#define BLANKS   " \t\r\f\v"

/* Those behind SBATCH_OPTIONS have no meaning here. They are listed for their letters, or to say what to do.
 * One before it with an advice is heard only in part. */
static const struct row {
    const char *name;
    char letter;
    bool alone; /* the next word is not its value */
    const char *advice;
} rows[] = {
    [SBATCH_ACCOUNT] = {"--account", 'A', .advice = "use --role to select the role to allocate resources from"},
    [SBATCH_ARRAY] = {"--array", .letter = 'a'},
    [SBATCH_CHDIR] = {"--chdir", .letter = 'D'},
    [SBATCH_CPUS_PER_GPU] = {.name = "--cpus-per-gpu"},
    [SBATCH_CPUS_PER_TASK] = {"--cpus-per-task", .letter = 'c'},
    [SBATCH_DEPENDENCY] = {"--dependency", .letter = 'd'},
    [SBATCH_ERROR] = {"--error", .letter = 'e'},
    [SBATCH_EXCLUDE] = {"--exclude", .letter = 'x'},
    [SBATCH_EXPORT] = {.name = "--export"},
    [SBATCH_GPUS] = {"--gpus", .letter = 'G'},
    [SBATCH_GPUS_PER_NODE] = {.name = "--gpus-per-node"},
    [SBATCH_GPUS_PER_TASK] = {.name = "--gpus-per-task"},
    [SBATCH_GRES] = {.name = "--gres"},
    [SBATCH_HOLD] = {"--hold", 'H', .alone = true},
    [SBATCH_INPUT] = {"--input", .letter = 'i'},
    [SBATCH_JOB_NAME] = {"--job-name", .letter = 'J'},
    [SBATCH_MEM] = {.name = "--mem"},
    [SBATCH_MEM_PER_CPU] = {.name = "--mem-per-cpu"},
    [SBATCH_MEM_PER_GPU] = {.name = "--mem-per-gpu"},
    [SBATCH_NICE] = {"--nice", .alone = true},
    [SBATCH_NODELIST] = {"--nodelist", .letter = 'w'},
    [SBATCH_NODES] = {"--nodes", .letter = 'N'},
    [SBATCH_NO_REQUEUE] = {"--no-requeue", .alone = true},
    [SBATCH_NTASKS] = {"--ntasks", .letter = 'n'},
    [SBATCH_NTASKS_PER_NODE] = {.name = "--ntasks-per-node"},
    [SBATCH_OPEN_MODE] = {.name = "--open-mode"},
    [SBATCH_OUTPUT] = {"--output", .letter = 'o'},
    [SBATCH_PARSABLE] = {"--parsable", .alone = true},
    [SBATCH_PARTITION] = {"--partition", 'p', .advice = "use --constraint to select machines"},
    [SBATCH_QOS] = {"--qos", 'q', .advice = "use --priority to order batches within a role"},
    [SBATCH_REQUEUE] = {"--requeue", .alone = true},
    [SBATCH_SIGNAL] = {.name = "--signal"},
    [SBATCH_TIME] = {"--time", .letter = 't'},
    [SBATCH_WAIT] = {"--wait", 'W', .alone = true},
    {"--begin", 'b', .advice = "the job starts as soon as resources are available unless you pass --hold"},
    {"--constraint", 'C', .advice = "use Conclave's --constraint flag to select machines by attribute"},
    {"--container", .advice = "use --image to run the job in a container"},
    {"--container-image", .advice = "use --image to run the job in a container"},
    {"--exclusive", .alone = true, .advice = "use --cpus to request all CPUs of a machine"},
    {"--licenses", 'L', .advice = "use --resources to request custom agent resources"},
    {"--mail-type", .advice = "Conclave does not send job emails"},
    {"--mail-user", .advice = "Conclave does not send job emails"},
};
#define ROW_COUNT (sizeof rows / sizeof *rows)

struct reader {
    char *at; /* the rest of the line */
    unsigned line;
    bool open_quote;
    struct directive *found;
    struct buf *notes;
};

/* Cuts the next word out of the line, in place. Returns NULL at the end of the line, and at a comment. */
static char *word_next(struct reader *r) {
    char *word = r->at + strspn(r->at, BLANKS), *from = word, *to = word, quote = 0;
    if (!*word || *word == '#') return NULL;
    for (; *from && (quote || !strchr(BLANKS "#", *from)); from++) {
        if (*from == '\\' && from[1])
            *to++ = *++from;
        else if (quote && *from == quote)
            quote = 0;
        else if (!quote && (*from == '"' || *from == '\''))
            quote = *from;
        else
            *to++ = *from;
    }
    r->open_quote |= quote != 0;
    r->at = *from && *from != '#' ? from + 1 : to;
    *to = '\0';
    return word;
}

static bool is_word(const char *text, size_t len, const char *word) {
    return strlen(word) == len && memcmp(text, word, len) == 0;
}

/* A name may be shortened while only one begins so. Old scripts have three former names. */
static const struct row *row_by_name(const char *name, size_t len) {
    const struct row *begun = NULL;
    unsigned count = 0;
    if (is_word(name, len, "--workdir")) return &rows[SBATCH_CHDIR];
    if (is_word(name, len, "--tasks")) return &rows[SBATCH_NTASKS];
    if (is_word(name, len, "--tasks-per-node")) return &rows[SBATCH_NTASKS_PER_NODE];
    for (const struct row *row = rows; row < rows + ROW_COUNT; row++) {
        if (strncmp(row->name, name, len) != 0) continue;
        if (!row->name[len]) return row;
        begun = row;
        count++;
    }
    return count == 1 ? begun : NULL;
}

static const struct row *row_by_letter(char letter) {
    for (const struct row *row = rows; row < rows + ROW_COUNT; row++)
        if (row->letter == letter) return row;
    return NULL;
}

static void unknown_note(const struct reader *r, const char *word, size_t len) {
    const char *meant = NULL;
    for (size_t i = 0; len > 2 && i < SBATCH_OPTIONS; i++)
        if (nearest_distance(word, len, rows[i].name, strlen(rows[i].name)) == 1) meant = rows[i].name;
    (void)buf_printf(r->notes, "%u: ignoring unsupported option %.*s", r->line, (int)len, word);
    if (meant) (void)buf_printf(r->notes, "; did you mean %s?", meant);
    (void)buf_append_byte(r->notes, '\n');
}

static int option_read(struct reader *r, const char *word, struct err *err) {
    if (strcasecmp(word, "hetjob") == 0 || strcasecmp(word, "packjob") == 0)
        return err_set(err, ERR_INVALID,
                       "%u: heterogeneous jobs are not supported: submit each component as a separate batch", r->line);
    if (word[0] != '-' || !word[1])
        return err_set(err, ERR_INVALID, "%u: invalid option '%.60s': use --NAME=VALUE, and start comments with #",
                       r->line, word);
    bool is_long = word[1] == '-';
    size_t len = is_long ? strcspn(word, "=") : 2;
    const struct row *row = is_long ? row_by_name(word, len) : row_by_letter(word[1]);
    const char *value = word[len] ? word + len + is_long : NULL;
    if (!value && (row ? !row->alone : r->at[strspn(r->at, BLANKS)] != '-')) value = word_next(r);
    if (!row)
        unknown_note(r, word, len);
    else if (row->advice)
        (void)buf_printf(r->notes, "%u: ignoring unsupported option %s; %s\n", r->line, row->name, row->advice);
    else if (!row->alone && (!value || !*value))
        return err_set(err, ERR_INVALID, "%u: %s requires a value", r->line, row->name);
    if (row == &rows[SBATCH_REQUEUE]) r->found[SBATCH_NO_REQUEUE].value = NULL; /* The later option wins. */
    if (row && row < rows + SBATCH_OPTIONS)
        r->found[row - rows] = (struct directive){row->name, value ? value : "", r->line};
    return 0;
}

static int line_read(struct reader *r, struct err *err) {
    for (const char *word; (word = word_next(r));)
        if (option_read(r, word, err)) return ERR_INVALID;
    return r->open_quote ? err_set(err, ERR_INVALID, "%u: unterminated quote", r->line) : 0;
}

/* Whether the line has options behind a mark with a typo. "##SBATCH" and "# SBATCH" are turned off on purpose. */
static bool is_mistyped(const char *line) {
    size_t len = strcspn(line, BLANKS);
    if (*line != '#' || line[len + strspn(line + len, BLANKS)] != '-' || memmem(line, len, MARK + 1, MARK_LEN - 1))
        return false;
    return nearest_distance(line, len, MARK, MARK_LEN) == 1 || (len == MARK_LEN && !strncasecmp(line, MARK, len));
}

bool directives_present(const char *text, size_t len) {
    return len >= MARK_LEN && (memcmp(text, MARK, MARK_LEN) == 0 || memmem(text, len, "\n" MARK, MARK_LEN + 1));
}

int directives_read(const char *text, struct arena *arena, struct directive ret[SBATCH_OPTIONS], struct buf *notes,
                    struct err *err) {
    struct reader r = {.found = ret, .notes = notes};
    char *rest = arena_strndup(arena, text, strlen(text));
    bool in_head = true;
    CHECK(rest);
    memset(ret, 0, SBATCH_OPTIONS * sizeof *ret);
    for (char *line; (line = strsep(&rest, "\n"));) {
        const char *first = line + strspn(line, BLANKS);
        r.line++;
        if (*first && *first != '#') in_head = false;
        if (in_head && is_mistyped(first))
            (void)buf_printf(notes, "%u: this line is a comment; did you mean " MARK "?\n", r.line);
        if (strncmp(first, MARK, MARK_LEN) != 0) continue;
        r.at = line + MARK_LEN;
        if (!in_head || first != line)
            (void)buf_printf(notes, "%u: this line is ignored, as in Slurm, because it %s\n", r.line,
                             in_head ? "is indented" : "follows a command");
        else if (line_read(&r, err))
            return ERR_INVALID;
    }
    return 0;
}
