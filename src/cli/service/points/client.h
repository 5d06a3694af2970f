/* SPDX-License-Identifier: Apache-2.0
 * The directory cli/service/points has what the commands share about restore points. This header finds them, and starts
 * and follows the jobs that take and restore them. */
#ifndef CONCLAVE_CLI_SERVICE_POINTS_CLIENT_H
#define CONCLAVE_CLI_SERVICE_POINTS_CLIENT_H

#include "cli/service/volume_find.h"
#include "services/compose/stack.h"

typedef Conclave__PointApi__Point PointRow;
typedef Conclave__PointApi__Points PointList;
typedef Conclave__PointApi__Job VolumeJob;

#define MAX_PAUSE_FLAG(ms)                                                                                             \
    {                                                                                                                  \
        "max-pause", FLAG_TIME, &(ms), 1, BACKUP_PAUSE_MAX_MS, false, "DURATION",                                      \
            "maximum time for which the writers are frozen (default: max-pause of x-backup, or 10s)"                   \
    }

/* Lists restore points, the newest first. Fails with ERR_CAUSE_LEVEL_TOO_LOW if the cluster does not support them. */
int points_get(struct service_client *c, const struct volume_query *q, struct arena *arena, PointList **ret);
/* The same for one volume, into the client's arena. Fails if there is none, or if they belong to several roles. */
int points_of_volume(struct service_client *c, const struct volume_query *q, PointList **ret);
/* Finds a restore point of the volume by a prefix of its ID, or by the name of its pin. */
int point_find(struct service_client *c, const struct volume_query *q, const char *id, PointRow **ret);
/* Fails unless the cluster supports restore points. */
int points_require(struct service_client *c);

/* Whether the point is stored at the backup target, and not on a machine. */
bool point_row_is_backup(const PointRow *point);
/* Whether the volume is a directory that the cluster manages, and that has data. */
bool volume_row_has_data(const VolumeRow *volume);

struct snapshot_request {
    VolumeRow *const *volumes; /* of one role */
    size_t count;
    uint64_t max_pause_ms, ticket, wait_ms; /* 0: not given */
    bool temporary;
    const char *stack; /* that is being deployed, or NULL */
};
/* Takes a snapshot and prints a line for each volume. Returns as volume_job_await does. */
int snapshot_take(struct service_client *c, const struct snapshot_request *request, VolumeJob **ret);
bool volume_job_is_running(const VolumeJob *job);
/* Reports a job's progress until it ends or `wait_ms` have passed (0: no limit). Returns 0 only if it has succeeded,
 * and otherwise an error or EXIT_INTERRUPTED. *ret is its last state, or NULL if that is unknown. */
int volume_job_await(struct service_client *c, const char *id, uint64_t wait_ms, VolumeJob **ret);
/* For a job that a deployment has started. The first prints its progress unless it equals `last`, and updates that. */
void volume_job_progress_print(struct service_client *c, const char *id, char *last, size_t size);
void snapshot_result_print(struct service_client *c, const char *id);
/* Prints a line for each volume of a finished restore. */
void restored_volumes_print(const struct service_client *c, const VolumeJob *job);
/* Waits for the services that a finished restore has restarted. Returns as service_wait does. */
int restored_users_await(struct service_client *c, const VolumeJob *job, uint64_t wait_ms);

/* Returns " --role ROLE" for a suggested command, or "" for the default role. */
const char *role_argument(struct service_client *c, const char *role);

#define EVICT_FLAG(evict)                                                                                              \
    { "evict", FLAG_BOOL, &(evict), .help = "if space is short, delete the role's restore points, except manual ones" }
/* Names that flag if the job, which may be NULL, has failed for lack of space. */
void eviction_suggest(const VolumeJob *job);

#endif
