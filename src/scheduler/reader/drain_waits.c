/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/drain_waits.h"

#include <inttypes.h>

#include "scheduler/planner/drain_group.h"
#include "scheduler/planner/volumes/volume_space.h"
#include "scheduler/reader/misfits.h"
#include "scheduler/reader/services/pull_reasons.h"
#include "scheduler/reader/volumes/replica_reasons.h"
#include "scheduler/state/services/service_steps.h"

#define STATUS_ARENA (4u << 20)
#define REASONS_MAX  3
#define SAY(...)     (void)buf_printf(ret, __VA_ARGS__)

const struct task *drain_wait_after(const struct view *view, const struct agent *agent, const struct task *task) {
    task = task ? agent_task_after(agent, task) : agent_task_first(agent);
    while (task && (task_state_terminal(task->latest_state) || !caller_sees_task(view->caller, view->state, task)))
        task = agent_task_after(agent, task);
    return task;
}

static void failure_say(const struct view *view, const struct slot *slot, struct buf *ret) {
    const struct task *end = slot_end(view->state, slot, 0);
    struct arena arena;
    arena_init(&arena, STATUS_ARENA);
    const char *message = end ? view_task_message(view, end, &arena) : NULL;
    SAY("is waiting for its replacement to become stable");
    if (message && *message) SAY("; the last replacement exited (%.300s)", message);
    arena_done(&arena);
}

static void successor_say(const struct view *view, const struct slot *slot, bool search, struct buf *ret) {
    const struct task *successor = state_task(view->state, slot->task);
    struct misfits misfits;
    if (slot->ready_ms) {
        SAY("is waiting until its replacement %s has run for the update_config.monitor period", successor->id);
    } else if (slot->failures || slot->result != SLOT_OPEN) {
        failure_say(view, slot, ret);
    } else if (successor) {
        SAY("is waiting for its replacement %s to %s", successor->id,
            successor->state == TASK_RUNNING ? "pass its health check" : "start");
    } else {
        SAY("is waiting for a machine that can run its replacement");
        if (search) misfits_count(view, state_version(view->state, slot->version), true, &misfits);
        if (search && !misfits.fit) SAY(": "), misfits_say(&misfits, ret);
    }
}

static void turn_say(const struct state *state, const struct service *service, struct buf *ret) {
    bool rolling = service->phase == SERVICE_UPDATING || service->phase == SERVICE_ROLLING_BACK;
    if (rolling && !service->counts.moving)
        SAY("is waiting for the %s of %s to version %" PRIu64,
            service->phase == SERVICE_UPDATING ? "update" : "rollback", service->name,
            state_version(state, service->version)->ordinal);
    else if (service->replacing)
        SAY("is waiting while another copy of %s is being replaced", service->name);
    else if (service->progress_ms && service_rollout(state, service)->delay_ms)
        SAY("is waiting for update_config.delay to elapse");
    else
        SAY("is waiting for the leader to start moving it");
    SAY("; run conclave why %s for details", service->name);
}

static void hand_over_say(const struct state *state, const struct volume *v, struct buf *ret) {
    if (replica_hands_over(state, v) || (v->syncing && !v->secondary_current))
        SAY("will move when the secondary of %s on %.64s %s", v->name, volume_secondary_machine(state, v),
            v->secondary_current ? "has become the primary" : "has caught up");
    else
        SAY("cannot move because its volume's secondary is not ready to take over; see conclave volume show %s",
            v->name);
}

static struct drain_verdict destination_judge(const struct view *view, const struct drain_group *group,
                                              const struct volume *volume, const struct agent *agent) {
    const struct soft_agent *soft = soft_agent(view->soft, agent->number);
    const struct drain_candidate candidate = {agent, soft && soft->offerable, soft ? soft->disk_bytes : SPACE_UNKNOWN};
    return drain_group_judge(view->state, group, volume, candidate);
}

static void rejection_say(const struct agent *agent, const struct drain_verdict *v, struct buf *ret) {
    const struct placement why = misfit_refined(v->why, agent);
    if (v->separates)
        SAY("%.64s cannot hold all of the volumes that are mounted with it", agent->hostname);
    else
        SAY("%.64s %s%.100s", agent->hostname, misfit_words(why.misfit, agent), why.what);
}

/* Returns false, and appends nothing, if some machine can take the volume. */
static bool no_destination_say(const struct view *view, const struct volume *volume, struct buf *ret) {
    const struct agent *home = volume_agent(view->state, volume), *examples[REASONS_MAX];
    struct drain_verdict verdicts[REASONS_MAX];
    struct drain_group group;
    unsigned count = 0;
    drain_group_find(view->state, volume, &group);
    for (const struct agent *a = NULL; (a = state_agent_next(view->state, a ? a->number : 0));) {
        if (a == home || agent_given_up(a)) continue;
        const struct drain_verdict verdict = destination_judge(view, &group, volume, a);
        if (verdict.is_allowed) return false;
        if (count == REASONS_MAX) continue;
        examples[count] = a;
        verdicts[count++] = verdict;
    }
    SAY("cannot move yet, because no machine can take volume %.100s", volume->name);
    for (unsigned i = 0; i < count; i++) {
        SAY("%s", i ? ", " : " (");
        rejection_say(examples[i], &verdicts[i], ret);
    }
    SAY("%s; the drain keeps trying", count ? ")" : "");
    return true;
}

static void volume_move_say(const struct view *view, const struct volume *volume, bool search, struct buf *ret) {
    const bool is_waiting = volume && volume_movable(volume) && volume_agent(view->state, volume);
    if (is_waiting && *volume->failure)
        SAY("cannot move, because the move of volume %.100s has failed (%.300s); run the drain again to retry",
            volume->name, volume->failure);
    else if (is_waiting && !search)
        SAY("is waiting for a machine that can take its volume");
    else if (!is_waiting || !no_destination_say(view, volume, ret))
        SAY("will move together with its volume");
}

static void copy_say(const struct view *view, const struct task *task, const struct slot *slot, bool search,
                     struct buf *ret) {
    const struct state *state = view->state;
    const struct service *service = state_service(state, slot->service);
    const struct agent *agent = state_agent(state, task->agent);
    const struct home home = placement_home(state, slot);
    bool old = task->number == slot->old_task;
    if (old ? slot->old_stop_ms : slot->stop_ms)
        SAY("was removed from service discovery and will stop after its x-drain period, once no machine routes to it");
    else if (service->job)
        SAY("belongs to job %s and will run to completion; use --within to set a deadline", service->name);
    else if (!slot_wanted(service, slot))
        SAY("is being removed by a scale-down, but keeps serving until the remaining copies of %s are healthy",
            service->name);
    else if ((old || home.agent == agent) && prepull_blocks(view, service))
        SAY("keeps running until the image for its replacement is pulled; run conclave why %s for details",
            service->name);
    else if (home.agent == agent && home.volume && volume_is_path(home.volume))
        SAY("uses host path %.200s, which must be moved manually: stop the stack with conclave down -p STACK, copy the "
            "files, run conclave volume rm %.200s, add a constraint for the new machine, and run conclave up",
            home.volume->name, home.volume->name);
    else if (home.agent == agent && home.volume && volume_replicated(home.volume) && !agent->keep_copies)
        hand_over_say(state, home.volume, ret);
    else if ((home.kind > HOME_AT || home.agent == agent) && agent->move_volumes)
        volume_move_say(view, home.agent == agent ? home.volume : NULL, search, ret);
    else if (home.kind > HOME_AT || home.agent == agent)
        SAY("is pinned to its volume; use --move-volumes to move both");
    else if (agent->keep_copies)
        SAY("keeps running because the agent is deactivated, not draining");
    else if (old)
        successor_say(view, slot, search, ret);
    else if (slot->replace_ms)
        SAY("is still replacing an old copy and will move when the replacement is complete");
    else
        turn_say(state, service, ret);
}

void drain_wait_say(const struct view *view, const struct task *task, bool search, struct buf *ret) {
    const struct state *state = view->state;
    const struct slot *slot = task->in_slot ? state_slot_of_task(state, task->number) : NULL;
    const struct framework *framework = state_framework(state, task->framework);
    bool away = state_agent(state, task->agent)->status != AGENT_ACTIVE || view_agent_silent(view, task->agent);
    SAY("%.200s ", task->id);
    if (task_kill_wanted(state, task))
        SAY("%s",
            away ? "will be killed when its agent responds again" : "is stopping and is still within its grace period");
    else if (slot && (task->number == slot->task || task->number == slot->old_task))
        copy_say(view, task, slot, search, ret);
    else if (framework->of_batches)
        SAY("belongs to a batch and will run to completion; use --within to set a deadline");
    else
        SAY("belongs to framework %.100s and will run to completion; use --within to set a deadline",
            *framework->name ? framework->name : framework->id);
}
