/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/common/cgroup_base.h"

#include <errno.h>
#include <fcntl.h>
#include <stdbool.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "agent/common/cgroup.h"
#include "agent/common/cgroup_spares.h"

#define HOLD_TRIES    50 /* while a shim looks whether it shall remove the group */
#define HOLD_PAUSE_MS 2

static int dir_lock(const char *dir, int how) {
    int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0 || flock(fd, how | LOCK_NB) == 0) return fd;
    (void)close(fd);
    return -1;
}

/* Whether this is still the group of that name, and not one that was removed before we had the lock. */
static bool is_there(int fd, const char *dir) {
    struct stat held, there;
    return fstat(fd, &held) == 0 && stat(dir, &there) == 0 && held.st_ino == there.st_ino;
}

int cgroup_base_hold(const char *dir) {
    const struct timespec pause = {.tv_nsec = HOLD_PAUSE_MS * 1000000L};
    for (int i = 0; i < HOLD_TRIES; i++) {
        if (mkdir(dir, 0755) != 0 && errno != EEXIST) return -1;
        int fd = dir_lock(dir, LOCK_SH);
        if (fd >= 0 && is_there(fd, dir)) return fd;
        if (fd >= 0) (void)close(fd);
        (void)nanosleep(&pause, NULL);
    }
    return errno = EBUSY, -1;
}

bool cgroup_base_remove(const char *dir) {
    int fd = dir_lock(dir, LOCK_EX);
    if (fd < 0) return errno != EWOULDBLOCK;
    cgroup_spares_remove(dir);
    (void)rmdir(dir); /* refused by the kernel while another is in it */
    (void)close(fd);
    return true;
}

void cgroup_base_clear(const char *dir) {
    int fd = dir_lock(dir, LOCK_EX);
    if (fd < 0) return;
    cgroup_dir_remove(dir);
    (void)close(fd);
}
