/* SPDX-License-Identifier: Apache-2.0
 * Updates one file of a mirror: it links to the previous snapshot, patches the existing copy, or creates a new one. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <unistd.h>

#include "agent/common/disk_room.h"
#include "agent/volumes/copier/file_clone.h"
#include "agent/volumes/copier/file_data.h"
#include "agent/volumes/copier/file_metadata.h"
#include "agent/volumes/copier/mirror_private.h"
#include "agent/volumes/copier/protocol.h"
#include "base/check.h"
#include "base/files/tree.h"

#define PATCH_MIN_BYTES    (1 << 20) /* a smaller file is copied again when it changes */
#define SPACE_CREDIT_BYTES (8u << 20)
#define ENTRY_BYTES        512   /* an allowance for the inode, the name and the manifests */
#define SHARED_LINKS_MAX   30000 /* ext4 allows 65,000 links */
#define SCRATCH_NAME_BYTES 32

struct link_group { /* a source file with several names; its copy has one more name in the scratch directory */
    uint64_t key[2];
    unsigned pass_number; /* when it was last updated */
    struct file_record record;
};

static const char *scratch_name(const char *kind, uint64_t number, char ret[SCRATCH_NAME_BYTES]) {
    (void)snprintf(ret, SCRATCH_NAME_BYTES, "%.8s-%" PRIx64, kind, number);
    return ret;
}

static uint64_t nanoseconds(struct timespec time) {
    return (uint64_t)time.tv_sec * 1000000000u + (uint64_t)time.tv_nsec;
}

struct file_record mirror_record_of(const struct mirror *m, const struct stat *st) {
    struct file_record record = {.flags = FILE_PRESENT,
                                 .inode = st->st_ino,
                                 .size = (uint64_t)st->st_size,
                                 .ctime_ns = nanoseconds(st->st_ctim)};
    if (S_ISDIR(st->st_mode)) record.flags |= FILE_DIRECTORY;
    if (S_ISREG(st->st_mode)) record.flags |= FILE_REGULAR;
    if (st->st_dev == m->device && record.ctime_ns < m->pass.settled_before_ns) record.flags |= FILE_SETTLED;
    return record;
}

/* The generation is compared only between snapshots. While the clock is watched, a reused inode has a later ctime. */
bool mirror_is_current(const struct mirror *m, const struct file_record *record, const struct stat *st) {
    return record->flags & FILE_SETTLED && !m->pass.distrusts_times && st->st_dev == m->device &&
           record->inode == st->st_ino && record->size == (uint64_t)st->st_size &&
           record->ctime_ns == nanoseconds(st->st_ctim);
}

int mirror_remove(struct mirror *m, int dir_fd, const char *name, struct file_record *record) {
    char moved[SCRATCH_NAME_BYTES];
    bool exists = record->flags != 0, is_directory = record->flags & FILE_DIRECTORY;
    bool postpones = m->pass.paused && (is_directory || record->size >= PATCH_MIN_BYTES);
    *record = (struct file_record){0};
    if (!exists) return 0;
    if (postpones && renameat(dir_fd, name, m->options.scratch_fd, scratch_name("removed", m->postponed++, moved)) == 0)
        return 0;
    if (is_directory) return tree_remove(dir_fd, name, NULL) == 0 ? 0 : EIO;
    return unlinkat(dir_fd, name, 0) == 0 ? 0 : errno;
}

int mirror_space_take(struct mirror *m, uint64_t bytes) {
    int fd = m->options.to_fd;
    bytes += ENTRY_BYTES;
    if (m->options.idle_links) return 0;
    if (bytes <= m->space_credit) {
        m->space_credit -= bytes;
        return 0;
    }
    uint64_t reserve = disk_room_of(fd).reserve;
    /* EDQUOT, because ENOSPC would make the caller ask again. */
    if (!disk_space_await(COPIER_FD_CACHE, fd, reserve + bytes, DISK_REQUIRED)) return EDQUOT;
    m->space_credit = reserve / 4 < SPACE_CREDIT_BYTES ? reserve / 4 : SPACE_CREDIT_BYTES;
    return 0;
}

/* ---- sharing with the previous snapshot ---- */

static bool file_matches(const struct open_file *file, const struct file_record *record, bool reads) {
    struct hash128 content;
    uint64_t metadata;
    if (!S_ISREG(file->st.st_mode) || file_metadata_hash(file, &metadata) || metadata != record->metadata) return false;
    return !reads || (file_data_hash(file, &content) == 0 && hash128_equal(content, record->content));
}

static bool is_same_mtime(const struct stat *a, const struct stat *b) {
    return nanoseconds(a->st_mtim) == nanoseconds(b->st_mtim);
}

static bool previous_is_usable(struct mirror *m, const struct mirror_entry *e, const struct file_record *now) {
    const struct file_record *previous = &e->previous;
    struct open_file old;
    bool same_inode = previous->inode == now->inode && previous->generation == now->generation;
    if (!(previous->flags & FILE_REGULAR) || previous->size != now->size) return false;
    if (previous->flags & FILE_LINKED && !same_inode) return false; /* separate files must not become one */
    if (file_open(e->previous_dir_fd, e->name, &old)) return false;
    bool trusted =
        same_inode && m->previous.history == m->options.history && mirror_is_current(m, previous, &e->source.st);
    bool rechecks = now->size <= m->options.recheck_bytes;
    bool usable = is_same_mtime(&old.st, &e->source.st) && old.st.st_nlink + e->source.st.st_nlink < SHARED_LINKS_MAX &&
                  (trusted || file_matches(&e->source, previous, true)) && file_matches(&old, previous, rechecks);
    if (usable && rechecks) m->options.recheck_bytes -= now->size;
    (void)close(old.fd);
    return usable;
}

/* Returns whether the copy is now a hard link into the previous snapshot, and equals the source. */
static bool share(struct mirror *m, const struct mirror_entry *e, int dir_fd, const char *name,
                  const struct file_record *old, struct file_record *now) {
    struct stat st;
    if (old->flags & FILE_SHARED) {
        if (old->inode != now->inode || fstatat(dir_fd, name, &st, AT_SYMLINK_NOFOLLOW) != 0) return false;
        if (!is_same_mtime(&st, &e->source.st) || !file_matches(&e->source, old, true)) return false;
    } else {
        if (old->flags || !previous_is_usable(m, e, now)) return false;
        if (linkat(e->previous_dir_fd, e->name, dir_fd, name, 0) != 0) return false;
        old = &e->previous;
    }
    now->flags |= FILE_SHARED | FILE_HASHED;
    now->content = old->content;
    now->metadata = old->metadata;
    return true;
}

/* ---- copying ---- */

static int data_copy(struct mirror *m, const struct open_file *from, int fd, bool is_new, struct file_record *now) {
    char name[SCRATCH_NAME_BYTES];
    struct stat st = {0};
    int table_fd = -1;
    if (now->flags & FILE_PATCHED) {
        if (fstat(fd, &st) != 0) return errno;
        table_fd = openat(m->options.scratch_fd, scratch_name("blocks", st.st_ino, name),
                          O_RDWR | O_CLOEXEC | (is_new ? O_CREAT | O_TRUNC : 0), 0600);
        if (table_fd < 0) return errno;
    }
    blkcnt_t growth = from->st.st_blocks - st.st_blocks;
    int sys = mirror_space_take(m, growth > 0 ? (uint64_t)growth * S_BLKSIZE : 0);
    if (!sys) sys = file_data_copy(from, fd, table_fd, &now->content);
    if (table_fd >= 0) (void)close(table_fd);
    now->flags |= FILE_HASHED;
    return sys;
}

static bool patch(struct mirror *m, const struct open_file *from, int dir_fd, const char *name,
                  const struct file_record *old, struct file_record *now) {
    struct file_record patched = *now;
    if (!(old->flags & FILE_PATCHED)) return false;
    CHECK(!(old->flags & (FILE_SHARED | FILE_LINKED)));
    int fd = openat(dir_fd, name, O_RDWR | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0) return false;
    patched.flags |= FILE_PATCHED;
    int sys = old->flags & FILE_HASHED ? data_copy(m, from, fd, false, &patched) : file_clone_update(from, fd);
    if (!sys) sys = file_metadata_copy(from, fd);
    if (close(fd) != 0 || sys) return false;
    *now = patched;
    return true;
}

/* Returns a descriptor for file_metadata_copy, or -1 with errno. */
static int node_create(const struct open_file *from, int dir_fd, const char *name) {
    char target[PATH_MAX];
    mode_t type = from->st.st_mode & S_IFMT;
    if (type == S_IFREG) return openat(dir_fd, name, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    ssize_t len = type == S_IFLNK ? readlinkat(from->fd, "", target, sizeof target - 1) : 0;
    if (len < 0) return -1;
    target[len] = '\0';
    if ((type == S_IFLNK ? symlinkat(target, dir_fd, name) : mknodat(dir_fd, name, type | 0600, 0)) != 0) return -1;
    return openat(dir_fd, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
}

static int data_create(struct mirror *m, const struct open_file *from, int fd, struct file_record *now) {
    if (!m->options.idle_links && now->size >= PATCH_MIN_BYTES) now->flags |= FILE_PATCHED;
    if (m->clones && file_clone(from, fd) == 0) return 0;
    if (m->clones && ftruncate(fd, 0) != 0) return errno;
    return data_copy(m, from, fd, true, now);
}

static int create(struct mirror *m, const struct open_file *from, int dir_fd, const char *name,
                  struct file_record *now) {
    int fd = node_create(from, dir_fd, name);
    if (fd < 0) return errno;
    int sys = now->flags & FILE_REGULAR ? data_create(m, from, fd, now) : 0;
    if (!sys) sys = file_metadata_copy(from, fd);
    if (close(fd) != 0 && !sys) sys = errno;
    if (sys) (void)unlinkat(dir_fd, name, 0);
    return sys;
}

static int copy_update(struct mirror *m, const struct mirror_entry *e, int dir_fd, const char *name,
                       struct file_record *record) {
    struct file_record now = mirror_record_of(m, &e->source.st);
    now.generation = file_generation(&e->source);
    bool reused = now.flags & FILE_REGULAR &&
                  (share(m, e, dir_fd, name, record, &now) || patch(m, &e->source, dir_fd, name, record, &now));
    int sys = reused ? 0 : mirror_remove(m, dir_fd, name, record);
    if (!reused && !sys) sys = create(m, &e->source, dir_fd, name, &now);
    if (!sys) *record = now;
    return sys;
}

/* ---- hard links inside the tree ---- */

static struct link_group *group_at(const struct mirror *m, uint64_t number) {
    return (struct link_group *)(void *)m->link_groups.data + (number - 1);
}

static bool group_has_key(const void *ctx, const void *key, uint64_t number) {
    const struct link_group *group = group_at(ctx, number);
    return memcmp(group->key, key, sizeof group->key) == 0;
}

static int link_update(struct mirror *m, struct mirror_entry *e) {
    char name[SCRATCH_NAME_BYTES];
    const struct link_group fresh = {.key = {e->source.st.st_dev, e->source.st.st_ino}};
    uint64_t hash = hash64_of(fresh.key, sizeof fresh.key);
    uint64_t number = map_get(&m->link_index, hash, group_has_key, m, fresh.key);
    if (!number) {
        if (buf_append(&m->link_groups, &fresh, sizeof fresh)) return ENOMEM;
        number = m->link_groups.len / sizeof fresh;
        map_put(&m->link_index, hash, number);
    }
    struct link_group *group = group_at(m, number);
    (void)scratch_name("link", number, name);
    if (group->pass_number != m->pass_number && !mirror_is_current(m, &group->record, &e->source.st)) {
        int sys = copy_update(m, e, m->options.scratch_fd, name, &group->record);
        if (sys) return sys;
        group->pass_number = m->pass_number;
    }
    if (linkat(m->options.scratch_fd, name, e->to_dir_fd, e->name, 0) != 0) return errno;
    e->record = group->record;
    e->record.flags |= FILE_LINKED;
    return 0;
}

int mirror_file_update(struct mirror *m, struct mirror_entry *e) {
    const struct link_set *links = m->options.idle_links;
    bool linked = links ? link_set_has(links, &e->source.st) : e->source.st.st_nlink > 1;
    int sys = mirror_space_take(m, 0);
    if (!sys && (linked || e->record.flags & FILE_LINKED)) sys = mirror_remove(m, e->to_dir_fd, e->name, &e->record);
    if (sys) return sys;
    return linked ? link_update(m, e) : copy_update(m, e, e->to_dir_fd, e->name, &e->record);
}
