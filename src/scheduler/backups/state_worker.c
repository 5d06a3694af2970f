/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/backups/state_worker.h"

#include <string.h>

#include "backup/manifest.h"
#include "backup/worker_main.h"
#include "base/clock.h"
#include "base/version.h"
#include "consensus/log/archive.h"
#include "scheduler/planner/backup_manifest.h"

static int state_load(const char *path, struct state *state, struct err *err) {
    struct archive archive = {0};
    struct fault fault;
    uint8_t cluster_id[16];
    int rc = archive_file_read(path, cluster_id, &archive, &fault, err);
    if (rc == 0) rc = state_restore(state, archive.state, archive.state_len, err);
    archive_done(&archive);
    return rc ? err_wrap(err, "cannot load the master's snapshot") : 0;
}

/* Returns a manifest that does not borrow from the state, which can then be freed before restic starts. */
static Conclave__Backup__Manifest *manifest_derive(const struct state *state, struct arena *arena) {
    Conclave__Backup__Manifest *manifest = backup_manifest_make(state, clock_wall_ms(), arena);
    if (!manifest) return NULL;
    manifest->version = (char *)conclave_version;
    return backup_message_copy(&manifest->base, arena);
}

static int request_prepare(Conclave__Backup__Request *request, const char *scratch, struct arena *arena,
                           struct err *err) {
    (void)scratch;
    if (!request->n_files || strcmp(request->files[0]->name, BACKUP_FILE_STATE) != 0 || !request->files[0]->path)
        return err_set(err, ERR_INVALID, "the request has no state file");
    struct state *state = state_new();
    int rc = state_load(request->files[0]->path, state, err);
    if (rc == 0) request->manifest = manifest_derive(state, arena);
    if (rc == 0 && !request->manifest) rc = err_set(err, ERR_NOMEM, "out of memory");
    state_free(state);
    return rc;
}

int state_worker_main(int argc, char **argv) {
    (void)argc;
    (void)argv;
    return backup_worker_serve(request_prepare);
}
