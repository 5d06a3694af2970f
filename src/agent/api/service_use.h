/* SPDX-License-Identifier: Apache-2.0
 * What the copies of each service use on this machine: for Prometheus, and over the last hour for the web page.
 *
 * The agent measures all running copies on libuv's pool, at the same moments of the wall clock as every other agent, so
 * their points can be added up. It keeps them in memory only. The masters have no work with them, and a change of
 * leader loses none. A copy is seen only at those moments, so what it uses after the last one is not counted. */
#ifndef CONCLAVE_AGENT_API_SERVICE_USE_H
#define CONCLAVE_AGENT_API_SERVICE_USE_H

#include "agent/api/api.h"
#include "wire/json_write.h"

#define SERVICE_USE_MAX 2000 /* services; one without a copy gives way to a new one, and others are left out */

struct service_use; /* opaque */

/* Borrows the options. Returns NULL without memory. */
struct service_use *service_use_open(const struct agent_api_options *options);
/* Lets a measurement end, and starts no other. Run the loop until idle before service_use_free. */
void service_use_close(struct service_use *u);
void service_use_free(struct service_use *u);

void service_use_metrics(const struct service_use *u, struct buf *out);
/* Writes the points of the last hour at which the service had a copy here. */
void service_use_history(const struct service_use *u, const char *framework_id, const char *service,
                         struct json_writer *w);

#endif
