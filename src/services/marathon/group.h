/* SPDX-License-Identifier: Apache-2.0
 * Groups. A group has no record: it is the apps whose ids begin with its own. Each keeps the dependencies of the
 * groups in which it lies. */
#ifndef CONCLAVE_SERVICES_MARATHON_GROUP_H
#define CONCLAVE_SERVICES_MARATHON_GROUP_H

#include "services/marathon/app.h"

struct group { /* a definition of one, with all that lies in it */
    char id[APP_ID_BYTES];
    json_t *apps;   /* by id: {"given": as it was written, "base": its group, "path": its place, "role": or none} */
    json_t *groups; /* by id: "apps" and "groups" are true if it has that list; "dependencies" are absolute */
};

bool group_is_meant(json_t *given); /* and not an app */
/* `base` is the group of the request's path. It finds the apps, and does not look into them. False: there are faults.
 * Call group_done in either case. */
bool group_read(json_t *given, const char *base, struct group *ret, struct report *report);
void group_done(struct group *group);
/* Normalises one of its `apps`, and leaves its place in report->within. `role` is that of the stored app, or NULL. */
json_t *group_app(json_t *entry, const char *role, struct report *report);
/* Whether the definition removes an app that exists. A list that it leaves out stays as it is. */
bool group_removes(const struct group *group, const char *id);

/* Gives an app those dependencies of its groups that the definition names. Returns whether they have changed. */
bool group_dependencies_set(const struct group *group, Conclave__Services__App *app, struct arena *arena);
/* Whether they would change. */
bool group_dependencies_differ(const struct group *group, const Conclave__Services__App *app);
/* Makes depends_on of an app from its own dependencies and those of its groups. `ids` has all apps as its keys. */
void app_order_set(Conclave__Services__Spec *spec, json_t *dependencies, json_t *ids, struct arena *arena,
                   struct report *report);

#endif
