/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/store/store.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <time.h>
#include <unistd.h>

#include "agent/common/sealed.h"
#include "agent/store/container_dir.h"
#include "base/format.h"
#include "base/hex.h"
#include "base/rng.h"
#include "base/text_file.h"
#include "wire/utf8.h"

/* An agent that is killed while it starts a shim leaves the lock to that child until the child execs. */
#define LOCK_TRIES    50
#define LOCK_PAUSE_MS 20

static int dir_make(const char *path, struct err *err) {
    char part[PATH_MAX];
    if (snprintf(part, sizeof part, "%s", path) >= (int)sizeof part)
        return err_set(err, ERR_INVALID, "the work directory's path is too long");
    for (char *slash = strchr(part + 1, '/'); slash; slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        if (mkdir(part, 0755) != 0 && errno != EEXIST) return err_sys(err, errno, "making %s", part);
        *slash = '/';
    }
    if (mkdir(part, 0755) != 0 && errno != EEXIST) return err_sys(err, errno, "making %s", part);
    return 0;
}

/* Recognises a master's data directory by either of two files, because one of them may be lost. */
int store_place_check(int work_fd, const char *work, struct err *err) {
    if (faccessat(work_fd, "identity", F_OK, 0) != 0 && faccessat(work_fd, "LOCK", F_OK, 0) != 0) return 0;
    return err_set(err, ERR_FORBIDDEN,
                   "%.150s is the data directory of a master: use a separate --work-dir for the agent", work);
}

static int dirs_open(struct store *s, const char *work, struct err *err) {
    int rc = dir_make(work, err);
    if (rc) return rc;
    s->work = realpath(work, NULL);
    if (!s->work) return err_sys(err, errno, "finding %s", work);
    s->work_fd = open(s->work, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (s->work_fd < 0) return err_sys(err, errno, "opening %s", work);
    rc = store_place_check(s->work_fd, work, err);
    if (rc) return rc;
    if (mkdirat(s->work_fd, "meta", 0700) != 0 && errno != EEXIST) return err_sys(err, errno, "creating %s/meta", work);
    s->meta_fd = openat(s->work_fd, "meta", O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (s->meta_fd < 0) return err_sys(err, errno, "opening %s/meta", work);
    s->lock_fd = openat(s->meta_fd, "lock", O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (s->lock_fd < 0) return err_sys(err, errno, "opening %s/meta/lock", work);
    for (int i = 0; flock(s->lock_fd, LOCK_EX | LOCK_NB) != 0; i++) {
        const struct timespec pause = {.tv_nsec = LOCK_PAUSE_MS * 1000000L};
        if (i == LOCK_TRIES) return err_set(err, ERR_LOCKED, "%s is in use by another agent", work);
        (void)nanosleep(&pause, NULL);
    }
    return 0;
}

static int damaged(const char *name, struct err *err) {
    return err_set(err, ERR_CORRUPT,
                   "meta/%s is corrupt: restore the file, or rename the work directory (do not delete it: it contains "
                   "the volumes)",
                   name);
}

/* One line of a meta file; "" if there is none. */
static int line_load(struct store *s, const char *name, char *ret, size_t size, struct err *err) {
    struct buf b;
    buf_init(&b, size - 1);
    int rc = file_load(s->meta_fd, name, &b, err);
    ret[0] = '\0';
    if (rc == 0) {
        size_t len = b.len && b.data[b.len - 1] == '\n' ? b.len - 1 : b.len;
        if (len == 0 || memchr(b.data, '\0', len) || memchr(b.data, '\n', len)) {
            rc = damaged(name, err);
        } else {
            memcpy(ret, b.data, len);
            ret[len] = '\0';
        }
    }
    buf_done(&b);
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

static int line_save(struct store *s, const char *name, const char *text, struct err *err) {
    char line[2100];
    int n = snprintf(line, sizeof line, "%s\n", text);
    return file_replace(s->meta_fd, name, line, (size_t)n, true, err);
}

/* The first version had no file for it, but always an agent's uuid. */
static int version_check(struct store *s, struct err *err) {
    const struct format work_format = {"the work directory", "version", .oldest = 3,
                                       .newest = (uint32_t)strtoul(WORK_VERSION, NULL, 10), .converted = 1};
    char version[16];
    int rc = line_load(s, "version", version, sizeof version, err);
    if (rc) return rc;
    if (!version[0] && faccessat(s->meta_fd, "agent.uuid", F_OK, 0) == 0) (void)strcpy(version, "1");
    if (!version[0]) rc = line_save(s, "version", WORK_VERSION, err);
    if (version[0]) rc = format_check(&work_format, (uint32_t)strtoul(version, NULL, 10), err);
    if (rc == 0 && mkdirat(s->work_fd, "containers", 0755) != 0 && errno != EEXIST)
        rc = err_sys(err, errno, "creating %s/containers", s->work);
    return rc;
}

static int uuid_load(struct store *s, struct err *err) {
    char text[64];
    int rc = line_load(s, "agent.uuid", text, sizeof text, err);
    if (rc) return rc;
    if (text[0] == '\0') {
        random_bytes(s->uuid, sizeof s->uuid);
        for (size_t i = 0; i < sizeof s->uuid; i++)
            (void)snprintf(text + 2 * i, 3, "%02x", s->uuid[i]);
        rc = line_save(s, "agent.uuid", text, err);
        if (rc) return rc;
    }
    if (strlen(text) != 32 || strspn(text, "0123456789abcdef") != 32) return damaged("agent.uuid", err);
    for (size_t i = 0; i < sizeof s->uuid; i++) {
        char two[3] = {text[2 * i], text[2 * i + 1], '\0'};
        s->uuid[i] = (uint8_t)strtoul(two, NULL, 16);
    }
    memcpy(s->uuid_text, text, sizeof s->uuid_text);
    return 0;
}

/* Masters would refuse each Hello with a malformed id, and the agent would try for ever. */
static int agent_id_load(struct store *s, struct err *err) {
    int rc = line_load(s, "agent.id", s->agent_id, sizeof s->agent_id, err);
    if (rc || !s->agent_id[0]) return rc;
    bool valid = id_valid(s->agent_id) && utf8_text_valid((const uint8_t *)s->agent_id, strlen(s->agent_id));
    return valid ? 0 : damaged("agent.id", err);
}

static int fence_load(struct store *s, struct err *err) {
    struct buf b;
    buf_init(&b, 4096);
    int rc = file_load(s->meta_fd, "fence", &b, err);
    if (rc == 0) {
        rc = fence_decode(b.data, b.len, &s->fence, err);
        if (rc)
            (void)err_wrap(
                err, "meta/fence (restore it, or rename the work directory; deleting it would delete the volumes)");
    } else if (rc == ERR_NOT_FOUND) {
        rc = 0;
    }
    buf_done(&b);
    return rc;
}

static int boot_load(struct store *s, struct err *err) {
    char before[sizeof s->boot_id];
    int rc = line_load(s, "boot", before, sizeof before, err);
    if (rc) return rc;
    if (text_file_read(AT_FDCWD, "/proc/sys/kernel/random/boot_id", s->boot_id, sizeof s->boot_id) == 0)
        return err_set(err, ERR_IO, "cannot read this host's boot ID");
    s->boot_id[strcspn(s->boot_id, "\n")] = '\0';
    s->boot_saved = strcmp(before, s->boot_id) == 0;
    s->rebooted = before[0] && !s->boot_saved;
    return 0;
}

int agent_store_open(const char *work, struct store *ret, struct err *err) {
    struct store s = {.work_fd = -1, .meta_fd = -1, .lock_fd = -1};
    int rc = dirs_open(&s, work, err);
    if (rc == 0) rc = version_check(&s, err);
    if (rc == 0) rc = uuid_load(&s, err);
    if (rc == 0) rc = agent_id_load(&s, err);
    if (rc == 0) rc = line_load(&s, "masters", s.masters, sizeof s.masters, err);
    if (rc == 0) rc = fence_load(&s, err);
    if (rc == 0) witness_load(s.meta_fd, &s.witness);
    if (rc == 0) rc = boot_load(&s, err);
    if (rc == 0) rc = journal_open(s.meta_fd, "launches", &s.journal, err);
    if (rc) {
        agent_store_close(&s);
        return rc;
    }
    *ret = s;
    return 0;
}

int store_directory_check(const struct store *s) {
    struct stat opened, meta, there;
    if (fstat(s->work_fd, &opened) != 0 || fstat(s->meta_fd, &meta) != 0) return errno;
    if (stat(s->work, &there) != 0) return errno == ENOTDIR ? ENOENT : errno;
    if (there.st_ino != opened.st_ino || there.st_dev != opened.st_dev || meta.st_nlink == 0) return ENOENT;
    /* Tasks use the path and meta/ uses the descriptor. Both are checked, because their mounts may differ. */
    bool writable =
        faccessat(AT_FDCWD, s->work, W_OK, AT_EACCESS) == 0 && faccessat(s->meta_fd, ".", W_OK, AT_EACCESS) == 0;
    if (!writable) return errno;
    /* After an error ext4 refuses writes and does not call itself read-only. To remove an attribute that is not there
     * needs the right to write, and writes nothing. */
    return fremovexattr(s->work_fd, "user.conclave") != 0 && (errno == EROFS || errno == EIO) ? errno : 0;
}

int store_machine_take(struct store *s, const char *text, bool adopt, struct err *err) {
    char noted[sizeof s->machine_id];
    int rc = line_load(s, "machine", noted, sizeof noted, err);
    if (rc) return rc;
    size_t len = text ? strcspn(text, "\n") : 0;
    /* Without an id there is nothing to compare, and the leader finds two agents on one directory. Images that were
     * never booted have this word there (machine-id(5)). */
    if (len == 0 || len >= sizeof s->machine_id || strncmp(text, "uninitialized", strlen("uninitialized")) == 0)
        return 0;
    memcpy(s->machine_id, text, len);
    s->machine_id[len] = '\0';
    if (strcmp(noted, s->machine_id) == 0) return 0;
    if (noted[0] && !adopt)
        return err_set(err, ERR_FORBIDDEN,
                       "the work directory belongs to another machine (%.32s): run conclave clone reset or use an "
                       "empty --work-dir; if that machine's agent will never run again, pass --adopt once",
                       noted);
    return line_save(s, "machine", s->machine_id, err);
}

int store_cluster_check(const struct store *s, const uint8_t *pinned, struct err *err) {
    char wanted[33], noted[33];
    if (!pinned || !s->fence.set || memcmp(pinned, s->fence.cluster_id, sizeof s->fence.cluster_id) == 0) return 0;
    hex16_text(pinned, wanted);
    hex16_text(s->fence.cluster_id, noted);
    return err_set(err, ERR_FORBIDDEN,
                   "the work directory belongs to cluster %s, but the agent is configured for %s: use an empty "
                   "--work-dir, or correct --cluster-id",
                   noted, wanted);
}

/* Every boot id has the same length. So the file is written over in place, and a full disk does not keep the agent from
 * starting after a reboot. */
int store_boot_save(struct store *s, struct err *err) {
    char line[sizeof s->boot_id + 1];
    int n = snprintf(line, sizeof line, "%s\n", s->boot_id);
    int rc = s->boot_saved ? 0 : file_overwrite(s->meta_fd, "boot", line, (size_t)n, err);
    if (rc) rc = line_save(s, "boot", s->boot_id, err);
    s->boot_saved = rc == 0;
    return rc;
}

void agent_store_close(struct store *s) {
    journal_close(s->journal);
    if (s->meta_fd >= 0) (void)close(s->meta_fd);
    if (s->work_fd >= 0) (void)close(s->work_fd);
    if (s->lock_fd >= 0) (void)close(s->lock_fd);
    free(s->work);
    *s = (struct store){.work_fd = -1, .meta_fd = -1, .lock_fd = -1};
}

int store_masters_set(struct store *s, const char *masters, struct err *err) {
    if (strcmp(s->masters, masters) == 0) return 0;
    if (strlen(masters) >= sizeof s->masters) return err_set(err, ERR_LIMIT, "the list of masters is too long");
    int rc = line_save(s, "masters", masters, err);
    if (rc == 0) (void)snprintf(s->masters, sizeof s->masters, "%s", masters);
    return rc;
}

int store_tls_note(struct store *s, struct err *err) {
    return faccessat(s->meta_fd, "tls", F_OK, 0) == 0 ? 0 : line_save(s, "tls", "1", err);
}

int store_groups_set(struct store *s, const char *text, struct err *err) {
    return file_replace(s->meta_fd, "groups", text, strlen(text), false, err);
}

int store_agent_id_set(struct store *s, const char *agent_id, struct err *err) {
    if (strcmp(s->agent_id, agent_id) == 0) return 0;
    if (!id_valid(agent_id)) return err_set(err, ERR_INVALID, "the leader sent a malformed agent ID");
    int rc = line_save(s, "agent.id", agent_id, err);
    if (rc == 0) (void)snprintf(s->agent_id, sizeof s->agent_id, "%s", agent_id);
    return rc;
}

int store_fence_set(struct store *s, const struct fence *fence, struct err *err) {
    uint8_t bytes[FENCE_BYTES];
    fence_encode(fence, bytes);
    int rc = s->fence.set ? file_overwrite(s->meta_fd, "fence", bytes, sizeof bytes, err) : ERR_NOT_FOUND;
    if (rc) rc = file_replace(s->meta_fd, "fence", bytes, sizeof bytes, true, err);
    if (rc == 0) s->fence = *fence, s->fence.set = true;
    return rc;
}

struct scan {
    int (*cb)(void *ctx, const char *path);
    void *ctx;
    int work_fd;
    struct err *err;
};

/* Goes `levels` directories down from `path` and calls back for those at the bottom. */
static int scan_level(const struct scan *scan, const char *path, int levels) {
    int fd = openat(scan->work_fd, path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    DIR *dir = fd >= 0 ? fdopendir(fd) : NULL;
    if (!dir) return err_sys(scan->err, errno, "listing %.100s", path);
    int rc = 0;
    struct dirent *e;
    while (rc == 0 && (e = readdir(dir)) != NULL) {
        char below[CONTAINER_PATH_MAX];
        if (e->d_name[0] == '.' || (e->d_type != DT_DIR && e->d_type != DT_UNKNOWN)) continue;
        if (snprintf(below, sizeof below, "%s/%s", path, e->d_name) >= (int)sizeof below) continue;
        rc = levels > 1 ? scan_level(scan, below, levels - 1) : scan->cb(scan->ctx, below);
    }
    (void)closedir(dir);
    return rc;
}

int store_scan(struct store *s, int (*cb)(void *ctx, const char *path), void *ctx, struct err *err) {
    struct scan scan = {cb, ctx, s->work_fd, err};
    return scan_level(&scan, "containers", 2);
}
