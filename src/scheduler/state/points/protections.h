/* SPDX-License-Identifier: Apache-2.0
 * The x-backup settings of volumes, by role and volume name. Pure.
 *
 * They are not part of any service version, so changing one restarts nothing, and a rollback or `down` keeps them. */
#ifndef CONCLAVE_SCHEDULER_STATE_POINTS_PROTECTIONS_H
#define CONCLAVE_SCHEDULER_STATE_POINTS_PROTECTIONS_H

#include "scheduler/state/points/points.h"

#define PROTECTIONS_MAX           20000
#define PROTECTIONS_OF_ROLE_MAX   2000
#define COMMAND_PROTECTIONS_MAX   1000 /* in each list of one command */
#define SNAPSHOT_SCHEDULE_MAX     200  /* bytes */
#define SNAPSHOT_KEEP_DEFAULT     7
#define SNAPSHOT_KEEP_MAX         1000
#define SNAPSHOT_PAUSE_DEFAULT_MS 10000
#define SNAPSHOT_PAUSE_MAX_MS     3600000

/* Each returns NULL if there is none. */
const struct protection *state_protection(const struct state *state, const char *role, const char *name);
const struct protection *stack_protection(const struct state *state, const char *role, const char *stack);
const struct protection *state_protection_next(const struct state *state, uint64_t number);         /* 0 begins */
const struct protection *volume_protection(const struct state *state, const struct volume *volume); /* if enabled */

/* Whether there is any x-backup setting, or a backup target, which protects volumes by default. */
bool state_protects_volumes(const struct state *state);
/* Returns the first scheduled wall time after this one, or UINT64_MAX. The default schedule is that of the backups. */
uint64_t protection_next_ms(const struct state *state, const struct protection *protection, uint64_t after_ms);
uint32_t snapshot_keep(const struct state *state, const struct point *snapshot);
/* Returns why the last snapshot of a protected volume failed, or NULL. */
const char *volume_snapshot_error(const struct state *state, const struct volume *volume);
/* Returns the wall time at which the next scheduled snapshot or retry is due, or UINT64_MAX. */
uint64_t volume_snapshot_due_ms(const struct state *state, const struct volume *volume, uint64_t wall_ms);
/* ERR_INVALID, with a message for the user. */
int protection_check(const Conclave__Log__Protection *protection, struct err *err);

#endif
