/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/planner/planner.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "scheduler/planner/copy_launch.h"
#include "scheduler/planner/job_clock.h"
#include "scheduler/planner/machines.h"
#include "scheduler/planner/placement.h"
#include "scheduler/state/bounds.h"
#include "scheduler/state/service_steps.h"
#include "scheduler/state/shutdown.h"

/* Work is counted, not timed, so that it is the same in the simulator. A look at one slot counts 1. */
#define PIECE_WORK   6000
#define WORK_SERVICE 3
#define WORK_AGENT   10
#define WORK_DUE     10
#define WORK_COMMAND 60

#define VISIT_SLOTS    2000
#define VISIT_LAUNCHES 64
#define PROBED_MAX     8   /* machines that one call of all_machines_away looks at */
#define RETRY_MS       500 /* after a refused command */
#define ROOM_KEPT_MS   1500
#define ZONE_LOOK_MS   60000 /* due times are recomputed at this interval, because tzdata may have changed */

/* The search for machines for one version. In a large cluster it takes several visits. */
struct search {
    uint32_t agent;  /* it goes on behind this one */
    uint64_t looked; /* machines in a row that did not fit */
};

/* What the planner remembers of a service. Its times are monotonic. */
struct memory {
    uint64_t revision;  /* that the times below are about */
    uint32_t under_way; /* commands */
    uint64_t next_slot; /* where the next visit goes on; 0: at the first */
    uint64_t retry_ms, zone_ms;
    uint64_t waiting_ms; /* since when a copy has found no machine; 0: none waits */
    struct search searches[SERVICE_VERSIONS];
    uint64_t unplaced;      /* a version that fitted nowhere in this walk over the slots */
    struct slab_table kept; /* see machines.h */
    uint64_t kept_ms;       /* the latest time in `kept` */
    bool needed_machine;    /* in this walk over the slots */
};

struct planner {
    struct slab_table memories;  /* by service */
    struct slab_table launching; /* by agent: the number of launches under way */
    struct slab_table silent;    /* by agent: when it was last seen without a link while it had a new copy */
    uint64_t service;            /* the pass goes on behind this one */
    uint32_t agent;              /* where the last search for machines ended */
    uint32_t probed;             /* all_machines_away goes on behind this agent */
    uint32_t under_way;
    unsigned work; /* of this piece */
    struct machines machines;
};

struct visit {
    struct planner *planner;
    const struct planner_view *view;
    const struct service *service;
    struct memory *memory;
    unsigned step_count, launch_count;
    unsigned home_count; /* slots whose home was judged */
    bool claiming;       /* a slot gets its claims, so no other may choose a volume before that is applied */
    uint64_t searched;   /* the version for which has_nowhere_to_go has collected machines */
    Conclave__Log__Step steps[SERVICE_STEP_SLOTS];
    const struct slot *launches[VISIT_LAUNCHES]; /* all of one version */
};

struct planner *planner_new(void) {
    struct planner *planner = calloc(1, sizeof *planner);
    CHECK(planner);
    slab_init(&planner->memories, sizeof(struct memory));
    slab_init(&planner->launching, sizeof(uint32_t));
    slab_init(&planner->silent, sizeof(uint64_t));
    return planner;
}

void planner_free(struct planner *planner) {
    if (!planner) return;
    struct memory *memory;
    for (uint64_t number = 0; (memory = slab_next(&planner->memories, number, &number)); number++)
        slab_done(&memory->kept);
    slab_done(&planner->memories);
    slab_done(&planner->launching);
    slab_done(&planner->silent);
    free(planner);
}

static void *get_or_put(struct slab_table *table, uint64_t number) {
    void *found = slab_get(table, number);
    return found ? found : slab_put(table, number);
}

/* ---- commands ---- */

/* `offer` reserves the resources of a launch; NULL for other commands. */
static bool propose(struct visit *v, const struct command *command, const struct offer *offer) {
    const struct planner_ticket ticket = {v->service->number, offer ? offer->number : 0, offer ? offer->agent : 0};
    v->planner->work += WORK_COMMAND;
    if (v->view->propose(v->view->ctx, command, ticket)) {
        v->memory->retry_ms = v->view->mono_ms + RETRY_MS;
        return false;
    }
    v->memory->under_way++;
    v->planner->under_way++;
    if (offer) ++*(uint32_t *)get_or_put(&v->planner->launching, offer->agent);
    return true;
}

void planner_settle(struct planner *planner, struct offer_book *book, struct planner_ticket ticket,
                    const struct outcome *outcome, uint64_t mono_ms) {
    struct memory *memory = slab_get(&planner->memories, ticket.service);
    bool taken = outcome && outcome->code == OUTCOME_OK && (!ticket.agent || outcome->tasks[0].launched);
    CHECK(memory && memory->under_way > 0);
    memory->under_way--;
    planner->under_way--;
    if (!taken) memory->retry_ms = mono_ms + RETRY_MS;
    if (!ticket.agent) return;
    struct offer *offer = book_offer(book, ticket.offer);
    if (offer) book_end(book, offer);
    if (--*(uint32_t *)slab_get(&planner->launching, ticket.agent) == 0) slab_drop(&planner->launching, ticket.agent);
}

/* Other slots must not take the place of an old copy that ends before its successor is launched. */
static void room_keep(struct visit *v, const struct slot *slot) {
    if (!slot->old_task || slot->task) return;
    uint64_t *until_ms = get_or_put(&v->memory->kept, state_task(v->view->state, slot->old_task)->agent);
    *until_ms = v->memory->kept_ms = v->view->mono_ms + ROOM_KEPT_MS;
}

static void step_add(struct visit *v, enum step what, const struct slot *slot) {
    CHECK(v->step_count < SERVICE_STEP_SLOTS);
    Conclave__Log__Step *step = &v->steps[v->step_count++];
    conclave__log__step__init(step);
    step->what = (char *)step_name(what);
    step->has_slot = slot != NULL;
    step->slot = slot ? slot->number : 0;
    if (slot && (what == STEP_make_room || what == STEP_withdraw)) room_keep(v, slot);
}

static bool steps_propose(struct visit *v) {
    Conclave__Log__Step *steps[SERVICE_STEP_SLOTS];
    size_t count = v->step_count;
    for (size_t i = 0; i < count; i++)
        steps[i] = &v->steps[i];
    v->step_count = 0;
    return count > 0 && propose(v,
                                COMMAND(service_step, .name = v->service->name, .revision = v->service->revision,
                                        .n_steps = count, .steps = steps),
                                NULL);
}

/* The resources stay reserved until the command is applied, as those of any ACCEPT (invariant no_overcommit). */
static bool launch_propose(struct visit *v, const struct slot *slot, const struct agent *agent,
                           const struct resources *taken) {
    const struct state *state = v->view->state;
    struct offer *offer = book_reserve(v->view->book, v->service->framework, agent->number, taken, v->view->mono_ms);
    struct accept_walk walk = {0};
    struct arena arena;
    if (!offer) return false;
    arena_init(&arena, COPY_LAUNCH_ARENA_BYTES);
    Conclave__Log__Accept *accept = copy_launch(state, slot, agent, taken, &arena);
    uint64_t bytes = growth_of_launch(accept_next(accept, &walk));
    bool proposed = !growth_refusal(state, state_framework(state, v->service->framework), bytes) &&
                    propose(v, COMMAND_OF(accept, accept), offer);
    arena_done(&arena);
    if (!proposed) book_end(v->view->book, offer);
    return proposed;
}

/* ---- machines for copies ---- */

static uint64_t waited_ms(const struct visit *v) {
    return v->memory->waiting_ms ? v->view->mono_ms - v->memory->waiting_ms : 0;
}

/* Says whether a copy may take resources that are on offer. If its role's services hold more than an equal share, it
 * waits offer_timeout_ms before offers are rescinded. */
static enum offered offered_rule(const struct visit *v, const struct state_counts *counts) {
    const struct framework *inner = state_framework(v->view->state, v->service->framework);
    const struct resources_share equal = {1, (int64_t)counts->frameworks_connected + 1};
    uint64_t timeout_ms = state_config(v->view->state)->offer_timeout_ms;
    if (resources_share_compare(resources_share(&inner->used, &v->view->book->total), equal) <= 0)
        return waited_ms(v) >= PLANNER_PATIENCE_MS ? OFFERED_RESCIND : OFFERED_WAIT;
    return timeout_ms && waited_ms(v) >= timeout_ms ? OFFERED_RESCIND : OFFERED_PASS_OVER;
}

static bool fits_in_old_place(const struct visit *v, const struct slot *slot) {
    const struct state *state = v->view->state;
    const struct task *old = slot->old_stop_ms ? NULL : state_task(state, slot->old_task);
    if (!old) return false;
    bool ready = v->view->places(v->view->ctx, old->agent) > 0;
    return placement_judge(state, state_version(state, slot->version), state_agent(state, old->agent), ready, old)
               .misfit == MISFIT_NONE;
}

/* Collects the next machines that fit the version. The wanted version shares its search with no other. */
static struct search *search_advance(struct visit *v, uint64_t number) {
    struct planner *planner = v->planner;
    const struct version *version = state_version(v->view->state, number);
    struct search *search =
        &v->memory->searches[number == v->service->version ? 0 : 1 + version->ordinal % (SERVICE_VERSIONS - 1)];
    if (search->looked == 0) search->agent = planner->agent;
    planner->machines.kept = &v->memory->kept;
    machines_collect(&planner->machines, v->view, version, &planner->launching, &search->agent);
    planner->agent = search->agent;
    planner->work += WORK_AGENT * planner->machines.looked;
    search->looked = machines_left(&planner->machines) ? 0 : search->looked + planner->machines.looked;
    return search;
}

/* No machine of the whole cluster takes the copies of this visit. */
static void search_failed(struct visit *v) {
    v->memory->unplaced = v->launches[0]->version;
    for (unsigned i = 0; i < v->launch_count && waited_ms(v) >= PLANNER_PATIENCE_MS; i++)
        if (fits_in_old_place(v, v->launches[i])) step_add(v, STEP_make_room, v->launches[i]);
}

/* Returns how many launches it has proposed. */
static unsigned launches_place(struct visit *v, enum offered offered) {
    unsigned placed = 0;
    for (unsigned i = 0; i < v->launch_count; i++) {
        struct resources taken;
        const struct agent *agent = machines_choose(&v->planner->machines, v->launches[i], offered, &taken);
        if (!agent) continue; /* a machine that is barred to this slot may take the next one */
        bool proposed = launch_propose(v, v->launches[i], agent, &taken);
        resources_done(&taken);
        if (!proposed) break;
        placed++;
    }
    return placed;
}

static void launches_plan(struct visit *v) {
    struct planner *planner = v->planner;
    struct memory *memory = v->memory;
    struct state_counts counts;
    state_counts(v->view->state, &counts);
    const struct search *search = search_advance(v, v->launches[0]->version);
    bool all = launches_place(v, offered_rule(v, &counts)) == v->launch_count;
    if (planner->machines.rescinded || (!all && !memory->waiting_ms)) memory->waiting_ms = v->view->mono_ms;
    if (search->looked >= counts.agents_active + counts.agents_unreachable + counts.agents_gone) search_failed(v);
}

/* ---- copies that have a home ---- */

static bool home_takes(struct visit *v, const struct slot *slot, const struct home *home) {
    if (home->kind != HOME_AT) return false;
    bool ready = home->agent && v->view->places(v->view->ctx, home->agent->number) > 0;
    v->planner->work += WORK_AGENT;
    return placement_at_home(v->view->state, slot, home, ready).misfit == MISFIT_NONE;
}

static void home_launch(struct visit *v, const struct slot *slot, const struct home *home) {
    const struct state *state = v->view->state;
    struct machines *machines = &v->planner->machines;
    struct state_counts counts;
    struct resources taken;
    v->home_count++;
    if (!home_takes(v, slot, home) || slot_earlier_writer(state, slot, home->agent)) return;
    state_counts(state, &counts);
    v->searched = 0;
    machines->kept = &v->memory->kept;
    machines_take_one(machines, v->view, slot, &v->planner->launching, home->agent);
    bool fits = machines_left(machines);
    const struct agent *agent = machines_choose(machines, slot, offered_rule(v, &counts), &taken);
    if (machines->rescinded || (!agent && !v->memory->waiting_ms)) v->memory->waiting_ms = v->view->mono_ms;
    if (!fits && waited_ms(v) >= PLANNER_PATIENCE_MS && fits_in_old_place(v, slot)) step_add(v, STEP_make_room, slot);
    if (!agent) return;
    if (launch_propose(v, slot, agent, &taken) && !home->claimed) v->claiming = true;
    resources_done(&taken);
}

/* Deals with a launch that the slot's volumes decide. False: any machine may take the copy now.
 * Below feature level 2, a launch is due while the old copy still writes, and only the planner holds it back. */
static bool home_plan(struct visit *v, const struct slot *slot) {
    const struct state *state = v->view->state;
    if (state_version(state, slot->version)->policy.mount_count == 0) return false;
    const struct home home = placement_home(state, slot);
    if (slot->old_task && slot_writes_alone(state, slot)) {
        if (!slot->old_stop_ms && (home.kind == HOME_ANY || home_takes(v, slot, &home)))
            step_add(v, STEP_make_room, slot);
        return true;
    }
    if (!home.claimed && (v->view->volumes_unknown || v->claiming)) return true;
    if (home.kind == HOME_AT) home_launch(v, slot, &home);
    return home.kind != HOME_ANY;
}

/* Whether a step would end a copy whose successor could not start, or take a copy away from its volume. */
static bool home_holds(struct visit *v, const struct slot *slot, enum step step) {
    const struct state *state = v->view->state;
    if (step != STEP_withdraw && step != STEP_begin && step != STEP_give_up) return false;
    const struct home home = placement_home(state, slot);
    if (home.kind == HOME_ANY) return false;
    if (step == STEP_withdraw)
        return !slot->task && !task_volume_moves(state, state_task(state, slot->old_task), slot->old_version) &&
               !home_takes(v, slot, &home);
    if (state_keeps_volumes(state)) return false; /* slot_step has seen to the other two */
    return step == STEP_give_up || slot->version == v->service->version || v->service->phase == SERVICE_PAUSED;
}

/* ---- one service ---- */

static void job_plan(struct visit *v) {
    const struct service *job = v->service;
    const struct planner_view *view = v->view;
    const Conclave__Services__Schedule *schedule = state_version(view->state, job->version)->parsed->schedule;
    const struct zone *zone = NULL;
    struct cron cron;
    struct job_due due;
    if (!schedule->cron || job->stopped || !view->clock_agreed) return;
    if (job->next_due > view->wall_s && view->mono_ms < v->memory->zone_ms) return;
    v->planner->work += WORK_COMMAND;
    v->memory->zone_ms = view->mono_ms + ZONE_LOOK_MS;
    if (cron_read(schedule->cron, &cron, NULL) || !view->zone(view->ctx, schedule->zone, &zone)) {
        v->memory->retry_ms = view->mono_ms + RETRY_MS;
        return;
    }
    if (!job_clock(job, &cron, zone, view->wall_s, &due)) return;
    v->planner->work += WORK_DUE * (unsigned)due.command.missed;
    if (!due.command.label || !slot_growth_refusal(view->state))
        (void)propose(v, COMMAND_OF(job_run, &due.command), NULL);
}

/* Notes a slot that needs a machine. False: it has to wait for the next visit. */
static bool launch_note(struct visit *v, const struct slot *slot) {
    bool waits = slot->version == v->memory->unplaced;
    v->memory->needed_machine = true;
    if (v->view->agents_return) return true;
    if (v->home_count == VISIT_LAUNCHES) return false;
    if (home_plan(v, slot) || (waits && !slot->replace_ms)) return true;
    if (v->launch_count == VISIT_LAUNCHES || (v->launch_count && v->launches[0]->version != slot->version))
        return false;
    v->launches[v->launch_count++] = slot;
    return true;
}

/* Notes that the machine of a new copy is silent. An agent that is on its way to a new leader does not count. */
static void silence_note(struct visit *v, const struct slot *slot) {
    const struct task *task = slot->replace_ms && !slot->ready_ms ? state_task(v->view->state, slot->task) : NULL;
    if (task && !v->view->agents_return && !v->view->linked(v->view->ctx, task->agent))
        *(uint64_t *)get_or_put(&v->planner->silent, task->agent) = v->view->mono_ms;
}

/* A silent machine says nothing about a version. If it is lost, the copy starts elsewhere. If it returns, its agent
 * needs time to check the copy and to report it. */
static bool verdict_missing(const struct visit *v, const struct slot *slot) {
    const struct task *task = state_task(v->view->state, slot->task);
    if (!task) return false;
    const uint64_t *silent_ms = slab_get(&v->planner->silent, task->agent);
    return !v->view->linked(v->view->ctx, task->agent) ||
           (silent_ms && v->view->mono_ms < *silent_ms + PLANNER_RETURN_MS);
}

/* A drain does not stop a copy first while no machine could take its successor. One search serves the whole visit. */
static bool has_nowhere_to_go(struct visit *v, const struct slot *slot) {
    if (slot->task || slot->old_version != slot->version) return false;
    v->memory->needed_machine = true;
    if (v->searched != slot->version) (void)search_advance(v, slot->version);
    v->searched = slot->version;
    return !machines_left(&v->planner->machines);
}

/* A copy is given up only when some machine could go on in its place. */
static bool all_machines_away(struct visit *v, const struct slot *slot) {
    const struct planner_view *view = v->view;
    const struct task *copy =
        state_task(view->state, copy_unreachable(view->state, slot->task) ? slot->task : slot->old_task);
    for (unsigned n = 0; n < PROBED_MAX; n++, v->planner->work++) {
        const struct agent *agent = state_agent_next(view->state, v->planner->probed);
        if (agent && agent->status == AGENT_ACTIVE && view->places(view->ctx, agent->number) > 0 &&
            !placement_awaits_return(view->state, copy, agent, view->cluster_ms))
            return false;
        v->planner->probed = agent ? agent->number : 0;
    }
    return true;
}

/* Whether a step that is due has to wait, for a reason that only the leader knows. */
static bool step_waits(struct visit *v, const struct slot *slot, enum step step) {
    if (home_holds(v, slot, step)) return true;
    if (step == STEP_give_up) return all_machines_away(v, slot);
    if (step == STEP_time_out) return verdict_missing(v, slot);
    return step == STEP_withdraw && has_nowhere_to_go(v, slot);
}

static void walk_begin(struct memory *memory, uint64_t mono_ms) {
    if (!memory->needed_machine) {
        memory->waiting_ms = 0;
        memset(memory->searches, 0, sizeof memory->searches);
    }
    if (mono_ms >= memory->kept_ms) slab_done(&memory->kept);
    memory->needed_machine = false;
    memory->unplaced = 0;
}

/* Notes what is due for the next slots. */
static void slots_look(struct visit *v) {
    const struct state *state = v->view->state;
    const struct slot *slot = state_slot(state, v->memory->next_slot);
    uint32_t replacing = v->service->replacing, most = service_rollout(state, v->service)->parallelism;
    if (!slot) {
        slot = service_slot_after(v->service, NULL);
        walk_begin(v->memory, v->view->mono_ms);
    }
    for (unsigned n = 0; slot && n < VISIT_SLOTS && v->step_count + VISIT_LAUNCHES < SERVICE_STEP_SLOTS; n++) {
        enum step step = slot_step(state, slot, v->view->cluster_ms);
        if (step == STEP_launch && !launch_note(v, slot)) break;
        bool halts = v->service->phase == SERVICE_STEADY && copy_halts(state, state_task(state, slot->task));
        if (step == STEP_begin && replacing++ >= most && !halts) step = STEP_none;
        silence_note(v, slot);
        if (step_waits(v, slot, step)) step = STEP_none;
        if (step != STEP_launch && step != STEP_none) step_add(v, step, slot);
        if (step == STEP_pin) v->claiming = true;
        if (slot->old_stop_ms && slot->old_stop_ms <= v->view->cluster_ms) room_keep(v, slot);
        v->planner->work++;
        slot = service_slot_after(v->service, slot);
    }
    v->memory->next_slot = slot ? slot->number : 0;
}

/* True: the service has more slots to look at now. */
static bool service_visit(struct visit *v) {
    struct memory *memory = v->memory;
    if (memory->under_way) return false;
    if (memory->revision != v->service->revision) {
        if (memory->revision) slab_done(&memory->kept);
        *memory = (struct memory){.revision = v->service->revision};
        slab_init(&memory->kept, sizeof(uint64_t));
    }
    if (v->view->mono_ms < memory->retry_ms) return false;
    enum step step = service_step(v->view->state, v->service, v->view->cluster_ms);
    if (step != STEP_none) step_add(v, step, NULL);
    if (steps_propose(v) && step != STEP_grow) return false; /* the first copies do not wait for the last slots */
    slots_look(v);
    if (v->launch_count) launches_plan(v);
    (void)steps_propose(v);
    if (v->service->job) job_plan(v);
    return memory->next_slot != 0 && !memory->under_way;
}

/* ---- a pass ---- */

/* Forgets the services that are gone, from where the pass stands up to `end`. */
static void memories_forget(struct planner *planner, uint64_t end) {
    struct memory *memory;
    for (uint64_t number = planner->service + 1;
         (memory = slab_next(&planner->memories, number, &number)) && number < end; number++) {
        if (memory->under_way) continue;
        slab_done(&memory->kept);
        slab_drop(&planner->memories, number);
    }
}

bool planner_run(struct planner *planner, const struct planner_view *view) {
    struct visit v = {.planner = planner, .view = view};
    for (planner->work = 0; planner->work < PIECE_WORK; planner->work += WORK_SERVICE) {
        if (planner->under_way >= PLANNER_UNDER_WAY_MAX) return false;
        v.service = state_service_next(view->state, planner->service);
        memories_forget(planner, v.service ? v.service->number : UINT64_MAX);
        if (!v.service) {
            planner->service = 0;
            return false;
        }
        v.memory = get_or_put(&planner->memories, v.service->number);
        v.launch_count = v.home_count = 0;
        v.claiming = false;
        v.searched = 0;
        if (!service_visit(&v)) planner->service = v.service->number;
    }
    return true;
}
