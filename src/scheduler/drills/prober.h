/* SPDX-License-Identifier: Apache-2.0
 * Sends the network probes of a drill. libcurl runs on a separate thread, because TLS handshakes and name lookups take
 * longer than the state thread may. Probes overlap, so that one that hangs does not delay the detection of a
 * recovery. */
#ifndef CONCLAVE_SCHEDULER_DRILLS_PROBER_H
#define CONCLAVE_SCHEDULER_DRILLS_PROBER_H

#include <stdbool.h>

#include "scheduler/reader/drills/messages.h"

struct prober;

bool probe_url_valid(const char *url);
bool probe_url_is_tcp(const char *url);

/* Probes each check that has a probe_url. It copies the plan. Returns NULL if there is none, or no thread can start. */
struct prober *prober_start(const DrillReport *plan);
/* Returns the lowest HTTP status since the last call, 200 for a TCP connection, or 0 if there was no response. */
uint32_t prober_take(struct prober *p, size_t check);
/* Returns how many probes since the last call got no response or a server error. */
uint32_t prober_take_failures(struct prober *p, size_t check);
/* Ends the probes. Returns true and frees the prober if its thread has ended, which it waits for only with `wait`. */
bool prober_stop(struct prober *p, bool wait);

#endif
