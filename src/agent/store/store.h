/* SPDX-License-Identifier: Apache-2.0
 * The directory agent/store has what the agent knows of itself and its tasks: the work directory on disk, and the table
 * of tasks in memory (task_table.h).
 *
 * What an agent must not forget: <work>/meta, and the list of what stands under <work>/containers.
 *
 *   meta/lock         flock: one agent a work directory
 *   meta/version      of this layout and its files, WORK_VERSION
 *   meta/agent.uuid   16 random bytes in hex: makes registering twice give the same agent id
 *   meta/agent.id     as the leader gave it
 *   meta/fence        the highest fence obeyed (fence.h), synced before anything is done on its account
 *   meta/witness      the last log position that a leader has sent (witness.h)
 *   meta/boot         boot id of the host when the agent last ran
 *   meta/machine      machine id of the host whose agent this is; none where the host has none
 *   meta/accepted.*   with meta/rejected and meta/adopted: whether this machine may be a clone (admission.h)
 *   meta/masters      HOST:PORT,... of the masters by the leader's last list
 *   meta/tls          is there once the agent has run with TLS
 *   meta/groups       the control groups that its tasks stand in, one a line: for who removes the directory
 *   meta/resolv.conf  that of tasks, written at each start with --dns
 *   meta/relay.*      the lock and the socket of the relay (agent/names/relay.h)
 *   meta/halt         a request to stop all tasks (agent/halt/request.h); empty: there is none
 *   meta/drill        the last drill that was to cut this host off (agent/drills/drills.h)
 *   meta/networks     the views of the networks of stacks, while it is on any (agent/network/fabric.h)
 *   meta/mounts/      the mount points that tasks have used through host paths (agent/common/mount_records.h)
 *   meta/probe        one byte that is overwritten to detect a stalled disk (agent/stall/watch.h)
 *   meta/launches     the journal (journal.h)
 *   containers/...    container_dir.h
 *
 * A damaged meta file is refused with its name and what to do; nothing is repaired by guessing. */
#ifndef CONCLAVE_AGENT_STORE_STORE_H
#define CONCLAVE_AGENT_STORE_STORE_H

#include <stdbool.h>

#include "agent/task/fence.h"
#include "agent/store/journal.h"
#include "agent/store/witness.h"
#include "agent/task/launch_key.h"
#include "base/err.h"

#define WORK_VERSION "3"

struct store {
    int work_fd, meta_fd, lock_fd; /* read-only */
    char *work;                    /* absolute path */
    uint8_t uuid[16];
    char uuid_text[33];
    char agent_id[256]; /* "" before the first registration */
    char masters[2048]; /* HOST:PORT,... of the masters by the leader's last list; "": none yet */
    char boot_id[64];
    char machine_id[64]; /* of this host, as in the file; "": it has none */
    bool rebooted;       /* the host was restarted since the agent last ran */
    bool boot_saved;     /* boot_id is what stands in the file */
    struct fence fence;
    struct witness witness;
    struct journal *journal;
    uint64_t cached_bytes;      /* the part of the next one that is not restore points, as last measured */
    uint64_t reclaimable_bytes; /* cached data that the agent deletes on demand (engine/reclaim.h) */
};

/* Makes what is missing. ERR_LOCKED: another agent uses the directory. ERR_FORBIDDEN: it is a master's; nothing was
 * made. ERR_INCOMPATIBLE: it has another version. */
int agent_store_open(const char *work, struct store *ret, struct err *err);
void agent_store_close(struct store *s);
/* Returns ERR_FORBIDDEN if the open directory is a master's. */
int store_place_check(int work_fd, const char *work, struct err *err);

/* Whether the directory is still the one that was opened, where it was, and can be written: 0. ENOENT: it is gone from
 * there. Another errno: why nothing can be written. */
int store_directory_check(const struct store *s);

/* This host's machine id from the text of /etc/machine-id, which may be missing (NULL) or empty. A directory that has
 * noted another one belongs to the agent of that machine: ERR_FORBIDDEN, unless `adopt`; one that has noted none notes
 * it. */
int store_machine_take(struct store *s, const char *text, bool adopt, struct err *err);

/* ERR_FORBIDDEN with both ids: the directory's agent has obeyed another cluster than `pinned` (16 bytes; NULL: any). */
int store_cluster_check(const struct store *s, const uint8_t *pinned, struct err *err);

/* Saves the current boot id. Call it only after recovery has used `rebooted` for all of containers/. */
int store_boot_save(struct store *s, struct err *err);
/* The list is useful but not needed: the caller logs an error and goes on. */
int store_masters_set(struct store *s, const char *masters, struct err *err);
/* Makes meta/tls, unless it is there. */
int store_tls_note(struct store *s, struct err *err);
/* Replaces the text of meta/groups. On failure the caller logs the error and goes on. */
int store_groups_set(struct store *s, const char *text, struct err *err);
int store_agent_id_set(struct store *s, const char *agent_id, struct err *err);
/* On disk when it returns 0. */
int store_fence_set(struct store *s, const struct fence *fence, struct err *err);

/* Calls back for each container's directory, in no order; `path` is as container_dir_path gives it. Returns the first
 * negative answer of the callback, else 0. */
int store_scan(struct store *s, int (*cb)(void *ctx, const char *path), void *ctx, struct err *err);

#endif
