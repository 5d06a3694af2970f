/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/volumes/disk/locks.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "base/hash.h"

static struct flock lock_of(const struct volume_place *p, const char *writer, short type) {
    uint64_t hash = hash64_of(p->directory, strlen(p->directory));
    if (writer) hash = hash * 31 + hash64_of(writer, strlen(writer));
    return (struct flock){.l_type = type, .l_whence = SEEK_SET, .l_start = (off_t)(hash >> 2), .l_len = 1};
}

int volume_lock(int locks_fd, const struct volume_place *p, const char *writer) {
    struct flock lock = lock_of(p, writer, writer ? F_WRLCK : F_RDLCK);
    return fcntl(locks_fd, F_OFD_SETLK, &lock);
}

bool volume_is_locked(const struct volume_place *p) {
    struct flock lock = lock_of(p, NULL, F_WRLCK);
    int fd = openat(p->work_fd, VOLUME_LOCKS, O_RDONLY | O_CLOEXEC);
    if (fd < 0) return errno != ENOENT;
    bool locked = fcntl(fd, F_OFD_GETLK, &lock) != 0 || lock.l_type != F_UNLCK;
    (void)close(fd);
    return locked;
}
