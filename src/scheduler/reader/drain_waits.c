/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/drain_waits.h"

#include <inttypes.h>

#include "scheduler/reader/misfits.h"
#include "scheduler/reader/volumes/replica_reasons.h"
#include "scheduler/state/services/service_steps.h"

#define STATUS_ARENA (4u << 20)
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
    SAY("waits for a successor that stays up");
    if (message && *message) SAY("; the last one has ended (%.300s)", message);
    arena_done(&arena);
}

static void successor_say(const struct view *view, const struct slot *slot, bool search, struct buf *ret) {
    const struct task *successor = state_task(view->state, slot->task);
    struct misfits misfits;
    if (slot->ready_ms) {
        SAY("waits until its successor %s has stayed up for the time of update_config.monitor", successor->id);
    } else if (slot->failures || slot->result != SLOT_OPEN) {
        failure_say(view, slot, ret);
    } else if (successor) {
        SAY("waits for its successor %s to %s", successor->id,
            successor->state == TASK_RUNNING ? "pass its health check" : "start");
    } else {
        SAY("waits for a machine that takes its successor");
        if (search) misfits_count(view, state_version(view->state, slot->version), true, &misfits);
        if (search && !misfits.fit) SAY(": "), misfits_say(&misfits, ret);
    }
}

static void turn_say(const struct state *state, const struct service *service, struct buf *ret) {
    bool rolling = service->phase == SERVICE_UPDATING || service->phase == SERVICE_ROLLING_BACK;
    if (rolling && !service->counts.moving)
        SAY("waits for the %s of %s to version %" PRIu64, service->phase == SERVICE_UPDATING ? "update" : "rollback",
            service->name, state_version(state, service->version)->ordinal);
    else if (service->replacing)
        SAY("waits for its turn, because another copy of %s is being replaced", service->name);
    else if (service->progress_ms && service_rollout(state, service)->delay_ms)
        SAY("waits for its turn, which comes after update_config.delay");
    else
        SAY("waits for the leader to begin its move");
    SAY("; conclave why %s says more", service->name);
}

static void hand_over_say(const struct state *state, const struct volume *v, struct buf *ret) {
    if (replica_hands_over(state, v) || (v->syncing && !v->secondary_current))
        SAY("leaves when the secondary of %s on %.64s %s", v->name, volume_secondary_machine(state, v),
            v->secondary_current ? "has become the primary" : "has caught up");
    else
        SAY("stays with its volume, whose secondary cannot take over now; see conclave volume show %s", v->name);
}

static void copy_say(const struct view *view, const struct task *task, const struct slot *slot, bool search,
                     struct buf *ret) {
    const struct state *state = view->state;
    const struct service *service = state_service(state, slot->service);
    const struct agent *agent = state_agent(state, task->agent);
    const struct home home = placement_home(state, slot);
    bool old = task->number == slot->old_task;
    if (old ? slot->old_stop_ms : slot->stop_ms)
        SAY("has left discovery, and is stopped after its time of x-drain");
    else if (service->job)
        SAY("is a run of the job %s, and runs until it ends; --within sets a limit", service->name);
    else if (!slot_wanted(service, slot))
        SAY("was scaled away, and serves until the remaining copies of %s are healthy", service->name);
    else if (home.agent == agent && home.volume && volume_is_path(home.volume))
        SAY("stays with the host path %.200s, which no command moves; end its stack with conclave down, copy the "
            "files, "
            "run conclave volume rm %.200s, name the new machine in a constraint, and run conclave up",
            home.volume->name, home.volume->name);
    else if (home.agent == agent && home.volume && volume_replicated(home.volume) && !agent->keep_copies)
        hand_over_say(state, home.volume, ret);
    else if (home.kind > HOME_AT || home.agent == agent)
        SAY("%s", agent->move_volumes ? "leaves when its volume is moved"
                                      : "stays with its volume; --move-volumes takes both along");
    else if (agent->keep_copies)
        SAY("stays, because the agent is only deactivated");
    else if (old)
        successor_say(view, slot, search, ret);
    else if (slot->replace_ms)
        SAY("is a new copy, and moves when it has taken the place of the old one");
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
        SAY("%s", away ? "is to be killed when its agent answers again" : "is being stopped, and has its grace period");
    else if (slot && (task->number == slot->task || task->number == slot->old_task))
        copy_say(view, task, slot, search, ret);
    else if (framework->of_batches)
        SAY("is a task of a batch, and runs until it ends; --within sets a limit");
    else
        SAY("belongs to the framework %.100s, and runs until it ends; --within sets a limit",
            *framework->name ? framework->name : framework->id);
}
