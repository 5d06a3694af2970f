/* SPDX-License-Identifier: Apache-2.0
 * Applies a restart policy to the exit of a copy, with the same result as the masters (apply_copy.c). Pure.
 *
 * A start that fails before the command runs, for example on a full disk, is not a failure of the copy. The masters
 * would not use such a machine, so it is repeated without counting toward `max_attempts`. */
#ifndef CONCLAVE_AGENT_TASK_RESTART_RULE_H
#define CONCLAVE_AGENT_TASK_RESTART_RULE_H

#include "agent/common/spec.h"

struct restart_policy { /* conclave.restart_link.Policy */
    bool after_success;
    uint64_t delay_ms, max_delay_ms, window_ms;
    uint32_t growth_percent;
    uint32_t max_attempts; /* 0: no limit */
};

struct restart_decision {
    bool restarts;
    uint64_t delay_ms;
    uint32_t failures_before; /* the consecutive failures that still count at this exit */
    uint32_t failures_after;  /* the same once the copy has been restarted */
};

/* `ran_ms` is how long the command ran, and `failures` counts the consecutive failures before that run. */
struct restart_decision restart_rule_decide(const struct restart_policy *policy, const struct exit_record *end,
                                            uint64_t ran_ms, uint32_t failures);

#endif
