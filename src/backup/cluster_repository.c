/* SPDX-License-Identifier: Apache-2.0 */
#include "backup/cluster_repository.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/sendfile.h>
#include <unistd.h>

#include "backup/manifest.h"
#include "backup/repository.h"
#include "backup/retention.h"
#include "backup/storage.h"
#include "base/check.h"
#include "base/hash.h"
#include "base/map.h"
#include "wire/names.h"

#define FILES_MAX  32
#define COPY_BYTES (8u << 20)

static int entry_add(struct restic *r, const Conclave__Restic__Snapshot *snapshot, Conclave__Backup__Result *result) {
    Conclave__Backup__Entry *entry = arena_alloc(r->arena, sizeof *entry);
    if (!entry) return restic_fail(r, FAILURE(OTHER), "out of memory");
    if (restic_tags_parse(snapshot, entry)) result->entries[result->n_entries++] = entry;
    return 0;
}

/* Leaves room for one more entry. `ret_list` may be NULL. */
static int entries_load(struct restic *r, enum listing listing, Conclave__Backup__Result *result,
                        Conclave__Restic__Snapshots **ret_list) {
    Conclave__Restic__Snapshots *list = NULL;
    int rc = repository_list(r, listing, &list);
    if (rc) return rc;
    result->entries = arena_alloc(r->arena, (list->n_snapshots + 1) * sizeof(void *));
    if (!result->entries) return restic_fail(r, FAILURE(OTHER), "out of memory");
    for (size_t i = 0; !rc && i < list->n_snapshots; i++)
        rc = entry_add(r, list->snapshots[i], result);
    backup_entries_sort(result->entries, result->n_entries);
    if (!rc && ret_list) *ret_list = list;
    return rc;
}

/* Loads the entries, and fails unless this incarnation of the cluster may change the target. */
static int writer_begin(struct restic *r, enum listing listing, const char *cluster, uint64_t incarnation,
                        Conclave__Backup__Result *result) {
    Conclave__Restic__Snapshots *list = NULL;
    if (!cluster) return restic_fail(r, FAILURE(OTHER), "the request has no cluster ID");
    int rc = entries_load(r, listing, result, &list);
    if (rc) return rc;
    for (size_t i = 0; i < result->n_entries; i++)
        if (strcmp(result->entries[i]->cluster, cluster) != 0)
            return restic_fail(
                r, FAILURE(SUPERSEDED),
                "the target has backups of another cluster (%s); run conclave backup setup with another URL",
                result->entries[i]->cluster);
    return repository_claim(r, list, incarnation);
}

int cluster_repository_probe(struct restic *r, Conclave__Backup__Result *result) {
    const struct restic_command open_config = {.words = RESTIC_WORDS("cat", "config", "--no-lock")};
    bool has_key = r->request->repository->password && !r->request->repository->role;
    (void)result;
    int rc = has_key ? restic_run(r, &open_config) : repository_target_probe(r);
    if (!rc && r->url.backend == BACKUP_DIRECTORY && access(r->url.text, W_OK) != 0)
        return restic_fail(r, FAILURE(CREDENTIALS), "%s (%s)", diagnosis_advice(FAILURE(CREDENTIALS), BACKUP_DIRECTORY),
                           strerror(errno));
    return rc;
}

static void locks_check(struct restic *r, Conclave__Backup__Result *result) {
    if (r->request->check_locks) result->has_locks_denied = result->locks_denied = storage_denies_unlocking(r);
}

int cluster_repository_list(struct restic *r, Conclave__Backup__Result *result) {
    int rc = entries_load(r, LISTING_READABLE, result, NULL);
    if (!rc) locks_check(r, result);
    return rc;
}

int cluster_repository_init(struct restic *r, Conclave__Backup__Result *result) {
    int rc = cluster_repository_list(r, result);
    if (!rc || r->failure != FAILURE(MISSING)) return rc;
    rc = repository_create(r);
    if (rc) return rc;
    result->has_created = result->created = true;
    locks_check(r, result);
    return 0;
}

/* Both return 0 or an errno. */
static int path_copy(int fd, const char *path) {
    int source = open(path, O_RDONLY | O_CLOEXEC);
    if (source < 0) return errno;
    ssize_t copied = 1;
    while (copied > 0)
        copied = sendfile(fd, source, NULL, COPY_BYTES);
    int sys = copied < 0 ? errno : 0;
    (void)close(source);
    return sys;
}

static int content_write(int fd, ProtobufCBinaryData content) {
    for (size_t done = 0; done < content.len;) {
        ssize_t written = write(fd, content.data + done, content.len - done);
        if (written < 0) return errno;
        done += (size_t)written;
    }
    return 0;
}

static int file_stage(struct restic *r, const Conclave__Backup__File *file) {
    if (!id_valid(file->name)) return restic_fail(r, FAILURE(OTHER), "the request has an invalid file name");
    int fd = openat(r->scratch.lock_fd, file->name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    int sys = errno;
    if (fd >= 0) {
        sys = file->path ? path_copy(fd, file->path) : content_write(fd, file->content);
        if (close(fd) != 0 && !sys) sys = errno;
    }
    if (!sys) return 0;
    return restic_fail(r, sys == ENOSPC ? FAILURE(LOCAL_FULL) : FAILURE(OTHER), "cannot copy %s to %s: %s", file->name,
                       r->scratch.path, strerror(sys));
}

static int manifest_stage(struct restic *r) {
    Conclave__Backup__File file = CONCLAVE__BACKUP__FILE__INIT;
    struct buf text;
    buf_init(&text, BACKUP_MANIFEST_MAX);
    Conclave__Backup__Manifest manifest = *r->request->manifest;
    manifest.generation = r->request->repository->generation;
    int rc = backup_manifest_print(&manifest, &text, &r->err);
    file.name = BACKUP_FILE_MANIFEST;
    file.content = (ProtobufCBinaryData){.len = text.len, .data = text.data};
    rc = rc ? restic_fail(r, FAILURE(OTHER), "%s", r->err.text) : file_stage(r, &file);
    buf_done(&text);
    return rc;
}

/* A damaged snapshot does not prevent new backups, which are then needed most. */
int cluster_repository_write(struct restic *r, Conclave__Backup__Result *result) {
    const Conclave__Backup__Manifest *manifest = r->request->manifest;
    Conclave__Restic__Snapshot *saved = NULL;
    char *names[FILES_MAX + 1] = {BACKUP_FILE_MANIFEST}, tags[RESTIC_TAGS_BYTES];
    if (!manifest || r->request->n_files > FILES_MAX)
        return restic_fail(r, FAILURE(OTHER), "the request needs a manifest and at most %d files", FILES_MAX);
    int rc = manifest_stage(r);
    for (size_t i = 0; !rc && i < r->request->n_files; i++) {
        names[i + 1] = r->request->files[i]->name;
        rc = file_stage(r, r->request->files[i]);
    }
    if (!rc) rc = writer_begin(r, LISTING_READABLE, manifest->cluster, manifest->incarnation, result);
    if (!rc) rc = repository_verify(r, result);
    if (rc) return rc;
    restic_tags_print(manifest, tags);
    const struct repository_source source = {.directory = r->scratch.path,
                                             .names = names,
                                             .name_count = r->request->n_files + 1,
                                             .incarnation = manifest->incarnation,
                                             .tags = tags};
    rc = repository_save(r, &source, result, &saved);
    if (!rc) rc = entry_add(r, saved, result);
    backup_entries_sort(result->entries, result->n_entries);
    return rc;
}

static int manifest_load(struct restic *r, const char *snapshot, struct arena *arena,
                         Conclave__Backup__Manifest **ret) {
    const char *path = "/" BACKUP_FILE_MANIFEST;
    struct buf text;
    buf_init(&text, BACKUP_MANIFEST_MAX);
    const struct restic_command dump = {.words = RESTIC_WORDS("dump", "--no-lock", snapshot, path), .output = &text};
    int rc = restic_run(r, &dump);
    if (!rc && backup_manifest_parse(text.data, text.len, arena, ret, &r->err))
        rc = restic_fail(r, r->err.code == ERR_PARSE ? FAILURE(DAMAGED) : FAILURE(OTHER), "backup %.8s: %s", snapshot,
                         r->err.text);
    buf_done(&text);
    return rc;
}

static int entry_choose(struct restic *r, const char *prefix, Conclave__Backup__Result *result) {
    if (result->n_entries == 0)
        return restic_fail(r, FAILURE(NO_SNAPSHOT), "the target has no complete backup; check the backup URL");
    if (!prefix) {
        result->snapshot = result->entries[0]->snapshot;
        return 0;
    }
    for (size_t i = 0; i < result->n_entries; i++) {
        if (strncmp(result->entries[i]->snapshot, prefix, strlen(prefix)) != 0) continue;
        if (result->snapshot)
            return restic_fail(r, FAILURE(NO_SNAPSHOT), "several backups match '%.64s'; specify more digits", prefix);
        result->snapshot = result->entries[i]->snapshot;
    }
    if (result->snapshot) return 0;
    return restic_fail(r, FAILURE(NO_SNAPSHOT), "backup '%.64s' does not exist; the latest is %.8s", prefix,
                       result->entries[0]->snapshot);
}

/* A damaged snapshot may be the latest one, so the user must then choose a backup explicitly. */
int cluster_repository_fetch(struct restic *r, Conclave__Backup__Result *result) {
    const char *prefix = r->request->snapshot;
    int rc = entries_load(r, prefix ? LISTING_READABLE : LISTING_COMPLETE, result, NULL);
    if (rc && r->failure == FAILURE(DAMAGED) && !cluster_repository_list(r, result) && result->n_entries > 0)
        return restic_fail(r, FAILURE(DAMAGED),
                           "a backup is damaged, and it may be the latest; to restore the latest readable one, specify "
                           "backup %.8s",
                           result->entries[0]->snapshot);
    if (!rc) rc = entry_choose(r, prefix, result);
    if (!rc) rc = manifest_load(r, result->snapshot, r->arena, &result->manifest);
    if (!rc && r->request->directory) rc = repository_restore(r, result->snapshot);
    return rc;
}

/* The distinct volumes or images of several manifests. Successive manifests repeat most of them. */
struct contents {
    struct map seen; /* of snapshot IDs */
    struct buf list; /* of pointers to messages */
};

static bool id_equal(const void *ctx, const void *key, uint64_t value) {
    (void)ctx;
    return !strcmp(key, (const char *)(uintptr_t)value);
}

static int contents_add(struct restic *r, struct contents *contents, const ProtobufCMessage *item,
                        const char *snapshot) {
    uint64_t hash = hash64_of(snapshot, BACKUP_SNAPSHOT_DIGITS);
    if (map_get(&contents->seen, hash, id_equal, NULL, snapshot)) return 0;
    const char *id = arena_strndup(r->arena, snapshot, BACKUP_SNAPSHOT_DIGITS);
    void *copy = backup_message_copy(item, r->arena);
    if (!id || !copy || buf_append(&contents->list, &copy, sizeof copy))
        return restic_fail(r, FAILURE(OTHER), "out of memory");
    map_put(&contents->seen, hash, (uintptr_t)id);
    return 0;
}

/* Frees the contents, and returns their sorted list in the arena, or NULL if the arena is full. */
static void *contents_finish(struct contents *contents, int (*compare)(const void *, const void *), struct arena *arena,
                             size_t *ret_count) {
    void *list = arena_alloc(arena, contents->list.len);
    if (list && contents->list.len > 0) {
        *ret_count = contents->list.len / sizeof(void *);
        memcpy(list, contents->list.data, contents->list.len);
        qsort(list, *ret_count, sizeof(void *), compare);
    }
    buf_done(&contents->list);
    map_done(&contents->seen);
    return list;
}

static int volume_compare(const void *a, const void *b) {
    return strcmp((*(Conclave__Backup__Volume *const *)a)->snapshot, (*(Conclave__Backup__Volume *const *)b)->snapshot);
}

static int image_compare(const void *a, const void *b) {
    return strcmp((*(Conclave__Backup__Image *const *)a)->snapshot, (*(Conclave__Backup__Image *const *)b)->snapshot);
}

static int contents_load(struct restic *r, Conclave__Backup__Result *result) {
    struct contents volumes = {0}, images = {0};
    int rc = 0;
    buf_init(&volumes.list, BACKUP_MANIFEST_MAX);
    buf_init(&images.list, BACKUP_MANIFEST_MAX);
    for (size_t e = 0; !rc && e < result->n_entries; e++) {
        Conclave__Backup__Manifest *manifest = NULL;
        struct arena arena;
        arena_init(&arena, BACKUP_MANIFEST_ARENA_BYTES);
        rc = manifest_load(r, result->entries[e]->snapshot, &arena, &manifest);
        for (size_t i = 0; !rc && i < manifest->n_volumes; i++)
            rc = contents_add(r, &volumes, &manifest->volumes[i]->base, manifest->volumes[i]->snapshot);
        for (size_t i = 0; !rc && i < manifest->n_images; i++)
            rc = contents_add(r, &images, &manifest->images[i]->base, manifest->images[i]->snapshot);
        arena_done(&arena);
    }
    result->volumes = contents_finish(&volumes, volume_compare, r->arena, &result->n_volumes);
    result->images = contents_finish(&images, image_compare, r->arena, &result->n_images);
    if (!rc && (!result->volumes || !result->images)) return restic_fail(r, FAILURE(OTHER), "out of memory");
    return rc;
}

/* Reads the latest manifest that knew all pins and holds, and those after it. */
static int kept_volumes_load(struct restic *r, Conclave__Backup__Result *result) {
    bool is_complete = false;
    int rc = 0;
    for (size_t e = 0; !rc && !is_complete && e < result->n_entries; e++) {
        Conclave__Backup__Manifest *manifest = NULL;
        struct arena arena;
        arena_init(&arena, BACKUP_MANIFEST_ARENA_BYTES);
        rc = manifest_load(r, result->entries[e]->snapshot, &arena, &manifest);
        if (!rc && manifest->n_kept_volumes) {
            const size_t size = result->n_kept_volumes * sizeof(void *);
            result->kept_volumes =
                arena_grow(r->arena, result->kept_volumes, size, size + manifest->n_kept_volumes * sizeof(void *));
            for (size_t i = 0; result->kept_volumes && i < manifest->n_kept_volumes; i++)
                result->kept_volumes[result->n_kept_volumes++] =
                    backup_message_copy(&manifest->kept_volumes[i]->base, r->arena);
        }
        is_complete = !rc && !manifest->kept_incomplete;
        arena_done(&arena);
    }
    if (!r->arena->error) return rc;
    result->n_kept_volumes = 0;
    return restic_fail(r, FAILURE(OTHER), "out of memory");
}

static int volumes_pack(struct restic *r, Conclave__Backup__Result *result) {
    ProtobufCBinaryData *packed = arena_alloc(r->arena, result->n_volumes * sizeof *packed);
    if (!packed) return restic_fail(r, FAILURE(OTHER), "out of memory");
    for (size_t i = 0; i < result->n_volumes; i++) {
        packed[i].data = arena_alloc(r->arena, conclave__backup__volume__get_packed_size(result->volumes[i]));
        if (!packed[i].data) return restic_fail(r, FAILURE(OTHER), "out of memory");
        packed[i].len = conclave__backup__volume__pack(result->volumes[i], packed[i].data);
    }
    result->packed_volumes = packed;
    result->n_packed_volumes = result->n_volumes;
    result->n_volumes = 0;
    return 0;
}

/* The expired entries follow the kept ones in the result's array. */
static int expired_prune(struct restic *r, size_t count, Conclave__Backup__Result *result) {
    CHECK(count == 0 || result->n_entries > 0);
    char **expired = arena_alloc(r->arena, count * sizeof *expired);
    if (!expired) return restic_fail(r, FAILURE(OTHER), "out of memory");
    for (size_t i = 0; i < count; i++)
        expired[i] = result->entries[result->n_entries + i]->snapshot;
    return repository_prune(r, expired, count, result);
}

/* Nothing is deleted until every kept manifest has been read. The caller deletes the volume and image backups that the
 * result does not name, so a partial result would lose data. */
int cluster_repository_retain(struct restic *r, Conclave__Backup__Result *result) {
    const Conclave__Backup__Request *request = r->request;
    int rc = writer_begin(r, LISTING_COMPLETE, request->cluster, request->incarnation, result);
    if (!rc && request->list_kept) rc = kept_volumes_load(r, result);
    if (rc) return rc;
    CHECK(!request->list_kept || !request->prune); /* The manifests are the only record of those pins. */
    size_t total = result->n_entries;
    if (request->retention) result->n_entries = backup_retention_select(request->retention, result->entries, total);
    rc = contents_load(r, result);
    if (!rc && request->pack_volumes) rc = volumes_pack(r, result);
    if (!rc && request->prune) rc = expired_prune(r, total - result->n_entries, result);
    return rc ? rc : repository_check(r);
}
