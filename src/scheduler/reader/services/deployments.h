/* SPDX-License-Identifier: Apache-2.0
 * Marathon's deployments: the services whose last desired state is the same, while one of them has it pending. */
#ifndef CONCLAVE_SCHEDULER_READER_SERVICES_DEPLOYMENTS_H
#define CONCLAVE_SCHEDULER_READER_SERVICES_DEPLOYMENTS_H

#include "scheduler/reader/services/apps.h"
#include "scheduler/reader/view.h"

struct deployment { /* borrows from the state */
    const struct service **services;
    size_t count;
    bool pending;
    uint64_t wall_ms;
};

/* Finds those of its services that the caller sees; there may be none. */
void deployment_find(const struct state *state, const struct caller *caller, uint64_t number, struct deployment *ret);
void deployment_done(struct deployment *d);
/* Whether the service's last desired state has made it. */
bool app_is_new(const struct state *state, const struct service *service);

/* These write members of an object that is open, for a deployment that has a service. */
void deployment_plan_write(struct json_writer *w, const struct state *state, const struct deployment *d);
void deployment_actions_write(struct json_writer *w, const char *key, const struct state *state,
                              const struct deployment *d);
void app_action_write(struct json_writer *w, const char *action, const char *id); /* an element of such a list */

void deployments_write(struct json_writer *w, const struct view *view);

#endif
