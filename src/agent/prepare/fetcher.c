/* SPDX-License-Identifier: Apache-2.0
 * The fetcher's program: `conclave-fetch UID GID` brings a command's URIs into its sandbox. Only this program loads
 * libarchive.
 *
 * Its first process keeps the cache and reads no foreign byte. Each download and each unpacking runs in a child, as
 * the task's user, which gets one open file of the cache and no way to the rest. */
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <linux/openat2.h>
#include <locale.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/common/crash_point.h"
#include "agent/prepare/cache.h"
#include "agent/prepare/download.h"
#include "agent/prepare/extract.h"
#include "agent/prepare/paths.h"
#include "agent/prepare/tool.h"
#include "agent/common/preparer.h"
#include "agent/shim/shim.h"

#define UNPACK_MEMORY (512u << 20)

struct fetcher {
    struct job job;
    struct cache cache;
    struct budget *budget; /* shared with the children */
    struct uri uri;        /* the current one */
    size_t index;
};

static int user_become(const struct job *job, struct err *err) {
    const struct job_user *u = &job->user;
    (void)close(job->dir_fd);
    (void)close_range(SHIM_FD_VAR_TMP + 1, ~0U, 0);
    if (chdir(job->order->sandbox) != 0) return err_sys(err, errno, "entering the sandbox");
    if (geteuid() == 0 && u->uid != 0 &&
        (setgroups(u->group_n, u->groups) != 0 || setgid(u->gid) != 0 || setuid(u->uid) != 0))
        return err_sys(err, errno, "becoming the task's user");
    (void)prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);
    return 0;
}

/* A child: downloads into its stdout, which is a file of the cache. */
static int cache_fill(void *ctx, struct err *err) {
    const struct fetcher *f = ctx;
    int rc = user_become(&f->job, err);
    return rc ? rc : download(&f->uri, STDOUT_FILENO, f->budget, err);
}

static int unpack(const struct fetcher *f, int fd, struct err *err) {
    const char *single =
        f->uri.packing == URI_GZIP ? text_of("%.*s", (int)(strlen(f->uri.to) - strlen(".gz")), f->uri.to) : NULL;
#ifndef CONCLAVE_SANITIZED /* A sanitizer maps terabytes. */
    (void)setrlimit(RLIMIT_DATA, &(struct rlimit){UNPACK_MEMORY, UNPACK_MEMORY});
#endif
    (void)lseek(fd, 0, SEEK_SET);
    return extract(fd, single, f->budget, err);
}

/* A child: puts the file into the sandbox. A cached file is its stdin. As in Mesos, a cached archive is not copied. */
static int sandbox_fill(void *ctx, struct err *err) {
    const struct fetcher *f = ctx;
    const struct uri *uri = &f->uri;
    int rc = user_become(&f->job, err);
    if (rc) return rc;
    if (uri->cache && uri->packing != URI_PLAIN) return unpack(f, STDIN_FILENO, err);
    int fd = path_make(AT_FDCWD, uri->to, true, &f->job.user);
    if (fd >= 0) fd = path_open(AT_FDCWD, uri->to, O_RDWR | O_TRUNC, RESOLVE_BENEATH | RESOLVE_NO_SYMLINKS);
    if (fd < 0 && errno == ELOOP) return err_set(err, ERR_INVALID, "%.80s leads through a symbolic link", uri->to);
    if (fd < 0 || (uri->executable && fchmod(fd, 0755) != 0)) return err_sys(err, errno, "creating %.80s", uri->to);
    rc = uri->cache ? budget_copy(f->budget, STDIN_FILENO, fd, err) : download(uri, fd, f->budget, err);
    return rc || uri->packing == URI_PLAIN ? rc : unpack(f, fd, err);
}

static int progress_tell(void *ctx, struct err *err) {
    const struct fetcher *f = ctx;
    (void)err;
    job_progress(&f->job, text_of("Fetching %s (%zu of %zu): %.1f MB", f->uri.shown, f->index + 1,
                                  f->job.order->command->n_uris, (double)f->budget->used / MEGABYTE));
    return 0;
}

static int child_run(struct fetcher *f, int (*run)(void *, struct err *), int input, int output, struct err *err) {
    return tool_run(&(struct tool){ARGV("the fetcher"), run, progress_tell, f, input, output, TOOL_SECONDS_LONG}, err);
}

static int entry_make(struct fetcher *f, const char *key, struct err *err) {
    const struct budget before = *f->budget;
    int fd = path_open(f->cache.dir_fd, text_of("%s.tmp/file", key), O_WRONLY | O_CREAT, 0);
    if (fd < 0) return err_sys(err, errno, "creating a file in the cache");
    int rc = child_run(f, cache_fill, 0, fd, err);
    *f->budget = before; /* Only what reaches the sandbox stays counted. */
    if (rc == 0 && CRASH_POINT("cached file", fdatasync(fd)) != 0) rc = err_sys(err, errno, "writing to the cache");
    (void)close(fd);
    return rc ? rc : cache_commit(&f->cache, text_of("%s.tmp", key), key, err);
}

/* Returns the open file of the cache, or an error. Users share no entries, because their credentials may differ. */
static int cached_open(struct fetcher *f, bool *ret_new, struct err *err) {
    const char *key = cache_key(text_of("%u %s", f->job.user.uid, f->uri.from));
    *ret_new = !cache_use(&f->cache, key);
    if (*ret_new) {
        int rc = cache_begin(&f->cache, key, err);
        if (rc) return rc;
        if (!cache_use(&f->cache, key)) rc = entry_make(f, key, err);
        cache_end(&f->cache, key);
        if (rc) return rc;
    }
    int fd = path_open(f->cache.dir_fd, text_of("%s/file", key), O_RDONLY, 0);
    return fd >= 0 ? fd : err_sys(err, errno, "opening it in the cache");
}

/* The lock is given up as soon as the file is open, so even a file above the cache's bound is used once and removed. */
static int cached_fetch(struct fetcher *f, struct err *err) {
    bool is_new = false;
    f->cache.locks_fd = openat(PREPARER_FD_CACHE, CACHE_LOCKS, O_RDWR | O_CLOEXEC);
    if (f->cache.locks_fd < 0) return err_sys(err, errno, "opening the cache");
    int fd = cached_open(f, &is_new, err);
    (void)close(f->cache.locks_fd);
    if (is_new) cache_trim(&f->cache);
    if (fd < 0) return fd;
    int rc = child_run(f, sandbox_fill, fd, 0, err);
    (void)close(fd);
    return rc;
}

static int fetch_all(struct fetcher *f, struct err *err) {
    const Conclave__Prepare__Order *o = f->job.order;
    f->budget = mmap(NULL, sizeof *f->budget, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (f->budget == MAP_FAILED) return err_sys(err, errno, "sharing memory");
    f->budget->max = o->fetch_bytes;
    int rc = cache_open("files", -1, o->fetch_cache_bytes, &f->cache, err);
    for (; rc == 0 && f->index < o->command->n_uris; f->index++) {
        rc = uri_read(o->command->uris[f->index], &f->uri, err);
        if (rc == 0) rc = progress_tell(f, err);
        if (rc == 0) rc = f->uri.cache ? cached_fetch(f, err) : child_run(f, sandbox_fill, 0, 0, err);
    }
    return rc;
}

int main(int argc, char **argv) {
    static struct fetcher f;
    struct err err = {0};
    if (argc != 3) return 64;
    (void)prctl(PR_SET_NAME, "conclave-fetch");
    (void)setlocale(LC_CTYPE, "C.UTF-8"); /* for names in archives */
    int rc = job_open(&f.job, &err);
    f.job.user.uid = (uid_t)strtoul(argv[1], NULL, 10);
    f.job.user.gid = (gid_t)strtoul(argv[2], NULL, 10);
    if (rc == 0) rc = fetch_all(&f, &err);
    if (rc) (void)dprintf(STDERR_FILENO, "%s: %s\n", f.uri.shown, err.text);
    _exit(rc ? 1 : 0);
}
