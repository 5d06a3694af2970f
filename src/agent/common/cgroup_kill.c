/* SPDX-License-Identifier: Apache-2.0
 * What a shim that was no init left in its task's groups; runs in the agent. */
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include "agent/common/cgroup.h"

#define ROUNDS         100
#define ROUND_PAUSE_MS 2

/* Whether /proc names the group of `dir` for this process: its last part is the container's own id. */
static bool is_member(pid_t pid, const char *dir) {
    char path[32], line[CGROUP_PATH_MAX + 64];
    const char *id = strrchr(dir, '/');
    (void)snprintf(path, sizeof path, "/proc/%d/cgroup", (int)pid);
    FILE *f = fopen(path, "re");
    bool found = false;
    while (f && id && !found && fgets(line, sizeof line, f))
        found = strstr(line, id) != NULL;
    if (f) (void)fclose(f);
    return found;
}

/* Returns how many processes there were. A pid in the list may be reused by now, so it is checked while a descriptor
 * holds its process. */
static size_t members_kill(const char *dir) {
    char path[CGROUP_PATH_MAX + 64];
    long pid;
    size_t n = 0;
    (void)snprintf(path, sizeof path, "%s/cgroup.procs", dir);
    FILE *f = fopen(path, "re");
    while (f && fscanf(f, "%ld", &pid) == 1) {
        int fd = pid > 1 ? (int)syscall(SYS_pidfd_open, (pid_t)pid, 0) : -1;
        n++;
        if (fd < 0) continue;
        if (is_member((pid_t)pid, dir)) (void)syscall(SYS_pidfd_send_signal, fd, SIGKILL, NULL, 0);
        (void)close(fd);
    }
    if (f) (void)fclose(f);
    return n;
}

void cgroup_kill(const struct cgroup *c) {
    const struct timespec pause = {.tv_nsec = ROUND_PAUSE_MS * 1000000L};
    for (size_t i = 0; i < c->n; i++)
        for (int round = 0; round < ROUNDS && members_kill(c->part[i].dir) > 0; round++)
            (void)nanosleep(&pause, NULL);
}
