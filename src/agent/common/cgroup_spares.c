/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/common/cgroup_spares.h"

#include <dirent.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/common/crash_point.h"

#define PREFIX     "spare-"
#define NUMBERS    128
#define IDLE_S     3
#define UNSWEPT_S  60 /* bounds the spares of limits that no task has any more */
#define PATH_BYTES (CGROUP_PATH_MAX + 96)

static bool path_make(const char *dir, const struct spec *spec, char ret[PATH_BYTES]) {
    if (!spec->spare || spec->cgroup_version != 1) return false;
    (void)snprintf(ret, PATH_BYTES, "%.*s" PREFIX "%" PRIu64 "-%" PRIu64 "-%" PRIu64 "-%u", (int)(basename(dir) - dir),
                   dir, spec->mem_bytes, spec->cpu_shares, spec->cpu_milli, spec->spare);
    return true;
}

bool cgroup_spare_take(const char *dir, const struct spec *spec) {
    char spare[PATH_BYTES];
    return path_make(dir, spec, spare) && CRASH_POINT("spare group", rename(spare, dir)) == 0;
}

/* The kernel does not rename a group onto another. */
bool cgroup_spare_give(const char *dir, const struct spec *spec) {
    char spare[PATH_BYTES];
    return path_make(dir, spec, spare) && CRASH_POINT("spare group", rename(dir, spare)) == 0;
}

void cgroup_spares_remove(const char *base) {
    DIR *dir = opendir(base);
    if (!dir) return;
    for (const struct dirent *e; (e = readdir(dir)) != NULL;)
        if (strncmp(e->d_name, PREFIX, strlen(PREFIX)) == 0) (void)unlinkat(dirfd(dir), e->d_name, AT_REMOVEDIR);
    (void)closedir(dir);
}

unsigned cgroup_spares_deal(struct cgroup_spares *s) {
    cgroup_spares_stir(s);
    return 1 + s->dealt++ % NUMBERS;
}

void cgroup_spares_stir(struct cgroup_spares *s) {
    s->idle_s = 0;
    s->swept = false;
}

void cgroup_spares_tick(struct cgroup_spares *s, const struct cgroup_host *host) {
    if (s->swept || host->version != 1 || (++s->idle_s < IDLE_S && ++s->unswept_s < UNSWEPT_S)) return;
    for (size_t i = 0; i < host->n; i++)
        cgroup_spares_remove(host->base[i].dir);
    s->unswept_s = 0;
    s->swept = true;
}
