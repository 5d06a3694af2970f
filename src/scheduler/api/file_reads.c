/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/file_reads.h"

#include <stdlib.h>

#define READS_MAX 4

struct file_reads {
    unsigned running;
};

struct file_reads *file_reads_new(void) {
    return calloc(1, sizeof(struct file_reads));
}

void file_reads_free(struct file_reads *file_reads) {
    free(file_reads);
}

bool file_reads_full(const struct file_reads *reads) {
    return reads->running >= READS_MAX;
}

void file_read_begin(struct file_reads *reads) {
    reads->running++;
}

void file_read_end(struct file_reads *reads) {
    reads->running--;
}
