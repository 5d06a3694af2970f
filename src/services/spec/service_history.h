/* SPDX-License-Identifier: Apache-2.0
 * Who changed a service, and how. From feature level 3 on, a version names its `author`, and a service remembers its
 * last changes, also those that make no version. Only readers use them. Pure.
 *
 *   changes   "WALL_MS:ACTION:ORDINAL:COUNT:USER ...", the newest first */
#ifndef CONCLAVE_SERVICES_SPEC_SERVICE_HISTORY_H
#define CONCLAVE_SERVICES_SPEC_SERVICE_HISTORY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "conclave/log.pb-c.h"

#define SERVICE_HISTORY_LEVEL 3
#define SERVICE_CHANGES_KEPT  20
#define USER_BYTES            65            /* with the terminator */
#define USER_ANONYMOUS        "(anonymous)" /* no principal's name has a parenthesis */
#define SERVICE_CHANGE_BYTES  (64 + USER_BYTES)

/* Records have these numbers, so new ones come last. */
enum service_action {
    ACTION_CREATE,
    ACTION_UPDATE,
    ACTION_RESTART,
    ACTION_ROLLBACK,
    ACTION_SCALE,
    ACTION_STOP,
    ACTION_START,
    ACTION_REMOVE,
    SERVICE_ACTIONS
};

struct past_change {
    uint64_t wall_ms;
    enum service_action action;
    uint64_t ordinal; /* these two are what was wanted afterwards */
    uint32_t count;
    char user[USER_BYTES]; /* "": the masters decided it */
};

/* Returns who gave the command: a name, USER_ANONYMOUS in a cluster without users, or NULL if a master or an agent
 * did. The calls of a framework have a user only if it was authenticated. */
const char *command_user(const Conclave__Log__Command *command);

const char *service_action_name(enum service_action action); /* "scale" */
/* Reads the change at *at, and moves *at behind it. False: there is none. */
bool past_change_read(const char **at, struct past_change *ret);
/* Writes `changes` again, with one more in front. */
void past_changes_write(const struct past_change *newest, const char *earlier,
                        char ret[SERVICE_CHANGES_KEPT * SERVICE_CHANGE_BYTES]);

#endif
