/* SPDX-License-Identifier: Apache-2.0
 * The directory agent/steps passes the leader's orders for rolls and upgrades to this host's inbox
 * (wire/host_step/inbox.h). */
#ifndef CONCLAVE_AGENT_STEPS_STEPS_H
#define CONCLAVE_AGENT_STEPS_STEPS_H

#include "agent/link/master_link.h"
#include "wire/host_step/inbox.h"

struct agent_steps {
    struct master_link *masters;
    bool enabled; /* the agent runs as a systemd unit, on a host that lets it perform steps */
    struct inbox inbox;
};

int agent_steps_order_take(struct agent_steps *steps, const uint8_t *payload, size_t len, struct err *err);

#endif
