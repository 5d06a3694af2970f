/* SPDX-License-Identifier: Apache-2.0
 * An event is one change that a command made, told for people. Events follow from the log alone, so every master finds
 * the same ones with the same ids. They are no part of the state. All of this directory is pure:
 *
 *   watch.c    finds the events of a command that was applied, with replica_news.c for replicated volumes
 *   ring.c     keeps the newest ones
 *   query.c    says which ones a reader wants
 *   cursor.c   writes the lines of one reader */
#ifndef CONCLAVE_SCHEDULER_EVENTS_EVENT_H
#define CONCLAVE_SCHEDULER_EVENTS_EVENT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"

/* X(type, whether it is a warning, sentence). In a sentence $t is the task, $s the service, $b the batch, $h the host,
 * $l the leader and $d the detail. $: is a colon and the detail, if there is one. $k is "Service" or "Job". */
#define EVENT_TYPES(X)                                                                                                 \
    X(leader_elected, false, "Master $l became the leader$:")                                                          \
    X(election_completed, false, "$d")                                                                                 \
    X(quorum_lost, true, "$d")                                                                                         \
    X(cluster_restored, true, "The cluster was restored from an earlier state; later events are not available")        \
    X(config_changed, false, "The configuration was changed$:")                                                        \
    X(role_changed, false, "Role $d")                                                                                  \
    X(master_added, false, "Master $d is being added")                                                                 \
    X(master_removed, false, "Master $d is being removed")                                                             \
    X(master_replacing, true, "Master $d has failed, so a standby master will replace it as a voter")                  \
    X(master_replacement_cancelled, false, "The automatic replacement of master $d was cancelled")                     \
    X(master_demoted, true, "Master $d was demoted to a non-voter and will become a standby when it recovers")         \
    X(master_rebalancing, false,                                                                                       \
      "Master $d will give up its vote, to keep the voters odd in number and spread across zones")                     \
    X(master_standby, false, "Master $d gave up its vote and is now a standby")                                        \
    X(master_promoted, false, "Master $d was promoted to a voter")                                                     \
    X(agent_registered, false, "Agent $h registered")                                                                  \
    X(agent_shutting_down, false, "Host $h is shutting down$d, and its agent is stopping its tasks")                   \
    X(agent_rebooted, false, "Host $h was rebooted")                                                                   \
    X(agent_returned, false, "Agent $h is reachable again")                                                            \
    X(agent_silent, true,                                                                                              \
      "Agent $h is not responding to any master, so copies eligible for early rescheduling are being replaced")        \
    X(agent_stalled, true, "Agent $h is stalled, so its tasks are being rescheduled$:")                                \
    X(agent_unreachable, true, "Agent $h is unreachable$:")                                                            \
    X(agent_gone, true, "Agent $h was permanently marked as gone")                                                     \
    X(agent_forgotten, false, "Agent $h was removed from the cluster$:")                                               \
    X(agent_left, false, "Ephemeral agent $h has left the cluster$:")                                                  \
    X(agent_draining, false, "Agent $h is draining and is not accepting new tasks")                                    \
    X(agent_undrained, false, "Agent $h is accepting tasks again")                                                     \
    X(agent_evicted, false, "The drain deadline for agent $h has passed, and its tasks are being killed")              \
    X(agent_vacating, false, "Services are being moved off $h ahead of scheduled maintenance")                         \
    X(agent_down, false, "Agent $h is down for maintenance")                                                           \
    X(agent_up, false, "Maintenance on $h is complete")                                                                \
    X(maintenance_changed, false, "The schedule of maintenance was changed$:")                                         \
    X(framework_subscribed, false, "Framework $d subscribed")                                                          \
    X(framework_updated, false, "Framework $d changed its settings")                                                   \
    X(framework_disconnected, false, "Framework $d disconnected")                                                      \
    X(framework_removed, false, "Framework $d was removed")                                                            \
    X(service_created, false, "$k $s was created$d")                                                                   \
    X(service_updated, false, "$k $s is being updated to $d")                                                          \
    X(service_update_done, false, "$k $s now has $d")                                                                  \
    X(service_update_paused, true, "The update of $s is paused$:")                                                     \
    X(service_rolled_back, true, "$k $s is being rolled back to $d")                                                   \
    X(service_same_build, false, "$k $s remains at $d because its image is unchanged")                                 \
    X(service_scaled, false, "$k $s was scaled $d")                                                                    \
    X(service_gave_up, true, "Copy $d of $s will not be restarted because of its restart policy")                      \
    X(service_stopped, false, "$k $s was stopped")                                                                     \
    X(service_started, false, "$k $s was resumed")                                                                     \
    X(service_removed, false, "$k $s was removed")                                                                     \
    X(stack_deploying, false, "Stack $d")                                                                              \
    X(stack_deployed, false, "Stack $d")                                                                               \
    X(stack_failed, true, "Stack $d")                                                                                  \
    X(stack_rolled_back, true, "Stack $d")                                                                             \
    X(job_started, false, "Job $s has a new run, $d")                                                                  \
    X(job_skipped, true, "Job $s skipped run $d because earlier runs are still in progress")                           \
    X(job_missed, true, "Job $s missed $d")                                                                            \
    X(job_schedule_reset, true, "The clock was set back, so job $s resumes at $d")                                     \
    X(job_finished, false, "Run $d of job $s finished")                                                                \
    X(job_failed, true, "Run $d of job $s failed")                                                                     \
    X(job_cancelled, false, "Run $d of job $s was cancelled")                                                          \
    X(batch_submitted, false, "Batch $b was submitted$:")                                                              \
    X(batch_started, false, "Batch $b has started")                                                                    \
    X(batch_held, false, "Batch $b is held, and starts no further tasks")                                              \
    X(batch_released, false, "Batch $b was released from hold")                                                        \
    X(batch_retried, false, "Batch $b is being retried")                                                               \
    X(batch_updated, false, "Batch $b was updated$:")                                                                  \
    X(batch_cancelling, false, "Batch $b is being cancelled")                                                          \
    X(batch_cancelled, false, "Batch $b was cancelled$:")                                                              \
    X(batch_succeeded, false, "Batch $b succeeded$:")                                                                  \
    X(batch_failed, true, "Batch $b failed$:")                                                                         \
    X(batch_removed, false, "Batch $b was removed")                                                                    \
    X(task_launched, false, "Task $t was placed on $h")                                                                \
    X(task_refused, true, "Task $t was rejected$:")                                                                    \
    X(task_starting, false, "Task $t is starting on $h")                                                               \
    X(task_running, false, "Task $t is running on $h")                                                                 \
    X(task_healthy, false, "Task $t on $h is healthy")                                                                 \
    X(task_unhealthy, true, "Task $t on $h is unhealthy$:")                                                            \
    X(task_kill_requested, false, "Task $t on $h is to be killed$:")                                                   \
    X(task_killing, false, "Task $t on $h is being killed$:")                                                          \
    X(task_finished, false, "Task $t finished on $h")                                                                  \
    X(task_failed, true, "Task $t failed on $h$:")                                                                     \
    X(task_killed, false, "Task $t was killed on $h$:")                                                                \
    X(task_lost, true, "Task $t on $h is lost$:")                                                                      \
    X(task_unreachable, true, "Task $t on $h is unreachable")                                                          \
    X(lease_ended, true, "The lease for $d on $h has expired, so a replacement can start")                             \
    /* Those from here on come last: without a service, only who may view all roles sees them. */                      \
    X(volume_created, false, "Volume $d has its home on $h")                                                           \
    X(volume_found, false, "Volume $d was found on $h")                                                                \
    X(volume_moving, false, "Volume $d")                                                                               \
    X(volume_moved, false, "Volume $d was moved to $h")                                                                \
    X(volume_move_failed, true, "Volume $d")                                                                           \
    X(volume_broken, true, "The directory for volume $d on $h is missing or has been replaced")                        \
    X(volume_chosen, false, "Volume $d on $h was selected as the active volume")                                       \
    X(volume_set_aside, false, "Volume $d on $h will no longer be used for new copies")                                \
    X(volume_removing, false, "Volume $d on $h is being deleted")                                                      \
    X(volume_converting, false, "Volume $d")                                                                           \
    X(volume_conversion_failed, true, "Volume $d")                                                                     \
    X(volume_replicated, false, "Volume $d on $h is now replicated")                                                   \
    X(volume_plain, false, "Volume $d on $h is now a local volume")                                                    \
    X(volume_secondary_changed, false, "Volume $d")                                                                    \
    X(volume_current, false, "Volume $d")                                                                              \
    X(volume_stale, true, "Volume $d")                                                                                 \
    X(volume_waiting, true, "Volume $d")                                                                               \
    X(volume_failing_back, false, "Volume $d")                                                                         \
    X(volume_failed_over, true, "Volume $d")                                                                           \
    X(volume_rolled_back, true, "Volume $d")                                                                           \
    X(volume_repaired, false, "The file system of volume $d was checked and repaired")                                 \
    X(volume_repair_failed, true, "Volume $d")                                                                         \
    X(volume_verified, false, "The replicas of volume $d are identical")                                               \
    X(volume_differs, true, "Volume $d")                                                                               \
    X(volume_trashed, false, "Volume $d")                                                                              \
    X(volume_snapshot_created, false, "Snapshot $d was created on $h")                                                 \
    X(volume_snapshot_failed, true, "The snapshot of volume $d")                                                       \
    X(volume_restoring, false, "Volume $d")                                                                            \
    X(volume_restored, false, "Volume $d")                                                                             \
    X(volume_restore_failed, true, "The restore of volume $d")                                                         \
    X(restore_point_expired, false, "Restore point $d on $h has expired")                                              \
    X(restore_point_purged, false, "Restore point $d on $h is being deleted")                                          \
    X(restore_point_evicted, true, "Restore point $d on $h was deleted to free disk space")                            \
    X(restore_point_damaged, true, "Restore point $d on $h is damaged")                                                \
    X(backup_configured, false, "Backups are stored at $d")                                                            \
    X(backup_disabled, false, "Backups were turned off")                                                               \
    X(backup_created, false, "Backup $d was created")                                                                  \
    X(backup_failed, true, "A backup operation failed: $d")                                                            \
    X(backup_schedule_reset, true, "The clock was set back, so the $d is repeated and the schedule resumes")           \
    X(backup_resumed, false, "The cluster is restored, and backups have resumed")                                      \
    X(backup_test_passed, false, "The restore test of stack $d passed")                                                \
    X(backup_test_failed, true, "The restore test of stack $d")                                                        \
    X(drill_started, false, "Drill $d")                                                                                \
    X(drill_passed, false, "Drill $d")                                                                                 \
    X(drill_failed, true, "Drill $d")                                                                                  \
    X(drill_aborted, true, "Drill $d")                                                                                 \
    X(operation_started, false, "Operation $d")                                                                        \
    X(operation_changed, false, "Operation $d")                                                                        \
    X(operation_halted, true, "Operation $d")                                                                          \
    X(operation_finished, false, "Operation $d")                                                                       \
    X(problem_began, true, "$d")                                                                                       \
    X(problem_ended, false, "$d")                                                                                      \
    X(master_repaired, true, "$d")                                                                                     \
    X(secret_set, false, "$d was set")                                                                                 \
    X(secret_removed, false, "$d was removed")                                                                         \
    X(certificate_issued, false, "A certificate was issued for $d")                                                    \
    X(certificate_rejected, true, "The certificate order for $d")                                                      \
    X(certificate_supplied, false, "A certificate was supplied for $d")                                                \
    X(certificate_hook_set, false, "The DNS hook for $d was set")                                                      \
    X(certificate_removed, false, "The certificate for $d was removed")                                                \
    X(reservation_added, false, "$h keeps $d")                                                                         \
    X(reservation_released, false, "$h no longer reserves $d")

enum cluster_event_type {
#define EVENT_ENUM(type, ...) EVENT_##type,
    EVENT_TYPES(EVENT_ENUM)
#undef EVENT_ENUM
        EVENT_TYPE_COUNT
};

/* INDEX.N.K: the log entry, the command in it, and the event's place among all events of that command. An id also
 * serves as a position in the stream: everything up to it has been seen. */
struct event_id {
    uint64_t index;
    uint32_t n, k;
};

#define EVENT_ID_BYTES       48   /* of an id's text, with its terminator */
#define EVENT_TEXT_MAX       255  /* bytes of one text; longer ones are cut */
#define EVENT_SENTENCE_BYTES 1024 /* with its terminator */

enum event_text {
    EVENT_TASK,
    EVENT_SERVICE,
    EVENT_FRAMEWORK,
    EVENT_AGENT,
    EVENT_HOST,
    EVENT_BATCH,
    EVENT_USER, /* who gave the command */
    EVENT_DETAIL,
    EVENT_TEXTS
};

struct cluster_event {
    struct event_id id;
    uint64_t wall_ms, term, leader;
    enum cluster_event_type type;
    uint8_t task_state;             /* after the event, if it has a task */
    bool job;                       /* its service is a job; it matters only where the sentence has $k */
    const char *texts[EVENT_TEXTS]; /* borrowed; NULL: none */
};

/* Returns the position behind all events of a log entry. */
static inline struct event_id event_id_behind(uint64_t index) {
    return (struct event_id){index, UINT32_MAX, UINT32_MAX};
}

static inline bool event_id_less(struct event_id a, struct event_id b) {
    if (a.index != b.index) return a.index < b.index;
    return a.n != b.n ? a.n < b.n : a.k < b.k;
}

/* Returns the position just before an id. Nothing is before entry 1. */
struct event_id event_id_previous(struct event_id id);
/* Reads INDEX.N.K, INDEX.N or INDEX. A number that is left out becomes `missing`. False: the text is none of these. */
bool event_id_parse(const char *text, uint32_t missing, struct event_id *ret);
/* Writes INDEX.N.K, or INDEX for the position behind an entry. */
const char *event_id_text(struct event_id id, char ret[EVENT_ID_BYTES]);

const char *event_type_name(enum cluster_event_type type);
bool event_type_warns(enum cluster_event_type type);
const char *event_sentence(const struct cluster_event *event, char ret[EVENT_SENTENCE_BYTES]);
/* Appends the event as one line of JSON. */
void event_write(const struct cluster_event *event, struct buf *ret);

#endif
