/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/replicas/kernel.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/magic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/statfs.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "agent/replicas/drbd_status.h"
#include "base/number.h"
#include "base/text_file.h"

#define SECTOR_BYTES     512
#define STATISTICS_BYTES 512

const char *kernel_status(void) {
    static char text[DRBD_STATUS_BYTES];
    size_t len = text_file_read(AT_FDCWD, DRBD_STATUS_PATH, text, sizeof text);
    if (len == 0) return access(DRBD_STATUS_PATH, F_OK) != 0 && errno == ENOENT ? text : NULL;
    return len < sizeof text - 1 ? text : NULL;
}

static bool loop_has(const char *loop, const char *file) {
    char path[64], backing[PATH_MAX];
    (void)snprintf(path, sizeof path, "/sys/block/%.31s/loop/backing_file", loop);
    size_t len = text_file_read(AT_FDCWD, path, backing, sizeof backing);
    if (len) backing[len - 1] = '\0';
    const char *name = strrchr(backing, '/');
    return name && strcmp(name + 1, file) == 0;
}

bool kernel_loop_find(uint32_t minor, const char *file, char ret[32]) {
    char path[64];
    const struct dirent *e;
    (void)snprintf(path, sizeof path, "/sys/block/drbd%u/slaves", (unsigned)minor);
    DIR *dir = opendir(path);
    if (!dir) return false;
    while ((e = readdir(dir)) != NULL && (e->d_name[0] == '.' || !loop_has(e->d_name, file))) {
    }
    bool found = e != NULL;
    if (found) (void)snprintf(ret, 32, "%.31s", e->d_name);
    (void)closedir(dir);
    return found;
}

uint64_t kernel_device_bytes(const char *device) {
    char path[64], text[32];
    uint64_t sectors = 0;
    (void)snprintf(path, sizeof path, "/sys/block/%.31s/size", device);
    (void)text_file_read(AT_FDCWD, path, text, sizeof text);
    (void)number_parse(text, strcspn(text, "\n"), UINT64_MAX / SECTOR_BYTES, &sectors);
    return sectors * SECTOR_BYTES;
}

bool kernel_file_system_has_errors(const char *device) {
    char path[80], text[32];
    (void)snprintf(path, sizeof path, "/sys/fs/ext4/%.31s/errors_count", device);
    return text_file_read(AT_FDCWD, path, text, sizeof text) && *text != '0';
}

bool kernel_file_system_sends_flushes(uint32_t minor) {
    char device[32], path[80], options[1024];
    (void)snprintf(device, sizeof device, "drbd%u", (unsigned)minor);
    (void)snprintf(path, sizeof path, "/proc/fs/ext4/%s/options", device);
    (void)text_file_read(AT_FDCWD, path, options, sizeof options);
    return strncmp(options, "rw\n", 3) == 0 && strstr(options, "\nbarrier\n") && !kernel_file_system_has_errors(device);
}

static const char *statistics_read(uint32_t minor, char ret[STATISTICS_BYTES]) {
    char path[64];
    (void)snprintf(path, sizeof path, "/sys/block/drbd%u/stat", (unsigned)minor);
    (void)text_file_read(AT_FDCWD, path, ret, STATISTICS_BYTES);
    return ret;
}

bool kernel_completed_requests(uint32_t minor, uint64_t *ret) {
    char text[STATISTICS_BYTES];
    return drbd_completed_requests(statistics_read(minor, text), ret);
}

bool kernel_write_totals(uint32_t minor, struct write_totals *ret) {
    char text[STATISTICS_BYTES];
    return drbd_write_totals(statistics_read(minor, text), ret);
}

uint64_t kernel_room(int fd, uint64_t reclaimable) {
    struct statfs fs;
    uint64_t bytes = fstatfs(fd, &fs) == 0 ? (uint64_t)fs.f_bavail * (uint64_t)fs.f_frsize + reclaimable : 0;
    return bytes > SPARED_BYTES ? bytes - SPARED_BYTES : 0;
}

bool kernel_syncs_loop_writes(int fd) {
    struct utsname kernel;
    struct statfs fs;
    return uname(&kernel) == 0 && strtoul(kernel.release, NULL, 10) >= 6 && fstatfs(fd, &fs) == 0 &&
           (fs.f_type == EXT4_SUPER_MAGIC || fs.f_type == XFS_SUPER_MAGIC);
}
