/* SPDX-License-Identifier: Apache-2.0
 * Measures how much of a host's processors and memory is in use, by tasks or by anything else. */
#ifndef CONCLAVE_BASE_HOST_USE_H
#define CONCLAVE_BASE_HOST_USE_H

#include <stdbool.h>
#include <stdint.h>

struct host_use {                   /* of one host, or a sum; all zero: not known */
    uint64_t cpu_milli, processors; /* thousandths of processors that are busy, and how many there are */
    uint64_t mem_used_mb, mem_mb;
};

struct host_meter { /* the kernel's counters at the last look; it begins as all zero */
    uint64_t busy, all;
};

/* Tells the use since the last call. False: this is the first call, or the kernel does not tell. */
bool host_use_measure(struct host_meter *meter, struct host_use *ret);
/* The same from the texts of /proc/stat and /proc/meminfo. */
bool host_use_read(struct host_meter *meter, const char *stat, const char *meminfo, uint64_t processors,
                   struct host_use *ret);

#endif
