/* SPDX-License-Identifier: Apache-2.0 */
#include "backup/discard.h"

#include <string.h>

#include "backup/storage.h"

#define UNREADABLE "the storage did not list its files"

/* On a directory that is not mounted, every repository would seem to be gone. */
static int current_repository_check(struct restic *r) {
    const Conclave__Backup__Request *own = r->request;
    const char *generation = own->repository->generation ? own->repository->generation : "";
    Conclave__Backup__Repository repository = *own->repository;
    Conclave__Backup__Request request = *own;
    struct storage_ids keys;
    if (!own->current_generation || !strcmp(own->current_generation, generation))
        return restic_fail(r, FAILURE(OTHER), "the cluster still uses it");
    repository.role = NULL;
    repository.generation = *own->current_generation ? own->current_generation : NULL;
    request.repository = &repository;
    r->request = &request;
    const bool exists = storage_list(r, "keys", &keys) && keys.count > 0;
    r->request = own;
    return exists ? 0 : restic_fail(r, FAILURE(OTHER), "the current repository is missing or cannot be reached");
}

int repository_discard(struct restic *r, Conclave__Backup__Result *result) {
    const Conclave__Backup__Request *request = r->request;
    size_t keys = 0, unknown = 0;
    int rc = current_repository_check(r);
    if (rc) return rc;
    if (!storage_count(r, "keys", NULL, 0, &keys)) return restic_fail(r, FAILURE(OTHER), UNREADABLE);
    result->has_discarded = true;
    result->discarded = keys == 0;
    if (keys == 0 || !request->prune) return 0;
    if (!request->repository->role && !storage_count(r, "snapshots", request->keep, request->n_keep, &unknown))
        return restic_fail(r, FAILURE(OTHER), UNREADABLE);
    if (unknown)
        return restic_fail(r, FAILURE(OTHER),
                           "it has %zu backups that this cluster does not know; if no other cluster uses it, delete "
                           "it at the target yourself",
                           unknown);
    if (!storage_delete(r))
        return restic_fail(r, FAILURE(OTHER), "the storage did not delete a file; check its permissions");
    result->discarded = true;
    return 0;
}
