/* SPDX-License-Identifier: Apache-2.0
 * Says what is due for a service and for each of its slots, from the state and cluster time alone. Pure.
 *
 * The leader's planner asks here and proposes the step. Apply asks again, and takes the step only if it is still due.
 * So a late or repeated command does no harm, and a new leader continues an update wherever it stands.
 *
 * A copy is replaced in these steps, for an update, a rollback, or because its machine is drained or shuts down:
 *
 *   BEGIN -> LAUNCH -> (healthy for `monitor`) -> WITHDRAW -> (`drain`) -> KILL -> (the old copy ends) -> FINISH
 *
 * WITHDRAW comes before LAUNCH if the order is stop-first, or if the new copy fits only in the old one's place.
 * From feature level 2 on, a copy that writes a volume stops first too, and stays with that volume (homes.h).
 * MOVE takes the place of BEGIN where a drain would otherwise wait for other slots. Moves have turns of their own.
 * From level 6 on, SWITCH may take the place of WITHDRAW once the first copy of an update has passed. It does not wait
 * for `monitor`, and the next slot begins when the old copy has ended. FINISH still waits, so a crash fails the update.
 * slot_phase.h draws the phases between these steps.
 * The delay before a restart is not computed here: restart_decide in apply_copy.c sets it when a copy ends. */
#ifndef CONCLAVE_SCHEDULER_STATE_SERVICES_SERVICE_STEPS_H
#define CONCLAVE_SCHEDULER_STATE_SERVICES_SERVICE_STEPS_H

#include "scheduler/state/services/services.h"

#define EARLY_SWITCH_LEVEL 6
#define SLOT_RELEASE_LEVEL 6
#define SERVICE_STEP_SLOTS 200      /* the most slots that one command changes, makes or drops */
#define ONE_OFF_KEPT_MS    10000    /* a one-off job is removed this long after its end, unless its client does that */
#define ONE_OFF_WAIT_MS    300000   /* and after this long if it has found no machine */
#define JOB_ONCE_KEPT_MS   86400000 /* a job without a cron entry is removed this long after its end */

/* X(name): the log has these names, so that `conclave log show` explains itself. */
#define STEPS(X)                                                                                                       \
    X(none)                                                                                                            \
    /* of a slot */                                                                                                    \
    X(launch)    /* it needs a copy: the planner answers with an ACCEPT */                                             \
    X(begin)     /* its copy becomes the old one */                                                                    \
    X(withdraw)  /* the old copy leaves discovery */                                                                   \
    X(make_room) /* the old copy is withdrawn before `launch`, because the new one fits nowhere else */                \
    X(kill)      /* the `drain` time of a withdrawn copy is over */                                                    \
    X(finish)    /* the replacement is over */                                                                         \
    X(undo)      /* the old copy is wanted after all, and the new one goes */                                          \
    X(discard)   /* the new copy goes, because yet another version is wanted */                                        \
    X(retarget)  /* it has no copy, and takes the wanted version */                                                    \
    X(retire)    /* it is not wanted any more, and its copies go */                                                    \
    X(give_up)   /* its unreachable copies are lost, because an update or a later run waits for them */                \
    X(time_out)  /* its new copy was not healthy in time, so the update fails */                                       \
    X(pin)       /* the volumes that it has used before feature level 2 get their records */                           \
    X(vacate)    /* its copy goes, because of its volume, or because its global service leaves that machine */         \
    X(move)      /* its copy leaves a drained machine in its own version, beside an update or a stalled replacement */ \
    X(cure)      /* its copy has failed its health check too often, and is killed */                                   \
    /* of a service */                                                                                                 \
    X(clear)    /* what its wanted version depends on is there (order.h) */                                            \
    X(grow)     /* it gets more slots */                                                                               \
    X(shrink)   /* it drops empty slots, or old runs */                                                                \
    X(complete) /* its update or rollback is over */                                                                   \
    X(expire)   /* a job that ran once is removed */                                                                   \
    X(forget)   /* it was removed and nothing of it is left, so its record goes */                                     \
    /* of a slot, never due: the results of a pre-pull */                                                              \
    X(resolve)     /* a pre-pull has found the digest of its version (builds.h) */                                     \
    X(pull_failed) /* the image of its next copy cannot be pulled, so the update fails */                              \
    /* of a slot, never due: the leader has evidence that the new copy can take over (slot_may_switch) */              \
    X(switch)        /* the old copy leaves discovery before the end of `monitor` */                                   \
    X(switch_worker) /* the same, without a `drain` time, because the old copy has no clients */                       \
    /* of a slot, never due */                                                                                         \
    X(release) /* its replacement ends without a copy, because its global service has lost that machine */

enum step {
#define STEP_ENUM(name) STEP_##name,
    STEPS(STEP_ENUM)
#undef STEP_ENUM
};
const char *step_name(enum step step);

enum step slot_step(const struct state *state, const struct slot *slot, uint64_t cluster_ms);
enum step service_step(const struct state *state, const struct service *service, uint64_t cluster_ms);

/* Whether apply takes STEP_vacate although it is not due. Only the planner judges the machines of a global service. */
bool slot_may_vacate(const struct state *state, const struct slot *slot);
/* Whether apply takes STEP_release. No other machine could take the copy, so the slot would hold up the update. */
bool slot_may_release(const struct state *state, const struct slot *slot);
/* Whether apply takes STEP_switch and STEP_switch_worker. Only the planner judges whether the new copy can serve. */
bool slot_may_switch(const struct state *state, const struct slot *slot);

/* A step becomes due by a change of the records, by time, or because the service lets its next slot go on. These
 * functions tell the last two, so that the planner need not ask again and again. UINT64_MAX: at no time. */
uint64_t slot_next_ms(const struct state *state, const struct slot *slot, uint64_t cluster_ms);
uint64_t service_next_ms(const struct state *state, const struct service *service, uint64_t cluster_ms);
/* Whether the slot waits for others of its service: to be replaced, or behind earlier runs. */
bool slot_awaits_turn(const struct state *state, const struct slot *slot);
/* Returns bits for the other conditions of the whole service on which steps of its slots depend. When a bit appears,
 * a step of any slot may have become due. */
uint32_t service_gates(const struct state *state, const struct service *service, uint64_t cluster_ms);
/* Whether no slot takes the wanted version now, because its update is paused, or it is held (order.h). */
bool service_keeps_versions(const struct state *state, const struct service *service);
/* Returns how many replacements count against `parallelism`. */
uint32_t service_turns_taken(const struct service *service);
/* Returns the slot whose copy is being replaced for its health, or NULL. In an outage all others wait for it. */
const struct slot *service_turn_holder(const struct state *state, const struct service *service);
/* Whether one more replacement may begin. */
bool service_may_begin(const struct state *state, const struct service *service, uint64_t cluster_ms);
/* Whether an update or rollback is under way and has reached every slot that there is. */
bool service_rolled_out(const struct state *state, const struct service *service);

/* Returns the rules by which the service's copies are replaced now. */
const struct rollout *service_rollout(const struct state *state, const struct service *service);
/* What those rules mean for the number of copies that is wanted. */
struct pace {
    uint32_t parallelism;
    uint32_t least; /* a copy that serves is not ended before its successor is ready, unless so many others serve */
    bool stop_first;
};
struct pace service_pace(const struct state *state, const struct service *service);
/* Whether the slot's old copy may end before its successor starts, because that has no other place. */
bool slot_may_stop_first(const struct state *state, const struct slot *slot);
/* Returns a slot that the service needs no more, or NULL. */
const struct slot *service_spare_slot(const struct state *state, const struct service *service);
/* Returns why the state has no room for one more slot (static text), or NULL. */
const char *slot_growth_refusal(const struct state *state);
const char *slots_growth_refusal(const struct state *state, uint64_t count); /* the same for several */

#endif
