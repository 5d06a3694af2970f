/* SPDX-License-Identifier: Apache-2.0
 * Reads an agent's version, for messages that explain a missing capability. */
#ifndef CONCLAVE_SCHEDULER_STATE_AGENT_VERSION_H
#define CONCLAVE_SCHEDULER_STATE_AGENT_VERSION_H

#include <string.h>

#include "scheduler/state/state.h"

static inline bool agent_is_before_0_6(const struct agent *agent) {
    const char *v = agent->version;
    return !strncmp(v, "0.", strlen("0.")) && v[2] >= '0' && v[2] < '6' && v[3] == '.';
}

#endif
