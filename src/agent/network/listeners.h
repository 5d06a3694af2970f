/* SPDX-License-Identifier: Apache-2.0
 * Finds the public ports at which a program of the host listens. Such a port is not published on this machine, because
 * the rules would take the program's clients away. */
#ifndef CONCLAVE_AGENT_NETWORK_LISTENERS_H
#define CONCLAVE_AGENT_NETWORK_LISTENERS_H

#include "agent/network/picture.h"

/* Brings `ports_taken` of the picture up to date. A port stays taken for some seconds after its program has gone, so
 * that it is not published while the program restarts. */
void listeners_look(struct picture *p, uint64_t now_ms);

#endif
