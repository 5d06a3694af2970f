/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/store/container_dir.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/common/crash_point.h"
#include "agent/common/lease_file.h"
#include "agent/store/removal.h"
#include "agent/common/sealed.h"
#include "base/number.h"

#define LAUNCH_MAGIC 0x484c4e43u /* "CNLH" */

void container_dir_path(const struct launch_key *key, char ret[CONTAINER_PATH_MAX]) {
    char framework[TASK_NAME_MAX];
    task_id_encode(key->framework_id, framework);
    (void)snprintf(ret, CONTAINER_PATH_MAX, "containers/%s/%llu.%u.%u", framework,
                   (unsigned long long)key->launch.index, key->launch.n, key->launch.k);
}

static int dir_open(int work_fd, const char *path, struct err *err) {
    int fd = openat(work_fd, path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    return fd >= 0 ? fd : err_sys(err, errno, "opening %.100s", path);
}

/* As mkdir -p, for the parents of `path`. */
static int parents_make(int work_fd, const char *path, struct err *err) {
    char part[CONTAINER_PATH_MAX];
    (void)snprintf(part, sizeof part, "%s", path);
    for (char *slash = strchr(part, '/'); slash; slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        if (mkdirat(work_fd, part, 0755) != 0 && errno != EEXIST) return err_sys(err, errno, "making %.100s", part);
        *slash = '/';
    }
    return 0;
}

/* It tries again, because the thread that removes old containers also removes the empty parent. */
static int directory_make(int work_fd, const char *path, struct err *err) {
    for (int tries = 1;; tries++) {
        int rc = parents_make(work_fd, path, err);
        if (rc || mkdirat(work_fd, path, 0755) == 0) return rc;
        if (errno == EEXIST) return err_set(err, ERR_EXISTS, "%.100s exists", path);
        if (errno != ENOENT || tries == 3) return err_sys(err, errno, "making %.100s", path);
    }
}

static int launch_write(int dir_fd, const void *launch, size_t len, struct err *err) {
    static const uint8_t head[SEALED_HEAD];
    struct buf b;
    buf_init(&b, SPEC_BYTES_MAX * 2);
    (void)buf_append(&b, head, sizeof head);
    (void)buf_append(&b, launch, len);
    int rc = b.failed ? err_set(err, ERR_LIMIT, "invalid launch record size: %zu bytes", len) : 0;
    if (rc == 0) {
        sealed_close(b.data, b.len, LAUNCH_MAGIC);
        int fd = openat(dir_fd, "launch", O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
        ssize_t n = fd < 0 ? -1 : CRASH_POINT("launch", write(fd, b.data, b.len));
        if (n != (ssize_t)b.len) rc = err_sys(err, n < 0 ? errno : ENOSPC, "writing the launch record");
        if (fd >= 0) (void)close(fd);
    }
    buf_done(&b);
    return rc;
}

static int directory_fill(int dir_fd, const void *launch, size_t launch_len, struct err *err) {
    int rc = launch_write(dir_fd, launch, launch_len, err);
    if (rc) return rc;
    int fd = openat(dir_fd, "lock", O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0) return err_sys(err, errno, "creating the lock file");
    (void)close(fd);
    return mkdirat(dir_fd, "tasks", 0755) == 0 ? 0 : err_sys(err, errno, "creating the tasks directory");
}

int container_dir_create(int work_fd, const char *path, const void *launch, size_t launch_len, struct err *err) {
    int rc = directory_make(work_fd, path, err);
    if (rc == ERR_EXISTS && (rc = container_dir_discard(work_fd, path, err)) == 0)
        rc = directory_make(work_fd, path, err);
    if (rc) return rc;
    int fd = dir_open(work_fd, path, err);
    if (fd < 0) return fd;
    rc = directory_fill(fd, launch, launch_len, err);
    (void)close(fd);
    return rc;
}

int container_dir_fill(int work_fd, const char *path, const void *launch, size_t launch_len, struct err *err) {
    int fd = dir_open(work_fd, path, err);
    if (fd < 0) return fd;
    int rc = launch_write(fd, launch, launch_len, err);
    (void)close(fd);
    return rc;
}

int container_dir_spec_write(int work_fd, const char *path, const struct buf *spec, struct err *err) {
    return container_dir_write(work_fd, path, "spec", spec, err);
}

int container_dir_write(int work_fd, const char *path, const char *file, const struct buf *bytes, struct err *err) {
    int fd = dir_open(work_fd, path, err);
    if (fd < 0) return fd;
    int rc = file_replace(fd, file, bytes->data, bytes->len, false, err);
    (void)close(fd);
    return rc;
}

int container_dir_text_write(int work_fd, const char *path, const char *file, const char *text, struct err *err) {
    return container_dir_write(work_fd, path, file, &(struct buf){.data = (uint8_t *)text, .len = strlen(text)}, err);
}

int container_dir_discard(int work_fd, const char *path, struct err *err) {
    int fd = dir_open(work_fd, path, err);
    if (fd < 0) return fd;
    int rc = 0;
    int lock_fd = openat(fd, "lock", O_RDWR | O_NOFOLLOW | O_CLOEXEC);
    struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
    struct stat st;
    if (lock_fd >= 0 && fcntl(lock_fd, F_SETLK, &lock) != 0)
        rc = err_set(err, ERR_LOCKED, "%.100s is in use by a shim", path);
    else if (fstatat(fd, "started", &st, AT_SYMLINK_NOFOLLOW) == 0)
        rc = err_set(err, ERR_EXISTS, "%.100s has already started", path);
    else
        (void)unlinkat(fd, "spec", 0); /* a shim waiting for the lock finds nothing to run */
    if (lock_fd >= 0) (void)close(lock_fd);
    (void)close(fd);
    return rc ? rc : container_dir_remove(work_fd, path, err);
}

int container_dir_remove(int work_fd, const char *path, struct err *err) {
    int rc = removal_run(work_fd, path, err);
    container_dir_leave(work_fd, path);
    return rc;
}

void container_dir_leave(int work_fd, const char *path) {
    char framework[CONTAINER_PATH_MAX];
    (void)snprintf(framework, sizeof framework, "%s", path);
    char *slash = strrchr(framework, '/');
    if (slash) {
        *slash = '\0';
        (void)unlinkat(work_fd, framework, AT_REMOVEDIR); /* fails while the framework has other containers */
    }
}

int container_dir_lease_write(int work_fd, const char *path, uint64_t until_ms, struct err *err) {
    char file[CONTAINER_PATH_MAX + sizeof "/" LEASE_FILE];
    (void)snprintf(file, sizeof file, "%s/" LEASE_FILE, path);
    int fd = openat(work_fd, file, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    int sys = fd < 0 ? errno : lease_file_write(fd, until_ms);
    if (fd >= 0) (void)close(fd);
    return sys ? err_sys(err, sys, "writing %s", file) : 0;
}

pid_t container_dir_shim(int work_fd, const char *path) {
    char name[CONTAINER_PATH_MAX + 16];
    (void)snprintf(name, sizeof name, "%s/lock", path);
    int fd = openat(work_fd, name, O_RDWR | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0) return 0;
    struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
    pid_t pid = fcntl(fd, F_GETLK, &lock) == 0 && lock.l_type != F_UNLCK ? lock.l_pid : 0;
    (void)close(fd);
    return pid;
}

int container_dir_text(int work_fd, const char *path, const char *file, char *ret, size_t size) {
    char name[CONTAINER_PATH_MAX + 16];
    (void)snprintf(name, sizeof name, "%s/%s", path, file);
    int fd = openat(work_fd, name, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0) return errno == ENOENT ? ERR_NOT_FOUND : ERR_IO;
    ssize_t n = read(fd, ret, size - 1);
    (void)close(fd);
    if (n < 0) return ERR_IO;
    ret[n] = '\0';
    return 0;
}

int container_dir_cpu_mask_write(int work_fd, const char *path, const struct cpu_mask *mask, struct err *err) {
    const struct buf bytes = {.data = (uint8_t *)(uintptr_t)mask, .len = sizeof *mask};
    return cpu_mask_count(mask) ? container_dir_write(work_fd, path, SPEC_CPU_MASK, &bytes, err) : 0;
}

struct cpu_mask container_dir_cpu_mask(int work_fd, const char *path) {
    struct cpu_mask mask = {{0}};
    char bytes[sizeof mask + 1] = "";
    if (container_dir_text(work_fd, path, SPEC_CPU_MASK, bytes, sizeof bytes) == 0) memcpy(&mask, bytes, sizeof mask);
    return mask;
}

int container_dir_gpus_write(int work_fd, const char *path, uint64_t cards, struct err *err) {
    char text[24];
    (void)snprintf(text, sizeof text, "%llu", (unsigned long long)cards);
    return cards ? container_dir_text_write(work_fd, path, "cards", text, err) : 0;
}

int container_dir_time_limit_write(int work_fd, const char *path, uint64_t limit_ms, struct err *err) {
    char text[24];
    (void)snprintf(text, sizeof text, "%llu", (unsigned long long)limit_ms);
    return container_dir_text_write(work_fd, path, "time-limit", text, err);
}

void container_dir_time_limit(int work_fd, const char *path, uint64_t *limit_ms) {
    char text[24];
    uint64_t saved_ms;
    if (container_dir_text(work_fd, path, "time-limit", text, sizeof text) == 0 &&
        number_parse(text, strlen(text), UINT64_MAX, &saved_ms))
        *limit_ms = saved_ms;
}

uint64_t container_dir_gpus(int work_fd, const char *path) {
    char text[24];
    uint64_t cards;
    int rc = container_dir_text(work_fd, path, "cards", text, sizeof text);
    if (rc == ERR_NOT_FOUND) return 0;
    return rc == 0 && number_parse(text, strlen(text), UINT64_MAX, &cards) ? cards : UINT64_MAX;
}

bool container_dir_started(int work_fd, const char *path, uint32_t *ret_pid, uint64_t *ret_at_ms) {
    char text[96];
    if (container_dir_text(work_fd, path, "started", text, sizeof text) != 0) return false;
    unsigned pid = 0;
    unsigned long long at = 0;
    bool whole = strchr(text, '\n') && sscanf(text, "%u %llu", &pid, &at) == 2;
    *ret_pid = whole ? pid : 0;
    *ret_at_ms = whole ? at : 0;
    return true;
}

bool container_dir_up(int work_fd, const char *path) {
    return container_dir_has(work_fd, path, "up");
}

bool container_dir_has(int work_fd, const char *path, const char *file) {
    char name[CONTAINER_PATH_MAX + 16];
    (void)snprintf(name, sizeof name, "%s/%s", path, file);
    return faccessat(work_fd, name, F_OK, AT_SYMLINK_NOFOLLOW) == 0;
}

int container_dir_exit(int work_fd, const char *path, struct exit_record *ret, struct err *err) {
    char name[CONTAINER_PATH_MAX + 16], data[EXIT_RECORD_MAX];
    (void)snprintf(name, sizeof name, "%s/exit", path);
    int fd = openat(work_fd, name, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0) return err_sys(err, errno, "opening exit record");
    ssize_t n = read(fd, data, sizeof data);
    (void)close(fd);
    if (n < 0) return err_sys(err, errno, "reading exit record");
    return exit_record_decode(data, (size_t)n, ret, err);
}

bool container_dir_capabilities(int work_fd, const char *path, uint64_t *ret) {
    char text[128], *at = text;
    if (container_dir_text(work_fd, path, "started", text, sizeof text) != 0 || !*text) return false;
    for (int field = 0; field < 5; field++)
        *ret = strtoull(at, &at, 10);
    return true;
}

void container_dir_ticks_before(int work_fd, const char *path, uint64_t *ret_user, uint64_t *ret_system) {
    char text[160] = "", *at = text;
    (void)container_dir_text(work_fd, path, "started", text, sizeof text);
    for (int field = 0; field < 6; field++)
        *ret_user = strtoull(at, &at, 10);
    *ret_system = strtoull(at, &at, 10);
}

int container_dir_exit_write(int work_fd, const char *path, const struct exit_record *record, struct err *err) {
    uint8_t bytes[EXIT_RECORD_MAX];
    size_t len = exit_record_encode(record, bytes);
    int fd = dir_open(work_fd, path, err);
    if (fd < 0) return fd;
    int rc = file_replace(fd, "exit", bytes, len, false, err);
    (void)close(fd);
    return rc;
}

int container_dir_launch(int work_fd, const char *path, struct buf *ret, struct err *err) {
    int fd = dir_open(work_fd, path, err);
    if (fd < 0) return fd;
    buf_init(ret, SPEC_BYTES_MAX * 2);
    int rc = file_load(fd, "launch", ret, err);
    (void)close(fd);
    if (rc == 0) rc = sealed_check(ret->data, ret->len, LAUNCH_MAGIC, err);
    if (rc == 0)
        buf_consume(ret, SEALED_HEAD);
    else
        buf_done(ret);
    return rc;
}
