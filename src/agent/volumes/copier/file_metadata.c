/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/volumes/copier/file_metadata.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <linux/limits.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "agent/volumes/disk/place.h"
#include "base/array.h"
#include "base/hash.h"

struct attribute_file { /* The calls that take a descriptor reject O_PATH. */
    int fd;
    char path[32]; /* "": use the descriptor */
};

static char names[XATTR_LIST_MAX], value[XATTR_SIZE_MAX];

static bool has_prefix(const char *name, const char *prefix) {
    return strncmp(name, prefix, strlen(prefix)) == 0;
}

/* The stamp identifies one directory. XFS shows each ACL under a second name. */
bool attribute_is_carried(const char *name) {
    return strcmp(name, VOLUME_STAMP) != 0 && !has_prefix(name, "trusted.SGI_ACL_");
}

/* Security modules and file systems set other attributes themselves, so a copy may legitimately differ in those. */
static bool is_portable(const char *name) {
    return attribute_is_carried(name) &&
           (has_prefix(name, "user.") || has_prefix(name, "trusted.") || has_prefix(name, "system.posix_acl_") ||
            !strcmp(name, "security.capability"));
}

static struct attribute_file attribute_file_of(int fd, mode_t mode) {
    struct attribute_file file = {.fd = fd};
    if (!S_ISREG(mode) && !S_ISDIR(mode)) (void)snprintf(file.path, sizeof file.path, "/proc/self/fd/%d", fd);
    return file;
}

/* The kernel allocates a buffer of the given size, so the common case of no attributes is tested first. */
static ssize_t names_read(const struct attribute_file *f) {
    ssize_t len = *f->path ? listxattr(f->path, NULL, 0) : flistxattr(f->fd, NULL, 0);
    if (len > 0) len = *f->path ? listxattr(f->path, names, sizeof names) : flistxattr(f->fd, names, sizeof names);
    return len < 0 && errno == ENOTSUP ? 0 : len;
}

static ssize_t value_read(const struct attribute_file *f, const char *name) {
    return *f->path ? getxattr(f->path, name, value, sizeof value) : fgetxattr(f->fd, name, value, sizeof value);
}

/* Removes the attributes of an earlier pass, and the ACLs that the file inherited from its directory. */
static int attributes_clear(const struct attribute_file *f) {
    ssize_t len = names_read(f);
    if (len < 0) return errno;
    for (const char *name = names; name < names + len; name += strlen(name) + 1)
        if (is_portable(name) && (*f->path ? removexattr(f->path, name) : fremovexattr(f->fd, name)) != 0) return errno;
    return 0;
}

static int attributes_copy(const struct attribute_file *from, const struct attribute_file *to) {
    ssize_t len = names_read(from);
    if (len < 0) return errno;
    for (const char *name = names; name < names + len; name += strlen(name) + 1) {
        if (!attribute_is_carried(name)) continue;
        ssize_t n = value_read(from, name);
        if (n < 0 && errno == ENODATA) continue;
        if (n < 0) return errno;
        int rc =
            *to->path ? setxattr(to->path, name, value, (size_t)n, 0) : fsetxattr(to->fd, name, value, (size_t)n, 0);
        if (rc != 0 && is_portable(name)) return errno;
    }
    return 0;
}

/* A change of owner clears capabilities and set-user-ID bits, so it comes first. */
int file_metadata_copy(const struct open_file *from, int to_fd) {
    const struct stat *st = &from->st;
    const struct attribute_file source = attribute_file_of(from->fd, st->st_mode);
    const struct attribute_file to = attribute_file_of(to_fd, st->st_mode);
    const struct timespec times[] = {st->st_atim, st->st_mtim};
    mode_t mode = st->st_mode & 07777;
    if (fchownat(to_fd, "", st->st_uid, st->st_gid, AT_EMPTY_PATH) != 0) return errno;
    int sys = attributes_clear(&to);
    if (!sys) sys = attributes_copy(&source, &to);
    if (sys) return sys;
    if (!S_ISLNK(st->st_mode) && (*to.path ? chmod(to.path, mode) : fchmod(to_fd, mode)) != 0) return errno;
    return (*to.path ? utimensat(AT_FDCWD, to.path, times, 0) : futimens(to_fd, times)) == 0 ? 0 : errno;
}

static uint64_t numbers_hash(uint64_t *numbers, size_t count) {
    for (size_t i = 0; i < count; i++)
        numbers[i] = htole64(numbers[i]);
    return hash64_of(numbers, count * sizeof *numbers);
}

/* The order of attributes depends on the file system, so their hashes are added. Times are left out, because file
 * systems differ in their range and precision. */
int file_metadata_hash(const struct open_file *file, uint64_t *ret) {
    const struct stat *st = &file->st;
    const struct attribute_file f = attribute_file_of(file->fd, st->st_mode);
    uint64_t attributes = 0;
    ssize_t len = names_read(&f);
    if (len < 0) return errno;
    for (const char *name = names; name < names + len; name += strlen(name) + 1) {
        if (!is_portable(name)) continue;
        ssize_t n = value_read(&f, name);
        if (n < 0) return errno;
        attributes += numbers_hash((uint64_t[]){hash64_of(name, strlen(name)), hash64_of(value, (size_t)n)}, 2);
    }
    len = S_ISLNK(st->st_mode) ? readlinkat(file->fd, "", value, PATH_MAX) : 0;
    if (len < 0) return errno;
    uint64_t size = S_ISREG(st->st_mode) ? (uint64_t)st->st_size : 0;
    uint64_t fields[] = {st->st_mode, st->st_uid, st->st_gid, size, attributes, hash64_of(value, (size_t)len)};
    *ret = numbers_hash(fields, ARRAY_SIZE(fields));
    return 0;
}

uint32_t file_generation(const struct open_file *file) {
    long generation = 0;
    if (S_ISREG(file->st.st_mode)) (void)ioctl(file->fd, FS_IOC_GETVERSION, &generation);
    return (uint32_t)generation;
}
