/* SPDX-License-Identifier: Apache-2.0
 * Mode e: the world of mode d with two services and a job in it.
 *
 *   owner.c             updates, scales, stops and rolls back; strikes the leader at steps, and a master's clock
 *   copies.c            the invariants, from a ledger of what each copy did on its host and in the log
 *   networks.c          the addresses of copies, and the views that agents hold
 *   order.c             in every third seed, a migration and a service that depends on it
 *   mutants_services.c  the planted bugs
 *
 * "web" has a port and a health check, and starts new copies first. "db" stops the old one first. "job" runs every
 * second second. The command of a version says how its copies behave: good, exit, sick or huge. */
#ifndef CONCLAVE_TESTS_CLUSTER_COPIES_H
#define CONCLAVE_TESTS_CLUSTER_COPIES_H

#include "scheduler/state/command.h"
#include "scheduler/state/services/services.h"
#include "world.h"

#define COPIES_DRAIN_MS 300
#define COPIES_DELAY_MS 200 /* before the first restart */
#define COPIES_PERIOD_S 2   /* of the job */
#define COPIES_MAX      4096

/* The owner's wishes are about the first OWNED_COUNT. The others are those of order.c. */
enum owned { OWNED_WEB, OWNED_DB, OWNED_JOB, OWNED_COUNT, OWNED_MIGRATE = OWNED_COUNT, OWNED_APP, OWNED_ALL };
extern const char *const owned_names[OWNED_ALL];

struct copy {
    char id[64], command[8];
    enum owned of;
    uint64_t task, slot, version, revision, due;
    uint32_t address; /* 0: it is on no network */
    /* on its host */
    const struct machine *on; /* NULL: it has not started */
    bool runs;
    /* in the log; the times are cluster time */
    bool over;   /* it has ended, or is lost */
    bool leaves; /* it is being replaced or retired */
    bool halts;  /* its agent has said that its host shuts down */
    bool moves;  /* a drain replaces it, without the turn of an update */
    bool killed, listed;
    bool awaited; /* if its machine is unreachable, only a replacement may take its slot */
    uint64_t unlisted_ms, spent_ms, failed_ms;
};

struct copies {
    struct position judged; /* the last command */
    struct command_batch *batch;
    struct copy items[COPIES_MAX];
    unsigned count;
    unsigned listed[OWNED_ALL];
    uint32_t phase[OWNED_ALL];
    uint64_t last_run, next_due; /* the job's newest slot, and the due time behind it; 0: not known */
    uint64_t windows;            /* maintenance.c: the windows as they were at the last move that gained no time, */
    unsigned vain_moves;         /* and the number of such moves since they changed */
    unsigned step_crashes;       /* the leader crashes at so many of the next steps */
    struct ordered {             /* the numbers are those of releases, which count the owner's files */
        uint64_t written, put;   /* the last that the owner has made, and that the log has */
        uint64_t migrated, seen; /* the highest whose migration has finished, and that has seen web healthy */
        unsigned judged;         /* copies */
    } order;
};

/* ---- copies.c ---- */

struct copy *copy_find(struct world *w, const char *task_id); /* NULL: it is a task of a framework */
/* Its command runs now. Returns after how many milliseconds it exits by itself; 0: never. */
uint64_t copy_start(struct machine *m, struct copy *copy);
/* The master has just applied this command. */
void copies_judge(struct host *h, struct position at, const uint8_t *command, size_t len);

/* ---- networks.c ---- */

bool networks_wanted(const struct cluster *c);
void networks_see_launch(struct cluster *c, const struct state *state, struct copy *copy);
/* Call it when the services are whole, or gone. */
void networks_settle(struct cluster *c);

static inline bool copy_is_run(const struct copy *copy) {
    return copy->of == OWNED_JOB || copy->of == OWNED_MIGRATE;
}

/* ---- order.c ---- */

void order_round(struct cluster *c);
void order_commands_judge(struct cluster *c, const struct state *state);
/* After healing, when web is whole: a release must arrive, and its copies must come back without web. */
void order_end(struct cluster *c);

/* ---- owner.c ---- */

void owner_new(struct cluster *c);
void owner_round(struct cluster *c);
void owner_sees_step(struct cluster *c, const char *step);
/* After healing: every service must come to its number of good copies. Then all are removed. */
void owner_end(struct cluster *c);

#endif
