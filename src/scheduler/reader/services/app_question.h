/* SPDX-License-Identifier: Apache-2.0
 * What a reader of Marathon's API asks. The part of `struct question` that only QUESTION_APPS has. */
#ifndef CONCLAVE_SCHEDULER_READER_SERVICES_APP_QUESTION_H
#define CONCLAVE_SCHEDULER_READER_SERVICES_APP_QUESTION_H

#include "services/marathon/selector.h"
#include "services/spec/spec_app.h"

enum app_answer {
    APPS_ALL,            /* /v2/apps */
    APPS_ONE,            /* /v2/apps/ID */
    APPS_BELOW,          /* /v2/apps/GROUP/ and a star */
    APPS_VERSIONS,       /* /v2/apps/ID/versions */
    APPS_VERSION,        /* /v2/apps/ID/versions/VERSION */
    APPS_TASKS,          /* /v2/tasks, and those of an app or a group */
    APPS_GROUP,          /* /v2/groups/ID, also in one of its versions */
    APPS_GROUP_APPS,     /* /v2/groups/ID/apps */
    APPS_GROUP_VERSIONS, /* /v2/groups/ID/versions */
    APPS_DEPLOYMENTS,
    APPS_QUEUE
};

enum app_embed {
    EMBED_TASKS = 1 << 0,
    EMBED_COUNTS = 1 << 1,
    EMBED_DEPLOYMENTS = 1 << 2,
    EMBED_READINESS = 1 << 3,
    EMBED_FAILURE = 1 << 4,
    EMBED_STATS = 1 << 5,
    EMBED_APPS = 1 << 6, /* these three are of a group */
    EMBED_GROUPS = 1 << 7,
    EMBED_PODS = 1 << 8,
    ONLY_RUNNING = 1 << 9, /* these two choose tasks; with neither, all are listed */
    ONLY_STAGING = 1 << 10,
    EMBED_UNUSED_OFFERS = 1 << 11 /* of the queue */
};

struct app_question { /* It has no padding, and is compared as bytes. An empty text asks for nothing. */
    uint32_t answer;  /* enum app_answer */
    uint32_t embed;   /* enum app_embed */
    uint64_t wall_ms; /* of a version; 0: the present one */
    char group[APP_ID_BYTES];
    char id_part[APP_ID_BYTES], cmd_part[256], selector[SELECTOR_BYTES];
};

#endif
