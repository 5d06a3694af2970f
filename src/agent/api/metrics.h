/* SPDX-License-Identifier: Apache-2.0
 * Figures of the agent for Prometheus, and under the keys of Mesos. */
#ifndef CONCLAVE_AGENT_API_METRICS_H
#define CONCLAVE_AGENT_API_METRICS_H

#include "agent/api/api.h"
#include "net/operator/process.h"

/* Appends the text of /metrics. */
void metrics_write(const struct agent_api_options *o, struct buf *ret);
/* Puts the metrics under the keys of Mesos. `options` points to a struct agent_api_options. */
void metrics_figures(struct figures *figures, const void *options);

#endif
