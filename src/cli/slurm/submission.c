/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/slurm/submission.h"

#define DIGITS "0123456789"

bool submission_option_add(struct buf *options, const char *name, const char *value) {
    if (value && strchr(value, '\n')) return false;
    (void)buf_printf(options, "#SBATCH --%s%s", name, value ? "=" : "");
    for (const char *at = value; at && *at; at++)
        (void)buf_printf(options, "\\%c", *at);
    (void)buf_append_byte(options, '\n');
    return true;
}

static void notes_renumber(struct buf *own, struct buf *notes) {
    if (buf_append_byte(own, '\0')) return;
    for (char *rest = (char *)own->data, *line; (line = strsep(&rest, "\n")) && *line;)
        (void)buf_printf(notes, "0%s\n", line + strspn(line, DIGITS));
}

int submission_overlay(const struct slurm_submission *submission, struct arena *arena,
                       struct directive of[SBATCH_OPTIONS], struct buf *notes, struct err *err) {
    struct directive given[SBATCH_OPTIONS];
    struct buf own;
    struct err why;
    if (!submission) return 0;
    buf_init(&own, notes->max);
    int rc = directives_read(submission->options, arena, given, &own, &why);
    notes_renumber(&own, notes);
    buf_done(&own);
    if (rc) return err_set(err, rc, "0%s", why.text + strspn(why.text, DIGITS));
    if (given[SBATCH_MEM].value || given[SBATCH_MEM_PER_CPU].value || given[SBATCH_MEM_PER_GPU].value)
        of[SBATCH_MEM].value = of[SBATCH_MEM_PER_CPU].value = of[SBATCH_MEM_PER_GPU].value = NULL;
    if (given[SBATCH_REQUEUE].value) of[SBATCH_NO_REQUEUE].value = NULL;
    for (size_t i = 0; i < SBATCH_OPTIONS; i++)
        if (given[i].value) of[i] = (struct directive){given[i].name, given[i].value, 0};
    return 0;
}
