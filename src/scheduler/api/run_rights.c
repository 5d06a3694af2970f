/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/run_rights.h"

#include <string.h>

#include "services/spec/authority.h"
#include "services/spec/spec_options.h"
#include "services/spec/spec_task.h"
#include "wire/container_request.h"
#include "wire/task_container.h"
#include "wire/task_labels.h"

#define TASK_ARENA_BYTES (4u << 20)

static int run_check(const struct caller *caller, const char *role, const char *user, struct err *err) {
    if (caller_runs(caller, role, user)) return 0;
    if (!user)
        return err_set(err, ERR_FORBIDDEN,
                       "User '%s' needs the 'run %.50s as USER' or 'run %.50s in images' permission. Set --role and "
                       "--user (Compose: x-role, user) to match the granted permissions: %s",
                       caller->name, role, role, caller->rights);
    return err_set(err, ERR_FORBIDDEN,
                   "User '%s' needs the 'run %.50s as %.32s' permission. Set --role and --user (Compose: x-role, user) "
                   "to match the granted permissions: %s",
                   caller->name, role, user, caller->rights);
}

static int host_check(const struct caller *caller, const char *field, struct err *err) {
    if (!field || caller_may(caller, RIGHT_HOST)) return 0;
    return err_set(err, ERR_FORBIDDEN,
                   "User '%s' needs the 'host' permission for %s: remove that setting, or ask an administrator",
                   caller->name, field);
}

static int images_check(const struct caller *caller, const char *role, struct err *err) {
    if (caller_runs_images(caller, role)) return 0;
    return err_set(err, ERR_FORBIDDEN,
                   "User '%s' needs the 'run %.50s in images' permission for a confined task. Set --role and --user "
                   "(Compose: x-role, user) to match the granted permissions: %s",
                   caller->name, role, caller->rights);
}

/* Where no user is named, an image may choose root. */
static const char *user_or_root(const char *user) {
    return user && *user ? user : "root";
}

int run_rights_framework(const struct caller *caller, const Mesos__V1__FrameworkInfo *info, struct err *err) {
    int rc = info->n_roles ? 0 : run_check(caller, info->role && *info->role ? info->role : "*", NULL, err);
    for (size_t i = 0; rc == 0 && i < info->n_roles; i++)
        rc = run_check(caller, info->roles[i], NULL, err);
    return rc;
}

/* Host paths are left to the agent, which knows its --host-paths and where links lead. */
static int container_check(const struct caller *caller, const char *role, const Mesos__V1__ContainerInfo *container,
                           const Mesos__V1__CommandInfo *command, struct err *err) {
    struct container_request request;
    if (!container) return 0;
    if (container->linux_info && container->linux_info->share_pid_namespace &&
        host_check(caller, "container.linux_info.share_pid_namespace", err))
        return ERR_FORBIDDEN;
    if (container_request_read(container, &request, NULL) != 0) return 0; /* Validation refuses it. */
    int rc = host_check(caller, container_needs_host(&request), err);
    if (rc || !container_counts_as_root(&request, command) || caller_runs(caller, role, "root")) return rc;
    return err_set(err, ERR_FORBIDDEN,
                   "User '%s' needs the 'run %.50s as root' permission to use capabilities or the image's user: "
                   "specify an account on the agents",
                   caller->name, role);
}

int run_rights_task(const struct caller *caller, const char *role, const char *framework_user,
                    const Mesos__V1__TaskInfo *task, struct err *err) {
    if (task_is_confined(task)) return images_check(caller, role, err);
    const char *own = task->command ? task->command->user : NULL;
    const char *usual = container_image(task->container) ? NULL : framework_user;
    int rc = container_check(caller, role, task->container, task->command, err);
    return rc ? rc : run_check(caller, role, user_or_root(own && *own ? own : usual), err);
}

/* Judges the task that the specification makes, so that no key of a service can be forgotten here. */
int run_rights_confinable(const Conclave__Services__Spec *given, struct err *err) {
    Conclave__Services__Spec spec = *given;
    struct policy policy;
    struct arena arena;
    spec.has_confined = spec.confined = true;
    if (spec.host) return err_set(err, ERR_INVALID, "A confined task cannot have x-host");
    if (spec.n_socket_families) return err_set(err, ERR_INVALID, "A confined task cannot have x-socket-families");
    int rc = spec_read(&spec, &policy, err);
    if (rc) return rc;
    arena_init(&arena, TASK_ARENA_BYTES);
    const struct task_recipe recipe = {
        .spec = &spec, .policy = &policy, .name = "", .task_id = "", .agent_id = "", .taken = &policy.need.amounts};
    rc = task_confinement_check(spec_task(&recipe, &arena), err);
    arena_done(&arena);
    policy_done(&policy);
    return rc;
}

/* Returns the account that the caller may not run as, although an unconfined copy counts as it; or NULL. */
static const char *account_lacking(const struct caller *caller, const char *role,
                                   const Conclave__Services__Spec *spec) {
    const char *user = spec_account(spec);
    if (!caller_runs(caller, role, user)) return user;
    return spec->n_parameters && !caller_runs(caller, role, "root") ? "root"
                                                                    : NULL; /* one may name a user or a group */
}

int run_rights_spec(const struct caller *caller, const char *role, const Conclave__Services__Spec *spec,
                    struct err *err) {
    if (spec->all_networks && !caller_may(caller, RIGHT_ADMIN))
        return err_set(err, ERR_FORBIDDEN,
                       "Only an administrator can set x-all-networks or modify a service that uses it, because it "
                       "grants access to every role's networks");
    if (spec->confined) return images_check(caller, role, err);
    const char *user = account_lacking(caller, role, spec);
    if (!user) return host_check(caller, spec->host ? "x-host" : spec_options_need_host(spec), err);
    if (!err) return ERR_FORBIDDEN;
    bool runs_images = caller_runs_images(caller, role);
    if ((!runs_images && strcmp(user, "root") != 0) || run_rights_confinable(spec, NULL) != 0)
        return run_check(caller, role, user, err);
    if (!runs_images) return images_check(caller, role, err);
    return err_set(err, ERR_FORBIDDEN,
                   "The service is not confined, and '%s' only has the 'run %.50s in images' permission", caller->name,
                   role);
}

int run_rights_stored(const struct caller *caller, const char *role, const Conclave__Services__Spec *spec,
                      struct err *err) {
    const char *user = spec->confined || spec->all_networks ? NULL : account_lacking(caller, role, spec);
    struct err cause;
    if (!user || !caller_runs_images(caller, role)) return run_rights_spec(caller, role, spec, err);
    if (run_rights_confinable(spec, &cause) == 0) return 0;
    return err_set(err, ERR_FORBIDDEN,
                   "%.100s. To modify this service, '%.32s' needs the 'run %.40s as %.32s' permission", cause.text,
                   caller->name, role, user);
}

int run_rights_service(const struct caller *caller, const struct state *state, const struct service *service,
                       bool any_version, struct err *err) {
    const char *role = service_role(state, service);
    int rc = 0;
    if (!caller_runs(caller, role, NULL))
        return err_set(err, ERR_FORBIDDEN,
                       "The name %s is already used in a role that user '%s' cannot access: choose another name",
                       service->name, caller->name);
    for (const struct version *v = NULL; rc == 0 && (v = service_version_after(service, v));)
        if (any_version || v->number == service->version || v->number == service->previous)
            rc = run_rights_stored(caller, role, v->parsed, err);
    return rc;
}
