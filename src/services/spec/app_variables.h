/* SPDX-License-Identifier: Apache-2.0
 * The variables that Marathon gives a task, for the copies of an app. Pure. */
#ifndef CONCLAVE_SERVICES_SPEC_APP_VARIABLES_H
#define CONCLAVE_SERVICES_SPEC_APP_VARIABLES_H

#include "services/spec/spec_app.h"

#define APP_VARIABLES_OWN (12 + 3 * 2 * SPEC_PORTS_MAX) /* there are at most so many, and one for each label */

struct app_launch {
    const Conclave__Services__Spec *spec;
    const struct policy *policy;
    const char *host;
    uint64_t version_wall_ms;
    const uint16_t *host_ports; /* on the host, in the order of `port_names` */
    size_t port_count;
    void (*add)(void *ctx, const char *name, const char *value); /* both are borrowed */
    void *ctx;
};

void app_variables_make(const struct app_launch *launch);
/* Writes "2027-01-15T08:00:00.000Z", which is how Marathon names versions. Returns `ret`. */
char *app_time_text(uint64_t wall_ms, char ret[APP_TIME_BYTES]);

#endif
