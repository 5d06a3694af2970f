/* SPDX-License-Identifier: Apache-2.0
 * The git commits that order deployments (api/services/unchanged_puts.h). Pure. */
#ifndef CONCLAVE_SCHEDULER_STATE_SERVICES_COMMITS_H
#define CONCLAVE_SCHEDULER_STATE_SERVICES_COMMITS_H

#include <stdbool.h>
#include <string.h>

#define DEPLOYMENT_PROTECTION_LEVEL 6
#define DEPLOYMENT_PROTECTION(name) CONCLAVE__LOG__DEPLOYMENT__PROTECTION__##name

/* Ignores the suffix -dirty. */
static inline bool commits_equal(const char *a, const char *b) {
    size_t len = strcspn(a, "-");
    return len == strcspn(b, "-") && !strncmp(a, b, len);
}

#endif
