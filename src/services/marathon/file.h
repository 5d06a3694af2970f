/* SPDX-License-Identifier: Apache-2.0
 * Reads a file with Marathon's JSON into services: an app, a list of apps, a group, or a saved answer of /v2/apps or
 * /v2/groups. */
#ifndef CONCLAVE_SERVICES_MARATHON_FILE_H
#define CONCLAVE_SERVICES_MARATHON_FILE_H

#include "services/body/compose.h"
#include "services/marathon/report.h"

#define APP_FILE_MAX (64u << 20)

struct app_file_host {
    void *ctx;
    /* Gets what there is to say about one app, or about the groups if `id` is NULL. An app with a fault is left out. */
    void (*on_report)(void *ctx, const char *id, const struct report *report);
};

/* Whether the text is such JSON, or is meant to be, and not a Compose file. */
bool app_file_is(const void *text, size_t len);
/* Returns how many times it has reported faults. The services live in the arena. */
size_t app_file_read(const void *text, size_t len, const struct app_file_host *host, struct arena *arena,
                     struct compose_file *ret);

#endif
