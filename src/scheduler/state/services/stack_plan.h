/* SPDX-License-Identifier: Apache-2.0
 * Determines what restoring a revision would do to each service of a stack. Pure.
 *
 * The API shows this plan and checks permissions against it, and apply carries out the same plan. */
#ifndef CONCLAVE_SCHEDULER_STATE_SERVICES_STACK_PLAN_H
#define CONCLAVE_SCHEDULER_STATE_SERVICES_STACK_PLAN_H

#include "base/buf.h"
#include "scheduler/state/points/data_plan.h"
#include "scheduler/state/services/stacks.h"

#define PLAN_OBSTACLES_MAX 50 /* further ones are not reported */

enum restore_mode {
    RESTORE_MANUAL,
    RESTORE_FORCED,   /* it may downgrade an image that has written a volume */
    RESTORE_AUTOMATIC /* a service with an obstacle is kept, so that the others can be restored */
};

enum restore_action { RESTORE_UNCHANGED, RESTORE_VERSION, RESTORE_CREATE, RESTORE_REMOVE, RESTORE_KEEP };

struct restore_item {
    const char *name;
    enum restore_action action;
    bool lingers;                    /* it is removed only when the rollback is complete */
    bool stops;                      /* it is kept, but has not finished, and must not run on the restored data */
    bool recreates;                  /* the service gets a new version, because it has none that matches `put` */
    const struct service *service;   /* NULL: there is none */
    const struct version *target;    /* NULL: the revision does not have the service */
    Conclave__Log__ServicePut put;   /* describes the target, with the secret versions that exist today */
    Conclave__Services__Spec *owned; /* put.spec, if it differs from the target's */
};

struct restore_obstacle {
    const char *code, *name; /* as in conclave.stacks.Obstacle */
    char text[700];
};

struct restore_plan {           /* borrows from the state */
    struct restore_item *items; /* the revision's members in their order, followed by the stack's other services */
    size_t count;
    Conclave__Log__ServicePut **puts; /* of the items that are restored or created */
    size_t put_count;
    bool changes;
    struct buf notes; /* lines, followed by a NUL */
    struct restore_obstacle obstacles[PLAN_OBSTACLES_MAX];
    size_t obstacle_count;
    struct data_plan data; /* the volumes that a manual rollback restores; its obstacle is also in `obstacles` */
};

static inline bool restore_item_puts(const struct restore_item *item) {
    return item->action == RESTORE_VERSION || item->action == RESTORE_CREATE;
}

struct restore_plan *restore_plan_new(const struct state *state, const struct revision *target, enum restore_mode mode,
                                      bool keep_secrets);
/* Plans a manual rollback with the command's options. If `job` is not NULL, that job has already chosen the data. */
struct restore_plan *restore_plan_of_command(const struct state *state, const struct revision *target,
                                             const Conclave__Log__StackRollback *c, const struct volume_job *job);
/* The same without a job, but `skips` replaces the command's skipped_machines. */
struct restore_plan *restore_plan_skipping(const struct state *state, const struct revision *target,
                                           const Conclave__Log__StackRollback *c, struct machine_filter skips);
void restore_plan_free(struct restore_plan *plan);
/* Returns what apply would decide about the plan's puts, and changes nothing (apply_stack_rollback.c). */
enum outcome_code restore_plan_judge(const struct state *state, const struct restore_plan *plan, struct outcome *ret);

#endif
