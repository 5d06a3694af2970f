/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/setup/host_restore.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "backup/manifest.h"
#include "backup/operation.h"
#include "base/clock.h"
#include "base/hex.h"
#include "base/owner.h"
#include "base/files/whole_file.h"
#include "cli/backup/incarnation.h"
#include "cli/backup/rehearsal.h"
#include "cli/backup/secret_key.h"
#include "cli/backup/snapshot_info.h"
#include "cli/term/print.h"
#include "cli/term/when.h"
#include "net/master_probe.h"
#include "net/tls_cert.h"
#include "scheduler/node/backup_secrets.h"
#include "scheduler/state/backups/restored_state.h"

#define DOWNLOAD_DIR     HOST_TLS_DIR "/restore" /* It has the same protection as the keys that it contains. */
#define DOWNLOADED(name) DOWNLOAD_DIR "/" name
/* This file exists until conclave init completes. It contains WRITING, and then the arguments of the restore. */
#define PROGRESS_PATH  HOST_TLS_DIR "/restore-in-progress"
#define WRITING        "writing\n"
#define PROGRESS_BYTES (BACKUP_URL_MAX + 200)
#define ID_DIGITS_MIN  8
#define FIRST_NODE     1

struct download {
    struct arena arena;
    struct opened_target target;
    Conclave__Backup__Result result;
    struct archive archive;
    struct state *state;
    struct keys keys;
};

/* Whether the host had joined a cluster. Master data does not count, because only an interrupted restore has any. */
static bool is_member(const struct this_host *h) {
    return settings_get(&h->settings, "master", "cluster-id", NULL) ||
           settings_get(&h->settings, "agent", "cluster-id", NULL);
}

static bool is_backup_id(const char *text) {
    return strlen(text) >= ID_DIGITS_MIN && !text[strspn(text, "0123456789abcdef")];
}

int host_restore_check(const struct host_restore *r, struct err *err) {
    const struct backup_credential_files *files = &r->input.files;
    struct backup_url url;
    uint64_t wall_ms;
    if (r->from && !is_backup_id(r->from) && !when_parse(r->from, clock_wall_ms(), &wall_ms))
        return err_set(err, ERR_INVALID, "--from: expected a backup ID, or a time such as 2026-12-18T10:30 or 2d");
    if (r->url) return backup_url_parse(r->url, &url, err);
    if (r->from || r->rehearsal || r->force || r->input.key_file || files->ssh_key || files->known_hosts ||
        files->ca_certificate)
        return err_set(err, ERR_INVALID,
                       "--from, --rehearsal, --force, --key-file and the storage flags require --restore URL");
    return 0;
}

/* ---- the download ---- */

static void download_remove(void) {
    static const char *const paths[] = {DOWNLOADED(BACKUP_FILE_MANIFEST), DOWNLOADED(BACKUP_FILE_STATE),
                                        DOWNLOADED(BACKUP_FILE_CA), DOWNLOADED(BACKUP_FILE_CA_KEY),
                                        DOWNLOADED(BACKUP_FILE_SECRET_KEY)};
    for (size_t i = 0; i < sizeof paths / sizeof *paths; i++)
        (void)unlink(paths[i]);
    (void)rmdir(DOWNLOAD_DIR);
}

/* Sets the request's snapshot to the latest backup that was taken at or before the time. Milliseconds are
 * ignored, so that the time that is printed for a backup selects that backup. */
static int backup_select(struct download *d, uint64_t wall_ms, Conclave__Backup__Request *request, struct err *err) {
    char time[32];
    request->operation = CONCLAVE__BACKUP__OPERATION__LIST;
    int rc = backup_execute(request, NULL, &d->arena, &d->result, err);
    if (rc) return rc;
    for (size_t i = 0; i < d->result.n_entries && !request->snapshot; i++)
        if (d->result.entries[i]->wall_ms / 1000 <= wall_ms / 1000) request->snapshot = d->result.entries[i]->snapshot;
    if (request->snapshot) return 0;
    return err_set(err, ERR_NOT_FOUND, "the target has no backup from %.19sZ or earlier: choose a later time",
                   wall_text(wall_ms, time));
}

static int backup_download(const struct host_restore *r, struct download *d, struct err *err) {
    Conclave__Backup__Request request = CONCLAVE__BACKUP__REQUEST__INIT;
    uint64_t wall_ms;
    int rc = target_input_open(&r->input, r->url, &d->arena, &d->target, err);
    if (rc) return rc;
    request.repository = &d->target.repository;
    if (r->from && !is_backup_id(r->from) && when_parse(r->from, clock_wall_ms(), &wall_ms))
        rc = backup_select(d, wall_ms, &request, err);
    else
        request.snapshot = (char *)r->from;
    if (rc) return rc;
    download_remove();
    if (mkdir(DOWNLOAD_DIR, 0700) != 0) return err_sys(err, errno, "creating " DOWNLOAD_DIR);
    request.operation = CONCLAVE__BACKUP__OPERATION__FETCH;
    request.directory = (char *)DOWNLOAD_DIR;
    return backup_execute(&request, NULL, &d->arena, &d->result, err);
}

static int backup_open(struct download *d, const struct this_host *h, struct err *err) {
    struct fault fault;
    uint8_t id[16];
    char cluster[33];
    uint64_t bytes;
    int rc = snapshot_open(DOWNLOADED(BACKUP_FILE_STATE), id, &d->archive, &d->state, &bytes, &fault, err);
    if (rc == 0) rc = keys_load(&d->keys, DOWNLOADED(BACKUP_FILE_SECRET_KEY), err);
    if (rc) return err_wrap(err, "cannot use backup %.12s (--from selects an earlier one)", d->result.snapshot);
    hex16_text(id, cluster);
    if (!is_member(h) || !strcmp(h->cluster_id, cluster)) return 0;
    return err_set(err, ERR_EXISTS,
                   "this host belongs to cluster %s, but the backup is of cluster %s: see Remove Conclave from a host "
                   "in INSTALL.md",
                   h->cluster_id, cluster);
}

/* Two clusters would run every service and job twice, and the restored one would take over the target. */
static int original_check(const struct state *state, struct err *err) {
    const struct member_record *member;
    for (uint32_t i = 0; (member = state_member_nth(state, i)); i++) {
        struct address address;
        if (address_parse(member->http, 0, 0, &address, NULL) || !master_probe(NULL, &address)) continue;
        return err_set(err, ERR_EXISTS,
                       "the original master at %.64s seems to be running: stop it, or pass --rehearsal to test the "
                       "backup. If that address now belongs to something else, pass --force",
                       member->http);
    }
    return 0;
}

/* ---- the new state ---- */

/* The target may have moved, or its credentials may have expired, so the cluster gets those that have just worked. */
static int target_update(struct download *d, struct err *err) {
    Conclave__Log__BackupTargetSet location = CONCLAVE__LOG__BACKUP_TARGET_SET__INIT;
    const struct backup_target *target = state_backup_target(d->state);
    const struct key *key = target ? keys_find(&d->keys, target->key_id) : NULL;
    if (!key) return err_set(err, ERR_CORRUPT, "the backup has no backup settings: select an earlier one with --from");
    Conclave__Log__BackupSecrets secrets = CONCLAVE__LOG__BACKUP_SECRETS__INIT;
    secrets.key = d->target.key;
    secrets.credentials = d->target.repository.credentials;
    location.url = d->target.url.text;
    int rc = backup_secrets_seal(key, &secrets, &d->arena, &location, err);
    if (rc == 0) state_relocate_backup_target(d->state, &location);
    if (rc == 0) state_list_cluster_backups(d->state, d->result.entries, d->result.n_entries);
    return rc;
}

/* The number exceeds that of every backup, even if this host's clock is behind and an earlier backup was chosen. */
static uint32_t incarnation_choose(const struct download *d) {
    uint32_t highest = state_incarnation(d->state);
    for (size_t i = 0; i < d->result.n_entries; i++) {
        uint64_t number = d->result.entries[i]->incarnation;
        if (number > highest && number < UINT32_MAX) highest = (uint32_t)number;
    }
    return state_incarnation_after(highest, clock_wall_ms());
}

static int state_prepare(struct download *d, const struct this_host *h, bool rehearsal, struct archive *ret,
                         struct err *err) {
    struct archive_member member = {.id = FIRST_NODE, .voter = true};
    char peer[ADDRESS_TEXT_MAX];
    struct incarnation next;
    (void)snprintf(member.address, sizeof member.address, "%.127s",
                   this_host_endpoint(h, NULL, MASTER_PEER_PORT, peer));
    int rc = incarnation_next(d->state, d->archive.index, d->archive.term, incarnation_choose(d), &next, err);
    if (rc == 0) rc = target_update(d, err);
    if (rc == 0 && rehearsal) rc = rehearsal_prepare(d->state, next.number, err);
    return rc ? rc : incarnation_begin(d->state, &next, &member, 1, ret, err);
}

/* ---- the host ---- */

/* A CA on the host is never overwritten. That of a former member may be newer than the backup's. */
static int ca_install(const struct this_host *h, struct err *err) {
    char bundle[TLS_PEM_MAX], key[TLS_PEM_MAX], present[TLS_PEM_MAX];
    struct owner owner;
    int rc = whole_file_read(DOWNLOADED(BACKUP_FILE_CA), bundle, sizeof bundle, err);
    if (rc == 0) rc = whole_file_read(DOWNLOADED(BACKUP_FILE_CA_KEY), key, sizeof key, err);
    if (rc) return rc == ERR_NOT_FOUND ? 0 : rc;
    rc = whole_file_read(HOST_MASTER_CA, present, sizeof present, err);
    if (rc == 0 && !is_member(h) && strcmp(present, bundle) != 0)
        return err_set(err, ERR_EXISTS, HOST_MASTER_DIR " contains another CA: move its files away, and try again");
    if (rc != ERR_NOT_FOUND) return rc;
    owner_become(HOST_MASTER_DIR, &owner);
    rc = whole_file_write(HOST_CA_KEY, 0600, key, err);
    if (rc == 0) rc = whole_file_write(HOST_MASTER_CA, 0644, bundle, err);
    owner_leave(&owner);
    return rc;
}

static int host_write(struct download *d, struct this_host *h, bool rehearsal, struct err *err) {
    const char *dir = this_host_data_dir(h);
    struct archive first = {0};
    char aside[DISK_NAME_MAX], time[32];
    int rc = state_prepare(d, h, rehearsal, &first, err);
    if (rc == 0 && !rehearsal) rc = ca_install(h, err);
    if (rc == 0) rc = whole_file_write(PROGRESS_PATH, 0600, WRITING, err);
    if (rc == 0 && h->node) rc = archive_set_aside(dir, aside, err);
    if (rc == 0) rc = archive_found(dir, state_cluster_id(d->state), FIRST_NODE, &first, err);
    if (rc == 0) rc = secret_key_place(dir, &d->keys, err);
    archive_done(&first);
    if (rc) return rc;
    secret_key_warn(d->state, &d->keys);
    h->node = FIRST_NODE;
    hex16_text(state_cluster_id(d->state), h->cluster_id);
    printf("Restored the cluster state from backup %.12s of %.19sZ. Later changes are lost.\n", d->result.snapshot,
           wall_text(d->result.manifest->wall_ms, time));
    return 0;
}

static int host_check(const struct host_restore *r, const struct this_host *h, bool was_writing, struct err *err) {
    if (h->node && (!was_writing || h->has_peers))
        return err_set(err, ERR_EXISTS,
                       "this host already has master data. To replace it, stop all masters, move the contents of "
                       "%.100s elsewhere, and try again",
                       this_host_data_dir(h));
    if (r->rehearsal && (is_member(h) || access(HOST_MASTER_CA, F_OK) == 0))
        return err_set(err, ERR_EXISTS,
                       "a rehearsal requires a host that belongs to no cluster: see Remove Conclave from a host in "
                       "INSTALL.md");
    return 0;
}

int host_restore_run(const struct host_restore *r, struct this_host *h, struct err *err) {
    struct download d = {0};
    char progress[PROGRESS_BYTES] = "", arguments[PROGRESS_BYTES];
    (void)snprintf(arguments, sizeof arguments, "%s %s%s\n", r->url, r->from ? r->from : "latest",
                   r->rehearsal ? " rehearsal" : "");
    (void)whole_file_read(PROGRESS_PATH, progress, sizeof progress, NULL);
    if (h->node && !strcmp(progress, arguments)) {
        printf("Continuing the interrupted restore.\n");
        return 0;
    }
    int rc = host_check(r, h, !strcmp(progress, WRITING), err);
    if (rc) return rc;
    arena_init(&d.arena, BACKUP_ARENA_BYTES);
    rc = backup_download(r, &d, err);
    if (rc == 0) rc = backup_open(&d, h, err);
    if (rc == 0 && !r->rehearsal && !r->force) rc = original_check(d.state, err);
    if (rc == 0) rc = host_write(&d, h, r->rehearsal, err);
    download_remove();
    if (d.state) state_free(d.state);
    archive_done(&d.archive);
    arena_done(&d.arena);
    return rc ? rc : whole_file_write(PROGRESS_PATH, 0600, arguments, err);
}

void host_restore_finish(void) {
    (void)unlink(PROGRESS_PATH);
}
