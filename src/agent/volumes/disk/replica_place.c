/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/volumes/disk/replica_place.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/volumes/disk/ext4_state.h"
#include "base/hash.h"
#include "base/number.h"
#include "base/text_file.h"

#define RUN_PATH_BYTES 128
/* Zeroing the inode tables would punch holes into the preallocated image. */
#define MOUNT_OPTIONS    "errors=remount-ro,noinit_itable"
#define WITHOUT_BARRIERS MOUNT_OPTIONS ",nobarrier"

void replica_key_make(const char *role_directory, const char *name, char ret[REPLICA_KEY_BYTES]) {
    (void)snprintf(ret, REPLICA_KEY_BYTES, "%.200s.%016" PRIx64, name,
                   hash64_of(role_directory, strlen(role_directory)));
}

void replica_place_set(struct replica_place *ret, const char *work, const char *key) {
    uint64_t id = hash64_of(work, strlen(work)) * 31 + hash64_of(key, strlen(key));
    *ret = (struct replica_place){0};
    (void)snprintf(ret->key, sizeof ret->key, "%.217s", key);
    (void)snprintf(ret->id, sizeof ret->id, "%016" PRIx64, id);
    (void)snprintf(ret->directory, sizeof ret->directory, REPLICAS_DIRECTORY "/%.217s", key);
    (void)snprintf(ret->run, sizeof ret->run, REPLICAS_RUN "/%016" PRIx64, id);
}

bool replica_has_note(int work_fd, const struct replica_place *p) {
    char path[sizeof p->directory + sizeof REPLICA_NOTE];
    (void)snprintf(path, sizeof path, "%s/" REPLICA_NOTE, p->directory);
    return faccessat(work_fd, path, F_OK, 0) == 0 || errno != ENOENT;
}

bool replica_writes_through(uint32_t number) {
    char path[64], mode[32];
    (void)snprintf(path, sizeof path, REPLICA_WRITE_CACHE_PATH, number);
    (void)text_file_read(AT_FDCWD, path, mode, sizeof mode);
    return strcmp(mode, REPLICA_WRITE_THROUGH) == 0;
}

static const char *run_path(const char *run, const char *name, char ret[RUN_PATH_BYTES]) {
    (void)snprintf(ret, RUN_PATH_BYTES, "%s/%s", run, name);
    return ret;
}

uint32_t replica_number(const char *run) {
    char path[RUN_PATH_BYTES], text[8];
    uint64_t number = 0;
    ssize_t len = readlink(run_path(run, REPLICA_NUMBER, path), text, sizeof text);
    if (len > 0) (void)number_parse(text, (size_t)len, UINT16_MAX, &number);
    return (uint32_t)number;
}

bool replica_is_open(int dir_fd, const char *run) {
    char path[RUN_PATH_BYTES];
    struct stat st;
    return fstatat(dir_fd, run_path(run, REPLICA_DEVICE, path), &st, AT_SYMLINK_NOFOLLOW) == 0;
}

bool replica_needs_check(const char *run) {
    char path[RUN_PATH_BYTES];
    return access(run_path(run, REPLICA_NEEDS_CHECK, path), F_OK) == 0;
}

/* The agent sees errors only while the file system is mounted, so it can miss one just before the last unmount. */
static bool check_request(const char *run) {
    char path[RUN_PATH_BYTES], device[32];
    uint32_t number = replica_number(run);
    (void)snprintf(path, sizeof path, "/sys/fs/ext4/drbd%" PRIu32, number);
    if (access(path, F_OK) == 0 || access(run_path(run, REPLICA_DAMAGED, path), F_OK) == 0) return false;
    (void)snprintf(device, sizeof device, "/dev/drbd%" PRIu32, number);
    if (!ext4_has_errors(device)) return false;
    (void)mknod(run_path(run, REPLICA_NEEDS_CHECK, path), S_IFREG | 0600, 0);
    return true;
}

int replica_namespace_enter(struct err *err) {
    if (unshare(CLONE_NEWNS) == 0 && mount(NULL, "/", NULL, MS_REC | MS_SLAVE, NULL) == 0) return 0;
    return err_sys(err, errno, "creating a mount namespace");
}

int replica_mount(const char *run, struct volume_place *ret, struct err *err) {
    char device[32], target[RUN_PATH_BYTES];
    struct stat node, there;
    uint32_t number = replica_number(run);
    if (!number) return err_set(err, ERR_CLOSED, "the device is not set up");
    (void)snprintf(device, sizeof device, "/dev/drbd%" PRIu32, number);
    const char *options = replica_writes_through(number) ? WITHOUT_BARRIERS : MOUNT_OPTIONS;
    if (stat(device, &node) != 0 || stat(run_path(run, REPLICA_MOUNT, target), &there) != 0 ||
        (there.st_dev != node.st_rdev && mount(device, target, "ext4", 0, options) != 0))
        return err_sys(err, errno, "mounting %s", device);
    int fd = open(target, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) return err_sys(err, errno, "opening the file system of %s", device);
    *ret = (struct volume_place){.work_fd = fd, .parent = ".", .directory = REPLICA_DATA, .notes = REPLICA_NOTES};
    return 0;
}

int replica_mount_open(const char *run, struct volume_place *ret, struct err *err) {
    if (replica_is_open(AT_FDCWD, run)) {
        if (check_request(run))
            return err_set(err, ERR_CLOSED, "the file system has errors and is being checked; try again shortly");
        int rc = replica_mount(run, ret, err);
        if (replica_is_open(AT_FDCWD, run)) return rc;
        if (rc == 0) (void)close(ret->work_fd);
    }
    return err_set(err, ERR_CLOSED, "this machine is not currently serving the replicated volume");
}

int replica_remount_without_barriers(const char *run, struct err *err) {
    char target[RUN_PATH_BYTES];
    struct volume_place place = {.work_fd = -1};
    int rc = replica_namespace_enter(err);
    if (rc == 0) rc = replica_mount_open(run, &place, err);
    if (rc) return rc;
    (void)close(place.work_fd);
    if (mount(NULL, run_path(run, REPLICA_MOUNT, target), NULL, MS_REMOUNT, WITHOUT_BARRIERS) == 0) return 0;
    return err_sys(err, errno, "remounting the file system");
}
