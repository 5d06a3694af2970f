/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/planner/waits/drain_wait.h"

#include <sys/param.h>

#include "scheduler/planner/private.h"
#include "scheduler/state/networks.h"
#include "scheduler/state/points/volume_jobs.h"
#include "scheduler/state/services/service_change.h"
#include "scheduler/state/services/sticky.h"
#include "scheduler/state/shutdown.h"

/* If no other copy serves, the clients have nowhere to go, and a wait would only prolong the outage. */
static bool is_worth_waiting(const struct state *state, const struct slot *slot, const struct task *copy) {
    const struct service *service = state_service(state, slot->service);
    if (!copy || copy_halts(state, copy)) return false;
    if (service->job || service->stopped || !service->counts.serving || slot_is_held(state, slot)) return false;
    const bool is_old = copy->number == slot->old_task;
    return copy_address(state, copy->number) &&
           copy_ready(state, copy->number, is_old ? slot->old_version : slot->version);
}

/* A successor that starts only after this copy has ended keeps half of the time until its deadline. */
static uint64_t wait_end_ms(const struct state *state, const struct slot *slot, uint64_t stop_ms) {
    const uint64_t end_ms = time_add(stop_ms, DRAIN_WAIT_MS);
    if (!slot->replace_ms || slot->ready_ms) return end_ms;
    const uint64_t deadline_ms = service_rollout(state, state_service(state, slot->service))->deadline_ms;
    return MIN(end_ms, time_add(slot->replace_ms, deadline_ms / 2));
}

static bool routes_are_applied(struct planner *p, const struct version *version, uint64_t mark,
                               struct route_check *check) {
    if (check->version != version->number || check->mark != mark) {
        *check = (struct route_check){version->number, mark, p->view.routes_applied(p->view.ctx, version, mark)};
        p->work -= WORK_MACHINE;
    }
    return check->is_applied;
}

static enum drain_verdict copy_judge(struct planner *p, const struct slot *slot, bool is_old,
                                     struct route_check *check) {
    const struct state *state = p->view.state;
    const struct task *copy = state_task(state, is_old ? slot->old_task : slot->task);
    const uint64_t stop_ms = is_old ? slot->old_stop_ms : slot->stop_ms;
    if (!stop_ms || !is_worth_waiting(state, slot, copy)) return DRAIN_FREE;
    const struct version *version = copy_version(state, copy);
    const uint64_t drain_ms = version_drain_ms(state, version);
    if (!drain_ms || p->now.cluster_ms >= wait_end_ms(state, slot, stop_ms)) return DRAIN_FREE;

    struct drain_wait *wait = &slot_note_make(p, slot->service, slot->number)->drains[is_old];
    if (wait->task != copy->number) *wait = (struct drain_wait){copy->number, p->view.route_mark(p->view.ctx), 0};
    if (!wait->settled_ms && routes_are_applied(p, version, wait->mark, check))
        wait->settled_ms = p->now.mono_ms + MIN(drain_ms / 2, DRAIN_SETTLE_MAX_MS);
    if (wait->settled_ms && p->now.mono_ms >= wait->settled_ms) return DRAIN_FREE;
    return slot_time(p->now.cluster_ms) >= stop_ms ? DRAIN_DELAYS : DRAIN_POLLS;
}

enum drain_verdict drain_wait_judge(struct planner *p, const struct slot *slot, struct route_check *check) {
    if (!p->view.routes_applied) return DRAIN_FREE;
    const enum drain_verdict own = copy_judge(p, slot, false, check), old = copy_judge(p, slot, true, check);
    return MAX(own, old);
}
