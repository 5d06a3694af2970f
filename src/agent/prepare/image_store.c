/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/prepare/image_store.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <time.h>
#include <unistd.h>

#include "agent/common/crash_point.h"
#include "agent/prepare/cache.h"
#include "agent/prepare/paths.h"
#include "agent/prepare/tool.h"
#include "agent/common/preparer.h"
#include "base/text_file.h"
#include "wire/container_values.h"

#define DIGEST_DIGITS  64
#define STALL_SECONDS  300
#define UNPACKERS_MAX  2
#define FREE_BYTES_MIN (256u << 20) /* a pull leaves this much of the disk to the agent */

struct pull {
    const struct job *job;
    struct cache cache;
    const char *source;    /* in the syntax of skopeo */
    const char *key, *tmp; /* of the image's name; the tools run in `tmp` */
    const char *doing;
    char digest[DIGEST_DIGITS + 1];
    uint64_t bytes;
    unsigned stalled;
};

/* As in Docker, a registry on this host needs no TLS. */
static bool on_loopback(const char *image) {
    struct in_addr address;
    const char *host = text_of("%.*s", (int)strcspn(image, ":/"), image);
    if (!strchr(image, '/')) return false;
    return !strcmp(host, "localhost") ||
           (inet_pton(AF_INET, host, &address) == 1 && ntohl(address.s_addr) >> 24 == 127);
}

static int source_find(struct pull *p, struct err *err) {
    const char *image = p->job->request.image, *path = image_disk_path(image);
    if (!path) { /* skopeo refuses a tag beside a digest */
        const char *name = basename(image), *digest = strchr(name, '@');
        int len = (int)(digest ? (size_t)(name - image) + strcspn(name, ":@") : strlen(image));
        p->source = text_of("docker://%.*s%s", len, image, digest ? digest : "");
        return 0;
    }
    int len = (int)strcspn(path, ":"), fd = host_path_open(p->job, text_of("%.*s", len, path), err);
    if (fd < 0) return fd;
    p->source = text_of("%.*s%s%s", (int)(path - image), image, path_of(fd), path + len);
    return strchr(path_of(fd), ':') ? err_set(err, ERR_INVALID, "its real path has a colon") : 0;
}

static int on_tick(void *ctx, struct err *err) {
    struct pull *p = ctx;
    struct statvfs disk;
    uint64_t bytes = cache_measure(&p->cache, p->tmp);
    p->stalled = bytes == p->bytes ? p->stalled + 1 : 0;
    p->bytes = bytes;
    job_progress(p->job,
                 text_of("%s the image %.150s: %.1f MB", p->doing, p->job->request.image, (double)bytes / MEGABYTE));
    if (bytes > p->cache.bytes_max)
        return err_set(err, ERR_LIMIT, "it needs more than the %.0f MB of the agent's --image-store-mb",
                       (double)p->cache.bytes_max / MEGABYTE);
    if (fstatvfs(p->cache.dir_fd, &disk) == 0 && disk.f_bavail * disk.f_frsize < FREE_BYTES_MIN)
        return err_set(err, ERR_LIMIT, "the agent's disk is nearly full");
    return p->stalled < STALL_SECONDS ? 0 : err_set(err, ERR_TIMEOUT, "nothing arrived for %d s", STALL_SECONDS);
}

/* Runs a tool, whose stdout goes into the file `output`. */
static int step_run(struct pull *p, const char *doing, const char *output, const char *const *argv, struct err *err) {
    int fd = open(output, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0) return err_sys(err, errno, "creating %s", output);
    p->doing = doing;
    job_progress(p->job, text_of("%s the image %s", doing, p->job->request.image));
    int rc = tool_run(
        &(struct tool){.argv = argv, .tick = on_tick, .ctx = p, .output = fd, .seconds = TOOL_SECONDS_LONG}, err);
    (void)close(fd);
    return rc ? rc : on_tick(p, err);
}

static int digest_read(const char *file, char ret[DIGEST_DIGITS + 1], struct err *err) {
    char text[128];
    (void)text_file_read(AT_FDCWD, file, text, sizeof text);
    if (sscanf(text, "sha256:%64[0-9a-f]", ret) == 1 && strlen(ret) == DIGEST_DIGITS) return 0;
    return err_set(err, ERR_PARSE, "skopeo named no SHA-256 digest");
}

/* Uses the entry that the name `key` leads to, unless the name was last confirmed before `since`. */
static bool name_use(struct pull *p, const char *key, const struct timespec *since) {
    struct stat st;
    if (fstatat(p->cache.dir_fd, key, &st, AT_SYMLINK_NOFOLLOW) != 0) return false;
    if (since &&
        (st.st_mtim.tv_sec != since->tv_sec ? st.st_mtim.tv_sec < since->tv_sec : st.st_mtim.tv_nsec < since->tv_nsec))
        return false;
    return readlinkat(p->cache.dir_fd, key, p->digest, DIGEST_DIGITS) == DIGEST_DIGITS &&
           cache_use(&p->cache, p->digest);
}

static int name_set(const struct pull *p, const char *key, struct err *err) {
    const char *link = text_of("%s/name", p->tmp);
    int fd = p->cache.dir_fd;
    if (symlinkat(p->digest, fd, link) == 0 && CRASH_POINT("image name", renameat(fd, link, fd, key)) == 0) return 0;
    return err_sys(err, errno, "saving its name");
}

/* A device node would open the host's device. Mounting with nodev is not enough, because crun remounts the root. */
static int device_remove(const char *path, const struct stat *st, int kind, struct FTW *at) {
    (void)at;
    if (kind == FTW_NS || kind == FTW_DNR) return -1;
    return S_ISCHR(st->st_mode) || S_ISBLK(st->st_mode) ? unlink(path) : 0;
}

static int unpack(struct pull *p, struct err *err) {
    if (mkdir("entry", 0700) != 0) return err_sys(err, errno, "making its directory");
    int rc =
        step_run(p, "Unpacking", "entry/config.json", ARGV("skopeo", "inspect", "--config", "oci:layout:image"), err);
    if (rc == 0)
        rc = step_run(p, "Unpacking", "/dev/null",
                      ARGV("umoci", "--log=error", "raw", "unpack", "--image", "layout:image", "entry/rootfs"), err);
    if (rc == 0 && nftw("entry", device_remove, 32, FTW_PHYS) != 0) rc = err_sys(err, errno, "removing its devices");
    if (rc == 0 && CRASH_POINT("image files", syncfs(p->cache.dir_fd)) != 0)
        rc = err_sys(err, errno, "writing it to disk");
    return rc ? rc : cache_commit(&p->cache, text_of("%s/entry", p->tmp), p->digest, err);
}

/* Unpacking takes a processor and syncs the file system, which delays a master on the same host. Downloads do not wait
 * for turns, because one slow registry would then hold up all others. */
static int unpack_in_turn(struct pull *p, struct err *err) {
    unsigned turn;
    job_progress(p->job, text_of("Waiting to unpack the image %s after other images", p->job->request.image));
    int rc = cache_turn_take(&p->cache, UNPACKERS_MAX, &turn, err);
    if (rc) return rc;
    rc = unpack(p, err);
    cache_turn_end(&p->cache, turn);
    return rc;
}

/* The source's digest only says whether this name has changed. The entry's key is the digest of what really arrived,
 * so a lying registry cannot replace the image of another name. */
static int pull(struct pull *p, struct err *err) {
    bool local = on_loopback(p->job->request.image);
    char claimed[DIGEST_DIGITS + 1];
    if (*p->job->order->registry_auth) (void)setenv("REGISTRY_AUTH_FILE", p->job->order->registry_auth, 1);
    int rc = step_run(p, "Looking up", "claimed",
                      ARGV("skopeo", "--tmpdir=.", "inspect", "--no-tags", "--format={{.Digest}}",
                           local ? "--tls-verify=false" : "--retry-times=2", p->source),
                      err);
    if (rc == 0) rc = digest_read("claimed", claimed, err);
    if (rc) return rc;
    const char *version = cache_key(text_of("%s\n%s", claimed, p->source));
    if (!name_use(p, version, NULL)) {
        rc = step_run(p, "Pulling", "/dev/null",
                      ARGV("skopeo", "--tmpdir=.", "copy", "--quiet", "--remove-signatures", "--digestfile=digest",
                           local ? "--src-tls-verify=false" : "--retry-times=2", p->source, "oci:layout:image"),
                      err);
        if (rc == 0) rc = digest_read("digest", p->digest, err);
        if (rc == 0 && !cache_use(&p->cache, p->digest)) rc = unpack_in_turn(p, err);
        if (rc == 0) rc = name_set(p, version, err);
    }
    return rc ? rc : name_set(p, p->key, err);
}

/* Another task may have pulled the image while this one waited for its turn. */
static int pull_once(struct pull *p, const char *store, const struct timespec *since, struct err *err) {
    job_progress(p->job, text_of("Waiting for another task's pull of the image %s", p->job->request.image));
    int rc = cache_begin(&p->cache, p->key, err);
    if (rc) return rc;
    bool found = name_use(p, p->key, since);
    if (!found)
        rc = chdir(text_of("%s/%s", store, p->tmp)) == 0 ? pull(p, err) : err_sys(err, errno, "entering the store");
    if (fchdir(p->job->dir_fd) != 0 && rc == 0) rc = err_sys(err, errno, "leaving the store");
    cache_end(&p->cache, p->key);
    if (!found) cache_trim(&p->cache);
    return rc;
}

int image_store_get(const struct job *job, const char **ret_path, struct err *err) {
    struct pull p = {.job = job};
    struct timespec now;
    const char *store = text_of("%s/" CACHE_DIRECTORY "/images", job->order->work);
    bool fresh = job->request.force_pull || image_disk_path(job->request.image);
    (void)clock_gettime(CLOCK_REALTIME, &now);
    int rc = cache_open("images", PREPARER_FD_LOCKS, job->order->image_store_bytes, &p.cache, err);
    if (rc == 0) rc = source_find(&p, err);
    if (rc) return rc;
    p.key = cache_key(p.source);
    p.tmp = text_of("%s.tmp", p.key);
    if (fresh || !name_use(&p, p.key, NULL)) rc = pull_once(&p, store, fresh ? &now : NULL, err);
    if (rc == 0) *ret_path = text_of("%s/%s", store, p.digest);
    return rc;
}
