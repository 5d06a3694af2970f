/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/backup/secret_key.h"

#include <limits.h>
#include <stdio.h>

#include "base/owner.h"
#include "consensus/log/disk_file.h"
#include "scheduler/state/batches/environment.h"
#include "scheduler/state/sites/certificates.h"

#define NAMED_MAX 50

void secret_key_remind(const struct state *state) {
    const char *what = state_has_certificates(state) ? "certificates of sites" : NULL;
    if (state_environment_count(state)) what = "batch environment variables";
    if (state_secret_count(state)) what = "secrets";
    if (what)
        fprintf(stderr,
                "conclave: note: the backup contains %s, but not their encryption key; back up " DISK_KEY_FILE
                " from a master's data directory to a separate location for use with snapshot restore --secret-key\n",
                what);
}

int secret_key_place(const char *data_dir, struct keys *keys, struct err *err) {
    char path[PATH_MAX], lock[PATH_MAX];
    struct owner owner;
    (void)snprintf(path, sizeof path, "%s/" DISK_KEY_FILE, data_dir);
    (void)snprintf(lock, sizeof lock, "%s/" DISK_LOCK_FILE, data_dir);
    int rc = keys_load(keys, path, err);
    if (rc == ERR_NOT_FOUND) rc = 0;
    if (rc || keys->count == 0) return rc;
    owner_become(lock, &owner);
    rc = keys_save(keys, path, err);
    owner_leave(&owner);
    return rc;
}

static void environments_warn(const struct state *state, const struct keys *keys) {
    unsigned lost = 0;
    for (const struct batch *b = NULL; (b = state_batch_next(state, b ? b->number : 0));)
        lost += !batch_has_ended(b) && batch_environment_lost(b, keys);
    if (lost)
        fprintf(stderr,
                "conclave: warning: %u batches cannot start tasks because the encryption key for their environment "
                "variables is missing: append the saved key to " DISK_KEY_FILE
                " in one master's data directory, or resubmit the batches\n",
                lost);
}

static void certificates_warn(const struct state *state, const struct keys *keys) {
    unsigned lost = 0;
    for (const struct certificate *c = NULL; (c = certificate_after(state, c));)
        lost += c->chain.len && !keys_find(keys, c->key_id);
    if (lost)
        fprintf(stderr,
                "conclave: warning: %u certificates of sites cannot be decrypted because their key is missing: append "
                "the saved key to " DISK_KEY_FILE
                " in one master's data directory. Otherwise, the cluster orders new ones, and you must supply your own "
                "certificates again\n",
                lost);
}

void secret_key_warn(const struct state *state, const struct keys *keys) {
    unsigned lost = 0;
    environments_warn(state, keys);
    certificates_warn(state, keys);
    for (const struct secret *s = NULL; (s = state_secret_next(state, s ? s->number : 0));) {
        if (!secret_is_newest(s) || keys_find(keys, s->key_id) || lost++ >= NAMED_MAX) continue;
        fprintf(stderr, "%s%s",
                lost == 1 ? "conclave: warning: these secrets cannot be decrypted because their key is missing: "
                          : ", ",
                s->name);
    }
    if (lost > NAMED_MAX) fprintf(stderr, ", and %u more", lost - NAMED_MAX);
    if (lost)
        fprintf(stderr, "\nconclave: append the saved key to " DISK_KEY_FILE
                        " in one master's data directory (you can do this later), or set the secrets again\n");
}
