/* SPDX-License-Identifier: Apache-2.0
 * A request with a body, from its text to its command. The steps that need no state run aside (api/aside.h):
 *
 *   parse the body     collect      make specifications     look up ids      order the apps     propose
 *       aside        state thread         aside             state thread         aside        state thread */
#ifndef CONCLAVE_SCHEDULER_MARATHON_SUBMISSION_H
#define CONCLAVE_SCHEDULER_MARATHON_SUBMISSION_H

#include "scheduler/api/aside.h"
#include "scheduler/marathon/deploy.h"

struct submission {
    struct aside aside;
    struct deploy d;
    char id[APP_ID_BYTES]; /* of the path, or "" */
    json_t *body;          /* `prepare` may replace it */
    struct group group;    /* for `prepare` to fill */
    /* private */
    void (*prepare)(struct submission *s), (*collect)(struct submission *s);
    json_t *ids;
    bool large; /* its body */
};

/* `prepare` may be NULL, and reads no state. `collect` says what is to change, and the rest follows from that. */
void submission_begin(const struct call *call, const char *id, void (*prepare)(struct submission *s),
                      void (*collect)(struct submission *s));

#endif
