/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/cluster/findings.h"

#include <stdarg.h>
#include <stdio.h>

#include "cli/term/plain.h"
#include "cli/cluster/status.h"
#include "conclave/tools.pb-c.h"
#include "wire/json.h"

#define FINDINGS_BYTES (16u << 20)

static const char *const verdict_names[] = {"ok", "note", "problem"};

static void row_add(struct findings *f, enum verdict verdict, char *text, char *next) {
    Conclave__Tools__Finding row = CONCLAVE__TOOLS__FINDING__INIT;
    row.check = (char *)f->check;
    row.verdict = (char *)verdict_names[verdict];
    row.text = text;
    row.next = next[0] ? next : NULL;
    if (f->output == OUTPUT_JSON && f->count) (void)buf_append_byte(&f->text, ',');
    (void)json_print(&row.base, 0, &f->text);
    if (f->output == OUTPUT_JSONL) (void)buf_append_byte(&f->text, '\n');
}

void findings_add(struct findings *f, enum verdict verdict, const char *next, const char *fmt, ...) {
    char text[512], advice[1024];
    va_list ap;
    if (verdict == VERDICT_OK && f->worst != VERDICT_OK) return;
    va_start(ap, fmt);
    (void)vsnprintf(text, sizeof text, fmt, ap);
    va_end(ap);
    (void)snprintf(advice, sizeof advice, "%s", next ? next : "");
    text_plain(text);
    text_plain(advice);
    if (f->output == OUTPUT_TABLE) {
        (void)buf_printf(&f->text, "%-8s %-9s %s\n", verdict_names[verdict], f->check, text);
        if (next) (void)buf_printf(&f->text, "%19snext: %s\n", "", advice);
    } else {
        row_add(f, verdict, text, advice);
    }
    if (verdict > f->worst) f->worst = verdict;
    f->problems += verdict == VERDICT_PROBLEM;
    f->count++;
}

void findings_make(const struct check *checks, const struct survey *s, enum output output, struct findings *ret) {
    *ret = (struct findings){.output = output};
    buf_init(&ret->text, FINDINGS_BYTES);
    if (output == OUTPUT_JSON) (void)buf_append_byte(&ret->text, '[');
    for (const struct check *check = checks; check->name; check++) {
        ret->check = check->name;
        ret->worst = VERDICT_OK;
        check->run(s, ret);
    }
    if (output == OUTPUT_JSON) (void)buf_append_str(&ret->text, "]\n");
}

int findings_show(const struct check *checks, size_t agents_max, const struct options *o) {
    struct survey survey;
    struct findings found;
    struct err err = {0};
    int code;
    if (survey_take(o, agents_max, &survey, &err)) {
        code = fail(&err);
    } else {
        findings_make(checks, &survey, o->output, &found);
        if (found.text.len) (void)fwrite(found.text.data, 1, found.text.len, stdout);
        code = status_exit(survey.status) == EXIT_NO_QUORUM ? EXIT_NO_QUORUM : found.problems ? EXIT_DEGRADED : 0;
        buf_done(&found.text);
    }
    survey_done(&survey);
    return code;
}

int findings_main(const struct check *checks, size_t agents_max, int argc, char **argv) {
    struct options o = {0};
    const struct flag table[] = {OPTION_FLAGS(o), {0}};
    int rest, code;
    return options_parse(table, &o, argc, argv, &rest, &code) ? code : findings_show(checks, agents_max, &o);
}
