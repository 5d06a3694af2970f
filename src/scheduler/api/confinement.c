/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/confinement.h"

#include <string.h>

#include "services/spec/spec_task.h"
#include "wire/container_request.h"
#include "wire/resources_mesos.h"
#include "wire/task_container.h"
#include "wire/task_labels.h"

#define TASK_ARENA_BYTES (4u << 20)

/* Adds to the reason in *err what the caller can do. */
static int refuse(const struct caller *caller, const char *role, struct err *err) {
    const struct err cause = *err;
    return err_set(err, ERR_FORBIDDEN, "%.120s: leave that out, or ask for more than 'run %.40s in images' for '%.32s'",
                   cause.text, role, caller->name);
}

/* ---- tasks of frameworks; a failure shows in arena->error ---- */

static void label_add(Mesos__V1__TaskInfo *task, struct arena *arena) {
    size_t count = task->labels ? task->labels->n_labels : 0;
    Mesos__V1__Labels *all = ARENA_MESSAGE(arena, Mesos__V1__Labels, MESOS__V1__LABELS__INIT);
    Mesos__V1__Label *label = ARENA_MESSAGE(arena, Mesos__V1__Label, MESOS__V1__LABEL__INIT);
    if (!all || !label || !(all->labels = arena_alloc(arena, (count + 1) * sizeof *all->labels))) return;
    for (; all->n_labels < count; all->n_labels++)
        all->labels[all->n_labels] = task->labels->labels[all->n_labels];
    label->key = (char *)LABEL_CONFINED;
    label->value = (char *)"true";
    all->labels[all->n_labels++] = label;
    task->labels = all;
}

static void bridge_add(Mesos__V1__TaskInfo *task, struct arena *arena) {
    uint16_t ports[CONTAINER_LIST_MAX];
    size_t count = resources_mesos_ports(task->n_resources, task->resources, ports, CONTAINER_LIST_MAX);
    Mesos__V1__NetworkInfo *network = ARENA_MESSAGE(arena, Mesos__V1__NetworkInfo, MESOS__V1__NETWORK_INFO__INIT);
    Mesos__V1__NetworkInfo **list = arena_alloc(arena, sizeof *list);
    if (!network || !list || !(network->port_mappings = arena_alloc(arena, (count + 1) * sizeof(void *)))) return;
    network->name = (char *)NETWORK_BRIDGE;
    for (size_t i = 0; i < count; i++) {
        Mesos__V1__NetworkInfo__PortMapping *mapping =
            ARENA_MESSAGE(arena, Mesos__V1__NetworkInfo__PortMapping, MESOS__V1__NETWORK_INFO__PORT_MAPPING__INIT);
        if (!mapping) return;
        mapping->host_port = mapping->container_port = ports[i];
        network->port_mappings[network->n_port_mappings++] = mapping;
    }
    *list = network;
    task->container->network_infos = list;
    task->container->n_network_infos = 1;
}

static bool names_no_network(const Mesos__V1__ContainerInfo *container) {
    struct container_request request;
    if (!container || container->n_network_infos || (container->docker && container->docker->has_network)) return false;
    return container_request_read(container, &request, NULL) == 0 && !request.network;
}

int confinement_of_task(const struct caller *caller, const char *role, const char *framework_user,
                        Mesos__V1__TaskInfo *task, struct arena *arena, struct err *err) {
    if (!task_is_confined(task) && (run_rights_task(caller, role, framework_user, task, NULL) == 0 ||
                                    !caller_runs_images(caller, role) || caller_runs(caller, role, "root")))
        return run_rights_task(caller, role, framework_user, task, err);
    if (!task_is_confined(task)) label_add(task, arena);
    if (names_no_network(task->container)) bridge_add(task, arena);
    if (arena->error) return err_set(err, ERR_INVALID, "The call needs too much memory");
    if (task_confinement_check(task, err))
        return caller_runs(caller, role, "root") ? err->code : refuse(caller, role, err);
    return run_rights_task(caller, role, framework_user, task, err);
}

/* ---- services ---- */

/* Judges the task that the specification makes, so that no key of a service can be forgotten here. */
static int spec_check(const Conclave__Services__Spec *spec, struct err *err) {
    struct policy policy;
    struct arena arena;
    if (spec->host) return err_set(err, ERR_INVALID, "A confined task cannot have x-host");
    int rc = spec_read(spec, &policy, err);
    if (rc) return rc;
    arena_init(&arena, TASK_ARENA_BYTES);
    const struct task_recipe recipe = {
        .spec = spec, .policy = &policy, .name = "", .task_id = "", .agent_id = "", .taken = &policy.need.amounts};
    rc = task_confinement_check(spec_task(&recipe, &arena), err);
    arena_done(&arena);
    policy_done(&policy);
    return rc;
}

int confinement_of_spec(const struct caller *caller, const char *role, const Conclave__Services__Spec *stored,
                        Conclave__Services__Spec *spec, struct err *err) {
    bool only_images = caller_runs_images(caller, role) && !caller_runs(caller, role, "root");
    if (!spec->has_confined)
        spec->confined =
            (stored && stored->confined) || (only_images && run_rights_spec(caller, role, spec, NULL) != 0);
    spec->has_confined = spec->confined;
    if (!spec->confined || spec_check(spec, err) == 0) return 0;
    if (only_images) return refuse(caller, role, err);
    const struct err cause = *err;
    return err_set(err, ERR_INVALID, "%.150s: leave that out, or set x-confined: false", cause.text);
}
