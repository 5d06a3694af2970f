/* SPDX-License-Identifier: Apache-2.0
 * Connects a container to a network by CNI plugins, and disconnects it.
 *
 * The file PREPARER_NETWORK is on disk before the first plugin runs. It holds all that DEL needs, so the agent can
 * release address and ports after any crash, and after the network's configuration has changed. */
#ifndef CONCLAVE_AGENT_PREPARE_CNI_H
#define CONCLAVE_AGENT_PREPARE_CNI_H

#include "agent/prepare/job.h"

struct cni_result {
    const char *address;                             /* the container's; "": it has none */
    struct container_texts servers, search, options; /* for its resolv.conf */
    const char *hosts, *resolver; /* on the networks of a stack: lines for /etc/hosts, and its first name server */
    bool sole_resolver;           /* it needs no other name server */
};

/* Connects the shim's network namespace. `ret` must be zeroed. */
int cni_add(const struct job *job, struct cni_result *ret, struct err *err);
/* Fails if this agent has no configuration for the network. */
int cni_check(const struct job *job, struct err *err);
/* Undoes cni_add for the container in the working directory, whose shim is gone. It may be repeated. */
int cni_release(struct err *err);

#endif
