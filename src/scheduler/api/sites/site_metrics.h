/* SPDX-License-Identifier: Apache-2.0
 * The metrics of sites. Only the leader has samples, because only it checks the sites. */
#ifndef CONCLAVE_SCHEDULER_API_SITES_SITE_METRICS_H
#define CONCLAVE_SCHEDULER_API_SITES_SITE_METRICS_H

#include "base/buf.h"
#include "scheduler/sites/sites.h"

#define SITE_METRICS_BYTES_MAX (1u << 20)

void site_metrics_write(const struct sites *sites, struct buf *out);

#endif
