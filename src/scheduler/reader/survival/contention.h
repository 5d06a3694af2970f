/* SPDX-License-Identifier: Apache-2.0
 * Decides whether a lost copy with x-failover finds room in whichever order the lost copies are replaced.
 *
 * room.h tries one order. The leader's own depends on the roles' shares and on timing, so a promise must not rest on
 * it. The rivals can strand the copy only by filling every machine that could run it. This module proves that they are
 * too few or too small for that. It errs toward a warning. */
#ifndef CONCLAVE_SCHEDULER_READER_SURVIVAL_CONTENTION_H
#define CONCLAVE_SCHEDULER_READER_SURVIVAL_CONTENTION_H

#include "scheduler/reader/survival/outage.h"

#define CONTENTION_RESOURCES 4 /* cpus, mem, disk and gpus */

struct contention { /* begins as all zero */
    unsigned count; /* of the rivals */
    int64_t total[CONTENTION_RESOURCES], largest[CONTENTION_RESOURCES];
};

#define WAITING_MAX 64

struct waiting_copies { /* those that have no machine yet, but will get one, for example after an eviction */
    const struct version *versions[WAITING_MAX];
    unsigned count;
};

/* Call it before the first loss. It finds none unless some service has x-failover. */
void waiting_copies_find(struct waiting_copies *ret, struct rooms *rooms);
/* Takes their room, as if they were placed right after the loss. */
void waiting_copies_place(const struct waiting_copies *waiting, struct rooms *rooms);

/* Counts a copy that may be replaced before the one in question. */
void contention_add(struct contention *c, const struct version *rival);
/* Returns a PLACE_CONTESTED if the rivals might leave no room for a copy of the version. Otherwise returns `found`. */
struct place contention_judge(const struct contention *c, struct rooms *rooms, const struct version *version,
                              struct place found);

#endif
