/* SPDX-License-Identifier: Apache-2.0
 * The directory scheduler/backups runs off-site backups while this master leads. It does what planner/backup_policy.h
 * decides: it sends orders to agents, grants their leases, and runs the worker for the cluster repository. */
#ifndef CONCLAVE_SCHEDULER_BACKUPS_BACKUPS_H
#define CONCLAVE_SCHEDULER_BACKUPS_BACKUPS_H

#include "conclave/backup.pb-c.h"
#include "scheduler/node/parts.h"
#include "scheduler/state/backups/backups.h"

struct backups *backups_new(struct master_parts *parts); /* never NULL; `parts` must have its agents */
void backups_free(struct backups *b);
void backups_term_ended(struct backups *b);
void backups_tick(struct backups *b, uint64_t now_ms);
/* Takes a note of another master, also on a follower. Returns false if it is of another kind. */
bool backups_note_take(struct backups *b, uint64_t master, const uint8_t *data, size_t len);

/* The leader restores every image that has a backup and that no agent stores. Returns why that last failed, or NULL. */
const char *backups_image_error(const struct backups *b, const struct image *image);

/* ---- checking a target before it is set ---- */

struct backup_host_check {
    uint32_t agent;    /* 0: a master */
    uint64_t follower; /* its member ID; 0: the leader or an agent */
    char host[256];
    bool done;
    bool skipped;     /* the host is not connected, or too old; `error` says which */
    uint32_t failure; /* conclave.backup.Failure; 0: none */
    char error[BACKUP_ERROR_MAX + 1];
    char restic_version[32];
};

struct backup_check {
    bool done;
    bool created;      /* the target has no cluster backups; this goes into BackupTargetSet */
    bool locks_denied; /* the storage does not let restic delete its lock files */
    size_t host_count;
    struct backup_host_check *hosts; /* the leader first; if it fails, no other is asked */
    size_t entry_count;
    Conclave__Backup__Entry *entries; /* the times and incarnations of the target's backups, the latest first */
};

/* Starts the check with this ID (random, and not 0), or reports on it. The leader creates or opens the cluster
 * repository, and then every other host probes it. Nothing enters the log, so the client repeats its request until
 * `done`, and a new leader starts again. *ret is borrowed for this turn of the loop. The leader must be current.
 * ERR_BUSY: another check is running. ERR_INVALID: the target is malformed, or this cluster is a rehearsal. */
int backups_check(struct backups *b, uint64_t id, const char *url, const Conclave__Log__BackupSecrets *secrets,
                  const struct backup_check **ret, struct err *err);
/* The same for the current URL with a new recovery key. It creates the cluster repository of that key's generation. */
int backups_check_new_key(struct backups *b, uint64_t id, const Conclave__Log__BackupSecrets *secrets,
                          const struct backup_check **ret, struct err *err);

#endif
