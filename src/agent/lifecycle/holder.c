/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/lifecycle/holder.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/store/container_dir.h"
#include "base/log.h"
#include "base/text_file.h"

#define HOLDER       "holder"
#define HOLDER_BYTES 64
#define STAT_START   22 /* the field of /proc/PID/stat; the state is the third */

static bool describe(pid_t pid, char ret[HOLDER_BYTES]) {
    char path[32], stat[1024];
    (void)snprintf(path, sizeof path, "/proc/%d/stat", (int)pid);
    (void)text_file_read(AT_FDCWD, path, stat, sizeof stat);
    const char *at = strrchr(stat, ')');
    if (!at || !at[1] || at[2] == 'Z' || at[2] == 'X') return false;
    for (int field = 2; at && field < STAT_START; field++)
        at = strchr(at + 1, ' ');
    if (at) (void)snprintf(ret, HOLDER_BYTES, "%d %llu", (int)pid, strtoull(at, NULL, 10));
    return at != NULL;
}

void holder_note(int work_fd, const char *path, pid_t shim) {
    char text[HOLDER_BYTES];
    struct err err = {0};
    if (describe(shim, text) && container_dir_text_write(work_fd, path, HOLDER, text, &err) != 0)
        log_event(LOG_WARN, "holder_not_noted", "path=%s %s", path, err.text);
}

pid_t holder_find(int work_fd, const char *path) {
    char noted[HOLDER_BYTES], now[HOLDER_BYTES];
    if (container_dir_text(work_fd, path, HOLDER, noted, sizeof noted) != 0) return 0;
    pid_t pid = (pid_t)strtol(noted, NULL, 10);
    return pid > 0 && describe(pid, now) && strcmp(noted, now) == 0 ? pid : 0;
}
