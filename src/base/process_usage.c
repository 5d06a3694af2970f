/* SPDX-License-Identifier: Apache-2.0 */
#include "base/process_usage.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/text_file.h"

static uint64_t timeval_us(const struct timeval *t) {
    return (uint64_t)t->tv_sec * 1000000 + (uint64_t)t->tv_usec;
}

void process_usage(struct process_usage *ret) {
    struct rusage usage = {0};
    struct rlimit files = {0};
    char text[128]; /* pages: all, resident, ... */
    (void)getrusage(RUSAGE_SELF, &usage);
    (void)getrlimit(RLIMIT_NOFILE, &files);
    (void)text_file_read(AT_FDCWD, "/proc/self/statm", text, sizeof text);
    const char *resident = strchr(text, ' ');
    *ret = (struct process_usage){
        .cpu_us = timeval_us(&usage.ru_utime) + timeval_us(&usage.ru_stime),
        .resident_bytes = resident ? strtoull(resident, NULL, 10) * (uint64_t)sysconf(_SC_PAGESIZE) : 0,
        .open_files_max = files.rlim_cur,
        .wall_ms = clock_system_ms(),
    };
}
