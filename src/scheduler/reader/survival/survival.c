/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/survival/survival.h"

#include <stdio.h>
#include <stdlib.h>

#include "scheduler/frameworks/events.h"
#include "scheduler/reader/survival/lost_undos.h"
#include "scheduler/reader/survival/rehearsal.h"

struct loss {
    const char *name;
    const struct agent *agent; /* NULL: the machine has only a master */
    uint64_t master;           /* 0: it has none */
    uint32_t masters;          /* a bit for each lost master, by its index */
    unsigned zone_agents, voters_without_zone;
    struct quorum quorum;
    size_t first, count; /* of its outages in the rehearsal */
    uint64_t longest_ms;
};

struct survey {
    const struct question *q;
    const struct soft *soft;
    struct rehearsal rehearsal;
    struct {
        char name[256];
        bool listed; /* in the row of an agent, or of another master */
    } hosts[REPLICA_MEMBERS_MAX];
    struct loss *losses;
    size_t count;
};

/* A master and an agent share a machine if they advertise one host. */
static bool shares_machine(const struct survey *s, unsigned master, const struct agent *agent) {
    return *s->hosts[master].name && match_agent(agent, s->hosts[master].name) == MATCH_HOST;
}

static void masters_find(struct survey *s, struct loss *loss) {
    for (unsigned i = 0; i < s->soft->member_count; i++) {
        if (loss->agent ? !shares_machine(s, i, loss->agent) : strcmp(loss->name, s->hosts[i].name) != 0) continue;
        loss->masters |= 1u << i;
        if (!loss->master) loss->master = s->soft->members[i].id;
        s->hosts[i].listed = true;
    }
}

static struct quorum quorum_without(const struct survey *s, uint32_t lost) {
    struct quorum quorum = {.of_zone = *s->q->zone != '\0'};
    for (unsigned i = 0; i < s->soft->member_count; i++) {
        if (!s->soft->members[i].voter) continue;
        quorum.voters++;
        if (!s->soft->health.masters[i].works) continue;
        quorum.working++;
        quorum.lost += lost >> i & 1;
    }
    quorum.breaks = quorum.voters > 0 && !masters_health_survives(&s->soft->health, lost);
    quorum.strands = standby_loss_strands(s->soft->standby_cuts, &s->soft->health, lost);
    return quorum;
}

static bool is_asked(const struct question *q, const struct loss *loss) {
    const struct agent *a = loss->agent;
    if (q->by_agent && (a ? match_agent(a, q->agent) < MATCH_HOST : strcmp(loss->name, q->agent) != 0)) return false;
    return question_finds(q, loss->name) || (a && (question_finds(q, a->id) || question_finds(q, a->http)));
}

static void loss_add(struct survey *s, struct loss loss, const struct agent *first_agent) {
    loss.first = rehearsal_count(&s->rehearsal);
    loss.quorum = quorum_without(s, loss.masters);
    rehearsal_lose(&s->rehearsal, first_agent, &loss.quorum);
    loss.count = rehearsal_count(&s->rehearsal) - loss.first;
    loss.longest_ms = loss.count ? rehearsal_outage(&s->rehearsal, loss.first)->ms : 0;
    s->losses[s->count++] = loss;
}

static void machine_lose(struct survey *s, const char *name, const struct agent *agent) {
    struct loss loss = {.name = name, .agent = agent};
    masters_find(s, &loss);
    if (is_asked(s->q, &loss)) loss_add(s, loss, agent);
}

static void each_machine_lose(struct survey *s, const struct view *view) {
    for (const struct agent *a = NULL;
         view_has_room(view, &s->rehearsal.outages) && (a = state_agent_next(view->state, a ? a->number : 0));)
        if (a->status == AGENT_ACTIVE) machine_lose(s, a->hostname, a);
    for (unsigned i = 0; i < s->soft->member_count; i++)
        if (!s->hosts[i].listed) machine_lose(s, s->hosts[i].name, NULL);
}

/* A master that declares no zone is in that of the agent on its machine. */
static const char *zone_of_master(const struct survey *s, const struct state *state, unsigned master) {
    const char *zone = s->soft->members[master].zone;
    for (const struct agent *a = NULL; !*zone && (a = state_agent_next(state, a ? a->number : 0));)
        if (!agent_given_up(a) && shares_machine(s, master, a)) zone = a->zone;
    return zone;
}

static void zone_lose(struct survey *s, const struct state *state) {
    struct loss loss = {.name = s->q->zone};
    const struct agent *first = NULL;
    for (unsigned i = 0; i < s->soft->member_count; i++) {
        const char *zone = zone_of_master(s, state, i);
        if (!strcmp(zone, loss.name)) loss.masters |= 1u << i;
        loss.voters_without_zone += !*zone && s->soft->members[i].voter;
    }
    for (const struct agent *a = NULL; (a = state_agent_next(state, a ? a->number : 0));) {
        if (a->status != AGENT_ACTIVE || strcmp(a->zone, loss.name) != 0) continue;
        if (!first) first = a;
        loss.zone_agents++;
    }
    if (first || loss.masters) loss_add(s, loss, first);
}

static void leader_lose(struct survey *s) {
    for (unsigned i = 0; i < s->soft->member_count; i++)
        if (s->soft->members[i].id == s->soft->leader)
            loss_add(s, (struct loss){.name = s->hosts[i].name, .master = s->soft->leader, .masters = 1u << i}, NULL);
}

static int loss_order(const void *left, const void *right) {
    const struct loss *a = left, *b = right;
    if (a->longest_ms != b->longest_ms) return a->longest_ms > b->longest_ms ? -1 : 1;
    int order = strverscmp(a->name, b->name);
    return order ? order : strverscmp(a->agent ? a->agent->id : "", b->agent ? b->agent->id : "");
}

static void loss_write(struct json_writer *w, const struct view *view, const struct survey *s,
                       const struct loss *loss) {
    json_begin_object(w);
    member_string(w, "machine", loss->name);
    if (loss->agent) member_string(w, "agent_id", loss->agent->id);
    if (loss->master) member_u64(w, "master", loss->master);
    if (*s->q->zone) {
        member_string(w, "zone", loss->name);
        member_u64(w, "zone_masters", (uint64_t)__builtin_popcount(loss->masters));
        member_u64(w, "zone_agents", loss->zone_agents);
        member_u64(w, "voters_without_zone", loss->voters_without_zone);
    }
    member_bool(w, "survives", loss->longest_ms != OUTAGE_ENDLESS);
    member_array(w, "outages");
    for (size_t i = 0; i < loss->count; i++)
        outage_write(w, view->state, rehearsal_outage(&s->rehearsal, loss->first + i), &loss->quorum);
    json_end_array(w);
    lost_undos_write(w, view, loss->agent, s->q->zone);
    json_end_object(w);
}

/* Fills in the losses that the question is about. Returns false if they are incomplete. */
static bool survey_run(struct survey *s, const struct question *q, const struct view *view, enum survival_scope scope) {
    struct state_counts counts;
    state_counts(view->state, &counts);
    *s = (struct survey){.q = q, .soft = view->soft};
    rehearsal_init(&s->rehearsal, view, q->zone);
    if (scope == SURVIVAL_WITH_SITES) rehearsal_count_sites(&s->rehearsal);
    s->losses = malloc((counts.agents_active + REPLICA_MEMBERS_MAX) * sizeof *s->losses);
    if (!s->losses) return false;
    for (unsigned i = 0; i < s->soft->member_count; i++)
        (void)address_split(s->soft->members[i].http, s->hosts[i].name);
    if (*q->zone)
        zone_lose(s, view->state);
    else if (q->kind == QUESTION_DRILL && !q->by_agent)
        leader_lose(s);
    else
        each_machine_lose(s, view);
    qsort(s->losses, s->count, sizeof *s->losses, loss_order);
    return view_has_room(view, &s->rehearsal.outages);
}

static void survey_done(struct survey *s) {
    rehearsal_done(&s->rehearsal);
    free(s->losses);
}

void survival_write(struct json_writer *w, const struct question *q, const struct view *view) {
    struct survey s;
    struct page page = question_page(q);
    if (!survey_run(&s, q, view, SURVIVAL_WITH_SITES)) view_fail(w);
    member_array(w, "machines");
    for (size_t i = 0; i < s.count && view_goes_on(view, w); i++)
        if (page_takes(&page)) loss_write(w, view, &s, &s.losses[i]);
    json_end_array(w);
    member_u64(w, "left_out", page.left_out);
    survey_done(&s);
}

bool survival_target_visit(const struct view *view, const struct question *q, outage_visitor visit, void *ctx,
                           struct survival_target *ret) {
    struct survey s;
    bool complete = survey_run(&s, q, view, SURVIVAL_WITH_SITES);
    *ret = (struct survival_target){.matches = s.count};
    if (s.count) {
        const struct loss *loss = &s.losses[0];
        ret->masters = loss->masters;
        (void)snprintf(ret->name, sizeof ret->name, "%s", loss->name);
        for (size_t i = 0; i < loss->count; i++)
            visit(ctx, loss->name, rehearsal_outage(&s.rehearsal, loss->first + i), &loss->quorum);
    }
    survey_done(&s);
    return complete;
}

bool survival_visit(const struct view *view, enum survival_scope scope, outage_visitor visit, void *ctx) {
    const struct question every_machine = {.kind = QUESTION_SURVIVAL};
    struct survey s;
    bool complete = survey_run(&s, &every_machine, view, scope);
    for (size_t i = 0; i < s.count; i++)
        for (size_t k = 0; k < s.losses[i].count; k++)
            visit(ctx, s.losses[i].name, rehearsal_outage(&s.rehearsal, s.losses[i].first + k), &s.losses[i].quorum);
    survey_done(&s);
    return complete;
}
