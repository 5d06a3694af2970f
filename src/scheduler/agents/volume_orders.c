/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/agents/volume_orders.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/hex.h"
#include "net/credential.h"
#include "scheduler/state/points/volume_jobs.h"
#include "scheduler/state/volumes/homes.h"
#include "scheduler/state/volumes/replicas.h"
#include "scheduler/state/volumes/written_files.h"
#include "scheduler/state/services/service_steps.h"
#include "scheduler/state/stock.h"
#include "wire/executor_info.h"
#include "wire/protobuf.h"
#include "wire/resources_operation.h"

#define TOKEN_BYTES 16

#define EXPECT(name) CONCLAVE__LINK__VOLUME_USE__EXPECT__##name
#define ORDER(name)  CONCLAVE__LINK__VOLUME_ORDER__WHAT__##name

_Static_assert(CAPABILITY_KEEPS_FILES == CONCLAVE__LINK__CAPABILITY__KEEPS_FILES, "as in link.proto");
_Static_assert(CAPABILITY_KEEPS_VOLUMES == CONCLAVE__LINK__CAPABILITY__KEEPS_VOLUMES,
               "the state keeps the link's bits");
_Static_assert(AGENT_VOLUMES_MAX == CONCLAVE__LINK__VOLUMES__LIMIT__VOLUMES_MAX, "one frame lists an agent's volumes");

static Conclave__Link__VolumeUse__Expect expect_of(const struct volume *volume) {
    return volume->made == VOLUME_MARKED     ? EXPECT(MARK)
           : volume->made == VOLUME_UNMARKED ? EXPECT(DIRECTORY)
                                             : EXPECT(ANY);
}

static ProtobufCBinaryData mark_of(const struct volume *volume) {
    return (ProtobufCBinaryData){sizeof volume->mark, (uint8_t *)(uintptr_t)volume->mark};
}

/* ---- a launch ---- */

static Conclave__Link__VolumeUse *use_add(const struct volume *volume, struct volume_uses *ret) {
    Conclave__Link__VolumeUse *use = ret->list[ret->count] = &ret->items[ret->count];
    ret->count++;
    conclave__link__volume_use__init(use);
    use->name = volume->name;
    use->mark = mark_of(volume);
    use->generation = volume->generation;
    use->expect = expect_of(volume);
    use->has_replicated = volume->epoch != 0;
    use->replicated = volume->stage == STAGE_FILLING || volume->stage == STAGE_READY;
    return use;
}

static void persistent_uses_add(const struct state *state, const struct task *task, struct volume_uses *ret) {
    const struct agent *agent = state_agent(state, task->agent);
    if (!resources_have_volumes(&agent->used)) return;
    struct resources taken = task_resources(task);
    for (uint32_t i = 0; i < resources_count(&taken) && ret->count < sizeof ret->items / sizeof *ret->items; i++) {
        const struct resources_part part = resources_part(&taken, i);
        const struct volume *volume = part.volume ? agent_volume_of(state, agent, &part) : NULL;
        if (volume) (void)use_add(volume, ret);
    }
    resources_done(&taken);
}

void volume_uses_make(const struct state *state, const struct task *task, struct volume_uses *ret) {
    const struct slot *slot = task->in_slot ? state_slot_of_task(state, task->number) : NULL;
    ret->count = 0;
    if (!slot) persistent_uses_add(state, task, ret);
    if (!slot || task_predates_volumes(state, task) || (task->number != slot->task && task->number != slot->old_task))
        return;
    const struct policy *policy =
        &state_version(state, task->number == slot->task ? slot->version : slot->old_version)->policy;
    const struct service *service = state_service(state, slot->service);
    const struct agent *agent = state_agent(state, task->agent);
    for (uint32_t i = 0; i < policy->mount_count; i++) {
        const struct spec_mount *mount = &policy->mounts[i];
        const struct volume *volume = state_volume_at(state, service_role(state, service), mount->name, agent->uuid);
        if (!volume || volume_is_path(volume)) continue;
        Conclave__Link__VolumeUse *use = use_add(volume, ret);
        if (!mount->writes || service_rollout(state, service)->overlaps) continue;
        (void)snprintf(ret->writer, sizeof ret->writer, "%s.%" PRIu64, service->name, claim_index(service, slot));
        use->writer = ret->writer;
    }
}

bool volume_mounts_add(const struct state *state, const struct task *task, struct arena *arena, struct bytes *info) {
    if (task->in_slot || !resources_have_volumes(&state_agent(state, task->agent)->used)) return true;
    ProtobufCMessage *message =
        protobuf_load(task->is_executor ? &mesos__v1__executor_info__descriptor : &mesos__v1__task_info__descriptor,
                      info->data, info->len, arena);
    Mesos__V1__ExecutorInfo *e = (Mesos__V1__ExecutorInfo *)message;
    Mesos__V1__TaskInfo *t = (Mesos__V1__TaskInfo *)message;
    if (!message) return !arena->error; /* the agent refuses it */
    if (!task->is_executor && executor_is_custom(t->executor)) return true;
    if (task->is_executor
            ? persistent_mounts_add(e->n_resources, e->resources, NULL, &e->container, arena, NULL)
            : persistent_mounts_add(t->n_resources, t->resources, t->executor, &t->container, arena, NULL))
        return false;
    uint8_t *data = arena_alloc(arena, protobuf_c_message_get_packed_size(message));
    if (data) *info = (struct bytes){data, protobuf_c_message_pack(message, data)};
    return data != NULL;
}

/* ---- standing orders ---- */

/* A copy is made only of a volume that no task of the state can still write. */
static bool is_at_rest(const struct state *state, const struct volume *volume) {
    return !volume_replicated(volume) && move_is_due(state, volume->move) && !volume_task_after(state, volume, NULL) &&
           !volume_move_hopeless(state, volume);
}

static bool needs_mark(const struct state *state, const struct volume *v) {
    return volume_relied_on(v) || v->found == FOUND(REPLACED) ||
           (v->found && (v->restore_job || volume_snapshot_job(state, v)));
}

/* Returns 0 if nothing is wanted of the volume's own agent. */
static Conclave__Link__VolumeOrder__What wanted_at_home(const struct state *state, const struct volume *v) {
    switch ((enum volume_phase)v->phase) {
    case VOLUME_KEPT:
        if (v->found == FOUND(ARRIVED)) return volume_awaits_seal(state, v) ? 0 : ORDER(KEEP);
        return v->made == VOLUME_UNMARKED && needs_mark(state, v) ? ORDER(KEEP) : 0;
    case VOLUME_MOVING:
        return is_at_rest(state, v) ? ORDER(SERVE) : 0;
    case VOLUME_LEFT:
    case VOLUME_MOVED:
        return v->found == FOUND(MOVED) ? 0 : ORDER(SEAL);
    case VOLUME_ASIDE:
        return v->found == FOUND(MISSING) ? ORDER(FORGET) : 0;
    case VOLUME_REMOVING:
        return ORDER(REMOVE);
    case VOLUME_STRAY:
        break;
    }
    return 0;
}

static ProtobufCBinaryData token_of(const struct volume *volume, const uint8_t secret[16], struct arena *arena) {
    uint8_t *token = arena_alloc(arena, TOKEN_BYTES);
    char name[48], text[33];
    (void)snprintf(name, sizeof name, "%" PRIu64 ".%" PRIu64, volume->number, volume->move);
    hex16_text(secret, text);
    if (token) credential_hash(name, text, token);
    return (ProtobufCBinaryData){TOKEN_BYTES, token};
}

static void order_add(const struct state *state, const struct volume *volume, Conclave__Link__VolumeOrder__What what,
                      const uint8_t secret[16], struct arena *arena, Conclave__Link__VolumeOrders *ret) {
    Conclave__Link__VolumeOrder *order = arena_alloc(arena, sizeof *order);
    if (!order) return;
    conclave__link__volume_order__init(order);
    ret->orders[ret->n_orders++] = order;
    order->what = what;
    order->role = volume->role;
    order->name = volume->name;
    order->mark = mark_of(volume);
    order->generation = volume->generation;
    order->has_expect = what == ORDER(KEEP) || what == ORDER(SERVE);
    order->expect = expect_of(volume);
    order->has_token = what == ORDER(SERVE) || what == ORDER(FETCH);
    order->has_move = order->has_token || what == ORDER(SEAL);
    order->move = volume->move;
    if (order->has_token) order->token = token_of(volume, secret, arena);
    if (what != ORDER(FETCH)) return;
    const struct agent *source = volume_agent(state, volume);
    order->source = source->http;
    order->source_certificate = *source->certificate ? source->certificate : NULL;
}

bool volume_orders_make(const struct state *state, const struct agent *agent, const uint8_t secret[16],
                        struct arena *arena, Conclave__Link__VolumeOrders *ret) {
    const struct volume_list *own = state_volumes_of(state, agent);
    ret->n_orders = 0;
    ret->orders =
        arena_alloc(arena, ((own ? own->count : 0) + VOLUMES_MOVING_MAX) * sizeof(Conclave__Link__VolumeOrder *));
    if (!ret->orders) return false;
    for (const struct volume *v = NULL; (v = neighbour_after(own, v));) {
        Conclave__Link__VolumeOrder__What what = volume_is_path(v) ? 0 : wanted_at_home(state, v);
        if (what) order_add(state, v, what, secret, arena, ret);
    }
    for (const struct volume *v = NULL; (v = state_moving_after(state, v));)
        if (memcmp(v->target, agent->uuid, sizeof v->target) == 0 && is_at_rest(state, v))
            order_add(state, v, ORDER(FETCH), secret, arena, ret);
    return !arena->error;
}

/* Below that level, the log index becomes the new generation. The source's agent never yields to a lower one. */
bool move_lowers_generation(const struct state *state, const struct volume *volume) {
    if (volume_replicated(volume)) return false;
    if (volume->phase == VOLUME_MOVING) return volume->generation >= volume->move;
    return state_config(state)->level < REPLICA_ADOPT_LEVEL && volume->generation > state_applied_index(state);
}

/* A move waits for a home that is only unreachable, because its copies could run nowhere else either. */
const char *volume_move_hopeless(const struct state *state, const struct volume *volume) {
    const struct agent *home = volume_agent(state, volume), *target = state_agent_by_uuid(state, volume->target);
    if (!target || target->status != AGENT_ACTIVE) return "the other machine became unreachable";
    if (target->ephemeral) return "the other machine became ephemeral";
    if (!home || agent_given_up(home)) return "its machine was given up";
    if (move_lowers_generation(state, volume)) return "after a rollback of the masters, this requires feature level 5";
    return volume_broken(volume) ? "its directory is missing, or was replaced" : NULL;
}
