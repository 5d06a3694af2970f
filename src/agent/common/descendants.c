/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/common/descendants.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "base/text_file.h"

#define STEPS_MAX    4096 /* generations, and parents that died while they were looked at */
#define PAUSE_MS     10   /* first wait for those that are dying, then ever longer */
#define PAUSE_MAX_MS 1000
#define FIELD_PARENT 4 /* of /proc/PID/stat */
#define FIELD_START  22
#define MARK_BASE    1900000000u

static rlim_t mark; /* 0: none */

static int process_open(pid_t pid) {
    return (int)syscall(SYS_pidfd_open, pid, 0);
}

static bool signal_send(int process_fd, int sig) {
    return syscall(SYS_pidfd_send_signal, process_fd, sig, NULL, 0) == 0;
}

struct lineage {
    pid_t parent; /* 0: there is no such process */
    unsigned long long start_ticks;
};

static struct lineage lineage_of(pid_t pid) {
    char path[32], text[640]; /* pid, a name of at most 64 bytes in brackets, state, parent, and numbers */
    struct lineage found = {0};
    (void)snprintf(path, sizeof path, "/proc/%d/stat", (int)pid);
    (void)text_file_read(AT_FDCWD, path, text, sizeof text);
    const char *at = strrchr(text, ')');
    for (int field = 3; at && field <= FIELD_START && (at = strchr(at, ' ')); field++) {
        at++;
        if (field == FIELD_PARENT) found.parent = (pid_t)strtol(at, NULL, 10);
        if (field == FIELD_START) found.start_ticks = strtoull(at, NULL, 10);
    }
    return found;
}

/* Goes from `pid`, which `process_fd` holds, up to us. A pid read from /proc is trusted only if its process still
 * exists afterwards, because then it was not reused. `process_fd` is closed.
 * The walk ends at a process that is older than ours, so most processes of a host cost one step. */
static bool descends(pid_t pid, int process_fd, unsigned long long own_start_ticks) {
    pid_t self = getpid(), parent = 0;
    for (int i = 0; i < STEPS_MAX; i++) {
        const struct lineage lineage = lineage_of(pid);
        parent = lineage.start_ticks < own_start_ticks ? 0 : lineage.parent;
        if (parent <= 0 || parent == self || !signal_send(process_fd, 0)) break;
        int parent_fd = process_open(parent);
        if (lineage_of(pid).parent != parent) { /* it died, and the child has another now */
            if (parent_fd >= 0) (void)close(parent_fd);
            continue;
        }
        if (parent_fd < 0) break;
        (void)close(process_fd);
        process_fd = parent_fd;
        pid = parent;
    }
    bool found = parent == self && signal_send(process_fd, 0);
    (void)close(process_fd);
    return found;
}

void descendants_mark(void) {
    mark = MARK_BASE + (rlim_t)getpid();
    (void)setrlimit(RLIMIT_LOCKS, &(struct rlimit){mark, RLIM_INFINITY});
}

static bool is_marked(pid_t pid, rlim_t with) {
    static const char name[] = "Max file locks";
    char path[32], text[2048];
    if (!with) return false;
    (void)snprintf(path, sizeof path, "/proc/%d/limits", (int)pid);
    (void)text_file_read(AT_FDCWD, path, text, sizeof text);
    const char *line = strstr(text, name);
    return line && strtoull(line + strlen(name), NULL, 10) == with;
}

static void processes_signal(int sig, rlim_t marked, bool below) {
    DIR *dir = opendir("/proc");
    if (!dir) return;
    unsigned long long own_start_ticks = lineage_of(getpid()).start_ticks;
    for (struct dirent *entry; (entry = readdir(dir)) != NULL;) {
        pid_t pid = (pid_t)strtol(entry->d_name, NULL, 10);
        int process_fd = pid > 1 && pid != getpid() ? process_open(pid) : -1;
        if (process_fd < 0) continue;
        if (is_marked(pid, marked) || (below && descends(pid, dup(process_fd), own_start_ticks)))
            (void)signal_send(process_fd, sig);
        (void)close(process_fd);
    }
    (void)closedir(dir);
}

void descendants_signal(int sig) {
    processes_signal(sig, mark, true);
}

void descendants_kill_marked(pid_t marker) {
    processes_signal(SIGKILL, MARK_BASE + (rlim_t)marker, false);
}

bool descendants_known(void) {
    char text[4096];
    (void)text_file_read(AT_FDCWD, "/proc/self/status", text, sizeof text);
    const char *numbers = strstr(text, "\nNSpid:\t");
    if (!numbers) return true; /* a kernel without such namespaces */
    numbers += strlen("\nNSpid:\t");
    return numbers[strcspn(numbers, "\t\n")] != '\t'; /* of an inner namespace's process it shows several */
}

void descendants_end(void) {
    for (unsigned pause_ms = PAUSE_MS;; pause_ms = pause_ms < PAUSE_MAX_MS ? pause_ms * 2 : pause_ms) {
        descendants_signal(SIGKILL);
        pid_t pid;
        while ((pid = waitpid(-1, NULL, WNOHANG)) > 0 || (pid < 0 && errno == EINTR)) {
        }
        if (pid < 0) return;
        const struct timespec ts = {.tv_sec = pause_ms / 1000, .tv_nsec = pause_ms % 1000 * 1000000L};
        (void)nanosleep(&ts, NULL); /* one may have forked while the list was read */
    }
}
