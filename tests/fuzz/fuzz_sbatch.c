/* SPDX-License-Identifier: Apache-2.0
 * Any bytes as a script for Slurm. It gives only flags, and never a word of the command. An error names its line. */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "cli/slurm/job.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len);

static char *variable(const char *name) {
    return *name == 'P' ? (char *)"value" : NULL;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len) {
    if (len == 0 || len > SLURM_SCRIPT_MAX) return 0;
    const struct slurm_caller caller = {"job.sh", "/data", {.gang = len % 4 ? 0 : 3, .lines = len % 7 == 0}, variable};
    char *text = calloc(len + 1, 1);
    struct buf flags, notes;
    struct err err;
    CHECK(text);
    memcpy(text, data, len);
    buf_init(&flags, 1u << 22);
    buf_init(&notes, 1u << 22);
    if (slurm_job_flags(text, &caller, &flags, &notes, &err)) CHECK(*err.text >= '1' && *err.text <= '9');
    CHECK(!flags.failed);
    for (size_t at = 0; at < flags.len; at += strlen((const char *)flags.data + at) + 1)
        CHECK(strncmp((const char *)flags.data + at, "--", 2) == 0 && flags.data[at + 2]);
    buf_done(&flags);
    buf_done(&notes);
    free(text);
    return 0;
}
