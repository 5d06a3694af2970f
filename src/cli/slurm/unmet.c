/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/slurm/unmet.h"

#include <stdio.h>

#define UPPER      "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_"
#define LETTERS    UPPER "abcdefghijklmnopqrstuvwxyz"
#define NAME_BYTES 100

struct search {
    const char *script;
    const struct unmet_sources *sources;
    bool loads;   /* it has read other files by now, which may define anything */
    bool reads;   /* it has a command that runs the lines of another file */
    bool is_bash; /* no other shell takes functions from its environment */
    unsigned count;
    char named[UNMET_NAMED_MAX][NAME_BYTES + 1];
};

/* A word of the list that ends with '_' stands for all names that begin so. */
static bool is_among(const char *name, const char *list) {
    for (size_t len; (len = strcspn(list, " ")); list += len + (list[len] == ' '))
        if (!strncmp(name, list, len) && (!name[len] || (len > 1 && list[len - 1] == '_'))) return true;
    return false;
}

static void name_add(struct search *s, const char *mark, const char *name) {
    char text[sizeof *s->named];
    (void)snprintf(text, sizeof text, "%.1s%.99s", mark, name);
    for (unsigned i = 0; i < s->count; i++)
        if (!strcmp(s->named[i], text)) return;
    if (s->count < UNMET_NAMED_MAX) memcpy(s->named[s->count++], text, sizeof text);
}

static bool is_letter(char c) {
    return c && strchr(LETTERS, c);
}

/* Whether the name stands without '$' before the word that has `use`, as in an assignment, a loop or a read. */
static bool is_assigned(const struct search *s, const char *name, const char *use) {
    size_t len = strlen(name);
    while (use > s->script && !strchr(" \t\n;", use[-1]))
        use--;
    for (const char *at = s->script; (at = strstr(at, name)) && at < use; at += len) {
        const char *line = at;
        while (line > s->script && line[-1] != '\n')
            line--;
        if (line[strspn(line, " \t")] == '#' || is_letter(at[len])) continue;
        if (at == line || (!is_letter(at[-1]) && !strchr("${/", at[-1]))) return true;
    }
    return false;
}

/* `at` follows a '$'. */
static void variable_judge(struct search *s, const char *at) {
    static const char own[] =
        "SLURM_ SLURMD_ CONCLAVE_ MESOS_ BASH_ BASH BASHPID CUDA_VISIBLE_DEVICES PATH HOME USER "
        "LOGNAME TMPDIR PWD OLDPWD HOSTNAME HOSTTYPE OSTYPE MACHTYPE SHELL SHLVL IFS UID EUID PPID "
        "RANDOM SECONDS LINENO FUNCNAME PIPESTATUS OPTARG OPTIND REPLY EPOCHSECONDS EPOCHREALTIME "
        "PORT PORT0 RANK WORLD_SIZE MASTER_ADDR MASTER_PORT _";
    const struct unmet_sources *from = s->sources;
    const char *begin = at + (*at == '{');
    size_t len = strspn(begin, LETTERS);
    char name[NAME_BYTES];
    if (len == 0 || len >= sizeof name || (*begin >= '0' && *begin <= '9')) return;
    (void)snprintf(name, sizeof name, "%.*s", (int)len, begin);
    if (is_among(name, own) || from->gets(from->ctx, name) || is_assigned(s, name, at)) return;
    bool has_default = begin > at && begin[len] && strchr(":-=+", begin[len]);
    bool is_foreign = len > 1 && !name[strspn(name, UPPER)] && !has_default && !s->loads && !from->image;
    if (is_foreign || from->variable(name)) name_add(s, "$", name);
}

/* `at` is the first word of a command. */
static void command_judge(struct search *s, const char *at) {
    const struct unmet_sources *from = s->sources;
    char name[NAME_BYTES], function[NAME_BYTES + 16];
    size_t len = strcspn(at, " \t\n;");
    if (len >= sizeof name) return;
    (void)snprintf(name, sizeof name, "%.*s", (int)len, at);
    (void)snprintf(function, sizeof function, "BASH_FUNC_%s%%%%", name);
    bool is_module = is_among(name, "module ml");
    bool lacks = (is_module && !from->image) || from->variable(function);
    bool gets = s->is_bash && from->gets(from->ctx, function);
    if (lacks && !s->loads && !gets && !is_assigned(s, name, at)) name_add(s, "", name);
    s->reads |= is_among(name, "source .");
    s->loads |= is_module || is_among(name, "source . eval conda");
}

static bool has_word(const char *line, const char *word) {
    return memmem(line, strcspn(line, "\n"), word, strlen(word)) != NULL;
}

bool slurm_unmet_find(const char *script, const struct unmet_sources *sources, struct buf *ret) {
    struct search s = {.script = script, .sources = sources};
    bool chooses = !strncmp(script, "#!", 2), begins = true;
    char quote = 0;
    if (chooses && !has_word(script, "sh")) return false;
    s.is_bash = chooses && has_word(script, "bash");
    s.loads = (chooses && (has_word(script, " -l") || has_word(script, "--login"))) ||
              (s.is_bash && sources->gets(sources->ctx, "BASH_ENV"));
    for (const char *at = script; *at; at++) {
        if (!quote && *at == '#' && (at == script || strchr(" \t\n", at[-1]))) {
            at += strcspn(at, "\n") - 1;
            continue;
        }
        if (begins && !strchr(" \t", *at)) command_judge(&s, at);
        if (*at == '$' && quote != '\'') variable_judge(&s, at + 1);
        if (*at == '\n') quote = 0; /* so that an apostrophe in a here document hides only the rest of its line */
        if ((*at == '"' || *at == '\'') && (!quote || quote == *at)) quote = quote ? 0 : *at;
        begins = !quote && (strchr("\n;&|(", *at) || (begins && strchr(" \t", *at)));
        if (*at == '\\' && at[1] && quote != '\'') at++;
    }
    for (unsigned i = 0; i < s.count; i++)
        (void)buf_printf(ret, "%s%s", i ? ", " : "", s.named[i]);
    return !s.reads;
}
