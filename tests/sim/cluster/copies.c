/* SPDX-License-Identifier: Apache-2.0
 * What must hold of services and jobs. The rules are written here anew, from what their owner has asked for.
 *
 * A red seed names the rule that it broke:
 *
 *   too-many      A slot has one process that the log has not given up. One slot has two while its copy is
 *                 replaced. So has each slot of web whose host shuts down, or that a drain moves beside an update.
 *   sick-listed   Discovery names no copy that has never been healthy.
 *   gap           An update that starts new copies first never leaves fewer in discovery. Scaling down does.
 *   undrained     A healthy copy is killed only when it has been out of discovery for its drain time.
 *   no-delay      A copy that has failed, or has used up its health checks, waits before it is launched again.
 *   bad-kept      A bad update goes back.
 *   unsettled     After healing each service has exactly its copies (owner.c).
 *   lost-early    An unreachable copy is lost only for a replacement.
 *   not-awaited   A machine that has just returned from the same outage takes no replacement.
 *   run-twice     A due time starts once at most.
 *   run-early     A run does not start before its time.
 *   run-overlaps  A run starts alone.
 *   run-missing   A due time has a run, or the next run names it as missed. */
#include "copies.h"

#include <inttypes.h>
#include <string.h>

#include "base/check.h"
#include "scheduler/state/services/slot_phase.h"

const char *const owned_names[OWNED_ALL] = {"web", "db", "job", "migrate", "app"};

#define EACH_COPY(name, all) for (struct copy *name = (all)->items; name < (all)->items + (all)->count; name++)

struct copy *copy_find(struct world *w, const char *task_id) {
    for (unsigned i = w->copies == NULL ? 0 : w->copies->count; i-- > 0;)
        if (strcmp(w->copies->items[i].id, task_id) == 0) return &w->copies->items[i];
    return NULL;
}

/* ---- on the hosts ---- */

static bool counts(const struct copy *copy, enum owned of) {
    return copy->of == of && copy->runs && !copy->over && !(of == OWNED_WEB && (copy->halts || copy->moves));
}

/* Returns how many processes share their slot with an earlier one. Those that the log has given up do not count. Nor do
 * copies of web that go down with their host, because those are all replaced at once, or those that a drain moves,
 * because it has turns of its own. */
static unsigned surplus(struct copies *all, enum owned of) {
    unsigned pairs = 0;
    EACH_COPY(copy, all) {
        for (const struct copy *before = all->items; counts(copy, of) && before < copy; before++)
            pairs += counts(before, of) && (before->slot == copy->slot || copy_is_run(copy));
    }
    return pairs;
}

static void judge_run(struct cluster *c, const struct copy *run) {
    if (run->due * 1000 > WALL_BEGIN_MS + cluster_ms(c))
        cluster_red(c, "run-early", "%s starts before its time", run->id);
    EACH_COPY(other, c->world->copies) {
        if (other != run && other->due == run->due && other->on != NULL)
            cluster_red(c, "run-twice", "%s starts, and %s has the same due time", run->id, other->id);
    }
}

uint64_t copy_start(struct machine *m, struct copy *copy) {
    struct cluster *c = m->h->c;
    cluster_say(c, m->h, "copy %s runs: %s", copy->id, copy->command);
    if (copy->on != NULL) cluster_red(c, "started-twice", "copy %s starts again, on %s", copy->id, m->h->name);
    copy->on = m;
    copy->runs = true;
    if (surplus(c->world->copies, copy->of) > (copy->of == OWNED_WEB ? 1 : 0))
        cluster_red(c, copy_is_run(copy) ? "run-overlaps" : "too-many", "%s is one process too many", copy->id);
    if (copy->of == OWNED_JOB) {
        judge_run(c, copy);
        return rng_between(&c->rng, 1, 3000);
    }
    if (copy->of == OWNED_MIGRATE) return rng_between(&c->rng, 1, 3000);
    if (strcmp(copy->command, "exit") == 0) return rng_between(&c->rng, 1, 600);
    return c->world->calm || rng_below(&c->rng, 6) > 0 ? 0 : rng_between(&c->rng, 1, 5000);
}

/* ---- in the log ---- */

static void launch_note(struct cluster *c, const struct state *state, enum owned of, const struct slot *slot) {
    struct copies *all = c->world->copies;
    if (all->count > 0 ? slot->task <= all->items[all->count - 1].task : slot->task == 0) return;
    maintenance_judge_launch(c, state, slot);
    struct copy copy = {.of = of,
                        .task = slot->task,
                        .slot = slot->number,
                        .version = slot->version,
                        .revision = state_service(state, slot->service)->revision,
                        .due = of == OWNED_JOB ? slot->due : 0};
    snprintf(copy.id, sizeof copy.id, "%s", state_task(state, slot->task)->id);
    snprintf(copy.command, sizeof copy.command, "%s", state_version(state, slot->version)->parsed->command);
    EACH_COPY(before, all) {
        if (before->slot == copy.slot && before->revision == copy.revision && before->failed_ms > 0 &&
            before->version == copy.version && state_cluster_ms(state) < before->failed_ms + COPIES_DELAY_MS)
            cluster_red(c, "no-delay", "%s is launched right after %s has failed", copy.id, before->id);
    }
    networks_see_launch(c, state, &copy);
    CHECK(all->count < COPIES_MAX);
    all->items[all->count++] = copy;
    if (slot->replace_ms > 0) owner_sees_step(c, "launch");
}

static void judge_due(struct cluster *c, const struct service *job) {
    struct copies *all = c->world->copies;
    const struct slot *run = service_slot_last(job);
    if (job->stopped) all->next_due = 0;
    if (run == NULL || run->number <= all->last_run) return;
    if (all->next_due > 0 && run->due - run->missed * COPIES_PERIOD_S != all->next_due)
        cluster_red(c, "run-missing", "the due time %" PRIu64 " has no run, and %s does not name it", all->next_due,
                    run->label);
    all->last_run = run->number;
    all->next_due = run->due + COPIES_PERIOD_S;
}

/* A copy of a service at rest is lost only for a replacement, and a machine that has just returned gives none.
 * A stopped service changes its version without an update, so a steady one can still have an outdated copy. */
static void judge_loss(struct cluster *c, const struct state *state, struct copy *copy, const struct task *task,
                       const struct slot *slot) {
    const struct service *service = state_service(state, slot->service);
    const struct agent *own = state_agent(state, task->agent);
    const struct task *next = state_task(state, slot->task);
    bool lost = copy->awaited && task->state == TASK_LOST && !task->completed && !own->evicted && !own->down;
    uint64_t back_ms = next == NULL ? 0 : state_agent(state, next->agent)->back_cluster_ms;
    if (lost && next == NULL) cluster_red(c, "lost-early", "%s is given up, and nothing replaces it", copy->id);
    if (lost && back_ms > own->away_cluster_ms &&
        state_cluster_ms(state) < back_ms + state_config(state)->agent_timeout_ms)
        cluster_red(c, "not-awaited", "%s is replaced on a machine that has only just returned", copy->id);
    copy->awaited = !service->job && service->phase == SERVICE_STEADY && slot_wanted(service, slot) &&
                    slot->version == service->version && !phase_replaces(slot_phase(slot)) &&
                    slot_phase(slot) != SLOT_LEAVING && !task->kill_wanted;
}

static void judge_copy(struct cluster *c, const struct state *state, struct copy *copy, bool by_planner) {
    const struct task *task = state_task(state, copy->task);
    const struct slot *slot = state_slot(state, copy->slot);
    uint64_t now_ms = state_cluster_ms(state);
    bool listed = task != NULL && slot != NULL && slot_endpoint(state, slot) == task;
    if (copy->listed && !listed) copy->unlisted_ms = now_ms;
    copy->listed = listed;
    copy->over = task == NULL || task_state_terminal(task->state);
    if (listed && (copy->on == NULL || strcmp(copy->command, "sick") == 0))
        cluster_red(c, "sick-listed", "clients are sent to %s, which has never been healthy", copy->id);
    if (task == NULL || slot == NULL) return;
    judge_loss(c, state, copy, task, slot);
    if (task->state == TASK_FAILED && !copy->killed && !copy->leaves)
        copy->failed_ms = copy->spent_ms > 0 ? copy->spent_ms : now_ms;
    if (slot->task == copy->task && !copy->over) copy->spent_ms = slot->spent_ms;
    copy->leaves = slot->task != copy->task || slot_copy_phase(slot) == SLOT_LEAVING;
    copy->moves = slot->move_for != 0 && slot->old_task == copy->task;
    copy->halts = task->latest_state == TASK_KILLING; /* its agent drains it then, whatever the leader orders */
    if (task->kill_wanted && !copy->killed && by_planner && task->healthy && !copy->halts &&
        !state_service(state, slot->service)->stopped && copy->unlisted_ms > 0 &&
        now_ms < copy->unlisted_ms + COPIES_DRAIN_MS)
        cluster_red(c, "undrained", "%s is killed %" PRIu64 " ms after it left discovery", copy->id,
                    now_ms - copy->unlisted_ms);
    copy->killed = task->kill_wanted;
}

static bool has_step(const Conclave__Log__ServiceStep *steps, const char *what) {
    for (size_t i = 0; steps != NULL && i < steps->n_steps; i++)
        if (strcmp(steps->steps[i]->what, what) == 0) return true;
    return false;
}

static void judge_service(struct cluster *c, const struct state *state, enum owned of,
                          const Conclave__Log__ServiceStep *steps) {
    struct copies *all = c->world->copies;
    const struct service *service = state_service_by_name(state, owned_names[of]);
    unsigned listed = 0;
    if (service == NULL) return;
    for (const struct slot *slot = NULL; (slot = service_slot_after(service, slot)) != NULL;)
        launch_note(c, state, of, slot);
    EACH_COPY(copy, all) {
        if (copy->of != of || copy->over) continue;
        judge_copy(c, state, copy, steps != NULL);
        listed += copy->listed;
    }
    if (of == OWNED_WEB && steps != NULL && listed < all->listed[of] && !has_step(steps, "make_room") &&
        !has_step(steps, "retire"))
        cluster_red(c, "gap", "the step %s takes a copy out of discovery, and none takes its place",
                    steps->steps[0]->what);
    const char *command = state_version(state, service->version)->parsed->command;
    if (all->phase[of] == SERVICE_UPDATING && service->phase == SERVICE_STEADY && steps != NULL &&
        (strcmp(command, "sick") == 0 || strcmp(command, "huge") == 0))
        cluster_red(c, "bad-kept", "the update of %s to '%s' counts as done", service->name, command);
    all->listed[of] = listed;
    all->phase[of] = service->phase;
    if (of == OWNED_JOB) judge_due(c, service);
}

void copies_judge(struct host *h, struct position at, const uint8_t *command, size_t len) {
    struct copies *all = h->c->world->copies;
    const struct command *decoded = NULL;
    if (all == NULL || at.index < all->judged.index || (at.index == all->judged.index && at.n <= all->judged.n)) return;
    all->judged = at;
    command_batch_clear(all->batch);
    CHECK(command_batch_add(all->batch, command, len, &decoded, NULL) == 0);
    const Conclave__Log__ServiceStep *steps = decoded->message->service_step;
    for (size_t i = 0; steps != NULL && i < steps->n_steps; i++) {
        cluster_say(h->c, h, "%s: %s in slot %" PRIu64, steps->name, steps->steps[i]->what, steps->steps[i]->slot);
        owner_sees_step(h->c, steps->steps[i]->what);
    }
    for (enum owned of = 0; of < OWNED_ALL; of++)
        judge_service(h->c, h->state, of, steps);
    order_commands_judge(h->c, h->state);
}
