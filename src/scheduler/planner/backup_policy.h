/* SPDX-License-Identifier: Apache-2.0
 * The leader's policy for backups: which work begins next, and when a run or a cluster restore is complete. Pure.
 *
 * It decides from the state alone, so a new leader continues where the previous one stopped. */
#ifndef CONCLAVE_SCHEDULER_PLANNER_BACKUP_POLICY_H
#define CONCLAVE_SCHEDULER_PLANNER_BACKUP_POLICY_H

#include "scheduler/state/backups/backup_status.h"

#define BACKUP_WRITERS_MAX       16    /* leases of agents at one time */
#define AGENT_WRITERS_MAX        3     /* of those, on one agent; each is of another top-level role */
#define BACKUP_TURN_MS           10000 /* after which a writer no longer has its agent to itself */
#define BACKUP_ABSENCE_MS        10000 /* how long a run waits for a silent agent, which may only be restarting */
#define BACKUP_CHECK_INTERVAL_MS UINT64_C(86400000)
#define BACKUP_CHECK_PARTS       30 /* each check reads one part of the data */

struct command;

struct backup_writer {
    uint64_t lease, team_hash;
    uint64_t since_ms; /* the cluster time at which this leader first saw it */
    uint32_t agent;
};

struct backup_saves { /* the registry images that are still to be saved (saved_images.h) */
    uint64_t run;     /* the latest one when they were counted */
    uint64_t pending, failed;
    char first_error[BACKUP_ERROR_MAX + 1];
};

struct backup_pass { /* what one scan of all volumes and images has found */
    enum { BACKUP_PASS_START, BACKUP_PASS_VOLUMES, BACKUP_PASS_IMAGES } phase;
    uint64_t cursor;
    uint64_t run; /* that was active at the start, or 0 */
    struct backup_writer writers[BACKUP_WRITERS_MAX];
    uint32_t writer_count;
    uint64_t pending, failed; /* in the run */
    char first_error[BACKUP_ERROR_MAX + 1];
    bool has_uploads;     /* some are waiting or running, except in a role whose writer has had its turn */
    bool has_long_upload; /* in such a role */
    bool has_lost_volume; /* a volume with a backup has no data on a live machine */
    struct backup_candidate {
        uint32_t work, agent;
        uint64_t subject, rank; /* the lowest rank goes first */
        uint64_t role_hash;
    } next[BACKUP_WRITERS_MAX]; /* uploads that can run together, by rank */
    uint32_t next_count;
};

struct backup_policy {
    void (*propose)(void *ctx, const struct command *command);
    uint64_t (*lease_id)(void *ctx); /* returns a random ID that is not 0 */
    bool (*is_connected)(void *ctx, const struct agent *agent);
    /* Optional. Returns for how long an active agent that is not connected has been silent. */
    uint64_t (*silence_ms)(void *ctx, const struct agent *agent);
    /* Returns a connected agent that stores the image, or NULL. Each attempt should get another one. */
    const struct agent *(*image_holder)(void *ctx, const struct image *image, uint32_t attempt);
    bool (*image_is_lost)(void *ctx, const struct image *image);
    void *ctx;
    bool restores_images;      /* the caller sets this to postpone pruning */
    bool defers_uploads;       /* the caller has not read the manifests recently */
    bool suspects_takeover;    /* it has found one of another cluster, which a RETAIN then confirms */
    struct backup_saves saves; /* the caller updates this */
    struct backup_pass pass;   /* zeros at the start of a term */
};

/* Examines the next slice of the state, and proposes what is due at the end of a pass. Call it again only after those
 * commands have been applied. Returns whether the pass is unfinished. */
bool backup_policy_run(struct backup_policy *policy, const struct state *state, uint64_t cluster_ms, uint64_t wall_ms);
/* Returns the first connected agent after this number, wrapping around; or NULL. */
const struct agent *backup_agent_after(const struct backup_policy *policy, const struct state *state, uint32_t number);
bool backup_check_is_due(const struct backup_repository *r, uint64_t wall_ms);

#endif
