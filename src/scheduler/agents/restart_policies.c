/* SPDX-License-Identifier: Apache-2.0
 * The leader's side of proto/conclave/restart_link.proto. It gives agents the restart policies of their ready copies,
 * and confirms that it has a quorum before they report an exit. Neither costs an entry of the log. */
#include <stdlib.h>

#include "base/check.h"
#include "conclave/restart_link.pb-c.h"
#include "scheduler/agents/private.h"
#include "scheduler/agents/volume_orders.h"
#include "scheduler/state/services/local_restarts.h"
#include "wire/protobuf.h"

#define BACKLOG_MAX (1u << 20) /* bytes; secrets can be large, and launches need the lane */

static void respond(struct agents *a, struct agent_link *l, enum link_lane lane,
                    Conclave__RestartLink__Response response) {
    Conclave__Link__Fence fence = agents_fence(a->lead);
    response.fence = &fence;
    (void)agents_send(a, l->link, lane, CONCLAVE__RESTART_LINK__FRAME_TYPE__RESPONSE, &response.base);
}

/* ---- policies ---- */

/* Returns the task only if it is a live copy on this agent, because the response carries its secrets. */
static const struct task *copy_find(const struct state *state, uint32_t agent, const Conclave__Link__TaskKey *key) {
    const struct framework *framework = state_framework_by_id(state, key->framework_id);
    const struct task *task = framework ? state_task_by_id(state, framework->number, key->task_id) : NULL;
    if (!task || task->agent != agent || !task->in_slot || task->kill_wanted) return NULL;
    if (task->launch.index != key->launch->index || task->launch.n != key->launch->n ||
        task->launch.k != key->launch->k)
        return NULL;
    const struct slot *slot = state_slot_of_task(state, task->number);
    return slot && (task->number == slot->task || task->number == slot->old_task) ? task : NULL;
}

static bool uses_replicated_volume(const struct state *state, const struct task *copy) {
    struct volume_uses uses;
    volume_uses_make(state, copy, &uses);
    for (size_t i = 0; i < uses.count; i++)
        if (uses.list[i]->replicated) return true;
    return false;
}

/* Below the level, apply would not learn that a copy of the new version has crashed, and the update would succeed. */
static bool policy_is_due(const struct state *state, const struct slot *slot, bool old) {
    if (!slot_copy_ready(state, slot, old)) return false;
    return old || state_config(state)->level >= LOCAL_RESTARTS_LEVEL || !slot_exit_fails_update(state, slot);
}

static Conclave__RestartLink__Policy policy_of(const struct policy *policy, uint32_t failures) {
    Conclave__RestartLink__Policy ret = CONCLAVE__RESTART_LINK__POLICY__INIT;
    ret.after_success = policy->restart.condition == RESTART_ANY;
    ret.delay_ms = policy->restart.delay_ms;
    ret.growth_percent = policy->restart.growth_percent;
    ret.max_delay_ms = policy->restart.max_delay_ms;
    ret.window_ms = policy->restart.window_ms;
    ret.max_attempts = policy->restart.max_attempts;
    ret.failures = failures;
    return ret;
}

static void policy_send(struct agents *a, struct agent_link *l, Conclave__Link__TaskKey *key) {
    const struct state *state = a->lead->state;
    Conclave__RestartLink__Response response = CONCLAVE__RESTART_LINK__RESPONSE__INIT;
    Conclave__RestartLink__Policy policy;
    const struct task *copy = copy_find(state, l->agent, key);
    const struct slot *slot = copy ? state_slot_of_task(state, copy->number) : NULL;
    bool old = slot && copy->number == slot->old_task;
    const struct version *version = slot ? state_version(state, old ? slot->old_version : slot->version) : NULL;
    bool is_allowed = version && version_restarts_locally(version) && !uses_replicated_volume(state, copy);
    response.task = key;
    if (is_allowed && policy_is_due(state, slot, old) && link_backlog(l->link) <= BACKLOG_MAX) {
        policy = policy_of(&version->policy, old ? 0 : slot->failures);
        response.policy = &policy;
        agents_secrets_send(a, l, copy, key->launch);
    } else {
        response.has_ask_again = response.ask_again = is_allowed;
    }
    respond(a, l, LINK_BULK, response);
}

/* ---- the quorum ---- */

struct confirmation {
    struct agent_link *l;
    uint64_t term, asked_ms;
};

/* A follower's read succeeds too, so the term must still be that of the request. */
static void on_confirmed(void *ctx, int status) {
    struct confirmation *c = ctx;
    struct agent_link *l = c->l;
    Conclave__RestartLink__Response response = CONCLAVE__RESTART_LINK__RESPONSE__INIT;
    CHECK_MAGIC(l, AGENT_LINK_MAGIC);
    l->confirming_exit = false;
    response.has_asked_ms = true;
    response.asked_ms = c->asked_ms;
    if (status == 0 && l->link && l->owner->lead->term == c->term && agents_link_of(l->owner, l->agent) == l)
        respond(l->owner, l, LINK_CONTROL, response);
    l->uses--;
    agents_link_drop(l);
    free(c);
}

/* A request that arrives while another one waits is dropped. The agent asks again. */
static void quorum_confirm(struct agents *a, struct agent_link *l, uint64_t asked_ms) {
    struct confirmation *c = l->confirming_exit ? NULL : malloc(sizeof *c);
    if (!c) return;
    *c = (struct confirmation){.l = l, .term = a->lead->term, .asked_ms = asked_ms};
    l->confirming_exit = true;
    l->uses++;
    replica_read(a->lead->replica, on_confirmed, c);
}

void agents_restart_request_take(struct agents *a, struct agent_link *l, const uint8_t *payload, size_t len,
                                 struct arena *arena) {
    ProtobufCMessage *message = NULL;
    if (protobuf_parse(&conclave__restart_link__request__descriptor, payload, len, 0, arena, &message, NULL)) {
        agents_refuse(a, l, "malformed restart policy request", false);
        return;
    }
    const Conclave__RestartLink__Request *request = (const Conclave__RestartLink__Request *)message;
    if (request->task)
        policy_send(a, l, request->task);
    else if (request->has_asked_ms)
        quorum_confirm(a, l, request->asked_ms);
    else
        respond(a, l, LINK_CONTROL, (Conclave__RestartLink__Response)CONCLAVE__RESTART_LINK__RESPONSE__INIT);
}
