/* SPDX-License-Identifier: Apache-2.0
 * One writer thread takes the one write that may be under way, puts it down with pwrite, and wakes the loop. Everything
 * else is plain system calls, each opening its file anew: they are rare, and so any thread may make them. */
#include "consensus/log/disk_file.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/sysmacros.h>
#include <time.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"
#include "consensus/log/in_place.h"
#include "consensus/log/vote.h"

#define MAGIC         UINT32_C(0x4b534944)
#define FILL_BYTES    (1u << 20)
#define LOCK_TRIES    10u /* disk_file_in_use of another process holds the lock for a moment */
#define LOCK_PAUSE_NS 10000000L

struct request {
    char name[DISK_NAME_MAX];
    uint64_t offset;
    const void *buf;
    size_t len;
    disk_write_cb cb;
    void *data;
    bool failed;
    struct err err;
    uint64_t took_us;
};

/* A file that is kept open for durable writes: the one last written. */
struct target {
    int fd; /* -1: none */
    bool direct;
    char name[DISK_NAME_MAX];
};

struct disk_file {
    struct disk face; /* first */
    uint32_t magic;
    bool readonly;
    int dir, lock;
    char *path; /* of the directory, as given; NULL: readonly */
    uv_loop_t *loop;
    uv_async_t wake;
    pthread_t thread;
    pthread_mutex_t mutex;
    pthread_cond_t cond;
    bool wanted, done, stop; /* under the mutex */
    bool busy;               /* a write is under way; the owner's */
    struct request request;
    struct target writer; /* the writer thread's */
    struct target vote;   /* the owner's, for write_sync */
};

static struct disk_file *self(struct disk *face) {
    struct disk_file *d = (struct disk_file *)face;
    CHECK_MAGIC(d, MAGIC);
    return d;
}

static int fail(struct err *err, const char *what, const char *name) {
    int sys = errno;
    if (sys == ENOSPC || sys == EDQUOT || sys == EFBIG)
        return err_set(err, ERR_LIMIT, "%s %s: %s", what, name, strerror(sys));
    return err_sys(err, sys, "%s %s", what, name);
}

static int guard(struct disk_file *d, const char *what, const char *name, struct err *err) {
    return d->readonly ? err_set(err, ERR_FORBIDDEN, "%s %s: the directory was opened read-only", what, name) : 0;
}

static int write_all(int fd, const void *buf, size_t len, uint64_t offset) {
    const uint8_t *p = buf;
    while (len) {
        ssize_t n = pwrite(fd, p, len, (off_t)offset);
        if (n < 0 && errno == EINTR) continue;
        if (n <= 0) {
            if (n == 0) errno = EIO;
            return -1;
        }
        p += n;
        len -= (size_t)n;
        offset += (uint64_t)n;
    }
    return 0;
}

/* ---- the writer ---- */

static void target_close(struct target *t) {
    if (t->fd >= 0) (void)close(t->fd);
    t->fd = -1;
}

static int target_open(struct disk_file *d, struct target *t, const char *name) {
    if (t->fd >= 0 && strcmp(t->name, name) == 0) return 0;
    bool direct = true;
    int fd = openat(d->dir, name, O_WRONLY | O_DSYNC | O_DIRECT | O_CLOEXEC);
    if (fd < 0 && errno == EINVAL) {
        direct = false;
        fd = openat(d->dir, name, O_WRONLY | O_DSYNC | O_CLOEXEC);
    }
    if (fd < 0) return -1; /* the other file stays open: in a deleted directory it could not be opened again */
    target_close(t);
    t->fd = fd;
    t->direct = direct;
    (void)snprintf(t->name, sizeof t->name, "%s", name);
    return 0;
}

/* Some file systems take O_DIRECT at open and refuse it at the write. */
static int target_write(struct disk_file *d, struct target *t, const char *name, const void *buf, size_t len,
                        uint64_t offset) {
    if (target_open(d, t, name) != 0) return -1;
    if (write_all(t->fd, buf, len, offset) == 0) return 0;
    if (errno != EINVAL || !t->direct) return -1;
    target_close(t);
    t->direct = false;
    t->fd = openat(d->dir, name, O_WRONLY | O_DSYNC | O_CLOEXEC);
    return t->fd < 0 ? -1 : write_all(t->fd, buf, len, offset);
}

static void *writer_main(void *data) {
    struct disk_file *d = data;
    (void)pthread_mutex_lock(&d->mutex);
    while (!d->stop) {
        if (!d->wanted) {
            (void)pthread_cond_wait(&d->cond, &d->mutex);
            continue;
        }
        d->wanted = false;
        (void)pthread_mutex_unlock(&d->mutex);
        uint64_t from = clock_mono_us();
        struct request *r = &d->request;
        r->failed = target_write(d, &d->writer, r->name, r->buf, r->len, r->offset) != 0;
        if (r->failed) (void)fail(&r->err, "write", r->name);
        r->took_us = clock_mono_us() - from;
        (void)pthread_mutex_lock(&d->mutex);
        d->done = true;
        (void)uv_async_send(&d->wake);
    }
    (void)pthread_mutex_unlock(&d->mutex);
    return NULL;
}

static void woken(uv_async_t *wake) {
    struct disk_file *d = wake->data;
    (void)pthread_mutex_lock(&d->mutex);
    bool done = d->done;
    d->done = false;
    (void)pthread_mutex_unlock(&d->mutex);
    if (!done) return;
    struct request r = d->request;
    d->busy = false;
    r.cb(r.data, r.failed ? &r.err : NULL, r.took_us);
}

static void op_write(struct disk *face, const char *name, uint64_t offset, const void *buf, size_t len,
                     disk_write_cb cb, void *data) {
    struct disk_file *d = self(face);
    CHECK(!d->readonly && !d->busy && strlen(name) < DISK_NAME_MAX);
    CHECK(offset % DISK_BLOCK == 0 && len % DISK_BLOCK == 0 && len > 0 && (uintptr_t)buf % DISK_BLOCK == 0);
    d->busy = true;
    d->request = (struct request){.offset = offset, .buf = buf, .len = len, .cb = cb, .data = data};
    memcpy(d->request.name, name, strlen(name) + 1);
    (void)pthread_mutex_lock(&d->mutex);
    d->wanted = true;
    (void)pthread_mutex_unlock(&d->mutex);
    (void)pthread_cond_signal(&d->cond); /* after the unlock, or the writer would wake only to wait for the mutex */
}

/* ---- jobs ---- */

static void job_work(uv_work_t *work) {
    struct disk_job *job = work->data;
    job->work(job->data);
}

static void job_after(uv_work_t *work, int status) {
    struct disk_job *job = work->data;
    CHECK(status == 0); /* nobody cancels it */
    free(work);
    job->done(job->data);
}

static void op_run(struct disk *face, struct disk_job *job) {
    struct disk_file *d = self(face);
    uv_work_t *work = malloc(sizeof *work);
    CHECK(work && !d->readonly);
    work->data = job;
    CHECK(uv_queue_work(d->loop, work, job_work, job_after) == 0);
}

/* ---- plain calls ---- */

static int op_read(struct disk *face, const char *name, uint64_t offset, void *buf, size_t len, size_t *ret_len,
                   struct err *err) {
    struct disk_file *d = self(face);
    int fd = openat(d->dir, name, O_RDONLY | O_CLOEXEC);
    if (fd < 0) return fail(err, "open", name);
    size_t got = 0;
    int rc = 0;
    while (got < len) {
        ssize_t n = pread(fd, (uint8_t *)buf + got, len - got, (off_t)(offset + got));
        if (n < 0 && errno == EINTR) continue;
        if (n < 0) rc = fail(err, "read", name);
        if (n <= 0) break;
        got += (size_t)n;
    }
    (void)close(fd);
    if (rc == 0) *ret_len = got;
    return rc;
}

/* Returns 0 or an errno value. Without O_DIRECT, it evicts the file from the page cache before reading. */
static int device_read(int dir, const char *name, bool direct, uint64_t offset, uint8_t *buf, size_t len,
                       size_t *ret_len) {
    int fd = openat(dir, name, O_RDONLY | O_CLOEXEC | (direct ? O_DIRECT : 0));
    if (fd < 0) return errno;
    if (!direct) (void)posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
    int sys = 0;
    *ret_len = 0;
    while (*ret_len < len) {
        ssize_t n = pread(fd, buf + *ret_len, len - *ret_len, (off_t)(offset + *ret_len));
        if (n < 0 && errno == EINTR) continue;
        if (n < 0) sys = errno;
        if (n <= 0) break;
        *ret_len += (size_t)n;
    }
    (void)close(fd);
    return sys;
}

static int op_read_uncached(struct disk *face, const char *name, uint64_t offset, void *buf, size_t len,
                            size_t *ret_len, struct err *err) {
    struct disk_file *d = self(face);
    CHECK(offset % DISK_BLOCK == 0 && len % DISK_BLOCK == 0 && (uintptr_t)buf % DISK_BLOCK == 0);
    int sys = device_read(d->dir, name, true, offset, buf, len, ret_len);
    if (sys == EINVAL || sys == EOPNOTSUPP) sys = device_read(d->dir, name, false, offset, buf, len, ret_len);
    if (sys == EMFILE || sys == ENFILE || sys == ENOMEM || sys == EINTR || sys == EAGAIN)
        return err_set(err, ERR_BUSY, "read %s: %s", name, strerror(sys));
    return sys == 0 ? 0 : err_sys(err, sys, "read %s", name);
}

static int op_size(struct disk *face, const char *name, uint64_t *ret_size, struct err *err) {
    struct disk_file *d = self(face);
    struct stat st;
    if (fstatat(d->dir, name, &st, 0) != 0) return fail(err, "stat", name);
    *ret_size = (uint64_t)st.st_size;
    return 0;
}

static int op_list(struct disk *face, void (*cb)(void *data, const char *name), void *data, struct err *err) {
    struct disk_file *d = self(face);
    int fd = openat(d->dir, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) return fail(err, "open", "the directory");
    DIR *dir = fdopendir(fd);
    if (!dir) {
        int rc = fail(err, "open", "the directory");
        (void)close(fd);
        return rc;
    }
    const struct dirent *e;
    errno = 0;
    while ((e = readdir(dir))) {
        if (e->d_name[0] != '.' && strlen(e->d_name) < DISK_NAME_MAX) cb(data, e->d_name);
        errno = 0;
    }
    int rc = errno ? fail(err, "list", "the directory") : 0;
    (void)closedir(dir);
    return rc;
}

static int dir_sync(struct disk_file *d, struct err *err) {
    return fsync(d->dir) == 0 ? 0 : fail(err, "sync", "the directory");
}

/* Writes a piece at a time and past the page cache. A whole segment of dirty pages, flushed at once by the sync at
 * the end, would delay every write of the log that comes meanwhile. A file system without O_DIRECT gets them
 * buffered. */
static int zeros_write(int fd, uint64_t size) {
    uint8_t *zeros = aligned_alloc(DISK_BLOCK, FILL_BYTES);
    if (!zeros) return -1;
    memset(zeros, 0, FILL_BYTES);
    int flags = fcntl(fd, F_GETFL), rc = 0;
    bool direct = size % DISK_BLOCK == 0 && flags >= 0 && fcntl(fd, F_SETFL, flags | O_DIRECT) == 0;
    for (uint64_t at = 0; rc == 0 && at < size; at += FILL_BYTES) {
        size_t len = size - at < FILL_BYTES ? (size_t)(size - at) : FILL_BYTES;
        rc = write_all(fd, zeros, len, at);
        if (rc != 0 && direct && errno == EINVAL) {
            direct = false;
            rc = fcntl(fd, F_SETFL, flags) == 0 ? write_all(fd, zeros, len, at) : -1;
        }
    }
    free(zeros);
    return rc;
}

/* Content first, under a temporary name; then the name: the file is there whole or not at all. */
static int file_make(struct disk_file *d, const char *name, int (*fill)(int fd, const void *data, uint64_t size),
                     const void *data, uint64_t size, struct err *err) {
    char tmp[DISK_NAME_MAX + sizeof DISK_TEMP_PREFIX];
    (void)snprintf(tmp, sizeof tmp, DISK_TEMP_PREFIX "%s", name);
    int fd = openat(d->dir, tmp, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (fd < 0) return fail(err, "create", name);
    int rc = 0;
    if (fill(fd, data, size) != 0 || fsync(fd) != 0) rc = fail(err, "write", name);
    if (close(fd) != 0 && rc == 0) rc = fail(err, "close", name);
    if (rc == 0 && renameat(d->dir, tmp, d->dir, name) != 0) rc = fail(err, "rename", name);
    if (rc != 0) {
        (void)unlinkat(d->dir, tmp, 0);
        return rc;
    }
    return dir_sync(d, err);
}

static int fill_zeros(int fd, const void *data, uint64_t size) {
    const int *write_out = data;
    int rc = posix_fallocate(fd, 0, (off_t)size);
    if (rc != 0) {
        errno = rc;
        return -1;
    }
    return *write_out ? zeros_write(fd, size) : 0;
}

static int fill_bytes(int fd, const void *data, uint64_t size) {
    return write_all(fd, data, (size_t)size, 0);
}

static int op_create(struct disk *face, const char *name, uint64_t size, int fill, struct err *err) {
    struct disk_file *d = self(face);
    int rc = guard(d, "create", name, err);
    return rc == 0 ? file_make(d, name, fill_zeros, &fill, size, err) : rc;
}

static int op_replace(struct disk *face, const char *name, const void *buf, size_t len, struct err *err) {
    struct disk_file *d = self(face);
    int rc = guard(d, "replace", name, err);
    if (rc != 0) return rc;
    return file_make(d, name, fill_bytes, buf, len, err);
}

static int op_write_at(struct disk *face, const char *name, uint64_t offset, const void *buf, size_t len,
                       struct err *err) {
    struct disk_file *d = self(face);
    int rc = guard(d, "write", name, err);
    if (rc != 0) return rc;
    int fd = openat(d->dir, name, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0) return fail(err, "open", name);
    if (write_all(fd, buf, len, offset) != 0) rc = fail(err, "write", name);
    if (close(fd) != 0 && rc == 0) rc = fail(err, "close", name);
    return rc;
}

static int op_sync(struct disk *face, const char *name, struct err *err) {
    struct disk_file *d = self(face);
    int rc = guard(d, "sync", name, err);
    if (rc != 0) return rc;
    int fd = openat(d->dir, name, O_WRONLY | O_CLOEXEC);
    if (fd < 0) return fail(err, "open", name);
    if (fdatasync(fd) != 0) rc = fail(err, "sync", name);
    (void)close(fd);
    return rc;
}

/* Opens the vote file that is there now, and keeps the last one if there is none.
 * So an election does not end a master whose directory was deleted. */
static struct target *vote_target(struct disk_file *d) {
    struct target now = {.fd = -1};
    if (target_open(d, &now, VOTE_FILE) != 0 && errno == ENOENT) return &d->vote;
    target_close(&d->vote);
    d->vote = now;
    return &d->vote;
}

static int op_write_sync(struct disk *face, const char *name, uint64_t offset, const void *buf, size_t len,
                         struct err *err) {
    struct disk_file *d = self(face);
    CHECK(offset % DISK_BLOCK == 0 && len % DISK_BLOCK == 0 && len > 0 && (uintptr_t)buf % DISK_BLOCK == 0);
    int rc = guard(d, "write", name, err);
    if (rc != 0) return rc;
    struct target other = {.fd = -1}, *t = strcmp(name, VOTE_FILE) == 0 ? vote_target(d) : &other;
    rc = target_write(d, t, name, buf, len, offset) == 0 ? 0 : fail(err, "write", name);
    target_close(&other);
    return rc;
}

static int op_rename(struct disk *face, const char *from, const char *to, struct err *err) {
    struct disk_file *d = self(face);
    int rc = guard(d, "rename", from, err);
    if (rc != 0) return rc;
    return renameat(d->dir, from, d->dir, to) == 0 ? 0 : fail(err, "rename", from);
}

static int op_remove(struct disk *face, const char *name, struct err *err) {
    struct disk_file *d = self(face);
    int rc = guard(d, "remove", name, err);
    if (rc != 0) return rc;
    return unlinkat(d->dir, name, 0) == 0 || errno == ENOENT ? 0 : fail(err, "remove", name);
}

static int op_sync_dir(struct disk *face, struct err *err) {
    struct disk_file *d = self(face);
    int rc = guard(d, "sync", "the directory", err);
    return rc == 0 ? dir_sync(d, err) : rc;
}

static int op_free_space(struct disk *face, uint64_t *ret_bytes, struct err *err) {
    struct disk_file *d = self(face);
    struct statvfs st;
    if (fstatvfs(d->dir, &st) != 0) return fail(err, "statvfs", "the directory");
    *ret_bytes = (uint64_t)st.f_bavail * st.f_frsize;
    return 0;
}

/* Checks only the lock file among the files, because it disappears only when somebody empties the directory. */
static int op_in_place(struct disk *face, struct err *err) {
    struct disk_file *d = self(face);
    struct stat opened, lock, there;
    if (d->readonly) return 0;
    if (fstat(d->dir, &opened) != 0 || opened.st_nlink == 0)
        return err_set(err, ERR_NOT_FOUND, "%.100s was deleted", d->path);
    if (fstat(d->lock, &lock) != 0 || lock.st_nlink == 0)
        return err_set(err, ERR_NOT_FOUND, "the files in %.100s were deleted", d->path);
    if (stat(d->path, &there) != 0)
        return err_set(err, ERR_NOT_FOUND, "%.100s was moved (%s)", d->path, strerror(errno));
    if (there.st_dev != opened.st_dev || there.st_ino != opened.st_ino)
        return err_set(err, ERR_NOT_FOUND, "directory %.100s was replaced", d->path);
    return 0;
}

/* ---- opening and closing ---- */

static void wake_closed(uv_handle_t *handle) {
    struct disk_file *d = handle->data;
    (void)pthread_mutex_destroy(&d->mutex);
    (void)pthread_cond_destroy(&d->cond);
    free(d->path);
    free(d);
}

static void op_close(struct disk *face) {
    struct disk_file *d = self(face);
    CHECK(!d->busy);
    if (!d->readonly) {
        (void)pthread_mutex_lock(&d->mutex);
        d->stop = true;
        (void)pthread_cond_signal(&d->cond);
        (void)pthread_mutex_unlock(&d->mutex);
        (void)pthread_join(d->thread, NULL);
        target_close(&d->writer);
        target_close(&d->vote);
    }
    if (d->lock >= 0) (void)close(d->lock); /* which releases it */
    (void)close(d->dir);
    if (d->readonly) {
        free(d);
    } else {
        uv_close((uv_handle_t *)&d->wake, wake_closed);
    }
}

static const struct disk_ops ops = {.write = op_write,
                                    .run = op_run,
                                    .read = op_read,
                                    .read_uncached = op_read_uncached,
                                    .size = op_size,
                                    .list = op_list,
                                    .create = op_create,
                                    .write_at = op_write_at,
                                    .sync = op_sync,
                                    .write_sync = op_write_sync,
                                    .replace = op_replace,
                                    .rename = op_rename,
                                    .remove = op_remove,
                                    .sync_dir = op_sync_dir,
                                    .free_space = op_free_space,
                                    .in_place = op_in_place,
                                    .close = op_close};

static struct disk_file *disk_file_new(bool readonly) {
    struct disk_file *d = calloc(1, sizeof *d);
    CHECK(d);
    d->face.ops = &ops;
    d->face.concurrent = true;
    d->magic = MAGIC;
    d->readonly = readonly;
    d->dir = d->lock = d->writer.fd = d->vote.fd = -1;
    return d;
}

static int directory_lock(struct disk_file *d, const char *path, struct err *err) {
    char pid[24] = "";
    d->lock = openat(d->dir, DISK_LOCK_FILE, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (d->lock < 0) return fail(err, "open", DISK_LOCK_FILE);
    int rc = flock(d->lock, LOCK_EX | LOCK_NB);
    for (unsigned i = 0; i < LOCK_TRIES && rc != 0 && errno == EWOULDBLOCK; i++) {
        const struct timespec pause = {.tv_nsec = LOCK_PAUSE_NS};
        (void)nanosleep(&pause, NULL);
        rc = flock(d->lock, LOCK_EX | LOCK_NB);
    }
    if (rc != 0) {
        if (errno != EWOULDBLOCK) return fail(err, "lock", DISK_LOCK_FILE);
        ssize_t n = pread(d->lock, pid, sizeof pid - 1, 0);
        pid[n > 0 ? n : 0] = '\0';
        return err_set(err, ERR_LOCKED, "%s is in use by process %ld", path, strtol(pid, NULL, 10));
    }
    int len = snprintf(pid, sizeof pid, "%ld\n", (long)getpid());
    /* A failed write is ignored, because the pid is only for people, and a full disk must not prevent the start. Digits
     * left from a longer pid come after the newline. */
    (void)write_all(d->lock, pid, (size_t)len, 0);
    return 0;
}

static void temps_remove_one(void *data, const char *name) {
    struct disk_file *d = data;
    if (strncmp(name, DISK_TEMP_PREFIX, sizeof DISK_TEMP_PREFIX - 1) == 0) (void)unlinkat(d->dir, name, 0);
}

static int directory_open(struct disk_file *d, const char *path, struct err *err) {
    d->dir = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    return d->dir >= 0 ? 0 : fail(err, "open", path);
}

static void failed_open_free(struct disk_file *d) {
    if (d->lock >= 0) (void)close(d->lock);
    if (d->dir >= 0) (void)close(d->dir);
    free(d->path);
    free(d);
}

static void describe(struct disk_file *d) {
    char link[64], target[512] = "";
    struct stat st = {0};
    (void)fstat(d->dir, &st);
    (void)snprintf(link, sizeof link, "/sys/dev/block/%u:%u", major(st.st_dev), minor(st.st_dev));
    const char *slash = readlink(link, target, sizeof target - 1) > 0 ? strrchr(target, '/') : NULL;
    (void)snprintf(d->face.description, sizeof d->face.description, "%.120s%s%.32s", d->path, slash ? " on " : "",
                   slash ? slash + 1 : "");
}

int disk_file_open(const char *path, uv_loop_t *loop, struct disk **ret, struct err *err) {
    if (mkdir(path, 0700) != 0 && errno != EEXIST) return fail(err, "create", path);
    struct disk_file *d = disk_file_new(false);
    bool renewed = false;
    d->path = strdup(path);
    int rc = d->path ? directory_open(d, path, err) : err_set(err, ERR_NOMEM, "out of memory");
    if (rc == 0) rc = directory_lock(d, path, err);
    if (rc == 0) rc = op_list(&d->face, temps_remove_one, d, err);
    if (rc == 0) d->face.copies = !in_place_arrange(d->dir, &renewed);
    if (renewed) rc = dir_sync(d, err); /* before anything is written into the new files */
    if (rc == 0 && uv_async_init(loop, &d->wake, woken) != 0) rc = err_set(err, ERR_IO, "uv_async_init failed");
    if (rc != 0) {
        failed_open_free(d);
        return rc;
    }
    describe(d);
    (void)vote_target(d);
    d->loop = loop;
    d->wake.data = d;
    (void)pthread_mutex_init(&d->mutex, NULL);
    (void)pthread_cond_init(&d->cond, NULL);
    CHECK(pthread_create(&d->thread, NULL, writer_main, d) == 0);
    (void)pthread_setname_np(d->thread, "log-writer");
    *ret = &d->face;
    return 0;
}

int disk_file_open_readonly(const char *path, struct disk **ret, struct err *err) {
    struct disk_file *d = disk_file_new(true);
    int rc = directory_open(d, path, err);
    if (rc != 0) {
        failed_open_free(d);
        return rc;
    }
    *ret = &d->face;
    return 0;
}

bool disk_file_in_use(struct disk *face) {
    struct disk_file *d = self(face);
    int fd = openat(d->dir, DISK_LOCK_FILE, O_RDONLY | O_CLOEXEC);
    if (fd < 0) return false;
    bool used = flock(fd, LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK;
    (void)close(fd);
    return used;
}
