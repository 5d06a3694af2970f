/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/planner/copy_launch.h"

#include "base/check.h"
#include "scheduler/state/networks.h"
#include "scheduler/state/services/builds.h"
#include "scheduler/state/services/copy_names.h"
#include "scheduler/state/services/desired.h"
#include "scheduler/state/services/setup_steps.h"
#include "scheduler/state/volumes/written_files.h"
#include "scheduler/state/volumes/host_paths.h"
#include "services/spec/spec_task.h"
#include "wire/task_view.h"

static void *memory(struct arena *arena, size_t size) {
    void *ret = arena_alloc(arena, size);
    CHECK(ret);
    return ret;
}

static void *message_new(struct arena *arena, const ProtobufCMessageDescriptor *type) {
    void *ret = memory(arena, type->sizeof_message);
    protobuf_c_message_init(type, ret);
    return ret;
}
#define LOG(name) message_new(arena, &conclave__log__##name##__descriptor)

static void *list_of_one(struct arena *arena, void *item) {
    void **list = memory(arena, sizeof *list);
    *list = item;
    return list;
}

static ProtobufCBinaryData packed(struct arena *arena, const ProtobufCMessage *message) {
    uint8_t *data = memory(arena, protobuf_c_message_get_packed_size(message));
    return (ProtobufCBinaryData){protobuf_c_message_pack(message, data), data};
}

/* Returns the host name of the copy in whose network a copy of this version would run, or NULL. */
static const char *shared_host_name(const struct state *state, const struct version *version, const struct agent *agent,
                                    struct arena *arena) {
    const struct task *host = version->parsed->network_of ? guest_host(state, version, agent, UINT64_MAX) : NULL;
    const struct slot *slot = host ? state_slot_of_task(state, host->number) : NULL;
    char *name = slot ? memory(arena, HOST_NAME_BYTES) : NULL;
    if (name) (void)copy_host_name(state, slot, copy_version(state, host), host, name);
    return name;
}

/* Returns what a launch and its start check have in common. */
static struct task_recipe recipe_of(const struct state *state, const struct version *version, const struct agent *agent,
                                    struct arena *arena) {
    const struct service *service = state_service(state, version->service);
    char *unmade = version->knows_paths ? memory(arena, HOST_PATHS_BYTES) : NULL;
    if (!version_unmade_paths(state, version, agent, unmade)) unmade = NULL;
    return (struct task_recipe){.spec = version->parsed,
                                .policy = &version->policy,
                                .name = service->name,
                                .agent_id = agent->id,
                                .allocation_role = service_role(state, service),
                                .digest = *version->digest ? version->digest : NULL,
                                .image_volumes = version->keeps_image_volumes ? version->image_volumes : NULL,
                                .host_paths = unmade,
                                .docker_process = service_created_at_level_4(service)};
}

static ProtobufCBinaryData preview_of(struct task_recipe recipe, uint64_t ordinal, const struct agent *agent,
                                      struct arena *arena) {
    const struct copy_identity copy = {.service = recipe.name, .version = ordinal, .slot = 1, .host = agent->hostname};
    recipe.task_id = recipe.name;
    recipe.taken = &recipe.policy->need.amounts;
    recipe.copy = &copy;
    Mesos__V1__TaskInfo *task = spec_task(&recipe, arena);
    /* HTTP and TCP checks would be invalid without their ports. */
    if (task->health_check && !task->health_check->command) task->health_check = NULL;
    task->check = NULL;
    return packed(arena, &task->base);
}

ProtobufCBinaryData copy_preview(const struct state *state, const struct version *version, const struct agent *agent,
                                 struct arena *arena) {
    return preview_of(recipe_of(state, version, agent, arena), version->ordinal, agent, arena);
}

ProtobufCBinaryData spec_preview(const Conclave__Services__Spec *spec, const char *name, const char *role,
                                 const char *digest, const struct agent *agent, struct arena *arena) {
    struct policy policy = {0};
    if (spec_read(spec, &policy, NULL)) return (ProtobufCBinaryData){0};
    const struct task_recipe recipe = {.spec = spec,
                                       .policy = &policy,
                                       .name = name,
                                       .agent_id = agent->id,
                                       .allocation_role = role,
                                       .digest = digest,
                                       .image_volumes = "",
                                       .docker_process = true};
    ProtobufCBinaryData task = preview_of(recipe, 1, agent, arena);
    policy_done(&policy);
    return task;
}

static Conclave__Log__TaskLaunch *launch_of(const struct state *state, const struct slot *slot,
                                            const struct agent *agent, const struct resources *taken,
                                            struct arena *arena) {
    const struct service *service = state_service(state, slot->service);
    const struct version *version = state_version(state, slot->version);
    Conclave__Log__TaskLaunch *launch = LOG(task_launch);
    struct task_view_message view;
    launch->task_id = memory(arena, STATE_ID_MAX + 1);
    launch->copy_of = LOG(copy_of);
    launch->copy_of->slot = slot->number;
    launch->copy_of->revision = service->revision;
    launch->copy_of->version = slot->version;
    launch->copy_of->attempt = slot_next_id(state, slot, launch->task_id);
    struct desired_state desired[DESIRED_STATES_MAX];
    bool is_newest =
        version->parsed->app && service_desired_states(state, service, desired) && desired->version == version->number;
    const struct copy_identity copy = {service->name,
                                       version->ordinal,
                                       slot->index,
                                       slot->due,
                                       agent->hostname,
                                       is_newest ? desired->wall_ms : version->created_wall_ms,
                                       shared_host_name(state, version, agent, arena),
                                       .spared = !service->job && state_config(state)->level >= 2};
    struct task_recipe recipe = recipe_of(state, version, agent, arena);
    recipe.task_id = launch->task_id;
    recipe.taken = taken;
    recipe.kept_files = version_kept_files(state, version, arena);
    recipe.setup_step = setup_step_label(state, slot);
    recipe.pull = version_lacks_digest(version);
    recipe.copy = &copy;
    Mesos__V1__TaskInfo *task = spec_task(&recipe, arena);
    launch->name = task->name;
    launch->resources = resources_to_log(taken, &arena->allocator);
    CHECK(launch->resources);
    launch->info = packed(arena, &task->base);
    launch->has_view = task_view_of(task, &view);
    if (launch->has_view) launch->view = packed(arena, &view.task.base);
    return launch;
}

Conclave__Log__Accept *copy_launch(const struct state *state, const struct slot *slot, const struct agent *agent,
                                   const struct resources *taken, struct arena *arena) {
    const struct service *service = state_service(state, slot->service);
    Conclave__Log__Container *container = LOG(container);
    Conclave__Log__Operation *operation = LOG(operation);
    Conclave__Log__Accept *accept = LOG(accept);
    container->n_tasks = operation->n_containers = accept->n_operations = 1;
    container->tasks = list_of_one(arena, launch_of(state, slot, agent, taken, arena));
    operation->type = MESOS__V1__OFFER__OPERATION__TYPE__LAUNCH;
    operation->containers = list_of_one(arena, container);
    accept->operations = list_of_one(arena, operation);
    accept->framework = service->framework;
    accept->has_agent = accept->offers_valid = true;
    accept->agent = agent->number;
    accept->role = (char *)service_role(state, service);
    return accept;
}
