/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/run_rights.h"

#include <string.h>

#include "services/spec/spec_options.h"
#include "wire/container_request.h"
#include "wire/task_labels.h"

static int run_check(const struct caller *caller, const char *role, const char *user, struct err *err) {
    if (caller_runs(caller, role, user)) return 0;
    return err_set(err, ERR_FORBIDDEN,
                   "The principal '%s' needs the right 'run %.50s as %.32s'. Choose a role and a user (--role, --user; "
                   "in a file x-role, user) from its rights: %s",
                   caller->name, role, user ? user : "USER", caller->rights);
}

static int host_check(const struct caller *caller, const char *field, struct err *err) {
    if (!field || caller_may(caller, RIGHT_HOST)) return 0;
    return err_set(err, ERR_FORBIDDEN,
                   "The principal '%s' needs the right 'host' for %s: leave that out, or ask an administrator",
                   caller->name, field);
}

static int images_check(const struct caller *caller, const char *role, struct err *err) {
    if (caller_runs_images(caller, role)) return 0;
    return err_set(err, ERR_FORBIDDEN, "The principal '%s' needs the right 'run %.50s in images' for a confined task",
                   caller->name, role);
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
                   "The principal '%s' needs the right 'run %.50s as root' for capabilities or an image's own user: "
                   "name a user of the agents",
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

int run_rights_spec(const struct caller *caller, const char *role, const Conclave__Services__Spec *spec,
                    struct err *err) {
    if (spec->confined) return images_check(caller, role, err);
    int rc = run_check(caller, role, user_or_root(spec_user_of_image(spec) ? NULL : spec->user), err);
    if (rc == 0 && spec->n_parameters) rc = run_check(caller, role, "root", err); /* one may name a user or a group */
    return rc ? rc : host_check(caller, spec->host ? "x-host" : spec_options_need_host(spec), err);
}

int run_rights_service(const struct caller *caller, const struct state *state, const struct service *service,
                       bool any_version, struct err *err) {
    const char *role = service_role(state, service);
    int rc = 0;
    if (!caller_runs(caller, role, NULL))
        return err_set(err, ERR_FORBIDDEN,
                       "The name %s belongs to a role in which '%s' may not run: choose another name", service->name,
                       caller->name);
    for (const struct version *v = NULL; rc == 0 && (v = service_version_after(service, v));)
        if (any_version || v->number == service->version || v->number == service->previous)
            rc = run_rights_spec(caller, role, v->parsed, err);
    return rc;
}
