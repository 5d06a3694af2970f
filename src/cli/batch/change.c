/* SPDX-License-Identifier: Apache-2.0
 * conclave batch hold, release, cancel, retry and rm. */
#include <inttypes.h>

#include "cli/batch/commands.h"
#include "cli/batch/show.h"

/* A retry names the revision, or its repetition could run a task that fails at once a second time. */
static int one_change(struct batch_client *c, const Batch *batch, const void *ctx) {
    const char *verb = ctx;
    BatchChanged done = CONCLAVE__BATCH_API__CHANGED__INIT;
    char body[64] = "{}";
    bool retries = !strcmp(verb, "retry");
    if (retries) (void)snprintf(body, sizeof body, "{\"if_revision\":%" PRIu64 "}", batch->revision);
    const BatchChanged *answer = batch_send(c, batch->number, verb, body);
    if (!answer && c->unsure) {
        const struct err refusal = c->err;
        done.number = batch->number;
        done.batch = retries && refusal.code == ERR_EXISTS ? batch_get(c, batch->number, true) : NULL;
        done.changed = done.batch ? done.batch->revision > batch->revision : !*verb && refusal.code == ERR_NOT_FOUND;
        if (done.changed) answer = &done;
        c->err = refusal;
    }
    if (!answer) return c->err.code;
    if (c->o.output != OUTPUT_TABLE) return print_row(&answer->base), 0;
    if (*verb && !answer->changed && !c->unsure)
        fprintf(stderr, "conclave: note: batch %" PRIu64 " had nothing to %s\n", batch->number, verb);
    if (answer->batch)
        batch_summary_print(answer->batch);
    else
        printf("batch %" PRIu64 ": removed\n", batch->number);
    return 0;
}

int batch_hold_main(int argc, char **argv) {
    return batches_main(argc, argv, one_change, "hold");
}

int batch_release_main(int argc, char **argv) {
    return batches_main(argc, argv, one_change, "release");
}

int batch_cancel_main(int argc, char **argv) {
    return batches_main(argc, argv, one_change, "cancel");
}

int batch_retry_main(int argc, char **argv) {
    return batches_main(argc, argv, one_change, "retry");
}

int batch_rm_main(int argc, char **argv) {
    return batches_main(argc, argv, one_change, "");
}
