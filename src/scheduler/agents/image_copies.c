/* SPDX-License-Identifier: Apache-2.0
 * Keeps each pushed image on three agents. An agent reports all that it has, and is sent all that it is to keep. Both
 * lists replace the ones before, so nothing is lost with a link or a leader. An agent that lacks an image, to keep it
 * or for a task, asks who has it and fetches it from there. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/hash.h"
#include "base/hex.h"
#include "conclave/images.pb-c.h"
#include "net/credential.h"
#include "scheduler/agents/image_limits.h"
#include "scheduler/agents/images.h"
#include "scheduler/agents/private.h"
#include "scheduler/state/backups/backups.h"
#include "scheduler/state/drain.h"
#include "wire/protobuf.h"

#define ROUND_MS     500
#define TICK_LOOKS   4000   /* at an agent or an image, in one tick; the walk for one image is not cut */
#define GATHERING_MS 15000  /* of a new term, in which agents may not have reported yet */
#define GRACE_MS     600000 /* Longer than a new leader takes to look at every image. */

struct held_image {
    uint64_t key, bytes;
};

/* ---- reports ---- */

static int held_order(const void *a, const void *b) {
    uint64_t x = ((const struct held_image *)a)->key, y = ((const struct held_image *)b)->key;
    return (x > y) - (x < y);
}

/* Returns the link of an agent that is here and has reported, or NULL. */
static struct agent_link *reporter(struct agents *a, uint32_t agent) {
    struct agent_link *l = agents_link_of(a, agent);
    return l && l->images.held ? l : NULL;
}

static const struct held_image *held_find(const struct agent_link *l, uint64_t key) {
    const struct held_image wanted = {.key = key};
    return l && l->images.count ? bsearch(&wanted, l->images.held, l->images.count, sizeof wanted, held_order) : NULL;
}

void agents_images_take(struct agents *a, struct agent_link *l, const uint8_t *payload, size_t len,
                        struct arena *arena) {
    const Conclave__Images__Held *report = protobuf_load(&conclave__images__held__descriptor, payload, len, arena);
    bool sound = report && report->n_copies <= PUSHED_IMAGES_MAX &&
                 container_name_valid(report->architecture, "", sizeof l->images.architecture - 1);
    struct held_image *held = sound ? calloc(report->n_copies + 1, sizeof *held) : NULL;
    size_t count = 0;
    if (!held) {
        agents_refuse(a, l, "invalid image list", false);
        return;
    }
    for (size_t i = 0; i < report->n_copies; i++) {
        const Conclave__Images__Copy *copy = report->copies[i];
        if (image_digest_valid(copy->digest))
            held[count++] = (struct held_image){pushed_image_key(copy->role, copy->digest), copy->bytes};
    }
    qsort(held, count, sizeof *held, held_order);
    free(l->images.held);
    l->images.held = held;
    l->images.count = count;
    l->images.full = report->full;
    image_usage_take(a, l, report);
    l->images.keeps |= count > 0;
    (void)snprintf(l->images.architecture, sizeof l->images.architecture, "%s", report->architecture);
    l->images.store_bytes = report->store_bytes;
    agents_link_due(a, l, DUE_IMAGES);
}

bool agents_image_held(struct agents *a, uint32_t agent, const char *role, const char *digest, uint64_t *ret_bytes) {
    const struct held_image *held = held_find(reporter(a, agent), pushed_image_key(role, digest));
    if (held) *ret_bytes = held->bytes;
    return held != NULL;
}

size_t agents_architectures(struct agents *a, const char *ret[ARCHITECTURES_MAX]) {
    size_t count = 0;
    for (const struct agent *agent = NULL; (agent = state_agent_next(a->lead->state, agent ? agent->number : 0));) {
        const struct agent_link *l = reporter(a, agent->number);
        size_t at = 0;
        while (l && at < count && strcmp(ret[at], l->images.architecture) < 0)
            at++;
        if (!l || count == ARCHITECTURES_MAX || (at < count && !strcmp(ret[at], l->images.architecture))) continue;
        memmove(ret + at + 1, ret + at, (count++ - at) * sizeof *ret);
        ret[at] = l->images.architecture;
    }
    return count;
}

uint64_t agents_image_store_bytes(struct agents *a) {
    uint64_t largest = 0;
    for (const struct agent *agent = NULL; (agent = state_agent_next(a->lead->state, agent ? agent->number : 0));) {
        const struct agent_link *l = reporter(a, agent->number);
        if (l && !l->images.store_bytes) return 0;
        if (l && l->images.store_bytes > largest) largest = l->images.store_bytes;
    }
    return largest;
}

/* ---- who keeps an image ---- */

static bool is_keeper(const struct image_soft *soft, uint32_t agent) {
    for (unsigned i = 0; i < soft->count; i++)
        if (soft->keepers[i] == agent) return true;
    return false;
}

/* Whether a copy on this agent counts as one of the three. */
static bool will_stay(const struct agent *agent) {
    return agent && agent->status == AGENT_ACTIVE && !agent->ephemeral && !agent_drains(agent);
}

/* How well an agent suits as a keeper. One that is only restarting is not replaced until it is marked unreachable. */
enum standing { UNFIT, HAS_ROOM, WAS_CHOSEN, HAS_IT, KEEPS_IT };

static enum standing standing_of(const struct agent_link *l, const char *role, bool has, bool keeper) {
    if (has) return keeper ? KEEPS_IT : HAS_IT;
    if (l && image_usage_is_full(l, role)) return UNFIT;
    return keeper ? WAS_CHOSEN : l ? HAS_ROOM : UNFIT;
}

/* Equals are ordered by a hash with the role. So the images of a role meet on the same agents and share layers there,
 * while the roles spread out. */
static uint64_t rank_of(enum standing standing, uint64_t role_hash, const struct agent *agent) {
    const uint64_t both[] = {role_hash, agent->number};
    return (uint64_t)standing << 56 | hash64_of(both, sizeof both) >> 8;
}

struct podium { /* the best agents so far, the best first */
    uint64_t ranks[PUSHED_COPIES];
    uint32_t agents[PUSHED_COPIES];
    unsigned count;
};

static void podium_offer(struct podium *p, uint64_t rank, uint32_t agent) {
    if (p->count == PUSHED_COPIES && rank <= p->ranks[PUSHED_COPIES - 1]) return;
    unsigned at = p->count < PUSHED_COPIES ? p->count++ : PUSHED_COPIES - 1;
    for (; at > 0 && p->ranks[at - 1] < rank; at--)
        p->ranks[at] = p->ranks[at - 1], p->agents[at] = p->agents[at - 1];
    p->ranks[at] = rank, p->agents[at] = agent;
}

/* Returns how many agents it has looked at. */
static unsigned keepers_choose(struct agents *a, const struct image *image, struct image_soft *soft) {
    uint64_t key = pushed_image_key(image->role, image->digest),
             role_hash = hash64_of(image->role, strlen(image->role));
    struct podium staying = {0}, leaving = {0};
    unsigned looks = 0, safe = 0;
    bool may_exist = false;
    for (const struct agent *agent = NULL; (agent = state_agent_next(a->lead->state, agent ? agent->number : 0));) {
        const struct agent_link *l = reporter(a, agent->number);
        bool has = held_find(l, key) != NULL, keeper = is_keeper(soft, agent->number), stays = will_stay(agent);
        enum standing standing = standing_of(l, image->role, has, keeper);
        looks++;
        if (standing == UNFIT || (!stays && !has)) continue;
        podium_offer(stays ? &staying : &leaving, rank_of(standing, role_hash, agent), agent->number);
        safe += stays && has;
        may_exist |= has || !l;
    }
    soft->count = 0;
    for (unsigned i = 0; may_exist && i < staying.count; i++)
        soft->keepers[soft->count++] = staying.agents[i];
    for (unsigned i = 0; safe < PUSHED_COPIES && i < leaving.count; i++)
        soft->keepers[soft->count++] = leaving.agents[i];
    return looks;
}

static bool is_safe(struct agents *a, const struct image *image, const struct image_soft *soft) {
    uint64_t key = pushed_image_key(image->role, image->digest);
    for (unsigned i = 0; i < soft->count; i++)
        if (!will_stay(state_agent(a->lead->state, soft->keepers[i])) || !held_find(reporter(a, soft->keepers[i]), key))
            return false;
    return soft->count == PUSHED_COPIES;
}

/* Plans new orders for those of `some` that are not among `others`, or that have had none on their link. */
static void keepers_tell(struct agents *a, const struct image_soft *some, const struct image_soft *others) {
    for (unsigned i = 0; i < some->count; i++) {
        struct agent_link *l = reporter(a, some->keepers[i]);
        if (!l || (l->images.keeps && is_keeper(others, some->keepers[i]))) continue;
        l->images.keeps = true;
        agents_link_due(a, l, DUE_IMAGES);
    }
}

static unsigned tend(struct agents *a, const struct image *image) {
    struct image_soft *soft = agents_image_soft(a, image->number);
    const struct image_soft before = *soft;
    soft->tended = true;
    soft->safe = is_safe(a, image, soft);
    a->images.surplus_changed |= soft->safe != before.safe;
    unsigned looks = soft->safe ? 0 : keepers_choose(a, image, soft);
    keepers_tell(a, soft, &before);
    keepers_tell(a, &before, soft);
    return looks + IMAGE_KEEPERS_MAX;
}

void agents_image_tend(struct agents *a, const struct image *image) {
    (void)tend(a, image);
}

static void removed_forget(struct agents *a) {
    const struct image_soft *soft;
    for (uint64_t number = 0; (soft = slab_next(&a->images.soft, number, &number)); number++) {
        if (state_image(a->lead->state, number)) continue;
        keepers_tell(a, soft, &(struct image_soft){0});
        slab_drop(&a->images.soft, number);
        a->images.surplus_changed = true;
    }
}

void agents_images_refresh(struct agents *a) {
    removed_forget(a);
    bool all = image_limits_update(a);
    if (!all && !a->images.surplus_changed) return;
    a->images.surplus_changed = false;
    for (const struct agent *agent = NULL; (agent = state_agent_next(a->lead->state, agent ? agent->number : 0));) {
        struct agent_link *l = reporter(a, agent->number);
        if (l && (all || l->images.count)) agents_link_due(a, l, DUE_IMAGES);
    }
}

void agents_images_tick(struct agents *a, uint64_t now_ms) {
    struct agents_images *images = &a->images;
    if (!images->tended && now_ms < images->round_ms + ROUND_MS) return;
    if (!images->tended) agents_images_refresh(a);
    images->round_ms = now_ms;
    for (unsigned looks = 0; looks < TICK_LOOKS;) {
        const struct image *image = state_image_next(a->lead->state, images->tended);
        images->tended = image ? image->number : 0;
        if (!image) break;
        looks += tend(a, image);
    }
}

void agents_images_clear(struct agents *a) {
    image_limits_free(a);
    slab_done(&a->images.soft);
    a->images = (struct agents_images){.soft = a->images.soft};
}

struct image_copies agents_image_copies(struct agents *a, const struct image *image) {
    const struct image_soft *soft = agents_image_soft(a, image->number);
    struct image_copies copies = {0};
    uint64_t key = pushed_image_key(image->role, image->digest);
    for (unsigned i = 0; i < soft->count; i++) {
        const struct agent_link *l = reporter(a, soft->keepers[i]);
        if (held_find(l, key)) copies.agents[copies.count++] = state_agent(a->lead->state, soft->keepers[i]);
        copies.wanted += l != NULL;
    }
    if (copies.wanted > PUSHED_COPIES) copies.wanted = PUSHED_COPIES;
    return copies;
}

bool agents_image_is_lost(struct agents *a, const struct image *image) {
    const struct image_soft *soft = agents_image_soft(a, image->number);
    return soft->tended && !soft->count && a->listening.now_ms > a->soft_since_ms + GATHERING_MS;
}

void agents_image_restore_note(struct agents *a, const struct image *image, bool failed) {
    agents_image_soft(a, image->number)->restore_failed = failed;
}

/* An agent that is full or will not stay is the last choice. It says itself whether it has room. */
const struct agent *agents_image_target(struct agents *a, const char *role, const char *name) {
    const struct state *state = a->lead->state;
    const struct image *last = NULL;
    struct podium best = {0};
    for (const struct image *i = NULL; (i = state_image_next(state, i ? i->number : 0));) {
        bool akin = pushed_names_akin(i->name, name), last_akin = last && pushed_names_akin(last->name, name);
        if (!strcmp(i->role, role) && (!last || akin > last_akin || (akin == last_akin && i->push > last->push)))
            last = i;
    }
    uint64_t key = last ? pushed_image_key(role, last->digest) : 0, role_hash = hash64_of(role, strlen(role));
    for (const struct agent *agent = NULL; (agent = state_agent_next(state, agent ? agent->number : 0));) {
        const struct agent_link *l = reporter(a, agent->number);
        if (!l) continue;
        bool keeper = last && is_keeper(agents_image_soft(a, last->number), agent->number);
        enum standing standing = standing_of(l, role, last && held_find(l, key), keeper);
        podium_offer(&best,
                     rank_of(will_stay(agent) && !image_usage_is_full(l, role) ? standing : UNFIT, role_hash, agent),
                     agent->number);
    }
    return best.count ? state_agent(state, best.agents[0]) : NULL;
}

/* ---- orders ---- */

static bool copies_list(struct agents *a, uint32_t agent, struct arena *arena, Conclave__Images__Orders *ret) {
    ret->copies = arena_alloc(arena, PUSHED_IMAGES_MAX * sizeof(Conclave__Images__Copy *));
    for (const struct image *i = NULL; ret->copies && (i = state_image_next(a->lead->state, i ? i->number : 0));) {
        Conclave__Images__Copy *copy =
            is_keeper(agents_image_soft(a, i->number), agent) ? arena_alloc(arena, sizeof *copy) : NULL;
        if (!copy) continue;
        conclave__images__copy__init(copy);
        copy->role = i->role;
        copy->digest = i->digest;
        ret->copies[ret->n_copies++] = copy;
    }
    return !arena->error;
}

/* An agent's copy is surplus if the image has no record, or if three other agents store the image now. After a
 * rollback of the masters, a missing record may be a lost one. */
static bool surplus_list(struct agents *a, const struct agent_link *l, struct arena *arena,
                         Conclave__Images__Orders *ret) {
    bool needed[PUSHED_IMAGES_MAX] = {0};
    if (agents_rollback_left_ms(a)) return true;
    for (const struct image *i = NULL; (i = state_image_next(a->lead->state, i ? i->number : 0));) {
        const struct held_image *held = held_find(l, pushed_image_key(i->role, i->digest));
        const struct image_soft *soft = held ? agents_image_soft(a, i->number) : NULL;
        if (soft && (is_keeper(soft, l->agent) || !is_safe(a, i, soft))) needed[held - l->images.held] = true;
    }
    ret->surplus = arena_alloc(arena, (l->images.count + 1) * sizeof *ret->surplus);
    for (size_t i = 0; ret->surplus && i < l->images.count; i++)
        if (!needed[i]) ret->surplus[ret->n_surplus++] = l->images.held[i].key;
    return !arena->error;
}

void agents_images_serve(struct agents *a, struct agent_link *l) {
    Conclave__Images__Orders orders = CONCLAVE__IMAGES__ORDERS__INIT;
    uint64_t keep_ms = state_image_keep_ms(a->lead->state);
    struct arena arena;
    uint8_t token[16];
    char secret[33];
    if (!l->link || !l->images.held) return;
    hex16_text(a->volume_secret, secret);
    credential_hash("images", secret, token);
    orders.token = (ProtobufCBinaryData){sizeof token, token};
    orders.grace_ms = keep_ms < GRACE_MS ? keep_ms : GRACE_MS;
    orders.grace_ms += agents_rollback_left_ms(a);
    arena_init(&arena, AGENTS_ARENA_MAX);
    orders.limits = image_limits_message(a);
    if (!l->images.keeps || (copies_list(a, l->agent, &arena, &orders) && surplus_list(a, l, &arena, &orders)))
        (void)agents_send(a, l->link, LINK_BULK, FRAME(IMAGE_ORDERS), &orders.base);
    else
        link_close(l->link); /* Its next Hello tries again. */
    arena_done(&arena);
}

/* ---- who has an image ---- */

static const struct image *image_asked(const struct state *state, const Conclave__Images__Wanted *wanted) {
    struct pushed_reference reference;
    if (!image_digest_valid(wanted->reference))
        return pushed_reference_read(wanted->reference, &reference) ? state_image_meant(state, wanted->role, &reference)
                                                                    : NULL;
    const struct image *i = NULL;
    while ((i = state_image_next(state, i ? i->number : 0)))
        if (!strcmp(i->digest, wanted->reference) && !strcmp(i->role, wanted->role)) break;
    return i;
}

/* Returns NULL if the task should wait for the image's restore. */
static const char *loss_text(struct agents *a, const struct image *image) {
    if (!image_backup(a->lead->state, image))
        return "the image is no longer stored on any machine: upload it again with conclave up or conclave image push";
    if (!agents_image_soft(a, image->number)->restore_failed) return NULL;
    return "the image is no longer stored on any machine, and its restore failed: run conclave backup restore "
           "--missing";
}

void agents_image_find(struct agents *a, struct agent_link *l, const uint8_t *payload, size_t len,
                       struct arena *arena) {
    const Conclave__Images__Wanted *wanted = protobuf_load(&conclave__images__wanted__descriptor, payload, len, arena);
    Conclave__Images__Found found = CONCLAVE__IMAGES__FOUND__INIT;
    Conclave__Images__Found__Source sources[IMAGE_KEEPERS_MAX], *list[IMAGE_KEEPERS_MAX];
    char refusal[200];
    if (!wanted) return;
    const struct image *image = image_asked(a->lead->state, wanted);
    if (image && !agents_image_copies(a, image).count) (void)tend(a, image);
    const struct image_copies copies = image ? agents_image_copies(a, image) : (struct image_copies){0};
    found.question = wanted->question;
    found.digest = image ? image->digest : NULL;
    found.sources = list;
    for (unsigned i = 0; i < copies.count; i++) {
        const struct agent *source = copies.agents[i];
        conclave__images__found__source__init(list[found.n_sources++] = &sources[i]);
        sources[i].http = source->http;
        sources[i].certificate = *source->certificate ? source->certificate : NULL;
    }
    if (!image) {
        (void)snprintf(refusal, sizeof refusal, "image not found in role %.60s: list images with conclave image ls",
                       wanted->role);
        found.refusal = refusal;
    } else if (agents_image_is_lost(a, image)) {
        found.refusal = (char *)loss_text(a, image);
    }
    (void)agents_send(a, l->link, LINK_BULK, FRAME(IMAGE_FOUND), &found.base);
}
