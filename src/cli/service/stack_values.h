/* SPDX-License-Identifier: Apache-2.0
 * What `up` does about a stack's secrets, configs and shipped files. It plans their versions by dry runs, and sets them
 * right before it puts the services. Setting one updates nothing, so a failure in between changes no copy. */
#ifndef CONCLAVE_CLI_SERVICE_STACK_VALUES_H
#define CONCLAVE_CLI_SERVICE_STACK_VALUES_H

#include "cli/service/client.h"
#include "services/compose/stack.h"

struct values_plan { /* begins as all zeros, and lives in the client's arena */
    struct planned_value *first;
    bool keeps_external; /* a service keeps its version of an external value, even if a later one exists */
};

/* The callback `stat` of a stack's host, for this machine's files. */
int stack_path_stat(void *arg, const char *path, struct stack_entry *ret, struct buf *names, struct err *err);
bool stack_path_resolve(void *arg, const char *path, struct buf *ret);

/* Gives the service's secrets and configs the versions that they will have. `before` may be NULL. */
int values_plan(struct service_client *c, struct values_plan *plan, const struct stack *stack,
                const struct compose_service *service, const ServiceView *before);
/* Call this after services were removed, because a value of the file goes with its last user. */
int values_plan_renew(struct service_client *c, const struct values_plan *plan);
/* Sets those that have changed. */
int values_apply(struct service_client *c, const struct values_plan *plan);
/* Removes the versions that values_apply has added, unless the masters have accepted the deployment. Preserves the
 * client's error. */
void values_withdraw(struct service_client *c, const struct values_plan *plan);
/* Names the edits that have not arrived after all, because a copy has written to their volume since the plan. */
void values_confirm(struct service_client *c, const struct values_plan *plan);
/* Sets one value of the file in the role, and adds it to the plan for values_withdraw. */
int value_upload(struct service_client *c, struct values_plan *plan, const char *role, const struct stack_value *value);
/* Whether the role is known to have another value under the same name. */
bool value_differs(struct service_client *c, const char *role, const struct stack_value *value);
/* Returns the version that the value has or would get in the role, or 0 if that is unknown. */
uint64_t value_version(struct service_client *c, const char *role, const struct stack_value *value);
/* Whether the config populates the volume of a mount, which has the form NAME:/PATH[:MODE]. */
bool value_seeds_volume(const Conclave__Services__SecretUse *seed, const char *mount);
/* Whether the plan found that no copy's changes keep the value out of its volume. */
bool values_edit_arrives(const struct values_plan *plan, const struct stack_value *value);
/* Tells whether values_apply would change anything. */
bool values_differ(const struct values_plan *plan);

#endif
