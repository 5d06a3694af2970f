/* SPDX-License-Identifier: Apache-2.0
 * What this process has taken of its machine so far. */
#ifndef CONCLAVE_BASE_PROCESS_USAGE_H
#define CONCLAVE_BASE_PROCESS_USAGE_H

#include <stdint.h>

struct process_usage {
    uint64_t cpu_us;         /* of all its threads, user and system together */
    uint64_t resident_bytes; /* memory that it occupies now; 0: not known */
    uint64_t open_files_max;
    uint64_t wall_ms; /* when this was measured */
};

void process_usage(struct process_usage *ret);

#endif
