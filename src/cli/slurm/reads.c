/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/slurm/reads.h"

#include <string.h>

#define LOWER      "abcdefghijklmnopqrstuvwxyz"
#define NAME_CHARS LOWER "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_"
#define QUOTES     "\"'"
#define PADDING    " \t" QUOTES

enum use {
    USE_OPTIONAL, /* it has a default, or the name is only text */
    USE_REQUIRED,
    USE_HANDLED /* a test or an assignment, on which the later reads rely */
};

/* One occurrence of the name. */
struct mention {
    const char *line, *begin, *end;
    bool nounset; /* set -u is in effect */
};

static bool is_one_of(char c, const char *set) {
    return c && strchr(set, c);
}

/* Whether `at` is preceded by one of the space-separated words. Blanks and quotes between them are skipped. */
static bool follows(const char *line, const char *at, const char *words) {
    while (at > line && is_one_of(at[-1], PADDING))
        at--;
    for (size_t len; (len = strcspn(words, " ")); words += len + (words[len] == ' ')) {
        if ((size_t)(at - line) < len || strncmp(at - len, words, len) != 0) continue;
        const char *word = at - len;
        if (word == line || !is_one_of(word[-1], NAME_CHARS)) return true;
    }
    return false;
}

/* Whether the text begins with one of the space-separated prefixes, after blanks and quotes. */
static bool precedes(const char *at, const char *prefixes) {
    at += strspn(at, PADDING);
    for (size_t len; (len = strcspn(prefixes, " ")); prefixes += len + (prefixes[len] == ' '))
        if (!strncmp(at, prefixes, len)) return true;
    return false;
}

static bool line_has(const struct mention *m, const char *text) {
    return memmem(m->line, (size_t)(m->begin - m->line), text, strlen(text)) != NULL;
}

/* ---- shells ---- */

/* Matches [ -n "$X" ], [ -z "$X" ], [ "$X" ], [ "$X" = "" ] and [ "x$X" = x ], but not mpiexec -n $X. */
static bool is_presence_test(const struct mention *m, const char *dollar, const char *after) {
    const char *option = memrchr(m->line, '-', (size_t)(dollar - m->line));
    if (option && follows(m->line, dollar, "-n -z")) {
        if (follows(m->line, option, "[ test ! && || -a -o (")) return true;
    }
    if (!line_has(m, "[ ") && !line_has(m, "test ")) return false;
    if (follows(m->line, dollar, "[ test ! && ||") && precedes(after, "] ; && ||")) return true;
    if (!precedes(after, "= !=")) return false;
    return follows(m->line, dollar, "x X") || precedes(after + strspn(after, PADDING "!="), "] ; && ||");
}

/* Judges $X or ${X...}. Moves m->end past the rest of ${X:+...}, which is only expanded if X is set. */
static enum use expansion_use(struct mention *m, const char *dollar) {
    const char *after = m->end;
    char modifier = 0;
    if (dollar[1] == '{') {
        modifier = after[*after == ':'];
        for (int depth = 1; depth && *after && *after != '\n'; after++)
            depth += (*after == '{') - (*after == '}');
    }
    if (modifier == '=') return USE_HANDLED;
    if (modifier == '+') m->end = after;
    bool has_default = is_one_of(modifier, "-+");
    if (!has_default && m->nounset) return USE_REQUIRED; /* Even a test fails then. */
    if (is_presence_test(m, dollar, after)) return USE_HANDLED;
    return has_default ? USE_OPTIONAL : USE_REQUIRED;
}

/* Applies the options of a set command or of the #! line. */
static void nounset_update(const char *at, bool *nounset) {
    bool enables = false;
    for (size_t len; (len = strcspn(at += strspn(at, " \t"), " \t\n;&|#")); at += len) {
        bool is_option = is_one_of(*at, "-+");
        if (is_option && at[1] == '-') return;
        if (is_option) enables = *at == '-';
        if (is_option ? memchr(at, 'u', len) != NULL : precedes(at, "nounset")) *nounset = enables;
    }
}

/* ---- other languages ---- */

/* Judges os.environ["X"], getenv("X"), $ENV{X} and the like. */
static enum use lookup_use(const struct mention *m) {
    const char *after = m->end + strspn(m->end, PADDING ")]}");
    if (precedes(m->end, "in not") || line_has(m, "setdefault(") || line_has(m, "exists") || line_has(m, "defined"))
        return USE_HANDLED;
    if (precedes(m->end, ",") || precedes(after, "or ||")) return USE_OPTIONAL;
    if (line_has(m, "$ENV{") && precedes(after, "//")) return USE_OPTIONAL;
    if (line_has(m, "if ") && precedes(m->end, ")") && precedes(after, ": is and else")) return USE_HANDLED;
    return USE_REQUIRED;
}

/* ---- the script ---- */

static enum use use_of(struct mention *m) {
    const size_t column = (size_t)(m->begin - m->line);
    if (column >= 1 && m->begin[-1] == '$') return expansion_use(m, m->begin - 1);
    if (column >= 2 && !strncmp(m->begin - 2, "${", 2)) return expansion_use(m, m->begin - 2);
    if (column >= 1 && is_one_of(m->begin[-1], QUOTES "{") && is_one_of(*m->end, QUOTES "}") &&
        !follows(m->line, m->begin, "-v echo"))
        return lookup_use(m);
    if (follows(m->line, m->begin, "-v $?") && *m->end != '=') return USE_HANDLED;
    if (line_has(m, "((") || follows(m->line, m->begin, "printenv") || line_has(m, "let ")) return USE_REQUIRED;
    return USE_OPTIONAL;
}

static bool is_assignment(const struct mention *m) {
    bool first = m->line + strspn(m->line, " \t") == m->begin;
    return *m->end == '=' && (first || follows(m->line, m->begin, "export"));
}

bool slurm_script_counts_cpus(const char *script) {
    static const char *const idioms[] = {
        "$(nproc",           "`nproc",    "nproc\n",        "nproc ",     "nproc;",
        "sched_getaffinity", "cpu_count", "availableCores", "--cpu-bind", "--cpu_bind"};
    for (size_t i = 0; i < sizeof idioms / sizeof *idioms; i++)
        if (strstr(script, idioms[i])) return true;
    return false;
}

bool slurm_script_requires(const char *script, const char *name) {
    struct mention m = {.line = script};
    const size_t len = strlen(name);
    bool assigned = false; /* It takes effect after its line, because the value may read the variable. */
    char quote = 0;
    if (!strncmp(script, "#!", 2)) nounset_update(script + 2, &m.nounset);
    for (const char *at = script; *at; at++) {
        if (*at == '\n') {
            if (assigned) return false;
            m.line = at + 1;
            quote = 0;
        } else if (is_one_of(*at, QUOTES) && (!quote || quote == *at)) {
            quote = quote ? 0 : *at;
        } else if (*at == '#' && !quote && (at == m.line || is_one_of(at[-1], " \t"))) {
            at += strcspn(at, "\n") - 1;
        } else if (at > m.line && is_one_of(at[-1], NAME_CHARS)) {
            continue;
        } else if (!strncmp(at, "set ", 4)) {
            nounset_update(at + 4, &m.nounset);
        } else if (!strncmp(at, name, len) && !is_one_of(at[len], NAME_CHARS)) {
            m.begin = at;
            m.end = at + len;
            assigned |= is_assignment(&m);
            enum use use = use_of(&m);
            if (use != USE_OPTIONAL) return use == USE_REQUIRED;
            at = m.end - 1;
        }
    }
    return false;
}
