/* SPDX-License-Identifier: Apache-2.0
 * Any bytes as an environment, a list of --export, a script, a list of job ids, and a format of squeue or sacct. */
#include <stdlib.h>

#include "base/check.h"
#include "cli/slurm/export.h"
#include "cli/slurm/unmet.h"
#include "cli/slurm_commands/formats.h"
#include "wire/secrets/environment.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len);

static char *variable(const char *name) {
    return *name == 'P' ? (char *)"value" : NULL;
}

static bool gets(const void *ctx, const char *name) {
    (void)ctx;
    return *name == 'G';
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len) {
    int (*const readers[])(const char *, struct job_format *, struct err *) = {squeue_letters_read, squeue_names_read,
                                                                               sacct_names_read};
    if (len == 0 || len > SLURM_SCRIPT_MAX) return 0;
    char *text = calloc(len + 1, 1);
    struct arena arena;
    struct buf made, notes;
    struct job_id id;
    struct err err;
    CHECK(text);
    memcpy(text, data, len);
    (void)environment_fault(data, len);
    buf_init(&made, ENVIRONMENT_BYTES_MAX);
    buf_init(&notes, 1u << 20);
    if (slurm_export_collect(text, (char *[]){text, NULL}, len % 2, &made, &notes, &err) == 0)
        CHECK(!environment_fault(made.data, made.len));
    slurm_unmet_find(text, &(struct unmet_sources){variable, gets, NULL, len % 2}, &notes);
    buf_done(&made);
    buf_done(&notes);
    arena_init(&arena, 1u << 24);
    for (const char *rest = text; job_id_next(&rest, &arena, &id);)
        CHECK(rest <= text + len);
    arena_done(&arena);
    for (size_t i = 0; i < sizeof readers / sizeof *readers; i++) {
        struct job_format format = {0};
        (void)readers[i](text, &format, &err);
        for (const struct job_column *c = format.columns; c < format.columns + format.count; c++)
            CHECK(c->width >= 0 && (!c->suffix_len || c->suffix + c->suffix_len <= text + len));
    }
    free(text);
    return 0;
}
