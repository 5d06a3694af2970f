/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/common/affinity.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "agent/common/preparer.h"
#include "agent/common/spec.h"
#include "base/text_file.h"

#define STATE_BYTES 16384
#define PID_KEY     "\"pid\""

struct cpu_mask affinity_load(int dir_fd, const char *path) {
    struct cpu_mask mask = {{0}};
    char bytes[sizeof mask + 1];
    if (text_file_read(dir_fd, path, bytes, sizeof bytes) == sizeof mask) memcpy(&mask, bytes, sizeof mask);
    return mask;
}

int affinity_set(pid_t pid, const struct cpu_mask *mask) {
    return cpu_mask_count(mask) ? (int)syscall(SYS_sched_setaffinity, pid, sizeof *mask, mask) : 0;
}

/* The shim links no JSON library. A quote inside a string is escaped, and the state has no annotations, so the first
 * match that a colon follows is the key. */
static pid_t state_pid(const char *state) {
    for (const char *at = state; (at = strstr(at, PID_KEY));) {
        at += strlen(PID_KEY);
        at += strspn(at, " \t\r\n");
        if (*at == ':') return (pid_t)strtol(at + 1, NULL, 10);
    }
    return 0;
}

int affinity_hook_run(void) {
    static char state[STATE_BYTES];
    size_t len = 0;
    for (ssize_t n; (n = read(STDIN_FILENO, state + len, sizeof state - 1 - len)) > 0;)
        len += (size_t)n;
    state[len] = '\0';
    const struct cpu_mask mask = affinity_load(AT_FDCWD, SHIM_DIRECTORY SPEC_CPU_MASK);
    pid_t pid = state_pid(state);
    errno = ESRCH;
    if (pid > 0 && affinity_set(pid, &mask) == 0) return 0;
    (void)fprintf(stderr, "cannot set the CPU affinity: %s\n", strerror(errno));
    return 1;
}
