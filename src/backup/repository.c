/* SPDX-License-Identifier: Apache-2.0 */
#include "backup/repository.h"

#include <dirent.h>
#include <errno.h>
#include <inttypes.h>
#include <sys/stat.h>

#include "backup/manifest.h"
#include "backup/storage.h"
#include "base/check.h"

#define OUTPUT_MAX           (512u << 20)
#define FORGET_BATCH         1000 /* IDs in one command line */
#define CHECK_PARTS_MAX      256  /* restic's limit */
#define SPARSE_MINOR_VERSION 15
#define REPAIR_MINOR_VERSION 16

/* A lock that restic itself considers stale is always safe to remove, but restic never does that on its own. */
static int run_locked(struct restic *r, const struct restic_command *command) {
    int rc = restic_run(r, command);
    if (!rc || r->failure != FAILURE(LOCKED)) return rc;
    rc = restic_run(r, &(struct restic_command){.words = RESTIC_WORDS("unlock")});
    return rc ? rc : restic_run(r, command);
}

/* restic rejects a password only after it has found the repository and read its key files. */
int repository_target_probe(struct restic *r) {
    const struct restic_command command = {.words = RESTIC_WORDS("cat", "config", "--no-lock"), .without_key = true};
    int rc = restic_run(r, &command);
    return rc && r->failure != FAILURE(WRONG_KEY) ? rc : 0;
}

/* restic writes a key and then the config file. If it was interrupted in between, version 0.14 adds a second key and
 * may then choose the wrong one, and later versions refuse to continue. A key is deleted only if it protects no
 * data. */
static int unused_keys_remove(struct restic *r) {
    struct storage_ids keys, snapshots, indexes;
    if (!storage_list(r, "keys", &keys) || keys.count == 0) return 0;
    if (!storage_list(r, "snapshots", &snapshots) || !storage_list(r, "index", &indexes))
        return restic_fail(r, FAILURE(UNREACHABLE), "it has no config file, and cannot be listed; check the storage");
    if (snapshots.count || indexes.count)
        return restic_fail(
            r, FAILURE(DAMAGED),
            "it has backups but no config file; restore that file, or run conclave backup setup with another URL");
    for (size_t i = 0; i < keys.count; i++)
        if (!storage_key_remove(r, keys.items[i]))
            return restic_fail(
                r, FAILURE(CREDENTIALS),
                "its creation was interrupted, and the target denied a deletion; delete its unused file keys/%s",
                keys.items[i]);
    return 0;
}

/* The version is fixed, so that a host with a newer restic creates a repository that every host can open. */
int repository_create(struct restic *r) {
    int rc = unused_keys_remove(r);
    if (rc) return rc;
    return restic_run(r, &(struct restic_command){.words = RESTIC_WORDS("init", "--repository-version=2")});
}

static int snapshots_read(struct restic *r, enum listing listing, char *prefix, Conclave__Restic__Snapshots **ret) {
    struct buf output;
    buf_init(&output, OUTPUT_MAX);
    const struct restic_command command = {.words = RESTIC_WORDS("snapshots", "--json", "--no-lock"),
                                           .operands = &prefix,
                                           .operand_count = prefix ? 1 : 0,
                                           .output = &output,
                                           .skips_damaged = listing == LISTING_READABLE};
    int rc = restic_run(r, &command);
    Conclave__Restic__Snapshots *list = rc ? NULL : restic_snapshots_parse(&output, r->arena);
    buf_done(&output);
    if (rc) return rc;
    if (!list) return restic_fail(r, FAILURE(OTHER), "cannot parse the snapshot list of restic %s", r->version.text);
    *ret = list;
    return 0;
}

int repository_list(struct restic *r, enum listing listing, Conclave__Restic__Snapshots **ret) {
    return snapshots_read(r, listing, NULL, ret);
}

int repository_claim(struct restic *r, const Conclave__Restic__Snapshots *list, uint64_t incarnation) {
    for (size_t i = 0; i < list->n_snapshots; i++) {
        uint64_t found = 0;
        if (restic_tag_number(list->snapshots[i], RESTIC_TAG_INCARNATION, &found) && found > incarnation)
            return restic_fail(r, FAILURE(SUPERSEDED),
                               "a restored cluster (incarnation %" PRIu64
                               ") now uses this target; shut down one of them. To keep this one, run conclave backup "
                               "setup --take-over",
                               found);
    }
    if (!r->request->unlock) return 0;
    return restic_run(r, &(struct restic_command){.words = RESTIC_WORDS("unlock", "--remove-all")});
}

/* --force reads every file. restic would otherwise trust inode numbers and times, which say nothing about the contents
 * of a copied directory. Unchanged data is still not uploaded again. */
static int backup_run(struct restic *r, const struct repository_source *source, Conclave__Restic__Summary **ret) {
    struct buf output;
    buf_init(&output, OUTPUT_MAX);
    const char *tags = restic_format(r, "--tag=" RESTIC_TAG_INCARNATION "%" PRIu64 "%s%s", source->incarnation,
                                     *source->tags ? "," : "", source->tags);
    const struct restic_command command = {.words = RESTIC_WORDS("backup", "--json", "--force", tags),
                                           .operands = source->names,
                                           .operand_count = source->name_count,
                                           .directory = source->directory,
                                           .output = &output};
    int rc = run_locked(r, &command);
    Conclave__Restic__Summary *summary = rc ? NULL : restic_summary_parse(&output, r->arena);
    buf_done(&output);
    if (rc) return rc;
    if (!summary)
        return restic_fail(r, FAILURE(OTHER), "cannot parse the backup summary of restic %s", r->version.text);
    *ret = summary;
    return 0;
}

int repository_save(struct restic *r, const struct repository_source *source, Conclave__Backup__Result *result,
                    Conclave__Restic__Snapshot **ret) {
    Conclave__Restic__Summary *summary = NULL;
    Conclave__Restic__Snapshots *list = NULL;
    for (size_t i = 0; i < source->name_count; i++) { /* restic only warns about a missing operand. */
        struct stat status;
        const char *path = restic_format(r, "%s/%s", source->directory, source->names[i]);
        if (lstat(path, &status) != 0)
            return restic_fail(r, FAILURE(OTHER), "cannot read %s: %s", path, strerror(errno));
    }
    int rc = backup_run(r, source, &summary);
    if (rc) return rc;
    /* Looking up a prefix yields the full ID, and proves that the target lists the snapshot. restic also succeeds if a
     * directory target is unmounted while it runs. */
    rc = snapshots_read(r, LISTING_COMPLETE, restic_format(r, "%.32s", summary->snapshot_id), &list);
    if (rc) return rc;
    if (list->n_snapshots != 1) return restic_fail(r, FAILURE(OTHER), "the target does not list the new snapshot");
    result->snapshot = list->snapshots[0]->id;
    result->has_bytes = result->has_added_bytes = true;
    result->bytes = summary->total_bytes_processed;
    result->added_bytes = summary->data_added;
    *ret = list->snapshots[0];
    return 0;
}

/* The first stage of a check compares the index with the list of pack files. The next one would read every tree. */
int repository_verify(struct restic *r, Conclave__Backup__Result *result) {
    struct buf output;
    buf_init(&output, OUTPUT_MAX);
    const struct restic_command check = {
        .words = RESTIC_WORDS("check", "--no-lock"), .output = &output, .stop_at = "check snapshots, trees and blobs"};
    int rc = restic_run(r, &check);
    buf_done(&output);
    if (!r->lost_packs) return rc;
    bool has_repair = r->version.major > 0 || r->version.minor >= REPAIR_MINOR_VERSION;
    const struct restic_command repair = {.words = has_repair ? RESTIC_WORDS("repair", "index")
                                                              : RESTIC_WORDS("rebuild-index")};
    rc = run_locked(r, &repair);
    if (rc && r->failure == FAILURE(CREDENTIALS))
        return restic_fail(
            r, FAILURE(DAMAGED),
            "it has lost data, and the target denied the repair of its index; allow deletions, or set up a new target");
    result->has_repaired = result->repaired = true; /* A repair that fails may still have changed the index. */
    return rc;
}

int repository_read_back(struct restic *r, const char *snapshot) {
    int rc = restic_run(r, &(struct restic_command){.words = RESTIC_WORDS("dump", "--no-lock", snapshot, "/")});
    if (!rc || r->failure != FAILURE(DAMAGED)) return rc;
    return restic_fail(r, FAILURE(DAMAGED),
                       "the new backup shares damaged data with earlier ones; delete the pack files that restic check "
                       "--read-data names, or set up a new target");
}

static int destination_check(struct restic *r, const char *path) {
    DIR *directory = opendir(path);
    if (!directory) return restic_fail(r, FAILURE(OTHER), "cannot open %s: %s", path, strerror(errno));
    const struct dirent *entry = readdir(directory);
    while (entry && (!strcmp(entry->d_name, ".") || !strcmp(entry->d_name, "..")))
        entry = readdir(directory);
    bool is_empty = !entry;
    (void)closedir(directory);
    return is_empty ? 0 : restic_fail(r, FAILURE(OTHER), "the destination %s is not empty", path);
}

int repository_restore(struct restic *r, char *snapshot) {
    bool has_sparse = r->version.major > 0 || r->version.minor >= SPARSE_MINOR_VERSION;
    const struct restic_command command = {
        .words = RESTIC_WORDS("restore", "--no-lock", "--target=.", has_sparse ? "--sparse" : NULL),
        .operands = &snapshot,
        .operand_count = 1,
        .directory = r->request->directory,
        .restores = true};
    int rc = destination_check(r, command.directory);
    return rc ? rc : restic_run(r, &command);
}

int repository_prune(struct restic *r, char *const *snapshots, size_t count, Conclave__Backup__Result *result) {
    CHECK(r->request->prune);
    for (size_t i = 0; i < count; i++)
        CHECK(backup_snapshot_valid(snapshots[i]));
    result->has_forgotten = true;
    for (size_t done = 0; done < count; done += FORGET_BATCH) {
        size_t batch = count - done < FORGET_BATCH ? count - done : FORGET_BATCH;
        const struct restic_command forget = {
            .words = RESTIC_WORDS("forget"), .operands = snapshots + done, .operand_count = batch};
        int rc = run_locked(r, &forget);
        if (rc && r->failure == FAILURE(CREDENTIALS))
            return restic_fail(
                r, FAILURE(CREDENTIALS),
                "the target denied a deletion; allow deletions, or run conclave backup setup --append-only");
        if (rc) return rc;
        result->forgotten += batch;
    }
    /* Interrupted uploads leave unused data too, so this runs even if nothing was forgotten. */
    return run_locked(r, &(struct restic_command){.words = RESTIC_WORDS("prune")});
}

int repository_check(struct restic *r) {
    uint64_t parts = r->request->check_parts < CHECK_PARTS_MAX ? r->request->check_parts : CHECK_PARTS_MAX;
    if (parts == 0) return 0;
    const char *subset =
        restic_format(r, "--read-data-subset=%" PRIu64 "/%" PRIu64, r->request->check_round % parts + 1, parts);
    return run_locked(r, &(struct restic_command){.words = RESTIC_WORDS("check", subset)});
}
