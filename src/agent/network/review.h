/* SPDX-License-Identifier: Apache-2.0
 * Walks through the connections that the kernel tracks, and carries out their verdicts (verdicts.h). A walk follows
 * each change that may have left some behind, and comes often enough for no idle connection to time out. It works in
 * pieces, so a large table does not hold up the loop. */
#ifndef CONCLAVE_AGENT_NETWORK_REVIEW_H
#define CONCLAVE_AGENT_NETWORK_REVIEW_H

#include <uv.h>

#include "agent/network/rules.h"
#include "agent/network/verdicts.h"

struct review { /* private */
    struct verdicts verdicts;
    uv_timer_t piece;
    int walk_fd, change_fd; /* -1 between two walks */
    uint64_t began_ms;      /* of the last walk */
    uint64_t due_ms;        /* of the next one that a change asks for; 0: none does */
    bool prepared;
    size_t resets;
};

void review_init(struct review *r, uv_loop_t *loop, const struct topology *topology);
/* Call it for each change of the rules that has been applied, also for an empty one. */
void review_change_note(struct review *r, const struct rules_change *change);
/* Call it each second while the rules stand. */
void review_tick(struct review *r);
/* The table has been removed: makes a whole walk at once, and forgets all. */
void review_finish(struct review *r);
/* Run the loop until idle afterwards. */
void review_close(struct review *r);

#endif
