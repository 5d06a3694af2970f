/* SPDX-License-Identifier: Apache-2.0
 * Mode h: the world of mode d with an exclusive service and an exclusive job in it.
 *
 *   exclusive_judge.c   the invariants, from what really runs on the hosts
 *   exclusive_owner.c   updates, scales, stops and removes them
 *   exclusive_scenes.c  after healing, one schedule that is aimed at a term of the lease
 *   mutants_leases.c    the planted bugs, and the moments that the scenes wait for
 *
 * "lock" asks for start-first, and half of its copies ignore the stop signal. "sweep" replaces its run every 3 s. */
#ifndef CONCLAVE_TESTS_CLUSTER_EXCLUSIVE_H
#define CONCLAVE_TESTS_CLUSTER_EXCLUSIVE_H

#include "world.h"

#include "scheduler/state/command.h"

#define EXCLUSIVE_GRACE_MS 3000
#define EXCLUSIVE_MAX      4096

struct holder { /* an exclusive copy on its host */
    char id[64];
    char of[32]; /* its slot, or its job */
    uint64_t fence;
    struct machine *on; /* NULL: it has not started */
    bool runs;
};

struct exclusive {
    struct holder holders[EXCLUSIVE_MAX];
    unsigned count;
    unsigned starts;
    void (*on_grant)(struct cluster *c); /* called once, when a leader next grants a lease */
    bool withholds;                      /* requests for leases are held up until the leader ends a lease */
};

/* ---- exclusive_judge.c ---- */

struct holder *holder_new(struct cluster *c, const struct instance *task);
/* Its command runs now. Returns after how many milliseconds it exits by itself; 0: never. */
uint64_t holder_start(struct machine *m, struct holder *holder);
/* Returns the newest copy of "lock" that runs, or NULL. */
const struct holder *holder_running(const struct cluster *c, unsigned *ret_count);

/* ---- exclusive_owner.c ---- */

#define EXCLUSIVE_WISH(c, ...) host_command(nemesis_leader(c), COMMAND(__VA_ARGS__)->message)

void exclusive_new(struct cluster *c);
void exclusive_round(struct cluster *c);
void exclusive_put(struct cluster *c, const char *name, unsigned count, unsigned lease_ms);
/* These two return when "lock" has one copy with that lease, and when neither service is left. */
void exclusive_settle(struct cluster *c, unsigned lease_ms);
void exclusive_remove(struct cluster *c);
/* After healing: the service must come to its copies, and play a scene. Then it is removed. */
void exclusive_end(struct cluster *c);

/* ---- exclusive_scenes.c ---- */

bool scene_restores(const struct cluster *c);
void scene_play(struct cluster *c);

#endif
