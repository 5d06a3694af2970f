/* SPDX-License-Identifier: Apache-2.0
 * Compares the troubles that a leader sees with the notices of the state, and says which difference has lasted for
 * DEBOUNCE_MS. So a restart or an election makes no message. Pure. */
#ifndef CONCLAVE_SCHEDULER_NOTIFY_DEBOUNCE_H
#define CONCLAVE_SCHEDULER_NOTIFY_DEBOUNCE_H

#include "conclave/log.pb-c.h"
#include "scheduler/state/notices.h"

#define DEBOUNCE_MS       10000
#define DEBOUNCE_SEEN_MAX NOTICES_MAX

struct difference {
    uint64_t key; /* a hash of kind and name */
    uint64_t since_ms;
};

struct debounce { /* begins as all zero */
    struct difference items[DEBOUNCE_SEEN_MAX + NOTICES_MAX];
    size_t count;
};

struct debounced { /* borrows from what was seen */
    Conclave__Log__Trouble *begun[DEBOUNCE_SEEN_MAX];
    uint64_t ended[NOTICES_MAX];
    size_t begun_count, ended_count;
};

/* Takes one look, of at most DEBOUNCE_SEEN_MAX troubles. Of several with one kind and name, the first counts. A change
 * is returned at each look until the state has it. */
void debounce_look(struct debounce *d, const struct state *state, Conclave__Log__Trouble *const *seen, size_t count,
                   uint64_t now_ms, struct debounced *ret);

#endif
