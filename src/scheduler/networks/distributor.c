/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/networks/distributor.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "scheduler/state/volumes/replicas.h"

#define VIEW_COST 20 /* units of work for a draft, beside its records */

struct cached_view {
    struct queue in_all, in_stale, in_work;
    struct number_set candidates; /* the services that may be on it */
    struct draft *draft;          /* NULL: none is under way */
    struct netview view;
    struct number_set agents, former; /* that are to hold this view, and that were to hold the one before */
    size_t told;                      /* of both lists together */
    uint64_t before;                  /* digest of the view before */
    uint64_t stale_mark, draft_mark;  /* of the first command that the draft lacks, and that only the draft has */
    struct buf change, whole;         /* frames; the second is made when it is first needed */
    bool initial;                     /* it existed when the distributor began, and has no view yet */
    char name[];
};

struct distributor {
    const struct state *state;
    struct queue all, stale, work;
    struct map names;
    struct cached_view *public;
    bool indexing; /* the services behind `indexed` have still to be looked at */
    uint64_t indexed;
    uint64_t mark;
    size_t initial; /* cached views */
    struct network_settings settings;
    uint64_t config_index;
    uint32_t config_n;
    const struct cached_view *oversized;
};

/* ---- cached views ---- */

static struct cached_view *cached_of(uint64_t value) {
    return (struct cached_view *)(uintptr_t)value;
}

static bool has_name(const void *ctx, const void *key, uint64_t value) {
    (void)ctx;
    return !strcmp(cached_of(value)->name, key);
}

static struct cached_view *cached_find(const struct distributor *distributor, const char *name) {
    return cached_of(map_get(&distributor->names, hash64_of(name, strlen(name)), has_name, NULL, name));
}

static struct cached_view *cached_new(struct distributor *distributor, const char *name) {
    size_t len = strlen(name);
    struct cached_view *cached = calloc(1, sizeof *cached + len + 1);
    CHECK(cached);
    memcpy(cached->name, name, len + 1);
    queue_init(&cached->in_stale);
    queue_init(&cached->in_work);
    buf_init(&cached->change, NETVIEW_FRAME_MAX);
    buf_init(&cached->whole, NETVIEW_FRAME_MAX);
    cached->initial = distributor->indexing;
    distributor->initial += cached->initial;
    queue_push(&distributor->all, &cached->in_all);
    map_put(&distributor->names, hash64_of(name, len), (uintptr_t)cached);
    if (!strcmp(name, NETWORK_PUBLIC)) distributor->public = cached;
    return cached;
}

static void cached_free(struct distributor *distributor, struct cached_view *cached) {
    CHECK(map_drop(&distributor->names, hash64_of(cached->name, strlen(cached->name)), (uintptr_t)cached));
    if (distributor->public == cached) distributor->public = NULL;
    if (distributor->oversized == cached) distributor->oversized = NULL;
    queue_remove(&cached->in_all);
    queue_remove(&cached->in_stale);
    queue_remove(&cached->in_work);
    draft_free(cached->draft);
    netview_done(&cached->view);
    number_set_done(&cached->candidates);
    number_set_done(&cached->agents);
    number_set_done(&cached->former);
    buf_done(&cached->change);
    buf_done(&cached->whole);
    free(cached);
}

/* ---- what is stale ---- */

static void cached_mark(struct distributor *distributor, struct cached_view *cached) {
    if (!cached || !queue_empty(&cached->in_stale)) return;
    cached->stale_mark = distributor->mark;
    queue_push(&distributor->stale, &cached->in_stale);
}

static void network_mark(struct distributor *distributor, const char *name, const struct service *service, bool joins) {
    struct cached_view *cached = cached_find(distributor, name);
    if (joins && !cached) cached = cached_new(distributor, name);
    if (joins) number_set_add(&cached->candidates, service->number);
    if (joins || (cached && number_set_has(&cached->candidates, service->number))) cached_mark(distributor, cached);
}

static bool networks_equal(const Conclave__Services__Spec *a, const Conclave__Services__Spec *b) {
    size_t i = 0;
    while (a->n_networks == b->n_networks && i < a->n_networks && !strcmp(a->networks[i], b->networks[i]))
        i++;
    return i == a->n_networks && i == b->n_networks;
}

/* Reading all labels is slow. A version that shares them with `seen` is public only if that one is, and then the
 * service is a candidate already. */
static bool may_be_public(const struct distributor *distributor, const struct version *v, const struct version *seen) {
    const Conclave__Services__Spec *a = v->parsed, *b = seen ? seen->parsed : NULL;
    if (!b || a->labels != b->labels || a->deploy_labels != b->deploy_labels || a->public_ports != b->public_ports ||
        a->ports_local)
        return version_is_public(v);
    return distributor->public && number_set_has(&distributor->public->candidates, v->service) && version_is_public(v);
}

/* Versions that are out of use count too, because the service may just have left their networks. `seen` is NULL, or
 * the version that the service wanted before this command. */
static void service_mark(struct distributor *distributor, const struct service *service, const struct version *seen) {
    const struct version *wanted = state_version(distributor->state, service->version);
    char key[NETWORK_KEY_BYTES];
    for (const struct version *v = NULL; (v = service_version_after(service, v));) {
        bool used = version_in_use(service, v);
        bool repeats = v != wanted && !service->removed && networks_equal(v->parsed, wanted->parsed);
        for (size_t i = 0; !repeats && i < v->parsed->n_networks; i++) {
            network_key(distributor->state, service, v->parsed->networks[i], key);
            network_mark(distributor, key, service, used);
        }
        if (may_be_public(distributor, v, seen)) network_mark(distributor, NETWORK_PUBLIC, service, used);
    }
}

static void agent_mark(struct distributor *distributor, const struct agent *agent) {
    const struct state *state = distributor->state;
    for (const struct task *task = agent_task_first(agent); task; task = agent_task_after(agent, task)) {
        const struct slot *slot = copy_address(state, task->number) ? state_slot_of_task(state, task->number) : NULL;
        if (slot) service_mark(distributor, state_service(state, slot->service), NULL);
    }
}

static void replicas_mark(struct distributor *distributor) {
    struct cached_view *cached = cached_find(distributor, NETWORK_REPLICAS);
    if (!cached && state_tunnels_replicas(distributor->state)) cached = cached_new(distributor, NETWORK_REPLICAS);
    cached_mark(distributor, cached);
}

static void config_follow(struct distributor *distributor) {
    const struct config_record *config = state_config(distributor->state);
    if (config->changed_index == distributor->config_index && config->changed_n == distributor->config_n) return;
    const struct network_settings now = network_settings_of(config);
    bool all = memcmp(&now, &distributor->settings, sizeof now) != 0;
    distributor->settings = now;
    distributor->config_index = config->changed_index;
    distributor->config_n = config->changed_n;
    cached_mark(distributor, distributor->public);
    replicas_mark(distributor);
    for (struct queue *q = distributor->all.next; all && q != &distributor->all; q = q->next)
        cached_mark(distributor, QUEUE_ENTRY(q, struct cached_view, in_all));
}

void distributor_follow(struct distributor *distributor, const struct effects *effects) {
    distributor->mark++;
    if (!state_has_networks(distributor->state) && !state_tunnels_replicas(distributor->state) &&
        queue_empty(&distributor->all))
        return;
    size_t count;
    uint64_t last = 0;
    const struct touched_record *touched = state_changed(distributor->state, &count);
    config_follow(distributor);
    for (size_t i = 0; i < count; i++) {
        const struct service *s = touched[i].kind == RECORD_SERVICE ? touched[i].record : NULL;
        const struct version *seen = s && !s->before.removed && !distributor->indexing
                                         ? state_version(distributor->state, s->before.version)
                                         : NULL;
        uint64_t number = s                                ? s->number
                          : touched[i].kind == RECORD_SLOT ? ((const struct slot *)touched[i].record)->service
                                                           : last;
        if (number != last) service_mark(distributor, state_service(distributor->state, number), seen);
        last = number;
    }
    for (size_t i = 0; i < effects->count; i++) {
        const struct effect *e = &effects->items[i];
        if (e->type == EFFECT_VOLUMES_CHANGED) replicas_mark(distributor);
        if (e->type != EFFECT_BLOCKS_CHANGED && e->type != EFFECT_AGENT_CHANGED) continue;
        const struct agent *agent = state_agent(distributor->state, e->agent);
        if (e->type == EFFECT_BLOCKS_CHANGED || (agent && agent_given_up(agent))) agent_mark(distributor, agent);
        if (e->type != EFFECT_BLOCKS_CHANGED && agent && !agent_given_up(agent)) continue;
        cached_mark(distributor, distributor->public);
        replicas_mark(distributor);
    }
}

/* ---- rounds ---- */

bool distributor_gather(struct distributor *distributor) {
    bool any = false;
    for (struct queue *q = distributor->stale.next, *next; !distributor->indexing && q != &distributor->stale;
         q = next) {
        struct cached_view *cached = QUEUE_ENTRY(q, struct cached_view, in_stale);
        next = q->next;
        if (!queue_empty(&cached->in_work)) continue;
        queue_remove(q);
        queue_push(&distributor->work, &cached->in_work);
        cached->draft_mark = cached->stale_mark;
        cached->draft = draft_new(distributor->state, cached->name, &cached->candidates);
        any = true;
    }
    return any;
}

bool distributor_busy(const struct distributor *distributor) {
    return distributor->indexing || !queue_empty(&distributor->work);
}

/* No view is drafted before, because one that lacks a service would cut its clients off. */
static void index_work(struct distributor *distributor, int64_t *budget) {
    for (const struct service *service; *budget > 0; *budget -= 1 + (int64_t)service->version_count) {
        service = state_service_next(distributor->state, distributor->indexed);
        distributor->indexing = service != NULL;
        if (!service) return;
        service_mark(distributor, service, NULL);
        distributor->indexed = service->number;
    }
}

static void draft_adopt(struct distributor *distributor, struct cached_view *cached, int64_t *budget) {
    struct netview old = cached->view;
    struct number_set services;
    cached->former = cached->agents;
    draft_take(cached->draft, &cached->view, &cached->agents, &services);
    draft_free(cached->draft);
    cached->draft = NULL;
    cached->told = 0;
    distributor->initial -= cached->initial;
    cached->initial = false;
    if (netview_digest(&old) != netview_digest(&cached->view)) {
        cached->before = netview_digest(&old);
        buf_done(&cached->change);
        buf_done(&cached->whole);
        if (distributor->oversized == cached) distributor->oversized = NULL;
        if (!memcmp(&old.settings, &cached->view.settings, sizeof old.settings))
            (void)netview_print(cached->name, &old, &cached->view, &cached->change);
    }
    netview_done(&old);
    bool complete = queue_empty(&cached->in_stale); /* Otherwise a service may have joined behind the draft's back. */
    number_set_done(complete ? &cached->candidates : &services);
    if (complete) cached->candidates = services;
    *budget -= VIEW_COST + (int64_t)(cached->view.service_count + cached->view.peer_count);
}

/* Returns true when all have been told. */
static bool agents_tell(struct cached_view *cached, int64_t *budget, void (*tell)(void *, const char *, uint32_t),
                        void *ctx) {
    for (; cached->told < cached->agents.count + cached->former.count; cached->told++, --*budget) {
        if (*budget <= 0) return false;
        bool stays = cached->told < cached->agents.count;
        uint64_t agent =
            stays ? cached->agents.items[cached->told] : cached->former.items[cached->told - cached->agents.count];
        if (stays || !number_set_has(&cached->agents, agent)) tell(ctx, cached->name, (uint32_t)agent);
    }
    number_set_done(&cached->former);
    return true;
}

/* That view has no services, and lasts while agents are to hold it. */
static bool is_of_replicas(const struct cached_view *cached) {
    return cached->agents.count > 0 && !strcmp(cached->name, NETWORK_REPLICAS);
}

void distributor_work(struct distributor *distributor, int64_t *budget,
                      void (*tell)(void *ctx, const char *network, uint32_t agent), void *ctx) {
    if (distributor->indexing) index_work(distributor, budget);
    while (*budget > 0 && !queue_empty(&distributor->work)) {
        struct cached_view *cached = QUEUE_ENTRY(distributor->work.next, struct cached_view, in_work);
        queue_remove(&cached->in_work);
        if (cached->draft && draft_work(cached->draft, budget)) draft_adopt(distributor, cached, budget);
        if (cached->draft || !agents_tell(cached, budget, tell, ctx))
            queue_push(&distributor->work, &cached->in_work);
        else if (cached->candidates.count == 0 && !is_of_replicas(cached) && queue_empty(&cached->in_stale))
            cached_free(distributor, cached);
    }
}

/* ---- reading ---- */

bool distributor_complete(const struct distributor *distributor) {
    return !distributor->indexing && distributor->initial == 0;
}

uint64_t distributor_mark(const struct distributor *distributor) {
    return distributor->mark;
}

uint64_t distributor_drafted_mark(const struct distributor *distributor) {
    uint64_t missing = distributor->mark + 1;
    if (!distributor_complete(distributor)) return 0;
    if (!queue_empty(&distributor->stale))
        missing = QUEUE_ENTRY(distributor->stale.next, struct cached_view, in_stale)->stale_mark;
    for (const struct queue *q = distributor->work.next; q != &distributor->work; q = q->next) {
        const struct cached_view *cached = QUEUE_ENTRY(q, struct cached_view, in_work);
        if (cached->draft && cached->draft_mark < missing) missing = cached->draft_mark;
    }
    return missing - 1;
}

const struct number_set *distributor_agents(const struct distributor *distributor, const char *network) {
    const struct cached_view *cached = cached_find(distributor, network);
    return cached ? &cached->agents : NULL;
}

bool distributor_has_public(const struct distributor *distributor) {
    return distributor->public && distributor->public->candidates.count > 0;
}

const char *distributor_oversized(const struct distributor *distributor) {
    return distributor->oversized ? distributor->oversized->name : NULL;
}

struct cached_view *distributor_view_for(const struct distributor *distributor, const char *network, uint32_t agent) {
    struct cached_view *cached = cached_find(distributor, network);
    return cached && number_set_has(&cached->agents, agent) ? cached : NULL;
}

uint64_t cached_view_digest(const struct cached_view *cached) {
    return netview_digest(&cached->view);
}

const struct buf *distributor_frame(struct distributor *distributor, struct cached_view *cached, const uint64_t *held) {
    if (held && *held == cached->before && cached->change.len) return &cached->change;
    if (!cached->whole.len && !cached->whole.failed)
        (void)netview_print(cached->name, NULL, &cached->view, &cached->whole);
    if (cached->whole.failed) distributor->oversized = cached;
    return cached->whole.failed ? NULL : &cached->whole;
}

Conclave__Networks__Attachment *attachment_of(const struct state *state, const struct task *task, struct arena *arena) {
    const struct version *version = state_has_networks(state) ? copy_version(state, task) : NULL;
    bool guest = version && version->parsed->network_of;
    if (guest) task = guest_host(state, version, state_agent(state, task->agent), task->number);
    if (!version || !task || !copy_address(state, task->number)) return NULL;
    version = copy_version(state, task);
    const struct service *service = state_service(state, version->service);
    const Conclave__Services__Spec *spec = version->parsed;
    Conclave__Networks__Attachment *ret = arena_alloc(arena, sizeof *ret);
    CHECK(ret);
    conclave__networks__attachment__init(ret);
    ret->networks = arena_alloc(arena, spec->n_networks * sizeof(char *));
    CHECK(ret->networks);
    for (; ret->n_networks < spec->n_networks; ret->n_networks++) {
        char *key = ret->networks[ret->n_networks] = arena_alloc(arena, NETWORK_KEY_BYTES);
        CHECK(key);
        network_key(state, service, spec->networks[ret->n_networks], key);
    }
    ret->address = copy_address(state, task->number);
    ret->service = service_address(state, spec->stack, service->name);
    ret->has_isolated = ret->isolated = spec->isolated;
    ret->has_guest = ret->guest = guest;
    ret->links = spec->links;
    ret->n_links = spec->n_links;
    ret->needs = arena_alloc(arena, spec->n_depends_on * sizeof(char *));
    CHECK(ret->needs);
    for (; ret->n_needs < spec->n_depends_on; ret->n_needs++)
        ret->needs[ret->n_needs] = spec->depends_on[ret->n_needs]->service;
    return ret;
}

/* ---- life ---- */

struct distributor *distributor_new(const struct state *state) {
    struct distributor *distributor = calloc(1, sizeof *distributor);
    CHECK(distributor);
    distributor->state = state;
    distributor->mark = 1;
    distributor->indexing = state_has_networks(state) || state_tunnels_replicas(state);
    queue_init(&distributor->all);
    queue_init(&distributor->stale);
    queue_init(&distributor->work);
    config_follow(distributor);
    replicas_mark(distributor);
    return distributor;
}

void distributor_free(struct distributor *distributor) {
    if (!distributor) return;
    while (!queue_empty(&distributor->all))
        cached_free(distributor, QUEUE_ENTRY(distributor->all.next, struct cached_view, in_all));
    map_done(&distributor->names);
    free(distributor);
}
