/* SPDX-License-Identifier: Apache-2.0 */
#ifndef CONCLAVE_WIRE_MESOS_VERSION_H
#define CONCLAVE_WIRE_MESOS_VERSION_H

/* What clients of Mesos' interfaces are told. Our own version stands beside it, as conclave_version. */
#define MESOS_VERSION "1.11.0"

/* What every agent can do, as names of mesos.v1.AgentInfo.Capability.Type. */
#define MESOS_AGENT_CAPABILITIES                                                                                       \
    "MULTI_ROLE", "HIERARCHICAL_ROLE", "RESERVATION_REFINEMENT", "RESIZE_VOLUME", "AGENT_OPERATION_FEEDBACK",          \
        "AGENT_DRAINING"

#endif
