/* SPDX-License-Identifier: Apache-2.0
 * Services and jobs as records of the state. Pure.
 *
 *   service   has a name, a number of copies and a wanted version. A job is a service with a schedule.
 *   version   is one specification of a service, and one build of its image (builds.h). Neither changes.
 *   slot      is the place of one copy, or one run of a job. It outlives its tasks and counts their attempts.
 *
 * A copy is an ordinary task. It belongs to the inner framework of the service's role, to which nobody can subscribe.
 * While a copy is replaced its slot has two: the new one in `task`, and `old_task`. service_steps.h has the steps. */
#ifndef CONCLAVE_SCHEDULER_STATE_SERVICES_SERVICES_H
#define CONCLAVE_SCHEDULER_STATE_SERVICES_SERVICES_H

#include "base/map.h"
#include "conclave/log.pb-c.h"
#include "scheduler/state/services/stack_records.h"
#include "scheduler/state/state.h"
#include "services/spec/ingress.h"
#include "services/spec/spec.h"

#define STATE_SERVICES_MAX 10000
#define STATE_SLOTS_MAX    1000000
#define SERVICE_VERSIONS   10   /* older versions are dropped unless they are in use */
#define JOB_QUEUE_MAX      10   /* runs that have not ended; further ones are skipped */
#define SERVICE_PUTS_MAX   1000 /* in one command */
#define STACK_ORDER_LEVEL  3    /* has the reverse order, jobs that are off, and puts that start ended copies */
#define RESTARTS_LEVEL     3    /* counts the restarts of a service */
#define SLOT_ENDS          3
#define SLOT_LABEL_MAX     31
#define REAL_RUN_MS        500 /* a copy that exits with 0 any sooner has done no work */

enum service_phase {
    SERVICE_STEADY,
    SERVICE_UPDATING,
    SERVICE_ROLLING_BACK,
    SERVICE_PAUSED /* an update has failed, and an operator must decide */
};

/* Why a slot launches nothing more. */
enum slot_result {
    SLOT_OPEN,
    SLOT_FINISHED,
    SLOT_FAILED,
    SLOT_LOST,     /* with its machine, or with the cluster that was restored */
    SLOT_SKIPPED,  /* a run, because earlier ones had not ended */
    SLOT_CANCELLED /* by a newer run or by an operator */
};

struct service_before { /* a service as the last command that changed it found it (state_changed) */
    uint64_t version;   /* 0: that command made it */
    uint32_t count, phase;
    bool stopped, removed, pending;
    uint64_t wish;
};

#define JOB_REWIND_LEVEL   5
#define FORMER_COUNT_LEVEL 6

/* The times in these three records are cluster time unless they say otherwise. */
#define SERVICE_RECORD(X)                                                                                              \
    X(1, number, U64)                                                                                                  \
    X(2, name, TEXT)                                                                                                   \
    X(3, framework, U32) /* the inner one of its role */                                                               \
    X(4, revision, U64)  /* counts the changes of what is wanted */                                                    \
    X(5, count, U32)     /* copies that are wanted; 0 for a job */                                                     \
    X(6, version, U64)   /* that is wanted */                                                                          \
    X(7, previous, U64)  /* the version that a failed update returns to; 0: no update */                               \
    X(8, phase, U32)     /* enum service_phase */                                                                      \
    X(9, proven, FLAG)   /* the wanted version is not on trial: empty slots take it at once */                         \
    X(10, stopped, FLAG)                                                                                               \
    X(11, removed, FLAG)      /* it is stopped too, and its record goes with its last copy */                          \
    X(12, progress_ms, U64)   /* when the last replacement or run ended; 0: none has in this phase */                  \
    X(13, attempt_floor, U64) /* new slots count on from the attempts of dropped ones */                               \
    X(14, created_wall_ms, U64)                                                                                        \
    X(15, changed_wall_ms, U64) /* of the revision or the phase */                                                     \
    X(16, job, FLAG)                                                                                                   \
    X(17, due_after, U64)       /* all due times up to this one are dealt with; seconds since 1970 */                  \
    X(18, next_due, U64)        /* the first one after it; 0: the leader has still to say */                           \
    X(19, source, TEXT)         /* names the Compose file that last applied it; "": none did */                        \
    X(20, success_wall_ms, U64) /* when a run last finished; 0: none has */                                            \
    X(21, unknown_from, U64)    /* the first due time after the back-up of the last restore; 0: none */                \
    X(22, unknown_until, U64)   /* when the job was scheduled again; 0: not yet */                                     \
    X(70, route_ranks, TEXT)    /* route_owners.h explains these two */                                                \
    X(71, takes_routes, FLAG)                                                                                          \
    X(72, shown_notes, TEXT) /* fingerprints of the notes that `up` has printed; opaque to the masters */              \
    X(160, turn, U64)        /* the slot whose unhealthy copy was last ended; 0: none */                               \
    X(161, calm_ms, U64)     /* no unhealthy copy is ended before, because others have just recovered */               \
    X(162, cycles, FLAG)     /* a proven copy has exited with 0 after a real run, and was started again */             \
    X(330, wish, U64)        /* desired.h explains these three */                                                      \
    X(331, wishes, TEXT)                                                                                               \
    X(332, pending, FLAG)                                                                                              \
    X(400, changes, TEXT)           /* service_history.h */                                                            \
    X(570, restarts, U64)           /* copies and runs that ended unasked and got another attempt; from level 3 on */  \
    X(700, ticket, U64)             /* of the latest deployment that changed it: stacks.h */                           \
    X(701, replaced, FLAG)          /* the latest revision of its stack removes it */                                  \
    X(694, restricts_sockets, FLAG) /* it was created at level 4 or later: services/spec/spec_sockets.h */             \
    X(930, gap_from, U64)           /* the last interval in which due times were missed, in seconds since 1970 */      \
    X(931, gap_until, U64)                                                                                             \
    X(932, rewound_from, U64) /* due_after before the last JobRewind */                                                \
    X(940, held_by, U64) /* number of the volume job that keeps its copies stopped (points/volume_jobs.h), or 0 */     \
    X(941, released_index, U64) /* of the entry that ended the last such hold */                                       \
    X(1300, commit, TEXT)       /* the last new git commit that was deployed without changing it */                    \
    X(1301, commit_ticket, U64) /* of that deployment */                                                               \
    X(1320, former_count, U32)  /* 1 + the count before an unfinished change to global; 0: none */

struct service {
    SERVICE_RECORD(RECORD_FIELD_MEMBER)
    /* derived */
    struct queue slots, versions; /* by position, and oldest first */
    uint32_t slot_count, version_count;
    uint32_t replacing; /* slots whose copy is being replaced */
    uint32_t open;      /* slots without a result */
    struct slot_counts {
        uint32_t ready, ailing;          /* ailing: unhealthy or recovering */
        uint32_t serving;                /* of `ready`: those that are not leaving */
        uint32_t moving;                 /* of `replacing`: with `move_for` */
        uint32_t stalled, stalled_moves; /* of the others, and of those: a new copy has failed, and none is ready */
        uint32_t displaced;              /* with a `position` */
        uint32_t monitored;              /* of `replacing`: `switched`, and only the ready new copy is left */
    } counts;
    struct service_before before;
    /* private */
    struct map machines, old_machines; /* service_copies_on, service_old_copies_on */
    struct record_tally tally;
};

#define VERSION_RECORD(X)                                                                                              \
    X(1, number, U64)                                                                                                  \
    X(2, service, U64)                                                                                                 \
    X(3, ordinal, U64) /* what people call it: 1, 2, 3 in each service */                                              \
    X(4, spec, SERVICE_SPEC)                                                                                           \
    X(5, created_wall_ms, U64)                                                                                         \
    X(6, failure, TEXT)        /* why the update to it failed; "": it did not */                                       \
    X(7, failed_task, U64)     /* the copy that made it fail; 0: none. The state may have forgotten it */              \
    X(8, failed_revision, U64) /* of the service, right after that failure */                                          \
    X(9, from, U64)            /* the last version before it that was not on trial; 0: none. It may be dropped */      \
    X(130, pins, FLAG)         /* all its copies run one build of its image: builds.h explains these five */           \
    X(131, digest, TEXT)       /* of that build; "": it has still to be looked up */                                   \
    X(132, scout, U64)         /* the last copy that was launched to look it up */                                     \
    X(133, if_new, FLAG)       /* it is wanted only if that build is a new one */                                      \
    X(134, same_build, FLAG)   /* it was not, so the service has stayed with the version before */                     \
    X(135, root_right, FLAG)   /* whoever made it may run as root */                                                   \
    X(136, rebalance, FLAG)    /* it was made to spread the copies */                                                  \
    X(250, keeps_image_volumes, FLAG) /* the VOLUMEs of its image become named volumes: builds.h */                    \
    X(251, image_volumes, TEXT)       /* those that its copies have found, joined by ':' */                            \
    X(252, volumes_index, U64)        /* of the entry that last added to them */                                       \
    X(280, cleared, FLAG)             /* what it depends on was there once, so it waits no more (order.h) */           \
    X(281, succeeded, FLAG)           /* a run of it has finished */                                                   \
    X(390, knows_paths, FLAG)         /* host_paths.h explains these four */                                           \
    X(391, stays_with_paths, FLAG)                                                                                     \
    X(392, remote_paths, TEXT)                                                                                         \
    X(393, follows_guests, FLAG)                                                                                       \
    X(399, author, TEXT)         /* who made it (service_history.h); "": that is not known */                          \
    X(400, replaces_early, FLAG) /* it was made at a level that has that default: silence.h */                         \
    X(440, keeps_files, FLAG)    /* a file that its copy writes becomes a volume: written_files.h */                   \
    X(441, written_files, TEXT)  /* those that have, joined by ':' */                                                  \
    X(700, wrote_index, U64)     /* the last entry at which a copy started with a writable volume */                   \
    X(701, origin, U64)          /* the version that a stack rollback has recreated it from, or 0 */                   \
    X(960, repeats, FLAG)        /* a recovery has undone its successful run: points/migrations.h */

struct version {
    VERSION_RECORD(RECORD_FIELD_MEMBER)
    SAVED_VERSION_ADDED(RECORD_FIELD_MEMBER) /* zero unless it is a saved version: stacks.h */
    /* derived */
    Conclave__Services__Spec *parsed; /* of `spec` */
    struct policy policy;
    struct ingress ingress;
    uint32_t slots, old_slots; /* that have it as `version`, and as `old_version` */
    uint32_t revisions;        /* stack revisions that name it */
    /* private */
    struct queue in_service;
    struct record_tally tally;
};

#define SLOT_RECORD(X)                                                                                                 \
    X(1, number, U64)                                                                                                  \
    X(2, service, U64)                                                                                                 \
    X(3, index, U64)         /* from 1 in each service */                                                              \
    X(4, attempt, U64)       /* of its newest task */                                                                  \
    X(5, failures, U32)      /* in a row */                                                                            \
    X(6, not_before_ms, U64) /* of the next launch */                                                                  \
    X(7, result, U32)        /* enum slot_result */                                                                    \
    X(8, task, U64)          /* its copy; 0: none */                                                                   \
    X(9, version, U64)       /* of that copy, or of the next */                                                        \
    X(10, ready_ms, U64)     /* since when the copy is ready; 0: it is not */                                          \
    X(11, stop_ms, U64)      /* the copy has left discovery and is killed then; 0: it stays */                         \
    X(12, replace_ms, U64)   /* since when it is being replaced; 0: it is not */                                       \
    X(13, old_task, U64)     /* the copy that is being replaced; 0: none */                                            \
    X(14, old_version, U64)                                                                                            \
    X(15, old_stop_ms, U64)                                                                                            \
    X(16, end0, U64) /* its last tasks that have ended, the newest first: slot_end */                                  \
    X(17, end1, U64)                                                                                                   \
    X(18, end2, U64)                                                                                                   \
    X(19, label, TEXT) /* of a run, in the ids of its tasks: "20271031T003000Z" */                                     \
    X(20, due, U64)    /* of a run; seconds since 1970 */                                                              \
    X(21, late, FLAG)                                                                                                  \
    X(22, missed, U64)        /* due times right before this one that had no run */                                    \
    X(23, missed_from, U64)   /* the first of them */                                                                  \
    X(24, cancelled, FLAG)    /* the run is to end */                                                                  \
    X(25, last_attempt, FLAG) /* the run is from before a restore, and is not tried again */                           \
    X(26, pinned, FLAG)       /* its volumes from before level 2 have records: STEP_pin */                             \
    X(160, unhealthy, FLAG)   /* the last health check of its copy has failed */                                       \
    X(161, spent_ms, U64)     /* since when that copy has used up its retries; 0: it has not */                        \
    X(162, recovering, FLAG)  /* STEP_cure has ended a copy, and none has been ready since */                          \
    X(163, rested, FLAG)      /* its last copy had no ports, and exited with 0 after a real run */                     \
    X(164, move_for, U64)     /* the wanted version when STEP_move began its replacement; 0: no move */                \
    X(330, checked, FLAG)     /* its copy has passed its readiness check */                                            \
    X(331, old_checked, FLAG)                                                                                          \
    X(400, lost_task, U64) /* the unreachable copy that `task` replaces, while it is listed: silence.h */              \
    X(401, lost_version, U64)                                                                                          \
    X(422, position, U64)   /* among the slots of its service, if that is not `index`: positions.h */                  \
    X(810, room_for, U64)   /* the slot for which its move makes room (displaced.h); 0: none */                        \
    X(1500, switched, FLAG) /* its new copy took over before the end of `monitor`: slot_may_switch */

struct slot {
    SLOT_RECORD(RECORD_FIELD_MEMBER)
    /* private */
    struct queue claims; /* struct claim.of_slot, in no order */
    struct queue in_service;
    struct record_tally tally;
};

/* Each returns NULL when there is none. */
const struct service *state_service(const struct state *state, uint64_t number);
const struct service *state_service_by_name(const struct state *state, const char *name);
const struct service *state_service_next(const struct state *state, uint64_t number); /* 0 begins */
const struct version *state_version(const struct state *state, uint64_t number);
const struct slot *state_slot(const struct state *state, uint64_t number);
/* Returns the slot that has the task as a copy, or as one of its last ended tasks. */
const struct slot *state_slot_of_task(const struct state *state, uint64_t task);
uint64_t state_service_count(const struct state *state);
uint64_t state_slot_count(const struct state *state);

/* A service that scales down ends the slots of the highest positions (positions.h). */
static inline uint64_t slot_position(const struct slot *slot) {
    return slot->position ? slot->position : slot->index;
}

/* These walk from the first position, or from the oldest version. NULL begins, and NULL is the end. */
const struct slot *service_slot_after(const struct service *service, const struct slot *slot);
const struct version *service_version_after(const struct service *service, const struct version *version);
/* These walk the other way. */
const struct slot *service_slot_before(const struct service *service, const struct slot *slot);
const struct version *service_version_before(const struct service *service, const struct version *version);
const struct slot *service_slot_last(const struct service *service);

/* Returns how many copies of the service are on the agent. Lost ones do not count. */
uint32_t service_copies_on(const struct service *service, uint32_t agent);
/* Returns how many of those are being replaced. */
uint32_t service_old_copies_on(const struct service *service, uint32_t agent);
uint32_t machine_copies(const struct map *machines, uint32_t agent); /* for the state's own files */
const char *service_role(const struct state *state, const struct service *service);
/* Returns the inner framework that the services of the role share, or 0 if the role has no service. */
uint32_t state_services_framework(const struct state *state, const char *role);
const char *service_phase_name(uint32_t phase); /* "steady", "updating", "rolling-back", "paused" */
const char *slot_result_name(uint32_t result);  /* "open", "finished", "failed", "lost", "skipped", "cancelled" */

/* Whether a copy runs, is healthy if its version has a check, and is not being killed. Task 0 is not ready. */
bool copy_ready(const struct state *state, uint64_t task, uint64_t version);
/* The same for the slot's copy or its old one, which must also have passed its readiness check, if it has one. */
bool slot_copy_ready(const struct state *state, const struct slot *slot, bool old);
/* Returns from when the slot's unreachable copy may be replaced; UINT64_MAX: never. */
uint64_t slot_stand_in_ms(const struct state *state, const struct slot *slot);
/* Whether the copy is on an unreachable machine. It keeps its slot until it is replaced, and may be taken back. */
bool copy_unreachable(const struct state *state, uint64_t task);
/* Whether the restart policy gives the slot another attempt after such an end. */
bool slot_restarts(const struct state *state, const struct slot *slot, enum slot_result end);
/* Returns the pause before the slot's next copy, after so many failures in a row. */
uint64_t restart_delay_ms(const struct policy *policy, uint32_t failures);
/* Whether more copies fail their health check than serve. The cause is then likely to lie outside of them. */
bool service_in_outage(const struct service *service);
/* Whether the slot is to have a copy: its service is not stopped, and was not scaled below it. */
bool slot_wanted(const struct service *service, const struct slot *slot);
/* Whether the copies of a stopped service serve until STEP_retire, so that the planner can end a stack in reverse. */
bool service_ends_in_order(const struct state *state, const struct service *service);
/* Returns the one copy of the slot to which clients are sent, or NULL. A new copy takes the place of the old one when
 * that is withdrawn (service_steps.h). A slot that was scaled away serves until STEP_retire. */
const struct task *slot_endpoint(const struct state *state, const struct slot *slot);
/* Whether the slot's copy, or its old one, is unreachable and served when it was last heard of. */
bool slot_copy_served(const struct state *state, const struct slot *slot, bool old);
/* Whether `lost_task` may still serve, and the slot has nothing better. */
bool slot_lost_serves(const struct state *state, const struct slot *slot);
/* Returns the copy of the slot that clients are told of: slot_endpoint, or else one that is unreachable. Or NULL. */
const struct task *slot_listed(const struct state *state, const struct slot *slot);
/* Whether a listed copy is on a machine that the masters do not hear. */
static inline bool listed_in_doubt(const struct task *copy) {
    return copy->state != TASK_RUNNING;
}
/* Returns the i-th last task that has ended in the slot or was lost, from 0; or NULL. */
const struct task *slot_end(const struct state *state, const struct slot *slot, unsigned i);
/* Says what apply would decide about these puts in one command, and changes nothing (apply_edit.c). OUTCOME_OK: it
 * would take them all. Otherwise `ret` has the code and the reason. */
enum outcome_code service_puts_judge(const struct state *state, Conclave__Log__ServicePut *const *puts, size_t count,
                                     struct outcome *ret);
/* Writes the id of the slot's next task, and returns its attempt. */
uint64_t slot_next_id(const struct state *state, const struct slot *slot, char ret[STATE_ID_MAX + 1]);

#endif
