/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/survival/successor.h"

#include "base/lease.h"
#include "scheduler/agents/machine_probes.h"
#include "scheduler/planner/sharing.h"
#include "scheduler/state/services/locks.h"
#include "scheduler/state/services/status_labels.h"
#include "scheduler/state/silence.h"
#include "scheduler/state/volumes/replicas.h"
#include "services/spec/spec_failover.h"
#include "wire/task_labels.h"

static struct outage endless(struct outage o, enum cause cause) {
    o.ms = OUTAGE_ENDLESS;
    o.cause = cause;
    return o;
}

static uint64_t silence_ms(const struct state *state, const struct task *copy) {
    if (copy_fails_over(state, copy) && machine_can_be_probed(state_agent(state, copy->agent)))
        return MACHINE_NOTICE_MS + MACHINE_DOWN_MS;
    uint64_t early_ms = state_knows_silence(state) ? copy_early_ms(state, copy) : UINT64_MAX;
    uint64_t timeout_ms = state_config(state)->agent_timeout_ms;
    return LINK_END_MS + (early_ms < timeout_ms ? early_ms : timeout_ms);
}

/* A lock takes the place of the wait for silence, and a change of sides may run beside it. */
static struct outage lease_await(const struct view *view, const struct lock *lock, struct outage o) {
    uint64_t ms = lease_wait_ms(lock->lease_ms), restored_ms = view_ms_until(view, state_locks_from_ms(view->state));
    if (ms < restored_ms) ms = restored_ms;
    if (o.cause == CAUSE_SWAP && ms <= o.ms) return o;
    o.ms = ms;
    o.cause = CAUSE_LEASE;
    return o;
}

/* `o.volume` is the home. All else that the copy mounts there must fail over to the same machine. A change of sides
 * ends only the copies that mount the volume, so one that is merely tied to it still waits for the silence. */
static struct outage home_leave(const struct state *state, const struct policy *policy, const struct agent *agent,
                                struct outage o) {
    const struct volume *anchor = volume_swap_hindrance(state, o.volume);
    o.place.agent = volume_secondary(state, o.volume);
    for (uint32_t i = 0; !anchor && i < policy->mount_count; i++) {
        const struct volume *v = volume_mounted_on(state, o.service, &policy->mounts[i], agent);
        if (!v) continue;
        anchor = volume_secondary(state, v) == o.place.agent ? volume_swap_hindrance(state, v) : v;
        o.cause = CAUSE_SWAP;
        o.ms = SWAP_MS;
    }
    if (!anchor) return o;
    o.volume = anchor;
    return endless(o, CAUSE_HOME);
}

static bool loses_promised_data(const struct state *state, const struct service *service, const struct task *copy) {
    return service_single(service) && !service->job &&
           spec_has_failover(state_version(state, service->version)->parsed) &&
           flag_reported(state, copy, LABEL_TEMPORARY_VOLUMES);
}

struct outage successor_wait(const struct view *view, const struct slot *slot, const struct task *copy) {
    const struct state *state = view->state;
    const struct version *version = state_version(state, slot->version);
    const struct lock *lock = state_lock_of(state, copy->number);
    const struct home home = placement_home(state, slot);
    struct outage o = {.service = state_service(state, slot->service), .cause = CAUSE_SILENCE, .volume = home.volume};
    if (home.kind == HOME_AT && home.agent && home.agent->number != copy->agent)
        o.place.agent = home.agent;
    else if (home.kind == HOME_AT && home.agent && home.volume)
        o = home_leave(state, &version->policy, home.agent, o);
    else if (home.kind != HOME_ANY)
        o = endless(o, CAUSE_HOME);
    if (o.ms == OUTAGE_ENDLESS) return o;
    if (version->parsed->global) return endless(o, CAUSE_GLOBAL);
    if (!slot_restarts(state, slot, SLOT_LOST)) return endless(o, CAUSE_POLICY);
    if (loses_promised_data(state, o.service, copy)) return endless(o, CAUSE_TEMPORARY);
    if (lock) return lease_await(view, lock, o);
    if (o.cause == CAUSE_SWAP) return o;
    uint64_t delay_ms = stand_in_delay_ms(state, &version->policy);
    if (delay_ms == UINT64_MAX) return endless(o, CAUSE_KEPT);
    o.ms = time_add(silence_ms(state, copy), delay_ms);
    return o;
}

struct home job_home(const struct state *state, const struct service *job) {
    return sharing_home(state, &(struct slot){.service = job->number, .version = job->version, .index = 1});
}

/* A run can wait for free resources, so only a machine that can never take it is an outage. */
struct outage job_wait(const struct state *state, const struct service *job, const struct volume *volume) {
    const struct version *version = state_version(state, job->version);
    struct outage o = home_leave(state, &version->policy, volume_agent(state, volume),
                                 (struct outage){.service = job, .volume = volume});
    if (o.ms == OUTAGE_ENDLESS) return o;
    struct placement why = placement_of_standby(state, volume, o.place.agent, NULL);
    if (why.misfit == MISFIT_NONE || why.misfit == MISFIT_FULL)
        why = placement_without_volumes(state, version, o.place.agent);
    if (why.misfit == MISFIT_NONE || why.misfit == MISFIT_FULL) return o;
    o.place.result = PLACE_NONE;
    o.place.why = (struct placement){why.misfit, why.what ? why.what : ""};
    return endless(o, CAUSE_NO_PLACE);
}
