/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/survival/survival.h"

#include <stdlib.h>

#include "scheduler/frameworks/events.h"
#include "scheduler/reader/survival/rehearsal.h"

struct loss {
    const char *name;
    const struct agent *agent; /* NULL: the machine has only a master */
    uint64_t master;           /* 0: it has none */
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
static void masters_find(struct survey *s, struct loss *loss) {
    for (unsigned i = 0; i < s->soft->member_count; i++) {
        const struct member_view *member = &s->soft->members[i];
        const char *host = s->hosts[i].name;
        loss->quorum.voters += member->voter;
        loss->quorum.heard += member->voter && member->heard;
        if (loss->agent ? !*host || match_agent(loss->agent, host) != MATCH_HOST : strcmp(loss->name, host) != 0)
            continue;
        loss->quorum.lost += member->voter && member->heard;
        if (!loss->master) loss->master = member->id;
        s->hosts[i].listed = true;
    }
}

static bool is_asked(const struct question *q, const struct loss *loss) {
    const struct agent *a = loss->agent;
    if (q->by_agent && (a ? match_agent(a, q->agent) < MATCH_HOST : strcmp(loss->name, q->agent) != 0)) return false;
    return question_finds(q, loss->name) || (a && (question_finds(q, a->id) || question_finds(q, a->http)));
}

static void machine_lose(struct survey *s, const char *name, const struct agent *agent) {
    struct loss loss = {.name = name, .agent = agent, .first = rehearsal_count(&s->rehearsal)};
    masters_find(s, &loss);
    if (!is_asked(s->q, &loss)) return;
    rehearsal_lose(&s->rehearsal, agent, &loss.quorum);
    loss.count = rehearsal_count(&s->rehearsal) - loss.first;
    loss.longest_ms = loss.count ? rehearsal_outage(&s->rehearsal, loss.first)->ms : 0;
    s->losses[s->count++] = loss;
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
    member_bool(w, "survives", loss->longest_ms != OUTAGE_ENDLESS);
    member_array(w, "outages");
    for (size_t i = 0; i < loss->count; i++)
        outage_write(w, view->state, rehearsal_outage(&s->rehearsal, loss->first + i), &loss->quorum);
    json_end_array(w);
    json_end_object(w);
}

void survival_write(struct json_writer *w, const struct question *q, const struct view *view) {
    struct survey s = {.q = q, .soft = view->soft};
    struct page page = question_page(q);
    struct state_counts counts;
    state_counts(view->state, &counts);
    if (!(s.losses = malloc((counts.agents_active + REPLICA_MEMBERS_MAX) * sizeof *s.losses))) {
        view_fail(w);
        return;
    }
    rehearsal_init(&s.rehearsal, view);
    for (unsigned i = 0; i < s.soft->member_count; i++)
        (void)address_split(s.soft->members[i].http, s.hosts[i].name);
    for (const struct agent *a = NULL; view_goes_on(view, w) && (a = state_agent_next(view->state, a ? a->number : 0));)
        if (a->status == AGENT_ACTIVE) machine_lose(&s, a->hostname, a);
    for (unsigned i = 0; i < s.soft->member_count; i++)
        if (!s.hosts[i].listed) machine_lose(&s, s.hosts[i].name, NULL);
    if (s.rehearsal.outages.failed) view_fail(w);
    qsort(s.losses, s.count, sizeof *s.losses, loss_order);
    member_array(w, "machines");
    for (size_t i = 0; i < s.count && view_goes_on(view, w); i++)
        if (page_takes(&page)) loss_write(w, view, &s, &s.losses[i]);
    json_end_array(w);
    member_u64(w, "left_out", page.left_out);
    rehearsal_done(&s.rehearsal);
    free(s.losses);
}
