/* SPDX-License-Identifier: Apache-2.0
 * A pool, a planner and a queue over a real state, with a clock of its own and agents that answer at the next tick.
 *
 * A copy does what its command says: "exit" fails at once, "true" finishes at once, and any other runs until it is
 * killed. No copy ever passes a health check. Include cmocka_all.h first. */
#ifndef CONCLAVE_TESTS_PLANNER_RIG_H
#define CONCLAVE_TESTS_PLANNER_RIG_H

#include "scheduler/planner/planner.h"
#include "scheduler/queue/queue.h"
#include "state_world.h"
#include "wire/routed_port.h"

#define RIG_TICK_MS 50
#define RIG_WALL_S  1800000000 /* 15 January 2027, 08:00:00 UTC */

struct rig {
    struct world w;
    struct planner *planner;
    struct pool *pool;
    struct batch_queue *queue; /* batch_rig.h runs its tasks */
    uint64_t now_ms;
    int64_t clock_ahead_s; /* unnoticed, as on a single master */
    bool clock_wrong;
    uint32_t silent;                /* an agent that has no link; 0: none. The pool hears of it at the next tick */
    uint32_t dead;                  /* an agent that is not heard, although its link is still open; 0: none */
    uint32_t full;                  /* an agent that has a link and can start nothing; 0: none */
    uint32_t tasks_max;             /* of every agent; 0: they do not say */
    uint64_t deaf;                  /* a task that outlasts its kill; 0: none */
    bool routes_lag;                /* some machine has not applied the latest network views */
    bool keyless;                   /* the leader has no key for any secret */
    bool forgetful;                 /* a new planner takes over after each piece, and every command is applied twice */
    void (*watch)(struct rig *rig); /* after each command; may be NULL */
    /* The offer filters of frameworks; NULL: they have none. */
    bool (*wants)(uint32_t framework, const struct resources *free_now);
    /* measured */
    uint64_t commands, rescinded, unanswered, piece_us_max, apply_us_max;
    /* private */
    struct buf proposed, orders;
    uint32_t away[2];
    uint64_t restless_ms;
};

void rig_open(struct rig *rig, uint32_t agents, struct make_amount each);
/* The same, with this first command of the leader. */
void rig_open_with(struct rig *rig, struct made leader, uint32_t agents, struct make_amount each);
void rig_close(struct rig *rig);
enum outcome_code rig_apply(struct rig *rig, struct made command);
#define RIG_DO(rig, ...) rig_apply((rig), make_packed(COMMAND(__VA_ARGS__)->message))
/* `json` is a conclave.services.Spec, with ' for ". */
enum outcome_code rig_put(struct rig *rig, const char *name, uint32_t count, const char *json);
void rig_report(struct rig *rig, const struct task *task, uint32_t state);
/* Reports the result of a health check, as a new update. */
void rig_health(struct rig *rig, const struct task *task, bool healthy);
/* Reports a healthy copy with this fact about its ports, or with none for PORT_FACTS. */
void rig_port_fact(struct rig *rig, const struct task *task, enum port_fact fact);
/* Lets time pass. At each tick planner and pool do all that is due, and then their commands are applied. There is no
 * audit, so a missed event shows. A rig of fewer than ten agents is checked after each tick, also by the oracle. */
void rig_run(struct rig *rig, uint64_t ms);
/* The same at the present time. */
void rig_tick(struct rig *rig);

#endif
