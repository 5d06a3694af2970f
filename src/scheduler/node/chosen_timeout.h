/* SPDX-License-Identifier: Apache-2.0
 * A seed cannot say whether an operator has given --agent-timeout-ms its usual value, or has left it out. But a chosen
 * timeout comes before the early replacement of copies (state/silence.h). So such a leader sets the key once. */
#ifndef CONCLAVE_SCHEDULER_NODE_CHOSEN_TIMEOUT_H
#define CONCLAVE_SCHEDULER_NODE_CHOSEN_TIMEOUT_H

#include "scheduler/node/leader.h"

struct chosen_timeout {
    uint64_t next_ms; /* monotonic */
};

/* Only a current leader may call it. */
void chosen_timeout_tick(struct chosen_timeout *chosen, struct leader *lead, uint64_t now_ms);

#endif
