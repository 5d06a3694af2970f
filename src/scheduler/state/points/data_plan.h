/* SPDX-License-Identifier: Apache-2.0
 * Determines what a snapshot or restore would do, and why it cannot start. Pure.
 *
 * The API and apply call the same functions. The API should report the obstacle, because apply shortens its text. */
#ifndef CONCLAVE_SCHEDULER_STATE_POINTS_DATA_PLAN_H
#define CONCLAVE_SCHEDULER_STATE_POINTS_DATA_PLAN_H

#include "scheduler/state/points/volume_jobs.h"

struct data_obstacle {
    /* NULL: there is none. Otherwise invalid, not_found, no_snapshot, damaged, machine_down, old_agent, name_taken,
     * volume_state, limit, busy (another job), or pending (try again in a moment). */
    const char *code;
    char text[VOLUME_JOB_DETAIL_MAX + 1];
};

struct data_item {
    const struct point *point;
    const struct volume *volume; /* NULL: a local volume is created */
    const char *name;
    const struct agent *home;  /* of that new volume; data_plan_add chooses it, unless it is set for a backup */
    const struct volume *lost; /* whose place the new volume takes in the limits of its role; or NULL */
};

struct skipped_data { /* what a rollback does not restore, because of the machine that stores it */
    const char *name, *machine;
    const uint8_t *home;
    const struct point *point; /* NULL: the volume has not reached the trash yet */
};

struct machine_filter {                                   /* selects agents by their UUID */
    bool (*has)(const void *ctx, const uint8_t home[16]); /* NULL: it selects none */
    const void *ctx;
};

struct data_plan { /* borrows from the state and the command */
    struct data_item items[VOLUME_JOB_ITEMS_MAX];
    uint32_t count;
    bool waits; /* a rollback needs volumes that are still on their way to the trash, and are not among the items */
    struct data_obstacle obstacle;
    struct machine_filter skips; /* the caller sets it before a rollback is planned */
    struct skipped_data skipped[VOLUME_JOB_ITEMS_MAX];
    uint32_t skipped_count;
};

/* Whether the volume is current and has data. A snapshot of a whole stack skips the others. */
bool volume_has_data(const struct volume *volume);
/* These return false and set the obstacle if apply would refuse. They ignore the command's job ID. */
bool snapshot_check(const struct state *state, const Conclave__Log__VolumeSnapshot *c, struct data_obstacle *ret);
bool data_plan_of_restore(const struct state *state, const Conclave__Log__VolumeRestore *c, struct data_plan *ret);

/* ---- the parts of those checks ---- */

/* Keeps an earlier obstacle, and returns false. */
bool data_obstacle_set(struct data_obstacle *ret, const char *code, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
bool volume_job_limit_check(const struct state *state, const char *role, struct data_obstacle *ret);
bool point_agent_check(const struct agent *agent, const char *machine, struct data_obstacle *ret);
bool snapshot_command_check(const struct state *state, const Conclave__Log__VolumeSnapshot *c,
                            struct data_obstacle *ret);
bool snapshot_volume_check(const struct state *state, const struct volume *volume, struct data_obstacle *ret);
/* The role's disk limit applies only to new snapshots, so that existing ones never keep a task from starting. */
bool snapshot_space_check(const struct state *state, const struct volume *const *volumes, size_t count, uint32_t cause,
                          struct data_obstacle *ret);
/* Appends the item if it can be restored. */
bool data_plan_add(const struct state *state, struct data_plan *plan, struct data_item item, struct data_obstacle *ret);

#endif
