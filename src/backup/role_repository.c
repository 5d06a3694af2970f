/* SPDX-License-Identifier: Apache-2.0 */
#include "backup/role_repository.h"

#include <stdlib.h>

#include "backup/manifest.h"
#include "backup/repository.h"

static int id_compare(const void *a, const void *b) {
    return strcmp(*(char *const *)a, *(char *const *)b);
}

static bool ids_contain(char *const *sorted, size_t count, const char *id) {
    return bsearch(&id, sorted, count, sizeof *sorted, id_compare) != NULL;
}

static int absent_find(struct restic *r, const Conclave__Restic__Snapshots *list, Conclave__Backup__Result *result) {
    char **stored = arena_alloc(r->arena, list->n_snapshots * sizeof *stored);
    result->absent = arena_alloc(r->arena, r->request->n_keep * sizeof *result->absent);
    result->n_absent = 0;
    if (!stored || !result->absent) return restic_fail(r, FAILURE(OTHER), "out of memory");
    for (size_t i = 0; i < list->n_snapshots; i++)
        stored[i] = list->snapshots[i]->id;
    qsort(stored, list->n_snapshots, sizeof *stored, id_compare);
    for (size_t i = 0; i < r->request->n_keep; i++)
        if (!ids_contain(stored, list->n_snapshots, r->request->keep[i]))
            result->absent[result->n_absent++] = restic_format(r, "%s", r->request->keep[i]);
    return 0;
}

static int upload_attempt(struct restic *r, Conclave__Backup__Result *result) {
    const Conclave__Backup__Request *request = r->request;
    Conclave__Restic__Snapshot *saved = NULL;
    struct repository_source source = {.directory = request->directory,
                                       .names = request->names,
                                       .name_count = request->n_names,
                                       .incarnation = request->incarnation,
                                       .tags = ""};
    for (size_t i = 0; i < request->n_tags; i++)
        source.tags = restic_format(r, "%s%s%s", source.tags, i > 0 ? "," : "", request->tags[i]);
    /* Listing thousands of snapshots for each upload would be slow. */
    if (request->unlock || (request->verify && request->n_keep)) {
        Conclave__Restic__Snapshots *list = NULL;
        int rc = repository_list(r, LISTING_READABLE, &list);
        if (!rc) rc = repository_claim(r, list, request->incarnation);
        if (!rc) rc = absent_find(r, list, result);
        if (rc) return rc;
    }
    int rc = request->verify && !result->created ? repository_verify(r, result) : 0;
    if (!rc) rc = repository_save(r, &source, result, &saved);
    return !rc && request->read_back ? repository_read_back(r, result->snapshot) : rc;
}

int role_repository_upload(struct restic *r, Conclave__Backup__Result *result) {
    if (!r->request->directory || r->request->n_names == 0)
        return restic_fail(r, FAILURE(OTHER), "the request names no files");
    int rc = upload_attempt(r, result);
    if (!rc || r->failure != FAILURE(MISSING)) return rc;
    /* Only setup creates a target. Without this check, a missing mount would send backups to the local disk. */
    rc = repository_target_probe(r);
    if (!rc) rc = repository_create(r);
    if (rc) return rc;
    result->has_created = result->created = true;
    return upload_attempt(r, result);
}

int role_repository_download(struct restic *r, Conclave__Backup__Result *result) {
    (void)result;
    if (!r->request->directory || !backup_snapshot_valid(r->request->snapshot))
        return restic_fail(r, FAILURE(OTHER), "the request needs a directory and a full snapshot ID");
    return repository_restore(r, r->request->snapshot);
}

static int unlisted_prune(struct restic *r, const Conclave__Restic__Snapshots *list, Conclave__Backup__Result *result) {
    size_t keep_count = r->request->n_keep, count = 0;
    char **keep = arena_alloc(r->arena, keep_count * sizeof *keep);
    char **unlisted = arena_alloc(r->arena, list->n_snapshots * sizeof *unlisted);
    if (!keep || !unlisted) return restic_fail(r, FAILURE(OTHER), "out of memory");
    for (size_t i = 0; i < keep_count; i++)
        keep[i] = r->request->keep[i];
    qsort(keep, keep_count, sizeof *keep, id_compare);
    for (size_t i = 0; i < list->n_snapshots; i++) {
        uint64_t incarnation = 0;
        bool is_ours = restic_tag_number(list->snapshots[i], RESTIC_TAG_INCARNATION, &incarnation);
        if (is_ours && !ids_contain(keep, keep_count, list->snapshots[i]->id))
            unlisted[count++] = list->snapshots[i]->id;
    }
    return repository_prune(r, unlisted, count, result);
}

int role_repository_maintain(struct restic *r, Conclave__Backup__Result *result) {
    Conclave__Restic__Snapshots *list = NULL;
    /* An abbreviated ID would match nothing, and its snapshot would be deleted. */
    for (size_t i = 0; i < r->request->n_keep; i++)
        if (!backup_snapshot_valid(r->request->keep[i]))
            return restic_fail(r, FAILURE(OTHER), "the request has an invalid snapshot ID");
    int rc = repository_list(r, LISTING_COMPLETE, &list);
    /* A role has no repository until its first upload. */
    if (rc && r->failure == FAILURE(MISSING) && r->request->n_keep == 0) return repository_target_probe(r);
    if (!rc) rc = repository_claim(r, list, r->request->incarnation);
    if (!rc) rc = absent_find(r, list, result);
    if (!rc && r->request->prune) rc = unlisted_prune(r, list, result);
    if (!rc) rc = repository_check(r);
    if (!rc || r->failure != FAILURE(DAMAGED) || !list) return rc;
    /* A role that has only images has no regular upload that would repair the index. The first error is reported. */
    const struct restic failed = *r;
    (void)repository_verify(r, result);
    *r = failed;
    return rc;
}
