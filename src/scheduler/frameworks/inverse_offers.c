/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/frameworks/inverse_offers.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/number.h"
#include "base/slab.h"
#include "scheduler/frameworks/events.h"
#include "scheduler/frameworks/sessions_private.h"
#include "scheduler/state/maintenance.h"

#define ROUND_MS   200
#define TICK_WORK  20000 /* a unit is an agent or a task that is looked at; some 1 ms together */
#define WORK_EVENT 200
#define ID_BYTES   160

struct window {
    uint64_t start_ns, duration_ns;
    bool has_duration;
};

struct request { /* what one framework was asked about one agent */
    struct inverse_status status;
    struct window window;
    uint64_t open;       /* the number of its open inverse offer; 0: none */
    uint64_t subscribed; /* of the stream that got it */
    uint64_t filter_ms;  /* monotonic; it is not asked again before */
};

struct requests { /* of one agent */
    struct request *items;
    uint32_t count;
};

struct inverse_offers {
    const struct leader *lead;
    struct sessions *sessions;
    struct slab_table agents; /* struct requests, by number */
    uint64_t last;            /* number of an inverse offer */
    uint32_t at;              /* the round goes on behind this agent; 0: none is under way */
    uint64_t round_ms;        /* when the last one began */
    int64_t work;
};

struct inverse_offers *inverse_offers_new(const struct leader *lead, struct sessions *sessions) {
    struct inverse_offers *o = calloc(1, sizeof *o);
    CHECK(o);
    o->lead = lead;
    o->sessions = sessions;
    slab_init(&o->agents, sizeof(struct requests));
    return o;
}

void inverse_offers_reset(struct inverse_offers *o) {
    struct requests *all;
    for (uint64_t agent = 0; (all = slab_next(&o->agents, agent, &agent)); agent++)
        free(all->items);
    slab_done(&o->agents);
    o->at = 0;
}

void inverse_offers_free(struct inverse_offers *o) {
    if (o) inverse_offers_reset(o);
    free(o);
}

/* ---- events ---- */

/* Writes "<master id>-I", and returns its length. The agent's number and that of the inverse offer follow. */
static size_t prefix_write(const struct inverse_offers *o, char ret[ID_BYTES]) {
    leader_master_id(o->lead, ret, 100);
    return (size_t)(stpcpy(ret + strlen(ret), "-I") - ret);
}

static char *id_write(const struct inverse_offers *o, uint32_t agent, uint64_t number, char ret[ID_BYTES]) {
    size_t len = prefix_write(o, ret);
    (void)snprintf(ret + len, ID_BYTES - len, "%" PRIu32 "-%" PRIu64, agent, number);
    return ret;
}

static int offer_send(struct inverse_offers *o, struct session *session, const struct agent *agent, uint64_t number) {
    Mesos__V1__OfferID id = MESOS__V1__OFFER_ID__INIT;
    Mesos__V1__InverseOffer offer = MESOS__V1__INVERSE_OFFER__INIT, *offers = &offer;
    Mesos__V1__Scheduler__Event__InverseOffers body = MESOS__V1__SCHEDULER__EVENT__INVERSE_OFFERS__INIT;
    Mesos__V1__Scheduler__Event event = MESOS__V1__SCHEDULER__EVENT__INIT;
    char text[ID_BYTES];
    struct arena arena;
    arena_init(&arena, SESSION_ARENA_MAX);
    id.value = id_write(o, agent->number, number, text);
    offer.id = &id;
    offer.url = event_agent_url(agent, &arena);
    offer.framework_id = event_framework_id(state_framework(o->lead->state, session->framework)->id, &arena);
    offer.agent_id = event_agent_id(agent->id, &arena);
    offer.unavailability = event_unavailability(agent->start_ns, agent->has_duration, agent->duration_ns, &arena);
    body.inverse_offers = &offers;
    body.n_inverse_offers = 1;
    event.has_type = 1;
    event.type = EVENT(INVERSE_OFFERS);
    event.inverse_offers = &body;
    int rc = arena.error ? arena.error : session_send(session, &event);
    arena_done(&arena);
    o->work -= WORK_EVENT;
    return rc;
}

static int rescind_send(struct inverse_offers *o, struct session *session, uint32_t agent, uint64_t number) {
    Mesos__V1__OfferID id = MESOS__V1__OFFER_ID__INIT;
    Mesos__V1__Scheduler__Event__RescindInverseOffer body = MESOS__V1__SCHEDULER__EVENT__RESCIND_INVERSE_OFFER__INIT;
    Mesos__V1__Scheduler__Event event = MESOS__V1__SCHEDULER__EVENT__INIT;
    char text[ID_BYTES];
    id.value = id_write(o, agent, number, text);
    body.inverse_offer_id = &id;
    event.has_type = 1;
    event.type = EVENT(RESCIND_INVERSE_OFFER);
    event.rescind_inverse_offer = &body;
    o->work -= WORK_EVENT;
    return session_send(session, &event);
}

/* ---- rounds ---- */

static bool is_asked_for(const struct agent *agent) {
    return agent && agent->scheduled && !agent->down && agent->status == AGENT_ACTIVE;
}

static bool is_current(const struct request *r, const struct agent *agent) {
    return is_asked_for(agent) && r->window.start_ns == agent->start_ns &&
           r->window.has_duration == agent->has_duration && r->window.duration_ns == agent->duration_ns;
}

/* Returns whether the request stays. A new stream knows nothing of what an earlier one was sent. */
static bool request_review(struct inverse_offers *o, uint32_t agent, struct request *r) {
    const struct framework *f = state_framework(o->lead->state, r->status.framework);
    if (!f || f->status == FRAMEWORK_REMOVED) return false;
    struct session *session = sessions_find(o->sessions, f->number);
    if (!session || session->subscribed != r->subscribed) r->open = r->filter_ms = 0;
    if (is_current(r, state_agent(o->lead->state, agent))) return true;
    return r->open && rescind_send(o, session, agent, r->open) == ERR_BUSY;
}

static void requests_review(struct inverse_offers *o, uint32_t agent) {
    struct requests *all = slab_get(&o->agents, agent);
    uint32_t kept = 0;
    if (!all) return;
    for (uint32_t i = 0; i < all->count; i++, o->work--)
        if (request_review(o, agent, &all->items[i])) all->items[kept++] = all->items[i];
    all->count = kept;
    if (kept) return;
    free(all->items);
    slab_drop(&o->agents, agent);
}

static struct request *request_find(const struct inverse_offers *o, uint64_t agent, uint32_t framework) {
    const struct requests *all = slab_get(&o->agents, agent);
    for (uint32_t i = 0; all && i < all->count; i++)
        if (all->items[i].status.framework == framework) return &all->items[i];
    return NULL;
}

static struct request *request_make(struct inverse_offers *o, const struct agent *agent, uint32_t framework) {
    struct requests *all = slab_get(&o->agents, agent->number);
    if (!all) all = slab_put(&o->agents, agent->number);
    all->items = realloc(all->items, (all->count + 1) * sizeof *all->items);
    CHECK(all->items);
    all->items[all->count] = (struct request){.status.framework = framework,
                                              .window = {agent->start_ns, agent->duration_ns, agent->has_duration}};
    return &all->items[all->count++];
}

static void frameworks_ask(struct inverse_offers *o, const struct agent *agent, uint64_t now_ms) {
    for (const struct task *t = agent_task_first(agent); t; t = agent_task_after(agent, t), o->work--) {
        if (!t->holds || t->in_slot || !sessions_take_offers(o->sessions, t->framework)) continue;
        struct session *session = sessions_find(o->sessions, t->framework);
        struct request *r = request_find(o, agent->number, t->framework);
        if (!r) r = request_make(o, agent, t->framework);
        if (r->open || now_ms < r->filter_ms || offer_send(o, session, agent, o->last + 1) != 0) continue;
        r->open = ++o->last;
        r->subscribed = session->subscribed;
    }
}

/* Returns the next agent that has a record or requests, or 0. */
static uint32_t agent_after(const struct inverse_offers *o, uint32_t after) {
    const struct agent *agent = state_agent_next(o->lead->state, after);
    uint64_t asked;
    if (agent && agent->number == after + 1) return agent->number;
    if (slab_next(&o->agents, (uint64_t)after + 1, &asked) && (!agent || asked < agent->number)) return (uint32_t)asked;
    return agent ? agent->number : 0;
}

void inverse_offers_tick(struct inverse_offers *o, uint64_t now_ms) {
    if (slab_count(&o->agents) == 0 && !state_maintenance_after(o->lead->state, NULL)) return;
    if (o->at == 0 && now_ms < o->round_ms + ROUND_MS) return;
    if (o->at == 0) o->round_ms = now_ms;
    for (o->work = TICK_WORK; o->work > 0 && (o->at = agent_after(o, o->at)); o->work--) {
        const struct agent *agent = state_agent(o->lead->state, o->at);
        requests_review(o, o->at);
        if (is_asked_for(agent)) frameworks_ask(o, agent, now_ms);
    }
}

/* ---- answers ---- */

void inverse_offers_answer(struct inverse_offers *o, uint32_t framework, const char *id, enum inverse_answer answer,
                           uint64_t refuse_ms) {
    char text[ID_BYTES];
    uint64_t agent;
    size_t len = prefix_write(o, text);
    if (strncmp(id, text, len) != 0 || !number_parse(id + len, strcspn(id + len, "-"), UINT32_MAX, &agent)) return;
    struct request *r = request_find(o, agent, framework);
    if (!r || !r->open || strcmp(id, id_write(o, (uint32_t)agent, r->open, text)) != 0) return;
    r->open = 0;
    r->filter_ms = clock_mono_ms() + refuse_ms;
    r->status.answer = answer;
    r->status.answered_wall_ms = clock_wall_ms();
}

void inverse_offers_revive(struct inverse_offers *o, uint32_t framework) {
    for (uint64_t agent = 0; slab_next(&o->agents, agent, &agent); agent++) {
        struct request *r = request_find(o, agent, framework);
        if (r) r->filter_ms = 0;
    }
}

const struct inverse_status *inverse_offers_status(const struct inverse_offers *o, const struct agent *agent,
                                                   uint32_t *at) {
    const struct requests *all = slab_get(&o->agents, agent->number);
    while (all && *at < all->count) {
        const struct request *r = &all->items[(*at)++];
        const struct framework *f = state_framework(o->lead->state, r->status.framework);
        if (is_current(r, agent) && f && f->status != FRAMEWORK_REMOVED) return &r->status;
    }
    return NULL;
}
