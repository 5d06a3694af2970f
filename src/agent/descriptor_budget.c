/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/descriptor_budget.h"

#include <inttypes.h>

#include "base/descriptors.h"
#include "base/log.h"

#define FILES_OWN     64 /* of the agent itself: its directory, links, measuring and removing */
#define FILES_A_TASK  2  /* while it starts, and while its health is checked */
#define FILES_LEAST   128
#define FILES_DNS_MAX 1024

/* HTTP and DNS get a quarter of the descriptors at most, and tasks what is left: more could not be started. */
int descriptor_budget_plan(struct descriptor_budget *budget, uint64_t *tasks_max, struct err *err) {
    uint64_t descriptors = descriptors_raise();
    if (descriptors < FILES_LEAST)
        return err_set(err, ERR_LIMIT,
                       "the open file limit is %" PRIu64
                       ", but the agent requires %d: raise the limit with `ulimit -n`",
                       descriptors, FILES_LEAST);
    http_limits_default(&budget->http_limits);
    budget->dns_sockets = descriptors / 16 < FILES_DNS_MAX ? (unsigned)(descriptors / 16) : FILES_DNS_MAX;
    uint64_t http = descriptors / 4 - budget->dns_sockets;
    if (http < budget->http_limits.connections_max) budget->http_limits.connections_max = (unsigned)http;
    uint64_t places =
        (descriptors - budget->http_limits.connections_max - budget->dns_sockets - FILES_OWN) / FILES_A_TASK;
    budget->lines_max = budget->http_limits.connections_max / 8; /* Such a call needs a second descriptor. */
    budget->http_limits.connections_max -= budget->lines_max;
    budget->few_files = places < *tasks_max;
    if (!budget->few_files) return 0;
    log_event(LOG_INFO, "few_files",
              "limit=%" PRIu64 ": the open file limit allows %" PRIu64 " concurrent tasks instead of %" PRIu64
              "; raise `ulimit -n` (LimitNOFILE)",
              descriptors, places, *tasks_max);
    *tasks_max = places;
    return 0;
}
