/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/volumes/volume_change.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "scheduler/state/quota.h"

/* ---- volumes ---- */

/* Counts a volume in (1) or out (-1). */
static void volume_count(struct state *state, const struct volume *volume, int by) {
    if (volume_current(volume) && volume->holders == 0) volume->family->idle += by;
    if (volume->phase != VOLUME_MOVING) return;
    if (by > 0)
        (void)slab_put(&state->volumes_moving, volume->number);
    else
        slab_drop(&state->volumes_moving, volume->number);
}

static void replicated_count(struct state *state, const struct volume *volume, int by) {
    if (!volume_replicated(volume)) return;
    volume->family->replicated += by;
    quota_replicated_note(state, volume, by);
    if (by > 0)
        (void)slab_put(&state->replicated, volume->number);
    else
        slab_drop(&state->replicated, volume->number);
}

/* Appends to the list, or begins one under `hash` if it is NULL. */
static struct volume_list *list_enter(struct volume_list *list, struct queue *link, struct map *map, uint64_t hash,
                                      uint64_t number) {
    if (!list) {
        list = calloc(1, sizeof *list);
        CHECK(list);
        queue_init(&list->volumes);
        map_put(map, hash, number);
    }
    queue_push(&list->volumes, link);
    list->count++;
    return list;
}

/* `next` is the volume behind the one that leaves, or NULL. */
static void list_leave(struct volume_list *list, struct queue *link, struct map *map, uint64_t hash, uint64_t number,
                       const struct volume *next) {
    if (list->volumes.next == link && next) map_change(map, hash, number, next->number);
    queue_remove(link);
    if (--list->count > 0) return;
    CHECK(map_drop(map, hash, number));
    free(list);
}

void *volume_put(struct state *state, uint64_t number) {
    struct volume *volume = record_put(state, RECORD_VOLUME, number);
    queue_init(&volume->claims);
    return volume;
}

void volume_join(struct state *state, struct volume *v) {
    v->family = list_enter(family_find(state, v->role, v->name), &v->in_family, &state->volume_families,
                           family_hash(v->role, v->name), v->number);
    v->neighbours =
        list_enter(neighbours_find(state, v->home), &v->in_home, &state->volume_homes, home_hash(v->home), v->number);
    map_put(&state->volume_places, place_hash(v->role, v->name, v->home), v->number);
    volume_count(state, v, 1);
    replicated_count(state, v, 1);
    if (volume_is_path(v)) (void)slab_put(&state->host_paths, v->number);
    if (!v->recovered) quota_volume_note(state, v->role, 1);
}

static void volume_leave(struct state *state, struct volume *v) {
    if (!v->recovered) quota_volume_note(state, v->role, -1);
    volume_count(state, v, -1);
    replicated_count(state, v, -1);
    if (volume_is_path(v)) slab_drop(&state->host_paths, v->number);
    CHECK(map_drop(&state->volume_places, place_hash(v->role, v->name, v->home), v->number));
    list_leave(v->family, &v->in_family, &state->volume_families, family_hash(v->role, v->name), v->number,
               family_after(v->family, v));
    list_leave(v->neighbours, &v->in_home, &state->volume_homes, home_hash(v->home), v->number,
               neighbour_after(v->neighbours, v));
}

/* Apply has no randomness. But no position is used twice, not even after a restore, and clusters differ in their id. */
static void mark_make(const struct apply *a, struct volume *volume) {
    uint8_t seed[40];
    memcpy(seed, a->state->cluster_id, 16);
    store_u64(seed + 16, a->wall_ms);
    store_u64(seed + 24, a->index);
    store_u64(seed + 32, volume->number);
    hash_store(hash128_of(seed, sizeof seed), volume->mark);
}

static void machine_set(const struct state *state, struct volume *volume, const uint8_t home[16]) {
    const struct agent *agent = state_agent_by_uuid(state, home);
    text_set(&volume->machine, agent ? agent->hostname : "an unknown machine");
    memmove(volume->home, home, sizeof volume->home);
}

struct volume *volume_add(struct apply *a, const char *role, const char *name, const struct agent *agent) {
    return volume_add_at(a, role, name, agent->uuid);
}

struct volume *volume_add_at(struct apply *a, const char *role, const char *name, const uint8_t home[16]) {
    struct volume *volume = volume_put(a->state, ++a->state->volume_last);
    text_set(&volume->role, role);
    text_set(&volume->name, name);
    machine_set(a->state, volume, home);
    mark_make(a, volume);
    volume->created_wall_ms = a->wall_ms;
    volume_join(a->state, volume);
    return volume;
}

struct volume *volume_change(struct state *state, const struct volume *volume) {
    return tally_touch(state, RECORD_VOLUME, volume->number);
}

void volume_stage_set(struct state *state, struct volume *volume, enum replica_stage stage, uint64_t size,
                      uint64_t growth) {
    replicated_count(state, volume, -1);
    volume->stage = stage;
    volume->size = size;
    volume->growth = growth;
    replicated_count(state, volume, 1);
}

/* Its new neighbours stay in the order of their numbers, as a snapshot would have them. */
void volume_home_set(struct state *state, struct volume *v, const uint8_t home[16]) {
    CHECK(map_drop(&state->volume_places, place_hash(v->role, v->name, v->home), v->number));
    list_leave(v->neighbours, &v->in_home, &state->volume_homes, home_hash(v->home), v->number,
               neighbour_after(v->neighbours, v));
    machine_set(state, v, home);
    v->neighbours =
        list_enter(neighbours_find(state, v->home), &v->in_home, &state->volume_homes, home_hash(v->home), v->number);
    map_put(&state->volume_places, place_hash(v->role, v->name, v->home), v->number);
    const struct volume *oldest = neighbour_after(v->neighbours, NULL);
    if (oldest->number > v->number) map_change(&state->volume_homes, home_hash(v->home), oldest->number, v->number);
    for (const struct volume *next = oldest, *newer; (newer = next) != v;) {
        next = neighbour_after(v->neighbours, newer);
        if (newer->number < v->number) continue;
        struct volume *moved = slab_get(&state->volumes, newer->number);
        queue_remove(&moved->in_home);
        queue_push(&v->neighbours->volumes, &moved->in_home);
    }
}

static void removal_forget(struct volume *volume) {
    volume->disposal = DISPOSAL_TRASH;
    volume->was_current = false;
    volume->last_revision = 0;
    text_set(&volume->last_stack, "");
    text_set(&volume->last_writers, "");
}

void volume_recovered_set(struct state *state, struct volume *volume, bool recovered) {
    if (volume->recovered == recovered) return;
    quota_replicated_note(state, volume, -1);
    volume->recovered = recovered;
    quota_replicated_note(state, volume, 1);
    quota_volume_note(state, volume->role, recovered ? -1 : 1);
}

void volume_phase_set(struct state *state, const struct volume *found, enum volume_phase phase) {
    struct volume *volume = volume_change(state, found);
    volume_count(state, volume, -1);
    volume->phase = phase;
    volume_count(state, volume, 1);
    CHECK(volume_current(volume) || volume->claim_count == 0);
    if (volume_current(volume)) volume_recovered_set(state, volume, false);
    if (volume_current(volume)) volume->retired_wall_ms = 0;
    if (phase != VOLUME_REMOVING && !resources_empty(&volume->wiped)) { /* nobody wipes it any more */
        const struct agent *home = volume_agent(state, volume);
        resources_done(&volume->wiped);
        if (home) agent_restock(state, agent_get(state, home->number));
    }
    if (phase != VOLUME_REMOVING) removal_forget(volume);
    if (phase == VOLUME_MOVING) return;
    memset(volume->target, 0, sizeof volume->target);
    volume->copied = 0;
    volume->arrived = false;
}

/* A directory that a move has sealed was outdated long before the masters learn of that. */
void volume_retire(struct apply *a, const struct volume *volume, enum volume_phase phase) {
    if (state_keeps_replica_images(a->state) && volume->phase <= VOLUME_MOVING)
        volume_change(a->state, volume)->retired_wall_ms = a->wall_ms;
    volume_phase_set(a->state, volume, phase);
}

bool volume_drop_from_stock(struct state *state, const struct volume *found) {
    uint64_t number = found->number;
    struct volume *volume = tally_forget(state, RECORD_VOLUME, number);
    CHECK(volume->claim_count == 0);
    const struct agent *home = volume_agent(state, volume);
    bool in_stock = home && (volume_persistent(volume) || !resources_empty(&volume->wiped));
    volume_leave(state, volume);
    record_free(state, RECORD_VOLUME, volume);
    return in_stock;
}

void volume_drop(struct state *state, const struct volume *volume) {
    const struct agent *home = volume_agent(state, volume);
    if (volume_drop_from_stock(state, volume)) agent_restock(state, agent_get(state, home->number));
}

/* ---- claims ---- */

static uint64_t hash_of(const struct state *state, const struct claim *claim) {
    const struct volume *volume = state_volume(state, claim->volume);
    return claim_hash(volume->role, volume->name, claim->service, claim->index);
}

static void claim_count(struct state *state, const struct claim *claim, int by) {
    struct volume *volume = slab_get(&state->volumes, claim->volume);
    volume_count(state, volume, -1);
    volume->claim_count += by;
    if (claim->slot) volume->holders += by;
    volume_count(state, volume, 1);
}

void claim_join(struct state *state, struct claim *claim) {
    struct volume *volume = slab_get(&state->volumes, claim->volume);
    struct slot *slot = slab_get(&state->slots, claim->slot);
    queue_push(&volume->claims, &claim->of_volume);
    queue_init(&claim->of_slot);
    if (slot) queue_push(&slot->claims, &claim->of_slot);
    map_put(&state->claim_keys, hash_of(state, claim), claim->number);
    claim_count(state, claim, 1);
}

static void claim_leave(struct state *state, struct claim *claim) {
    claim_count(state, claim, -1);
    CHECK(map_drop(&state->claim_keys, hash_of(state, claim), claim->number));
    queue_remove(&claim->of_volume);
    queue_remove(&claim->of_slot);
}

static void claim_turn(struct state *state, const struct claim *found, uint64_t volume, uint64_t slot) {
    if (found->volume == volume && found->slot == slot) return;
    struct claim *claim = tally_touch(state, RECORD_CLAIM, found->number);
    claim_leave(state, claim);
    claim->volume = volume;
    claim->slot = slot;
    claim_join(state, claim);
}

void claim_set(struct state *state, const struct volume *volume, const struct service *service, uint64_t index,
               uint64_t slot) {
    const struct claim *known = state_claim(state, volume->role, volume->name, service->name, index);
    CHECK(volume_current(volume));
    if (known) {
        claim_turn(state, known, volume->number, slot);
        if (strcmp(known->source, service->source) != 0)
            text_set(&((struct claim *)tally_touch(state, RECORD_CLAIM, known->number))->source, service->source);
        return;
    }
    struct claim *claim = record_put(state, RECORD_CLAIM, ++state->claim_last);
    text_set(&claim->service, service->name);
    text_set(&claim->source, service->source);
    claim->volume = volume->number;
    claim->index = index;
    claim->slot = slot;
    claim_join(state, claim);
}

void claims_transfer(struct state *state, const struct volume *from, const struct volume *to) {
    CHECK(from != to && from->family == to->family && volume_current(to));
    for (const struct claim *claim; (claim = volume_claim_after(from, NULL));)
        claim_turn(state, claim, to->number, claim->slot);
}

static void claim_drop(struct state *state, uint64_t number) {
    struct claim *claim = tally_forget(state, RECORD_CLAIM, number);
    claim_leave(state, claim);
    record_free(state, RECORD_CLAIM, claim);
}

void claims_drop(struct state *state, const struct volume *volume) {
    while (volume->claim_count > 0)
        claim_drop(state, volume_claim_after(volume, NULL)->number);
}

void claims_release(struct state *state, struct slot *slot) {
    while (!queue_empty(&slot->claims)) {
        const struct claim *claim = QUEUE_ENTRY(slot->claims.next, struct claim, of_slot);
        if (state_version(state, slot->version)->parsed->one_off && !claim->tally.touched)
            claim_drop(state, claim->number);
        else
            claim_turn(state, claim, claim->volume, 0);
    }
}

/* ---- all of them ---- */

void volumes_forget_failures(struct state *state, const struct agent *agent) {
    for (const struct volume *v = NULL; (v = neighbour_after(state_volumes_of(state, agent), v));) {
        if (*v->failure) text_set(&volume_change(state, v)->failure, "");
        if (v->follows_drain) volume_change(state, v)->follows_drain = false;
    }
}

static bool was_moved(const struct volume *volume) {
    for (const struct volume *v = NULL; (v = family_after(volume->family, v));)
        if (v->predecessor == volume->number && memcmp(v->mark, volume->mark, sizeof v->mark) == 0) return true;
    return volume->found == FOUND(MOVED);
}

void volume_unconfirm(struct volume *volume) {
    volume->unconfirmed = true;
    volume->waits = false;
    volume->chosen = volume->found = 0;
    volume->verify = volume->verified;
}

/* The lost cluster may have completed a move, used a new volume, or made another in the place of a removed one. */
static void volume_restore(struct state *state, const struct volume *found) {
    struct volume *volume = volume_change(state, found);
    if (volume->phase == VOLUME_MOVING) volume_phase_set(state, volume, VOLUME_KEPT);
    if (volume->phase == VOLUME_REMOVING)
        volume_phase_set(state, volume, was_moved(volume) ? VOLUME_MOVED : VOLUME_ASIDE);
    if (volume->phase != VOLUME_MOVED && volume->phase != VOLUME_LEFT) volume->move = 0;
    if (volume->made == VOLUME_UNMADE) volume->made = VOLUME_UNMARKED;
    if (volume_replicated(volume)) volume_unconfirm(volume);
}

void volumes_begin_incarnation(struct state *state) {
    for (const struct volume *v = NULL; (v = state_volume_next(state, v ? v->number : 0));)
        volume_restore(state, v);
    for (const struct agent *found = NULL; (found = state_agent_next(state, found ? found->number : 0));) {
        if (!found->capabilities) continue;
        struct agent *agent = agent_get(state, found->number);
        agent_touch(state, agent);
        agent->capabilities = 0;
    }
}

void volume_release_groups(void *record) {
    struct volume *volume = record;
    if (volume->family && --volume->family->count == 0) free(volume->family); /* none: a load has failed */
    if (volume->neighbours && --volume->neighbours->count == 0) free(volume->neighbours);
}
