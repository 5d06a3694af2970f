/* SPDX-License-Identifier: Apache-2.0
 * The fixed ports of a copy's own machine, which `mode: host` asks for in a stack. They are resources if an agent
 * offers them. Otherwise each is a local port: a public port that answers only where a copy runs, with the owner and
 * rights of any other. The leader chooses, and no key does, so one file serves clusters of every level. */
#ifndef CONCLAVE_SCHEDULER_API_SERVICES_HOST_PORTS_H
#define CONCLAVE_SCHEDULER_API_SERVICES_HOST_PORTS_H

#include "scheduler/state/services/services.h"

/* Sets `ports_local` of a specification that is to be put under this name. */
void host_ports_settle(const struct state *state, const char *name, Conclave__Services__Spec *spec);
/* Whether it has fixed ports that are resources, and there are agents, of which none offers them. */
bool host_ports_unoffered(const struct state *state, const Conclave__Services__Spec *spec);
/* Returns another way to get such ports than an agent's --resources, as the end of a sentence; or "". */
const char *host_ports_advice(const struct state *state, const Conclave__Services__Spec *spec);

#endif
