/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/slurm/calls.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/array.h"
#include "base/number.h"
#include "cli/slurm/srun_options.h"

#define BLANKS       " \t\r"
#define OPERATORS    "\n;&|()`"
#define NAME_LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_"
#define WORD_BYTES   64         /* No name is longer. */
#define UNKNOWN      UINT32_MAX /* a count that a variable gives */

struct scan {
    const char *text, *at;
    unsigned line;
    char word[WORD_BYTES];
    struct slurm_spread job;
    bool has_srun, has_mpiexec, ranks_noted, noted[SRUN_OPTIONS_MAX];
    struct buf *named, *notes;
};

/* `list` has a blank before and behind each word. */
static bool is_among(const char *word, const char *list) {
    size_t len = strlen(word);
    for (const char *at = list; len && (at = strstr(at + 1, word));)
        if (at[-1] == ' ' && at[len] == ' ') return true;
    return false;
}

static void blanks_skip(struct scan *s) {
    for (s->at += strspn(s->at, BLANKS); strncmp(s->at, "\\\n", 2) == 0; s->at += 2 + strspn(s->at + 2, BLANKS))
        s->line++;
    if (*s->at == '#') s->at += strcspn(s->at, "\n");
}

/* Reads the next word of this command, without its quotes. Unless `whole`, blanks end a word within quotes too, which
 * finds the commands in `sh -c "..."` and in variables. */
static bool word_next(struct scan *s, bool whole) {
    size_t len = 0;
    unsigned depth = 0; /* within $( ) */
    char quote = 0;
    blanks_skip(s);
    const char *begin = s->at;
    for (; *s->at && *s->at != '\n' && strncmp(s->at, "\\\n", 2) != 0; s->at++) {
        const char c = *s->at;
        if (whole && c == '(' && (depth || (s->at > begin && s->at[-1] == '$')))
            depth++;
        else if (depth && c == ')')
            depth--;
        else if (!depth && !(quote && whole) && strchr(BLANKS OPERATORS, c))
            break;
        if (quote ? c == quote : c == '"' || c == '\'')
            quote = quote ? 0 : c;
        else if (len < WORD_BYTES - 1)
            s->word[len++] = c;
    }
    s->word[len] = '\0';
    return s->at > begin;
}

static void ranks_note(const struct scan *s, unsigned line) {
    (void)buf_printf(
        s->notes,
        "%u: srun does not set up MPI, so each process would run on its own as rank 0 of 1; use mpiexec instead%s\n",
        line, s->job.kind == SPREAD_MULTI_NODE ? "" : " (mpiexec -launcher fork for MPICH)");
}

/* ---- srun ---- */

struct step {
    uint64_t tasks, nodes, each; /* 0: not given */
};

static bool mentions_own_host(const char *text, size_t len) {
    static const char *const forms[] = {"$(hostname", "`hostname", "uname -n", "HOSTNAME", "SLURMD_NODENAME"};
    for (size_t i = 0; i < ARRAY_SIZE(forms); i++)
        if (memmem(text, len, forms[i], strlen(forms[i]))) return true;
    return false;
}

/* Whether the value, or a variable that it begins with, is the name of the host that evaluates it. Each member of a
 * gang would then take itself for the named one, although the script means the first. */
static bool is_own_host(const struct scan *s, const char *value) {
    char assignment[WORD_BYTES + 1];
    if (mentions_own_host(value, strlen(value))) return true;
    if (*value != '$') return false;
    value += strspn(value, "${");
    (void)snprintf(assignment, sizeof assignment, "%.*s=", (int)strspn(value, NAME_LETTERS), value);
    for (const char *at = s->text; *assignment != '=' && (at = strstr(at, assignment)); at += strcspn(at, "\n"))
        if ((at == s->text || !strchr(NAME_LETTERS, at[-1])) && mentions_own_host(at, strcspn(at, "\n"))) return true;
    return false;
}

static void option_note(struct scan *s, unsigned line, const struct srun_option *option, const char *value) {
    if (option->fate == SRUN_HONOURED || s->noted[option - srun_options]) return;
    if (s->job.kind == SPREAD_MULTI_NODE && srun_option_places_tasks(option)) return;
    if (s->job.kind == SPREAD_GANG && option->letter == 'w' && !(value && is_own_host(s, value))) return;
    s->noted[option - srun_options] = true;
    if (option->fate == SRUN_LEFT_OUT) (void)buf_printf(s->named, ",%s", option->name + 2);
    (void)buf_printf(s->notes, "%u: srun option %s is not supported, %s\n", line, option->name,
                     option->fate == SRUN_LEFT_OUT ? "so it is ignored" : "so this step and its job will fail");
}

/* `value` is what the option's own word has of it, or NULL. */
static void option_take(struct scan *s, const struct srun_option *option, const char *value, struct step *step) {
    const unsigned line = s->line;
    if (!value && option->value == SRUN_VALUE && word_next(s, true)) value = s->word;
    option_note(s, line, option, value);
    uint64_t count = UNKNOWN;
    if (value) (void)number_parse(value, strlen(value), UNKNOWN, &count);
    if (option->letter == 'n') step->tasks = count;
    if (option->letter == 'N') step->nodes = count;
    if (strstr(option->name, "tasks-per-node")) step->each = count;
}

/* Returns false if srun has no such option. */
static bool options_take(struct scan *s, struct step *step) {
    if (s->word[1] == '-') {
        const char *name = s->word, *end = name + strcspn(name, "=");
        const struct srun_option *option = srun_option_by_name(name, (size_t)(end - name));
        if (option) option_take(s, option, *end ? end + 1 : NULL, step);
        return option;
    }
    for (const char *at = s->word + 1; *at; at++) {
        const struct srun_option *option = srun_option_by_letter(*at);
        if (!option) return false;
        option_take(s, option, at[1] ? at + 1 : NULL, step);
        if (option->value != SRUN_NO_VALUE) break;
    }
    return true;
}

static void srun_read(struct scan *s) {
    const unsigned line = s->line;
    struct step step = {.nodes = s->job.nodes};
    s->has_srun = true;
    while (word_next(s, true) && s->word[0] == '-' && strcmp(s->word, "--") != 0) {
        if (options_take(s, &step)) continue;
        (void)buf_printf(s->notes, "%u: unrecognized srun option %.*s, so this step and its job will fail\n", s->line,
                         (int)strcspn(s->word, "="), s->word);
        break;
    }
    const uint64_t spread = step.nodes * (step.each ? step.each : 1);
    if (!step.tasks && s->job.counted && step.each && spread < UNKNOWN && spread != s->job.tasks)
        (void)buf_printf(s->notes,
                         "%u: the job's task count (%" PRIu64
                         ") overrides srun --ntasks-per-node, as in Slurm 22.05; use -n to set a different count\n",
                         line, s->job.tasks);
    if (s->ranks_noted || (step.tasks ? step.tasks : s->job.counted ? s->job.tasks : spread) <= 1) return;
    s->ranks_noted = true;
    ranks_note(s, line);
}

/* ---- other programs ---- */

static void scontrol_read(struct scan *s) {
    while (word_next(s, true) && s->word[0] == '-') {
    }
    if (strcmp(s->word, "requeue") == 0) return;
    if (strcmp(s->word, "show") == 0 && word_next(s, true)) {
        s->word[strcspn(s->word, "=")] = '\0';
        if (is_among(s->word, " hostname hostnames job jobid jobs ")) return;
    }
    (void)buf_printf(s->notes, "%u: within a script, scontrol supports only requeue, show job and show hostnames\n",
                     s->line);
}

/* `first`: the word stands where a command begins. */
static void word_judge(struct scan *s, bool first) {
    const char *equals = strrchr(s->word, '='), *path = equals ? equals + 1 : s->word;
    const char *slash = strrchr(path, '/'), *name = slash ? slash + 1 : path;
    if (*path == '/' && is_among(name, " srun scontrol "))
        (void)buf_printf(s->notes, "%u: %s is not provided by Conclave; call %s by name instead of by path\n", s->line,
                         path, name);
    else if (strcmp(path, "srun") == 0)
        srun_read(s);
    else if (is_among(name, " mpiexec mpirun "))
        s->has_mpiexec = true;
    else if (first && strcmp(s->word, "scontrol") == 0)
        scontrol_read(s);
    else if (first && !equals && is_among(name, " sbatch squeue sacct scancel sinfo "))
        (void)buf_printf(
            s->notes, "%u: %s requires Conclave credentials, which a script has only with CONCLAVE_IDENTITY=submit\n",
            s->line, name);
    else if (first && !equals && is_among(name, " sacctmgr salloc sattach sbcast seff sgather sstat "))
        (void)buf_printf(s->notes, "%u: %s is not available in Conclave\n", s->line, name);
}

void slurm_calls_note(const char *text, struct slurm_spread job, struct buf *named, struct buf *notes) {
    struct scan s = {.text = text, .at = text, .line = 1, .job = job, .named = named, .notes = notes};
    for (bool first = true; *s.at;) {
        if (word_next(&s, false)) {
            const bool leads = is_among(s.word, " ! { do elif else eval exec if then time trap until while ");
            word_judge(&s, first);
            first = leads;
        } else if (*s.at) {
            s.line += *s.at++ == '\n';
            first = true;
        }
    }
    /* A file that the script runs may call srun. */
    if (job.tasks > 1 && !s.has_srun && !s.has_mpiexec) ranks_note(&s, job.line);
}
