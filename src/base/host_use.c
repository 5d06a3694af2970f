/* SPDX-License-Identifier: Apache-2.0 */
#include "base/host_use.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/text_file.h"

enum { COLUMN_IDLE = 3, COLUMN_IOWAIT = 4, COLUMNS = 8 }; /* of /proc/stat; later ones repeat parts of these */

static uint64_t megabytes(const char *meminfo, const char *key, uint64_t absent) {
    const char *at = strstr(meminfo, key);
    return at ? strtoull(at + strlen(key), NULL, 10) / 1024 : absent;
}

bool host_use_read(struct host_meter *meter, const char *stat, const char *meminfo, uint64_t processors,
                   struct host_use *ret) {
    const struct host_meter before = *meter;
    if (strncmp(stat, "cpu ", 4) != 0) return false;
    *meter = (struct host_meter){0};
    const char *at = stat + 4;
    for (int i = 0; i < COLUMNS; i++) {
        char *end;
        uint64_t ticks = strtoull(at, &end, 10);
        at = end;
        meter->all += ticks;
        if (i != COLUMN_IDLE && i != COLUMN_IOWAIT) meter->busy += ticks;
    }
    uint64_t total = megabytes(meminfo, "MemTotal:", 0), available = megabytes(meminfo, "MemAvailable:", UINT64_MAX);
    if (!before.all || meter->all <= before.all || meter->busy < before.busy || !total || available > total)
        return false;
    uint64_t all = meter->all - before.all, busy = meter->busy - before.busy;
    if (busy > all) busy = all; /* the kernel's iowait can go back */
    *ret = (struct host_use){busy * processors * 1000 / all, processors, total - available, total};
    return true;
}

bool host_use_measure(struct host_meter *meter, struct host_use *ret) {
    char stat[256], meminfo[256];
    long processors = sysconf(_SC_NPROCESSORS_ONLN);
    (void)text_file_read(AT_FDCWD, "/proc/stat", stat, sizeof stat);
    (void)text_file_read(AT_FDCWD, "/proc/meminfo", meminfo, sizeof meminfo);
    return processors > 0 && host_use_read(meter, stat, meminfo, (uint64_t)processors, ret);
}
