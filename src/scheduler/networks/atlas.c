/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/networks/atlas.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"

#define CHART_COST 20 /* units of work for a draft, beside its records */

struct chart {
    struct queue in_all, in_stale, in_work;
    struct number_set candidates; /* the services that may be on it */
    struct draft *draft;          /* NULL: none is under way */
    struct netview view;
    struct number_set agents, former; /* that are to hold this view, and that were to hold the one before */
    size_t told;                      /* of both lists together */
    uint64_t before;                  /* digest of the view before */
    struct buf change, whole;         /* frames; the second is made when it is first needed */
    bool initial;                     /* it existed when the atlas began, and has no view yet */
    char name[];
};

struct atlas {
    const struct state *state;
    struct queue all, stale, work;
    struct map names;
    struct chart *public;
    bool indexing; /* the services behind `indexed` have still to be looked at */
    uint64_t indexed;
    size_t initial; /* charts */
    struct network_settings settings;
    uint64_t config_index;
    uint32_t config_n;
    const struct chart *oversized;
};

/* ---- charts ---- */

static struct chart *chart_of(uint64_t value) {
    return (struct chart *)(uintptr_t)value;
}

static bool has_name(const void *ctx, const void *key, uint64_t value) {
    (void)ctx;
    return !strcmp(chart_of(value)->name, key);
}

static struct chart *chart_find(const struct atlas *atlas, const char *name) {
    return chart_of(map_get(&atlas->names, hash64_of(name, strlen(name)), has_name, NULL, name));
}

static struct chart *chart_new(struct atlas *atlas, const char *name) {
    size_t len = strlen(name);
    struct chart *chart = calloc(1, sizeof *chart + len + 1);
    CHECK(chart);
    memcpy(chart->name, name, len + 1);
    queue_init(&chart->in_stale);
    queue_init(&chart->in_work);
    buf_init(&chart->change, NETVIEW_FRAME_MAX);
    buf_init(&chart->whole, NETVIEW_FRAME_MAX);
    chart->initial = atlas->indexing;
    atlas->initial += chart->initial;
    queue_push(&atlas->all, &chart->in_all);
    map_put(&atlas->names, hash64_of(name, len), (uintptr_t)chart);
    if (!strcmp(name, NETWORK_PUBLIC)) atlas->public = chart;
    return chart;
}

static void chart_free(struct atlas *atlas, struct chart *chart) {
    CHECK(map_drop(&atlas->names, hash64_of(chart->name, strlen(chart->name)), (uintptr_t)chart));
    if (atlas->public == chart) atlas->public = NULL;
    if (atlas->oversized == chart) atlas->oversized = NULL;
    queue_remove(&chart->in_all);
    queue_remove(&chart->in_stale);
    queue_remove(&chart->in_work);
    draft_free(chart->draft);
    netview_done(&chart->view);
    number_set_done(&chart->candidates);
    number_set_done(&chart->agents);
    number_set_done(&chart->former);
    buf_done(&chart->change);
    buf_done(&chart->whole);
    free(chart);
}

/* ---- what is stale ---- */

static void chart_mark(struct atlas *atlas, struct chart *chart) {
    if (chart && queue_empty(&chart->in_stale)) queue_push(&atlas->stale, &chart->in_stale);
}

static void network_mark(struct atlas *atlas, const char *name, const struct service *service, bool joins) {
    struct chart *chart = chart_find(atlas, name);
    if (joins && !chart) chart = chart_new(atlas, name);
    if (joins) number_set_add(&chart->candidates, service->number);
    if (joins || (chart && number_set_has(&chart->candidates, service->number))) chart_mark(atlas, chart);
}

static bool networks_equal(const Conclave__Services__Spec *a, const Conclave__Services__Spec *b) {
    size_t i = 0;
    while (a->n_networks == b->n_networks && i < a->n_networks && !strcmp(a->networks[i], b->networks[i]))
        i++;
    return i == a->n_networks && i == b->n_networks;
}

/* Reading all labels is slow. A version that shares them with `seen` is public only if that one is, and then the
 * service is a candidate already. */
static bool may_be_public(const struct atlas *atlas, const struct version *v, const struct version *seen) {
    const Conclave__Services__Spec *a = v->parsed, *b = seen ? seen->parsed : NULL;
    if (!b || a->labels != b->labels || a->deploy_labels != b->deploy_labels || a->public_ports != b->public_ports)
        return version_is_public(v);
    return atlas->public && number_set_has(&atlas->public->candidates, v->service) && version_is_public(v);
}

/* Versions that are out of use count too, because the service may just have left their networks. `seen` is NULL, or
 * the version that the service wanted before this command. */
static void service_mark(struct atlas *atlas, const struct service *service, const struct version *seen) {
    const struct version *wanted = state_version(atlas->state, service->version);
    char key[NETWORK_KEY_BYTES];
    for (const struct version *v = NULL; (v = service_version_after(service, v));) {
        bool used = version_in_use(service, v);
        bool repeats = v != wanted && !service->removed && networks_equal(v->parsed, wanted->parsed);
        for (size_t i = 0; !repeats && i < v->parsed->n_networks; i++) {
            network_key(atlas->state, service, v->parsed->networks[i], key);
            network_mark(atlas, key, service, used);
        }
        if (may_be_public(atlas, v, seen)) network_mark(atlas, NETWORK_PUBLIC, service, used);
    }
}

static void agent_mark(struct atlas *atlas, const struct agent *agent) {
    const struct state *state = atlas->state;
    for (const struct task *task = agent_task_first(agent); task; task = agent_task_after(agent, task)) {
        const struct slot *slot = copy_address(state, task->number) ? state_slot_of_task(state, task->number) : NULL;
        if (slot) service_mark(atlas, state_service(state, slot->service), NULL);
    }
}

static void config_follow(struct atlas *atlas) {
    const struct config_record *config = state_config(atlas->state);
    if (config->changed_index == atlas->config_index && config->changed_n == atlas->config_n) return;
    const struct network_settings now = network_settings_of(config);
    bool all = memcmp(&now, &atlas->settings, sizeof now) != 0;
    atlas->settings = now;
    atlas->config_index = config->changed_index;
    atlas->config_n = config->changed_n;
    chart_mark(atlas, atlas->public);
    for (struct queue *q = atlas->all.next; all && q != &atlas->all; q = q->next)
        chart_mark(atlas, QUEUE_ENTRY(q, struct chart, in_all));
}

void atlas_follow(struct atlas *atlas, const struct effects *effects) {
    if (!state_has_networks(atlas->state) && queue_empty(&atlas->all)) return;
    size_t count;
    uint64_t last = 0;
    const struct touched_record *touched = state_changed(atlas->state, &count);
    config_follow(atlas);
    for (size_t i = 0; i < count; i++) {
        const struct service *s = touched[i].kind == RECORD_SERVICE ? touched[i].record : NULL;
        const struct version *seen =
            s && !s->before.removed && !atlas->indexing ? state_version(atlas->state, s->before.version) : NULL;
        uint64_t number = s                                ? s->number
                          : touched[i].kind == RECORD_SLOT ? ((const struct slot *)touched[i].record)->service
                                                           : last;
        if (number != last) service_mark(atlas, state_service(atlas->state, number), seen);
        last = number;
    }
    for (size_t i = 0; i < effects->count; i++) {
        const struct effect *e = &effects->items[i];
        if (e->type != EFFECT_BLOCKS_CHANGED && e->type != EFFECT_AGENT_CHANGED) continue;
        const struct agent *agent = state_agent(atlas->state, e->agent);
        if (e->type == EFFECT_BLOCKS_CHANGED) agent_mark(atlas, agent);
        if (e->type == EFFECT_BLOCKS_CHANGED || !agent || agent_given_up(agent)) chart_mark(atlas, atlas->public);
    }
}

/* ---- rounds ---- */

bool atlas_gather(struct atlas *atlas) {
    bool any = false;
    for (struct queue *q = atlas->stale.next, *next; !atlas->indexing && q != &atlas->stale; q = next) {
        struct chart *chart = QUEUE_ENTRY(q, struct chart, in_stale);
        next = q->next;
        if (!queue_empty(&chart->in_work)) continue;
        queue_remove(q);
        queue_push(&atlas->work, &chart->in_work);
        chart->draft = draft_new(atlas->state, chart->name, &chart->candidates);
        any = true;
    }
    return any;
}

bool atlas_busy(const struct atlas *atlas) {
    return atlas->indexing || !queue_empty(&atlas->work);
}

/* No view is drafted before, because one that lacks a service would cut its clients off. */
static void index_work(struct atlas *atlas, int64_t *budget) {
    for (const struct service *service; *budget > 0; *budget -= 1 + (int64_t)service->version_count) {
        service = state_service_next(atlas->state, atlas->indexed);
        atlas->indexing = service != NULL;
        if (!service) return;
        service_mark(atlas, service, NULL);
        atlas->indexed = service->number;
    }
}

static void draft_adopt(struct atlas *atlas, struct chart *chart, int64_t *budget) {
    struct netview old = chart->view;
    struct number_set services;
    chart->former = chart->agents;
    draft_take(chart->draft, &chart->view, &chart->agents, &services);
    draft_free(chart->draft);
    chart->draft = NULL;
    chart->told = 0;
    atlas->initial -= chart->initial;
    chart->initial = false;
    if (netview_digest(&old) != netview_digest(&chart->view)) {
        chart->before = netview_digest(&old);
        buf_done(&chart->change);
        buf_done(&chart->whole);
        if (atlas->oversized == chart) atlas->oversized = NULL;
        if (!memcmp(&old.settings, &chart->view.settings, sizeof old.settings))
            (void)netview_print(chart->name, &old, &chart->view, &chart->change);
    }
    netview_done(&old);
    bool complete = queue_empty(&chart->in_stale); /* Otherwise a service may have joined behind the draft's back. */
    number_set_done(complete ? &chart->candidates : &services);
    if (complete) chart->candidates = services;
    *budget -= CHART_COST + (int64_t)(chart->view.service_count + chart->view.peer_count);
}

/* Returns true when all have been told. */
static bool agents_tell(struct chart *chart, int64_t *budget, void (*tell)(void *, const char *, uint32_t), void *ctx) {
    for (; chart->told < chart->agents.count + chart->former.count; chart->told++, --*budget) {
        if (*budget <= 0) return false;
        bool stays = chart->told < chart->agents.count;
        uint64_t agent =
            stays ? chart->agents.items[chart->told] : chart->former.items[chart->told - chart->agents.count];
        if (stays || !number_set_has(&chart->agents, agent)) tell(ctx, chart->name, (uint32_t)agent);
    }
    number_set_done(&chart->former);
    return true;
}

void atlas_work(struct atlas *atlas, int64_t *budget, void (*tell)(void *ctx, const char *network, uint32_t agent),
                void *ctx) {
    if (atlas->indexing) index_work(atlas, budget);
    while (*budget > 0 && !queue_empty(&atlas->work)) {
        struct chart *chart = QUEUE_ENTRY(atlas->work.next, struct chart, in_work);
        queue_remove(&chart->in_work);
        if (chart->draft && draft_work(chart->draft, budget)) draft_adopt(atlas, chart, budget);
        if (chart->draft || !agents_tell(chart, budget, tell, ctx))
            queue_push(&atlas->work, &chart->in_work);
        else if (chart->candidates.count == 0 && queue_empty(&chart->in_stale))
            chart_free(atlas, chart);
    }
}

/* ---- reading ---- */

bool atlas_complete(const struct atlas *atlas) {
    return !atlas->indexing && atlas->initial == 0;
}

bool atlas_has_public(const struct atlas *atlas) {
    return atlas->public && atlas->public->candidates.count > 0;
}

const char *atlas_oversized(const struct atlas *atlas) {
    return atlas->oversized ? atlas->oversized->name : NULL;
}

struct chart *atlas_chart_for(const struct atlas *atlas, const char *network, uint32_t agent) {
    struct chart *chart = chart_find(atlas, network);
    return chart && number_set_has(&chart->agents, agent) ? chart : NULL;
}

uint64_t chart_digest(const struct chart *chart) {
    return netview_digest(&chart->view);
}

const struct buf *atlas_frame(struct atlas *atlas, struct chart *chart, const uint64_t *held) {
    if (held && *held == chart->before && chart->change.len) return &chart->change;
    if (!chart->whole.len && !chart->whole.failed) (void)netview_print(chart->name, NULL, &chart->view, &chart->whole);
    if (chart->whole.failed) atlas->oversized = chart;
    return chart->whole.failed ? NULL : &chart->whole;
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
    return ret;
}

/* ---- life ---- */

struct atlas *atlas_new(const struct state *state) {
    struct atlas *atlas = calloc(1, sizeof *atlas);
    CHECK(atlas);
    atlas->state = state;
    atlas->indexing = state_has_networks(state);
    queue_init(&atlas->all);
    queue_init(&atlas->stale);
    queue_init(&atlas->work);
    config_follow(atlas);
    return atlas;
}

void atlas_free(struct atlas *atlas) {
    if (!atlas) return;
    while (!queue_empty(&atlas->all))
        chart_free(atlas, QUEUE_ENTRY(atlas->all.next, struct chart, in_all));
    map_done(&atlas->names);
    free(atlas);
}
