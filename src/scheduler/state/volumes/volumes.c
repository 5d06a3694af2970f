/* SPDX-License-Identifier: Apache-2.0
 * Everything that only reads the records of volumes. */
#include <string.h>

#include "scheduler/state/volumes/activities.h"
#include "scheduler/state/volumes/homes.h"
#include "scheduler/state/volumes/volume_change.h"

bool state_keeps_volumes(const struct state *state) {
    return state->config.level >= VOLUMES_LEVEL;
}

uint64_t state_volume_count(const struct state *state) {
    return slab_count(&state->volumes);
}

bool state_began_without_volumes(const struct state *state) {
    return state->volumes_since != 0;
}

bool task_predates_volumes(const struct state *state, const struct task *task) {
    return task->launch.index <= state->volumes_since;
}

const struct volume *state_volume(const struct state *state, uint64_t number) {
    return slab_get(&state->volumes, number);
}

const struct volume *state_volume_next(const struct state *state, uint64_t number) {
    return slab_next(&state->volumes, number + 1, &number);
}

const struct agent *volume_agent(const struct state *state, const struct volume *volume) {
    return state_agent_by_uuid(state, volume->home);
}

/* ---- indexes. A list is found by its oldest volume, so every value is the number of a record. ---- */

struct key {
    const char *role, *name, *service;
    const uint8_t *home;
    uint64_t index;
};

static uint64_t hash_mix(uint64_t hash, const void *data, size_t len) {
    return hash * UINT64_C(0x9e3779b97f4a7c15) ^ hash64_of(data, len);
}

uint64_t family_hash(const char *role, const char *name) {
    return hash_mix(hash64_of(role, strlen(role)), name, strlen(name));
}

uint64_t home_hash(const uint8_t home[16]) {
    return hash64_of(home, 16);
}

uint64_t place_hash(const char *role, const char *name, const uint8_t home[16]) {
    return hash_mix(family_hash(role, name), home, 16);
}

uint64_t claim_hash(const char *role, const char *name, const char *service, uint64_t index) {
    return hash_mix(hash_mix(family_hash(role, name), service, strlen(service)), &index, sizeof index);
}

/* Compares the parts that the key has. */
static bool volume_matches(const void *ctx, const void *wanted, uint64_t number) {
    const struct volume *volume = state_volume(ctx, number);
    const struct key *key = wanted;
    return (!key->name || (strcmp(volume->name, key->name) == 0 && strcmp(volume->role, key->role) == 0)) &&
           (!key->home || memcmp(volume->home, key->home, sizeof volume->home) == 0);
}

static bool claim_matches(const void *ctx, const void *wanted, uint64_t number) {
    const struct claim *claim = slab_get(&((const struct state *)ctx)->claims, number);
    const struct key *key = wanted;
    return claim->index == key->index && strcmp(claim->service, key->service) == 0 &&
           volume_matches(ctx, key, claim->volume);
}

static const struct volume *volume_find(const struct state *state, const struct map *map, uint64_t hash,
                                        struct key key) {
    return state_volume(state, map_get(map, hash, volume_matches, state, &key));
}

const struct volume *state_volume_at(const struct state *state, const char *role, const char *name,
                                     const uint8_t home[16]) {
    return volume_find(state, &state->volume_places, place_hash(role, name, home),
                       (struct key){.role = role, .name = name, .home = home});
}

struct volume_list *family_find(const struct state *state, const char *role, const char *name) {
    const struct volume *oldest =
        volume_find(state, &state->volume_families, family_hash(role, name), (struct key){.role = role, .name = name});
    return oldest ? oldest->family : NULL;
}

struct volume_list *neighbours_find(const struct state *state, const uint8_t home[16]) {
    if (map_count(&state->volume_homes) == 0) return NULL; /* every round of offers asks for every agent */
    const struct volume *oldest = volume_find(state, &state->volume_homes, home_hash(home), (struct key){.home = home});
    return oldest ? oldest->neighbours : NULL;
}

const struct volume_list *state_family(const struct state *state, const char *role, const char *name) {
    return family_find(state, role, name);
}

const struct volume_list *state_volumes_of(const struct state *state, const struct agent *agent) {
    return neighbours_find(state, agent->uuid);
}

const struct claim *state_claim(const struct state *state, const char *role, const char *name, const char *service,
                                uint64_t index) {
    const struct key key = {.role = role, .name = name, .service = service, .index = index};
    return slab_get(&state->claims,
                    map_get(&state->claim_keys, claim_hash(role, name, service, index), claim_matches, state, &key));
}

/* ---- walks ---- */

const struct volume *family_after(const struct volume_list *family, const struct volume *volume) {
    if (!family) return NULL;
    const struct queue *next = volume ? volume->in_family.next : family->volumes.next;
    return next == &family->volumes ? NULL : QUEUE_ENTRY(next, struct volume, in_family);
}

const struct volume *neighbour_after(const struct volume_list *neighbours, const struct volume *volume) {
    if (!neighbours) return NULL;
    const struct queue *next = volume ? volume->in_home.next : neighbours->volumes.next;
    return next == &neighbours->volumes ? NULL : QUEUE_ENTRY(next, struct volume, in_home);
}

const struct volume *state_moving_after(const struct state *state, const struct volume *volume) {
    uint64_t number;
    return slab_next(&state->volumes_moving, volume ? volume->number + 1 : 0, &number) ? state_volume(state, number)
                                                                                       : NULL;
}

const struct volume *state_path_after(const struct state *state, const struct volume *volume) {
    uint64_t number;
    return slab_next(&state->host_paths, volume ? volume->number + 1 : 0, &number) ? state_volume(state, number) : NULL;
}

const struct claim *volume_claim_after(const struct volume *volume, const struct claim *claim) {
    const struct queue *next = claim ? claim->of_volume.next : volume->claims.next;
    return next == &volume->claims ? NULL : QUEUE_ENTRY(next, struct claim, of_volume);
}

/* ---- what the records mean ---- */

bool volume_broken(const struct volume *volume) {
    return volume->found == FOUND(MISSING) || volume->found == FOUND(REPLACED);
}

uint64_t claim_index(const struct service *service, const struct slot *slot) {
    return service->job ? 0 : slot->index;
}

bool volume_movable(const struct volume *volume) {
    return volume->phase == VOLUME_KEPT && volume->made != VOLUME_UNMADE && !volume_broken(volume) &&
           !volume_persistent(volume) && !volume_is_path(volume) && !volume_blockers(volume, VOLUME_TO_MOVE);
}

const struct volume *volume_awaits_seal(const struct state *state, const struct volume *volume) {
    const struct volume *old = state_volume(state, volume->predecessor);
    if (!old || (old->phase != VOLUME_MOVED && old->phase != VOLUME_REMOVING) || old->found == FOUND(MOVED))
        return NULL;
    if (memcmp(old->mark, volume->mark, sizeof old->mark) != 0) return NULL; /* another volume lies there now */
    const struct agent *agent = volume_agent(state, old);
    return agent && !agent_given_up(agent) ? old : NULL;
}

static bool task_holds_volume(const struct task *task, const struct volume *volume) {
    struct resources taken = task->holds && !task->in_slot ? task_resources(task) : (struct resources){0};
    bool holds = resources_contains(&taken, &volume->persistent);
    resources_done(&taken);
    return holds;
}

static bool task_mounts(const struct state *state, const struct task *task, const struct volume *volume) {
    if (volume_persistent(volume)) return task_holds_volume(task, volume);
    const struct slot *slot = task->in_slot ? state_slot_of_task(state, task->number) : NULL;
    if (!slot || (task->number != slot->task && task->number != slot->old_task)) return false;
    const struct version *version =
        state_version(state, task->number == slot->task ? slot->version : slot->old_version);
    return policy_mount(&version->policy, volume->name) &&
           strcmp(service_role(state, state_service(state, slot->service)), volume->role) == 0;
}

const struct task *volume_task_after(const struct state *state, const struct volume *volume, const struct task *task) {
    return volume_task_on(state, volume, volume_agent(state, volume), task);
}

const struct task *volume_task_on(const struct state *state, const struct volume *volume, const struct agent *agent,
                                  const struct task *task) {
    if (!agent || (volume_persistent(volume) && !resources_contains(&agent->used, &volume->persistent))) return NULL;
    task = task ? agent_task_after(agent, task) : agent_task_first(agent);
    while (task && !task_mounts(state, task, volume))
        task = agent_task_after(agent, task);
    return task;
}

/* Whether one slot has claimed both, and has not stopped mounting the second one. */
static bool used_together(const struct state *state, const struct volume *a, const struct volume *b) {
    for (const struct claim *claim = NULL; (claim = volume_claim_after(b, claim));) {
        const struct claim *other = state_claim(state, a->role, a->name, claim->service, claim->index);
        const struct slot *slot = state_slot(state, claim->slot);
        if (other && other->volume == a->number &&
            (!slot || policy_mount(&state_version(state, slot->version)->policy, b->name)))
            return true;
    }
    return false;
}

/* Puts a volume into an array that is ordered by number. False: it is there already. */
static bool ordered_add(const struct volume **volumes, uint32_t count, const struct volume *volume) {
    uint32_t at = 0;
    while (at < count && volumes[at]->number < volume->number)
        at++;
    if (at < count && volumes[at] == volume) return false;
    for (; count > at; count--)
        volumes[count] = volumes[count - 1];
    volumes[at] = volume;
    return true;
}

uint32_t volume_companions(const struct state *state, const struct volume *volume,
                           const struct volume *ret[VOLUMES_MOVING_MAX]) {
    const struct volume *found[VOLUMES_MOVING_MAX] = {volume};
    uint32_t count = 1;
    ret[0] = volume;
    for (uint32_t i = 0; i < count; i++)
        for (const struct volume *other = NULL; (other = neighbour_after(volume->neighbours, other));) {
            if (!used_together(state, found[i], other)) continue;
            if (count == VOLUMES_MOVING_MAX) return 0;
            if (ordered_add(ret, count, other)) found[count++] = other;
        }
    return count;
}

const char *volume_state_name(const struct volume *volume) {
    static const char *const names[] = {"kept", "moving", "moved", "moved", "stray", "set-aside", "removing"};
    if (volume->phase != VOLUME_KEPT) return names[volume->phase];
    if (volume_broken(volume)) return volume->found == FOUND(MISSING) ? "missing" : "replaced";
    return volume->made == VOLUME_UNMADE ? "new" : "kept";
}
