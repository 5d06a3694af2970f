/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/services/cold_start.h"

#include "mesos/v1/mesos.pb-c.h"
#include "scheduler/state/services/desired.h"
#include "scheduler/state/services/setup_steps.h"
#include "scheduler/state/shutdown.h"
#include "wire/protobuf.h"

#define STATUS_ARENA    (1u << 20)
#define LOOKED_SLOTS    100 /* of one service */
#define LOOKED_SERVICES 256 /* for one answer, which also ends a cycle */

/* The copy has not ended by itself: its shim was killed, as when all processes of its machine are. */
static bool has_lost_its_shim(const struct state *state, const struct task *last) {
    struct arena arena;
    if (last->state != TASK_FAILED || !task_has_status(last)) return false;
    const struct bytes sent = task_status(state, last);
    arena_init(&arena, STATUS_ARENA);
    const Mesos__V1__TaskStatus *s = protobuf_load(&mesos__v1__task_status__descriptor, sent.data, sent.len, &arena);
    bool ret = s && s->has_reason && s->reason == MESOS__V1__TASK_STATUS__REASON__REASON_EXECUTOR_TERMINATED;
    arena_done(&arena);
    return ret;
}

/* An agent registers anew after a reboot, and may report any end for what ran before. */
static bool went_with_machine(const struct state *state, const struct task *last) {
    const struct agent *agent = state_agent(state, last->agent);
    return last->state == TASK_LOST || last->state == TASK_UNREACHABLE || copy_halts(state, last) ||
           (agent && agent->registered > last->launch.index) || has_lost_its_shim(state, last);
}

enum cold_cause slot_cold_cause(const struct state *state, const struct slot *slot) {
    const struct service *service = state_service(state, slot->service);
    const Conclave__Services__Spec *spec = state_version(state, slot->version)->parsed;
    const struct task *old = state_task(state, slot->old_task);
    if (!spec->stack || spec->n_depends_on == 0) return COLD_NONE;
    if (slot->replace_ms && service->phase != SERVICE_STEADY) return COLD_NONE; /* Its deadline runs. */
    if (old) return copy_halts(state, old) ? COLD_MACHINE : COLD_NONE;
    const struct task *last = slot->task ? state_task(state, slot->task) : slot_end(state, slot, 0);
    if (last && went_with_machine(state, last)) return COLD_MACHINE;
    if (last && last->launch.index < service->released_index) return COLD_STOPPED;
    return service_stopped_after(state, service, last) ? COLD_STOPPED : COLD_NONE;
}

struct search {
    const struct state *state;
    struct cold_witness witness;
    unsigned looked;
};

static bool copy_is_there(const struct search *s, const struct slot *slot, bool old, enum condition condition) {
    const struct task *copy = state_task(s->state, old ? slot->old_task : slot->task);
    if (!copy || copy->state != TASK_RUNNING || copy->latest_state != TASK_RUNNING || copy->kill_wanted) return false;
    return (condition != CONDITION_HEALTHY || slot_copy_ready(s->state, slot, old)) &&
           s->witness.vouches(s->witness.ctx, copy);
}

/* One copy is enough, because the machine of another may stay off. */
static bool is_coming(const struct search *s, const struct service *other, enum condition condition) {
    const struct slot *slot = NULL;
    if (other->slot_count >= other->count && other->open == 0) return false;
    if (setup_steps_completed(s->state, other)) return false;
    for (unsigned n = 0; n < LOOKED_SLOTS && (slot = service_slot_after(other, slot)); n++)
        if (copy_is_there(s, slot, false, condition) || copy_is_there(s, slot, true, condition)) return false;
    return true;
}

static const Conclave__Services__Dependency *awaited_find(struct search *s, const struct version *version) {
    const Conclave__Services__Dependency *found = NULL;
    for (size_t i = 0; i < version->parsed->n_depends_on && s->looked++ < LOOKED_SERVICES; i++) {
        const Conclave__Services__Dependency *dependency = version->parsed->depends_on[i];
        const struct service *other = order_target(s->state, version, dependency);
        enum condition condition = dependency_condition(dependency);
        if (!other || other->stopped) continue;
        const struct version *wanted = state_version(s->state, other->version);
        const Conclave__Services__Dependency *awaited = NULL;
        if (other->job && condition == CONDITION_COMPLETED && other->open && !wanted->succeeded)
            awaited = dependency;
        else if (other->count == 0) /* of a job too */
            awaited = awaited_find(s, wanted);
        else if (is_coming(s, other, condition))
            awaited = dependency;
        if (!found) found = awaited; /* The witness is still asked about the other dependencies. */
    }
    return found;
}

const Conclave__Services__Dependency *cold_start_awaits(const struct state *state, const struct version *version,
                                                        struct cold_witness witness) {
    return awaited_find(&(struct search){.state = state, .witness = witness}, version);
}
