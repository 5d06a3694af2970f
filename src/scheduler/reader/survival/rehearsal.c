/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/survival/rehearsal.h"

#include <stdlib.h>

#include "scheduler/planner/weight.h"
#include "scheduler/reader/survival/images.h"
#include "scheduler/reader/survival/successor.h"
#include "scheduler/state/services/cold_start.h"
#include "scheduler/state/services/locks.h"
#include "scheduler/state/volumes/replicas.h"
#include "services/spec/proxy_labels.h"
#include "services/spec/spec_failover.h"

#define LIST_BYTES   (1u << 30)
#define BUDGET_LEAST 10000
#define BUDGET_EACH  16     /* for each service */
#define JOB_BUDGET   200000 /* for matching the constraints of jobs */
#define ORDER_DEPTH  8      /* of dependencies that wait for each other */
#define TARGETS_MAX  256    /* dependencies that are looked at for one service */
#define RIVAL_MS     15000  /* a copy may wait so long for an eviction, while later ones take its room */
#define SEVERAL      UINT32_MAX
#define LOST_ZONE    (UINT32_MAX - 1)
#define UNCONFIRMED  (UINT32_MAX - 2) /* all its copies are on silent agents, so each may be the last one */

struct note {
    uint32_t sole; /* the one agent that the service relies on; 0: it has no copy; or one of the above */
    bool serves;   /* otherwise its copies that are starting stand for it */
    /* The rest belongs to one loss. */
    uint64_t round;
    bool has_copy, ordered;
    struct outage first; /* with has_copy: of the copy that gets its successor first */
    uint64_t listed_ms;  /* of its longest outage in the list */
    uint64_t down_ms;    /* of its longest outage that is more than a pause of writes, even if it is not listed */
};

struct edge {
    uint64_t from, to;
};

struct lost_copy {
    const struct version *version;
    uint64_t task;
    uint64_t due_ms; /* when it asks for room */
    bool is_free;    /* to go to any machine */
    struct outage outage;
};

static int order_of(uint64_t a, uint64_t b) {
    return (a > b) - (a < b);
}

static bool is_seen(const struct rehearsal *r, const struct service *service) {
    return caller_sees_framework(r->view->caller, state_framework(r->view->state, service->framework));
}

/* Returns the same number for agents that are lost together. */
static uint32_t failure_unit(const struct rehearsal *r, uint32_t agent) {
    return rooms_in_lost_zone(&r->rooms, state_agent(r->view->state, agent)) ? LOST_ZONE : agent;
}

/* Returns the next agent that is lost together with this one, or NULL. */
static const struct agent *lost_after(const struct rehearsal *r, const struct agent *agent) {
    while (*r->rooms.lost_zone && (agent = state_agent_next(r->view->state, agent->number)))
        if (agent->status == AGENT_ACTIVE && rooms_in_lost_zone(&r->rooms, agent)) return agent;
    return NULL;
}

/* ---- dependencies ---- */

struct targets {
    const struct service *all[TARGETS_MAX];
    unsigned count, looked;
};

/* Adds the services that the version depends on. As in a cold start, a job stands for its own dependencies. */
static void targets_add(const struct state *state, const struct version *version, struct targets *ret) {
    for (size_t i = 0; i < version->parsed->n_depends_on && ret->looked++ < TARGETS_MAX; i++) {
        const struct service *target = order_target(state, version, version->parsed->depends_on[i]);
        if (target && !target->job)
            ret->all[ret->count++] = target;
        else if (target && !target->stopped)
            targets_add(state, state_version(state, target->version), ret);
    }
}

/* ---- edges ---- */

static int edge_order(const void *left, const void *right) {
    const struct edge *a = left, *b = right;
    return a->from != b->from ? order_of(a->from, b->from) : order_of(a->to, b->to);
}

static void edge_add(struct buf *edges, uint64_t from, uint64_t to) {
    (void)buf_append(edges, &(struct edge){from, to}, sizeof(struct edge));
}

static void edges_sort(struct buf *edges) {
    if (edges->len) qsort(edges->data, edges->len / sizeof(struct edge), sizeof(struct edge), edge_order);
}

/* Returns the index of the first edge that is sorted after this one. */
static size_t edge_index_after(const struct buf *edges, uint64_t from, uint64_t to) {
    const struct edge *all = (const struct edge *)(const void *)edges->data, key = {from, to};
    size_t count = edges->len / sizeof *all, low = 0;
    for (size_t high = count; low < high;) {
        size_t middle = low + (high - low) / 2;
        if (edge_order(&all[middle], &key) <= 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* Returns the least number above `to` that an edge leads to, or 0. */
static uint64_t edge_after(const struct buf *edges, uint64_t from, uint64_t to) {
    const struct edge *all = (const struct edge *)(const void *)edges->data;
    const size_t i = edge_index_after(edges, from, to);
    return i < edges->len / sizeof *all && all[i].from == from ? all[i].to : 0;
}

/* ---- what holds for all losses ---- */

static const struct task *slot_copy(const struct state *state, const struct slot *slot, bool serves) {
    if (serves) return slot_endpoint(state, slot);
    const struct task *copy = state_task(state, slot->task);
    return copy && !copy->kill_wanted && !copy_unreachable(state, slot->task) ? copy : NULL;
}

static uint32_t sole_agent(const struct rehearsal *r, const struct service *service, bool serves) {
    const struct view *view = r->view;
    uint32_t sole = 0;
    bool has_copy = false;
    for (const struct slot *slot = NULL; sole != SEVERAL && (slot = service_slot_after(service, slot));) {
        const struct task *copy = slot_wanted(service, slot) ? slot_copy(view->state, slot, serves) : NULL;
        has_copy |= copy != NULL;
        if (!copy || view_agent_silent(view, copy->agent)) continue;
        uint32_t unit = failure_unit(r, copy->agent);
        sole = sole && sole != unit ? SEVERAL : unit;
    }
    return has_copy && !sole ? UNCONFIRMED : sole;
}

/* For a service with a copy in that failure unit: whether it has no confirmed copy elsewhere. */
static bool relies_on(const struct note *note, uint32_t unit) {
    return note->sole == unit || note->sole == UNCONFIRMED;
}

/* Returns a machine that meets the version's constraints if all such machines are lost together, or NULL. */
static const struct agent *sole_match(struct rehearsal *r, const struct version *version) {
    const struct agent *match = NULL;
    for (const struct agent *a = NULL; (a = state_agent_next(r->view->state, a ? a->number : 0));) {
        r->job_budget -= (int64_t)judgement_weight(version->parsed);
        if (r->job_budget < 0) return NULL;
        if (a->status != AGENT_ACTIVE || placement_unmet(version, a)) continue;
        if (match && failure_unit(r, match->number) != failure_unit(r, a->number)) return NULL;
        match = a;
    }
    return match;
}

/* A job has no copy between its runs, but its constraints and the volumes that it reads or writes still decide where
 * they start. */
static void job_note(struct rehearsal *r, const struct service *job, const struct version *version) {
    const struct state *state = r->view->state;
    const struct home home = job_home(state, job);
    const struct agent *agents[2] = {NULL, NULL};
    if (home.volume)
        agents[0] = volume_agent(state, home.volume);
    else if (version->parsed->n_constraints)
        agents[0] = sole_match(r, version);
    if (home.other) agents[1] = volume_agent(state, home.other);
    for (size_t i = 0; i < 2; i++)
        if (agents[i]) edge_add(&r->jobs, agents[i]->number, job->number);
}

static void service_note(struct rehearsal *r, const struct service *service) {
    const struct version *version = state_version(r->view->state, service->version);
    struct note *note = slab_put(&r->notes, service->number);
    if (service->job && !service->stopped && version->parsed->schedule->cron) job_note(r, service, version);
    if (service->job || service->stopped) return;
    note->sole = sole_agent(r, service, true);
    note->serves = note->sole != 0 && note->sole != UNCONFIRMED;
    if (!note->serves) note->sole = sole_agent(r, service, false);
    if (!note->sole || !is_seen(r, service) || !version->parsed->n_depends_on) return;
    struct targets targets = {0};
    targets_add(r->view->state, version, &targets);
    for (unsigned i = 0; i < targets.count; i++)
        edge_add(&r->dependents, targets.all[i]->number, service->number);
}

void rehearsal_init(struct rehearsal *r, const struct view *view, const char *zone) {
    const struct state *state = view->state;
    *r = (struct rehearsal){.view = view, .budget = BUDGET_LEAST + BUDGET_EACH * (int64_t)state_service_count(state)};
    r->job_budget = JOB_BUDGET;
    buf_init(&r->outages, LIST_BYTES);
    buf_init(&r->dependents, LIST_BYTES);
    buf_init(&r->secondaries, LIST_BYTES);
    buf_init(&r->jobs, LIST_BYTES);
    buf_init(&r->sites, LIST_BYTES);
    buf_init(&r->copies, LIST_BYTES);
    slab_init(&r->notes, sizeof(struct note));
    rooms_init(&r->rooms, view, zone);
    waiting_copies_find(&r->waiting, &r->rooms);
    brake_forecast_init(&r->brake, view);
    for (const struct service *s = NULL; (s = state_service_next(state, s ? s->number : 0));)
        service_note(r, s);
    for (const struct volume *v = NULL; (v = state_replicated_after(state, v));) {
        const struct agent *secondary = v->secondary_current ? volume_secondary(state, v) : NULL;
        if (secondary) edge_add(&r->secondaries, secondary->number, v->number);
    }
    edges_sort(&r->dependents);
    edges_sort(&r->secondaries);
    edges_sort(&r->jobs);
    r->outages.failed = r->dependents.failed || r->secondaries.failed || r->jobs.failed;
}

void rehearsal_count_sites(struct rehearsal *r) {
    const struct state *state = r->view->state;
    struct entrances entrances;
    entrances_init(&entrances, state);
    for (const struct service *s = NULL; (s = state_service_next(state, s ? s->number : 0));) {
        const struct note *note = slab_get(&r->notes, s->number);
        if (!note->sole || !is_seen(r, s) || !spec_is_proxied(state_version(state, s->version)->parsed)) continue;
        for (unsigned scheme = 0; scheme < ENTRANCE_COUNT; scheme++) {
            const struct service *proxy = entrance_of(&entrances, s, scheme).proxy;
            if (proxy) edge_add(&r->sites, proxy->number, s->number);
        }
    }
    edges_sort(&r->sites);
    floating_address_init(&r->address, r->view, &r->rooms, &entrances);
    entrances_done(&entrances);
    r->counts_sites = true;
    r->outages.failed |= r->sites.failed;
}

void rehearsal_done(struct rehearsal *r) {
    if (r->counts_sites) floating_address_done(&r->address);
    buf_done(&r->sites);
    buf_done(&r->outages);
    buf_done(&r->dependents);
    buf_done(&r->secondaries);
    buf_done(&r->jobs);
    buf_done(&r->copies);
    slab_done(&r->notes);
    rooms_done(&r->rooms);
}

/* ---- one loss ---- */

static struct note *note_of(struct rehearsal *r, const struct service *service) {
    struct note *note = slab_get(&r->notes, service->number);
    if (note->round != r->round) *note = (struct note){.sole = note->sole, .serves = note->serves, .round = r->round};
    return note;
}

/* A service is listed again only for a longer outage. */
static void outage_add(struct rehearsal *r, struct outage outage) {
    struct note *note = note_of(r, outage.service);
    if (outage.cause != CAUSE_SECONDARY && outage.ms > note->down_ms && !outage_is_of_site(&outage))
        note->down_ms = outage.ms;
    if (outage.ms <= note->listed_ms || !is_seen(r, outage.service)) return;
    note->listed_ms = outage.ms;
    (void)buf_append(&r->outages, &outage, sizeof outage);
}

/* The copies that are replaced first take their room first. A guest needs to know where its host has gone. */
static int copy_order(const void *left, const void *right) {
    const struct lost_copy *a = left, *b = right;
    int order = order_of(a->version->parsed->network_of != NULL, b->version->parsed->network_of != NULL);
    if (!order) order = order_of(a->outage.ms, b->outage.ms);
    if (!order) order = order_of(a->outage.volume != NULL, b->outage.volume != NULL);
    return order ? order : order_of(a->task, b->task);
}

static struct outage successor_predict(const struct rehearsal *r, const struct slot *slot, const struct task *copy,
                                       uint64_t brake_ms) {
    struct outage o = successor_wait(r->view, slot, copy);
    if (o.ms != OUTAGE_ENDLESS && o.volume && rooms_in_lost_zone(&r->rooms, o.place.agent)) {
        o.cause = CAUSE_SAME_ZONE;
        o.ms = OUTAGE_ENDLESS;
    } else if (o.cause == CAUSE_SILENCE && brake_ms) {
        o.cause = CAUSE_BRAKE;
        o.ms = time_add(o.ms, brake_ms);
    }
    return o;
}

/* Returns whether any service relies on the agent alone. */
static bool copies_collect(struct rehearsal *r, const struct agent *agent, uint64_t brake_ms) {
    const struct state *state = r->view->state;
    bool any = false;
    for (const struct task *task = agent_task_first(agent); task; task = agent_task_after(agent, task)) {
        const struct slot *slot = task->in_slot ? state_slot_of_task(state, task->number) : NULL;
        const struct service *service = slot ? state_service(state, slot->service) : NULL;
        const struct note *note = service ? note_of(r, service) : NULL;
        if (!note || !note->sole || !slot_wanted(service, slot) || slot_copy(state, slot, note->serves) != task)
            continue;
        const struct outage o = successor_predict(r, slot, task, brake_ms);
        const struct lost_copy copy = {state_version(state, slot->version), task->number, o.ms, !o.place.agent, o};
        r->outages.failed |= buf_append(&r->copies, &copy, sizeof copy) != 0;
        any |= relies_on(note, failure_unit(r, agent->number));
    }
    return any && r->copies.len > 0;
}

/* Returns the note of the service whose network the copy shares, if that loses a copy too; or NULL. */
static const struct note *host_note(struct rehearsal *r, const struct lost_copy *copy) {
    const char *name = copy->version->parsed->network_of;
    const struct service *host = name ? state_service_by_name(r->view->state, name) : NULL;
    const struct note *note = host && host->framework == copy->outage.service->framework ? note_of(r, host) : NULL;
    return note && note->has_copy ? note : NULL;
}

static void copy_place(struct rehearsal *r, struct lost_copy *copy, bool thorough) {
    struct outage *o = &copy->outage;
    const struct note *host = host_note(r, copy);
    const struct agent *only = o->place.agent;
    const struct volume *swapped = o->volume && volume_secondary(r->view->state, o->volume) == only ? o->volume : NULL;
    o->place = (struct place){.result = PLACE_NONE};
    if (!host || host->sole == SEVERAL)
        o->place = only ? room_at(&r->rooms, copy->version, only, swapped, false)
                        : image_room_search(&r->rooms, copy->version, thorough);
    if (o->place.result != PLACE_FOUND && host) {
        if (host->first.ms > o->ms) {
            o->cause = CAUSE_GUEST;
            o->other = host->first.service;
            o->ms = host->first.ms;
        }
        if (o->ms == OUTAGE_ENDLESS) return;
        const struct agent *beside = host->first.place.agent;
        o->place = room_at(&r->rooms, copy->version, only ? only : beside, swapped, !only || only == beside);
    }
    o->ms = time_add(o->ms, o->place.wait_ms);
    if (o->place.result == PLACE_FOUND) {
        image_judge(r->view, copy->version, o);
        return;
    }
    o->cause = CAUSE_NO_PLACE;
    o->ms = OUTAGE_ENDLESS;
}

/* A successor in a stack waits for what it depends on. Its limit counts from when that waits for no other itself. */
static void order_await(struct rehearsal *r, struct note *note, unsigned depth) {
    struct outage *o = &note->first;
    const struct version *version = state_version(r->view->state, o->service->version);
    const uint64_t due_ms = o->ms;
    if (note->ordered || !version->parsed->stack || depth == ORDER_DEPTH) return;
    note->ordered = true;
    struct targets targets = {0};
    targets_add(r->view->state, version, &targets);
    for (unsigned i = 0; i < targets.count; i++) {
        const struct service *target = targets.all[i];
        struct note *other = note_of(r, target);
        if (!other->has_copy || other->sole == SEVERAL) continue;
        order_await(r, other, depth + 1);
        uint64_t ms = other->first.ms, most_ms = time_add(due_ms, COLD_WAIT_MS);
        if (ms > most_ms && other->first.cause != CAUSE_ORDER) ms = most_ms;
        if (ms <= o->ms) continue;
        o->ms = ms;
        o->cause = CAUSE_ORDER;
        o->other = target;
    }
}

/* A promise must hold in any order of the replacements. */
static void rivals_judge(struct rehearsal *r, const struct lost_copy *copy, struct outage *o) {
    const struct lost_copy *all = (const struct lost_copy *)(const void *)r->copies.data;
    const Conclave__Services__Spec *spec = copy->version->parsed;
    struct contention contention = {0};
    if (!spec_has_failover(spec) || !copy->is_free || spec->network_of || o->ms == OUTAGE_ENDLESS) return;
    for (size_t i = 0; i < r->copies.len / sizeof *all; i++)
        if (all[i].outage.service != o->service && all[i].due_ms <= time_add(o->ms, RIVAL_MS))
            contention_add(&contention, all[i].version);
    for (unsigned i = 0; i < r->waiting.count; i++)
        if (r->waiting.versions[i]->service != o->service->number) contention_add(&contention, r->waiting.versions[i]);
    o->place = contention_judge(&contention, &r->rooms, copy->version, o->place);
    if (o->place.result == PLACE_FOUND) return;
    o->cause = CAUSE_NO_PLACE;
    o->ms = OUTAGE_ENDLESS;
}

static void copies_replace(struct rehearsal *r, const struct agent *agent, bool leaderless) {
    const uint32_t unit = failure_unit(r, agent->number);
    struct brake_forecast brake = r->brake;
    bool any = false;
    buf_clear(&r->copies);
    for (const struct agent *a = agent; a; a = lost_after(r, a))
        brake_forecast_lose(&brake, a);
    for (const struct agent *a = agent; a; a = lost_after(r, a))
        any |= copies_collect(r, a, brake_forecast_ms(&brake));
    if (!any) return;
    struct lost_copy *all = (struct lost_copy *)(void *)r->copies.data;
    const size_t count = r->copies.len / sizeof *all;
    qsort(all, count, sizeof *all, copy_order);
    rooms_lose(&r->rooms, agent);
    waiting_copies_place(&r->waiting, &r->rooms);
    for (struct lost_copy *copy = all; copy < all + count; copy++) {
        struct outage *o = &copy->outage;
        struct note *note = note_of(r, o->service);
        if (o->ms != OUTAGE_ENDLESS) copy_place(r, copy, relies_on(note, unit) && !note->has_copy);
        if (o->ms != OUTAGE_ENDLESS && leaderless)
            *o = (struct outage){.service = o->service, .ms = OUTAGE_ENDLESS, .cause = CAUSE_UNREPLACED};
        if (!note->has_copy || o->ms < note->first.ms) note->first = *o;
        note->has_copy = true;
    }
    for (const struct lost_copy *copy = all; copy < all + count; copy++) {
        struct note *note = note_of(r, copy->outage.service);
        if (!note->has_copy || !relies_on(note, unit)) continue;
        order_await(r, note, 0);
        if (!note->listed_ms) rivals_judge(r, copy, &note->first);
        outage_add(r, note->first);
    }
}

static struct outage job_outage(struct rehearsal *r, const struct service *job, const struct agent *agent) {
    const struct state *state = r->view->state;
    const struct home home = job_home(state, job);
    if (!home.volume) {
        rooms_lose(&r->rooms, agent);
        const struct place place = room_search(&r->rooms, state_version(state, job->version), false);
        return (struct outage){.service = job, .ms = OUTAGE_ENDLESS, .cause = CAUSE_NO_PLACE, .place = place};
    }
    struct outage o = job_wait(state, job, volume_agent(state, home.volume) == agent ? home.volume : home.other);
    if (o.ms != OUTAGE_ENDLESS && rooms_in_lost_zone(&r->rooms, o.place.agent)) {
        o.cause = CAUSE_SAME_ZONE;
        o.ms = OUTAGE_ENDLESS;
    }
    return o;
}

/* A run that only starts late is no outage. */
static void jobs_strand(struct rehearsal *r, const struct agent *agent) {
    for (uint64_t number = 0; (number = edge_after(&r->jobs, agent->number, number));) {
        const struct outage o = job_outage(r, state_service(r->view->state, number), agent);
        if (o.ms == OUTAGE_ENDLESS) outage_add(r, o);
    }
}

static void writes_hold(struct rehearsal *r, const struct agent *agent, bool leaderless) {
    const struct state *state = r->view->state;
    for (uint64_t number = 0; (number = edge_after(&r->secondaries, agent->number, number));) {
        const struct volume *v = state_volume(state, number);
        if (rooms_in_lost_zone(&r->rooms, volume_agent(state, v))) continue;
        for (const struct claim *claim = NULL; (claim = volume_claim_after(v, claim));) {
            const struct slot *slot = state_slot(state, claim->slot);
            if (!slot || (!slot->task && !slot->old_task)) continue;
            outage_add(r, (struct outage){.service = state_service(state, slot->service),
                                          .ms = leaderless ? OUTAGE_ENDLESS : SECONDARY_MS,
                                          .cause = leaderless ? CAUSE_UNRESUMED : CAUSE_SECONDARY,
                                          .volume = v});
        }
    }
}

static void leases_end(struct rehearsal *r) {
    const struct state *state = r->view->state;
    for (const struct lock *lock = NULL; r->budget-- > 0 && (lock = state_lock_next(state, lock ? lock->number : 0));) {
        const struct slot *slot = state_slot_of_task(state, lock->number);
        if (!slot) continue;
        outage_add(r, (struct outage){.service = state_service(state, slot->service),
                                      .ms = OUTAGE_ENDLESS,
                                      .cause = CAUSE_UNLEASED});
    }
}

/* The masters come first, and a cause stands before what follows from it. */
static int outage_order(const void *left, const void *right) {
    const struct outage *a = left, *b = right;
    if (!a->service || !b->service) return order_of(a->service != NULL, b->service != NULL);
    int order = order_of(b->ms, a->ms);
    if (!order) order = order_of(outage_is_of_site(a), outage_is_of_site(b));
    if (!order) order = order_of(a->other != NULL, b->other != NULL);
    return order ? order : strcmp(a->service->name, b->service->name);
}

static void outages_sort(struct rehearsal *r, size_t first) {
    if (rehearsal_count(r) > first)
        qsort(rehearsal_outage(r, first), rehearsal_count(r) - first, sizeof(struct outage), outage_order);
}

static void dependents_add(struct rehearsal *r, const struct outage *at) {
    const struct outage cause = *at; /* the list may move */
    if (!cause.service || cause.cause == CAUSE_SECONDARY) return;
    for (uint64_t number = 0; r->budget-- > 0 && (number = edge_after(&r->dependents, cause.service->number, number));)
        outage_add(r, (struct outage){.service = state_service(r->view->state, number),
                                      .ms = cause.ms,
                                      .cause = CAUSE_DEPENDS,
                                      .other = cause.service});
}

/* Each outage is followed to its end before a shorter one, so that a service is listed with its longest only. */
static void dependents_follow(struct rehearsal *r, size_t first) {
    outages_sort(r, first);
    for (size_t i = first, end = rehearsal_count(r), next = end; i < end; i++) {
        dependents_add(r, rehearsal_outage(r, i));
        while (next < rehearsal_count(r))
            dependents_add(r, rehearsal_outage(r, next++));
    }
    outages_sort(r, first);
}

/* Returns how long the proxy's sites are unreachable, and why. */
static struct outage entrance_outage(struct rehearsal *r, const struct service *proxy, const struct agent *agent) {
    struct outage worst = {
        .ms = note_of(r, proxy)->down_ms, .cause = CAUSE_PROXY, .other = is_seen(r, proxy) ? proxy : NULL};
    for (const struct agent *a = agent; a && proxy == r->address.proxy; a = lost_after(r, a)) {
        const struct outage o = floating_address_lose(&r->address, a);
        if (o.ms > worst.ms) worst = o;
    }
    return worst;
}

/* This comes last, because depends_on does not go through the proxy. It has no budget, because a site that is left out
 * would be reported as surviving. */
static void sites_follow(struct rehearsal *r, const struct agent *agent, size_t first) {
    const struct edge *all = (const struct edge *)(const void *)r->sites.data;
    for (size_t i = 0; i < r->sites.len / sizeof *all; i = edge_index_after(&r->sites, all[i].from, UINT64_MAX)) {
        struct outage o = entrance_outage(r, state_service(r->view->state, all[i].from), agent);
        for (uint64_t number = 0; o.ms && (number = edge_after(&r->sites, all[i].from, number));) {
            o.service = state_service(r->view->state, number);
            outage_add(r, o);
        }
    }
    outages_sort(r, first);
}

void rehearsal_lose(struct rehearsal *r, const struct agent *agent, const struct quorum *quorum) {
    const size_t first = rehearsal_count(r);
    const bool leaderless = quorum->breaks;
    r->round++;
    if (leaderless)
        (void)buf_append(&r->outages, &(struct outage){.ms = OUTAGE_ENDLESS, .cause = CAUSE_MAJORITY},
                         sizeof(struct outage));
    else if (quorum->strands)
        (void)buf_append(&r->outages, &(struct outage){.ms = OUTAGE_ENDLESS, .cause = CAUSE_STRANDED},
                         sizeof(struct outage));
    if (agent) copies_replace(r, agent, leaderless);
    for (const struct agent *a = agent; a; a = lost_after(r, a)) {
        jobs_strand(r, a);
        writes_hold(r, a, leaderless);
    }
    if (leaderless) leases_end(r);
    dependents_follow(r, first);
    if (r->sites.len) sites_follow(r, agent, first);
}
