/* SPDX-License-Identifier: Apache-2.0
 * Operations that launch nothing: reserve, unreserve, and create, destroy, grow or shrink a persistent volume. Each
 * takes what is free on one agent, and puts the same amounts back under other terms. */
#include "scheduler/apply/apply_conversion.h"

#include <string.h>

#include "scheduler/state/bounds.h"
#include "scheduler/state/drain.h"
#include "scheduler/state/quota.h"
#include "scheduler/state/volumes/activities.h"
#include "scheduler/state/volumes/volume_change.h"

struct change {
    uint32_t type;
    struct agent *agent;
    struct resources from, to;
};

static void change_done(struct change *c) {
    resources_done(&c->from);
    resources_done(&c->to);
}

static bool gives_back(const struct change *c) {
    return c->type == CONVERSION_UNRESERVE || c->type == CONVERSION_DESTROY;
}

/* ---- deciding ---- */

/* An ACCEPT may have a thousand operations, so the usual ones are judged without a copy of the stock. */
static bool is_free(const struct change *c) {
    const struct resources *stock = agent_stock(c->agent);
    struct resources free_now = {0};
    if (!resources_have_volumes(&c->from) && resources_range_count(&c->from) == 0)
        return resources_fit(stock, &c->agent->used, &c->from);
    resources_copy(&free_now, stock);
    resources_remain(&free_now, &c->agent->used);
    bool contains = resources_contains(&free_now, &c->from);
    resources_done(&free_now);
    return contains;
}

static const char *free_refusal(const struct change *c) {
    const struct resources *stock = agent_stock(c->agent);
    if (!gives_back(c) && agent_overcommitted(c->agent))
        return "The agent has less than its tasks and reservations hold: give it what it had, or release some";
    if (is_free(c)) return NULL;
    if (resources_contains(stock, &c->from)) return "Tasks use these resources: end them first";
    if (resources_have_volumes(&c->from))
        return "The agent has no such volume and disk: the id, the size and the reservations must be as it shows them";
    return resources_have_reserved(&c->from)
               ? "The agent has not so much of this reservation outside volumes: its principal and labels must match"
               : "The agent has not so much that is unreserved";
}

/* Makes the agent's dynamic reservations into those afterwards. False: they are over a limit. */
static bool reserved_change(const struct change *c, struct resources *reserved) {
    struct resources part = {0};
    resources_map(&c->from, RESOURCES_DYNAMIC, &part);
    resources_remain(reserved, &part);
    resources_map(&c->to, RESOURCES_DYNAMIC, &part);
    bool fits = resources_add(reserved, &part) == 0;
    resources_done(&part);
    return fits;
}

/* Whether the dynamic reservations have space for the change, and keep their ranges. False: that has to be tried. */
static bool reserved_fit_surely(const struct change *c) {
    struct resources part = {0};
    if (resources_range_count(&c->from) || resources_range_count(&c->to)) return false;
    resources_map(&c->to, RESOURCES_DYNAMIC, &part);
    bool fits = resources_can_add(&c->agent->reserved, &part);
    resources_done(&part);
    return fits;
}

/* Each reserved range may cut one of the total in two, and each range of a task one of the stock. */
static const char *capacity_refusal(const struct state *state, const struct change *c) {
    struct resources stock = {0}, reserved = {0};
    resources_copy(&stock, agent_stock(c->agent));
    bool fits = resources_sub(&stock, &c->from) == 0 && resources_add(&stock, &c->to) == 0;
    if (fits && (gives_back(c) || !reserved_fit_surely(c))) {
        resources_copy(&reserved, &c->agent->reserved);
        fits = reserved_change(c, &reserved);
    }
    uint32_t ranges = resources_range_count(&reserved);
    bool grows = !gives_back(c) || resources_count(&stock) > resources_count(agent_stock(c->agent)) ||
                 resources_count(&reserved) > resources_count(&c->agent->reserved);
    const char *refusal = grows ? stock_refusal(state, &stock) : NULL;
    if (!fits || (ranges > resources_range_count(&c->agent->reserved) &&
                  resources_range_count(&c->agent->total) + 2 * ranges + c->agent->port_ranges > RESOURCES_RANGES_MAX))
        refusal = "The agent's ranges would be cut into too many pieces: reserve and release longer ones";
    resources_done(&stock);
    resources_done(&reserved);
    return refusal;
}

/* A directory that the cluster knows only by its name becomes the volume, with its files. That is how a volume returns
 * after the masters were restored from an older backup. */
static const char *place_refusal(const struct volume *there) {
    if (volume_persistent(there)) return "The agent has a volume of this id and role already: choose another id";
    if (there->phase == VOLUME_REMOVING)
        return "A volume of this id is still being deleted: try again, or choose another id";
    if (volume_blockers(there, VOLUME_TO_ADOPT) & ~ACTIVITY(MOVING))
        return "A volume of this id is being restored: try again later";
    if (there->phase == VOLUME_KEPT && !there->claim_count && !volume_broken(there)) return NULL;
    return "The agent has another directory of this volume's name: choose another id, or see conclave volume ls";
}

static const char *creation_refusal(const struct state *state, const struct change *c) {
    const struct volume_list *neighbours = state_volumes_of(state, c->agent);
    uint32_t count = resources_count(&c->to);
    char name[PERSISTENT_NAME_MAX + 1], other[PERSISTENT_NAME_MAX + 1];
    if (c->agent->ephemeral) return "The agent is ephemeral, and a volume would end with it: choose another agent";
    if ((neighbours ? neighbours->count : 0) + count > AGENT_VOLUMES_MAX ||
        state_volume_count(state) + count > STATE_VOLUMES_MAX)
        return "The state has no space for another volume: destroy some";
    for (uint32_t i = 0; i < count; i++) {
        const struct resources_part part = resources_part(&c->to, i);
        const struct volume *there = agent_volume_of(state, c->agent, &part);
        if (there && (place_refusal(there) || volume_task_after(state, there, NULL)))
            return place_refusal(there) ? place_refusal(there)
                                        : "A service reads a volume of this name: choose another id";
        if (!there && quota_volumes_full(state, part.role, count))
            return "The role may have no more volumes: destroy some, or raise its bound (conclave role set)";
        persistent_volume_name(part.volume, name);
        for (uint32_t k = 0; k < i; k++) {
            const struct resources_part before = resources_part(&c->to, k);
            if (strcmp(before.role, part.role) != 0) continue;
            persistent_volume_name(before.volume, other);
            if (!strcmp(name, other)) return "Two of the volumes have one id";
        }
    }
    return NULL;
}

/* `role` is that of a framework's offers, or NULL. */
static const char *change_read(const struct state *state, struct change *c, const Conclave__Log__Resources *from,
                               const Conclave__Log__Resources *to, const char *role) {
    if (resources_from_log_reserved(from, &c->from, NULL) || resources_from_log_reserved(to, &c->to, NULL))
        return "The resources of the operation are not valid";
    const char *refusal = conversion_fault(c->type, &c->from, &c->to, role);
    if (!refusal) refusal = free_refusal(c);
    if (!refusal) refusal = capacity_refusal(state, c);
    if (!refusal && c->type == CONVERSION_CREATE) refusal = creation_refusal(state, c);
    if (!refusal && c->type == CONVERSION_RESERVE) refusal = quota_reservation_refusal(state, &c->from, &c->to);
    if (refusal || gives_back(c)) return refusal;
    return growth_refusal(state, NULL,
                          resources_count(&c->to) * bounds_count(RECORD_VOLUME, resources_bytes_size(&c->to)));
}

/* ---- changing ---- */

static void volumes_make(struct apply *a, const struct change *c) {
    char name[PERSISTENT_NAME_MAX + 1];
    for (uint32_t i = 0; i < resources_count(&c->to); i++) {
        const struct resources_part part = resources_part(&c->to, i);
        if (!part.volume) continue;
        const struct volume *known = agent_volume_of(a->state, c->agent, &part);
        persistent_volume_name(part.volume, name);
        struct volume *volume = known ? volume_change(a->state, known) : volume_add(a, part.role, name, c->agent);
        resources_copy(&volume->persistent, &part.alone);
    }
}

static void volumes_destroy(struct apply *a, const struct change *c) {
    for (uint32_t i = 0; i < resources_count(&c->from); i++) {
        const struct resources_part part = resources_part(&c->from, i);
        struct volume *volume = volume_change(a->state, agent_volume_of(a->state, c->agent, &part));
        resources_map(&part.alone, RESOURCES_UNDERLYING, &volume->wiped);
        resources_done(&volume->persistent);
        volume_phase_set(a->state, volume, VOLUME_REMOVING);
    }
}

/* `offered`: it was taken from the offers of one framework, so no other offer has any of it, but for a shared
 * volume. */
static void change_make(struct apply *a, const struct change *c, bool offered) {
    agent_touch(a->state, c->agent);
    (void)reserved_change(c, &c->agent->reserved);
    if (c->type == CONVERSION_DESTROY)
        volumes_destroy(a, c);
    else
        volumes_make(a, c);
    agent_convert(a->state, c->agent, &c->from, &c->to);
    if (resources_have_volumes(&c->from) || resources_have_volumes(&c->to))
        effect_agent(a, EFFECT_VOLUMES_CHANGED, c->agent);
    for (uint32_t i = 0; i < resources_count(&c->from); i++)
        offered &= !resources_part(&c->from, i).shared;
    if (!offered) effect_agent(a, EFFECT_AGENT_CHANGED, c->agent);
}

/* ---- by operators ---- */

enum outcome_code apply_agent_operate(struct apply *a, const Conclave__Log__AgentOperate *command) {
    enum outcome_code code = OUTCOME_OK;
    struct change c = {.type = command->type, .agent = apply_agent_named(a, command->agent_id, &code)};
    if (!c.agent) return code;
    const char *refusal = change_read(a->state, &c, command->from, command->to, NULL);
    if (!refusal) change_make(a, &c, false);
    change_done(&c);
    return refusal ? apply_refuse(a, "%s", refusal) : OUTCOME_OK;
}

void persistent_destroy(struct apply *a, const struct volume *volume) {
    struct change c = {.type = CONVERSION_DESTROY,
                       .agent = agent_get(a->state, volume_agent(a->state, volume)->number)};
    resources_copy(&c.from, &volume->persistent);
    resources_map(&c.from, RESOURCES_UNDERLYING, &c.to);
    change_make(a, &c, false);
    change_done(&c);
}

/* ---- by frameworks ---- */

/* Apply has no randomness, but no position is used twice. */
static void operation_add(struct apply *a, const Conclave__Log__Accept *accept, const char *id,
                          const struct change *c) {
    struct operation_record *operation = record_put(a->state, RECORD_OPERATION, ++a->state->operation_last);
    uint8_t seed[32];
    memcpy(seed, a->state->cluster_id, 16);
    store_u64(seed + 16, a->index);
    store_u64(seed + 24, operation->number);
    hash_store(hash128_of(seed, sizeof seed), operation->uuid);
    operation->uuid[6] = (uint8_t)((operation->uuid[6] & 0x0f) | 0x40); /* clients parse it as one of version 4 */
    operation->uuid[8] = (uint8_t)((operation->uuid[8] & 0x3f) | 0x80);
    operation->framework = accept->framework;
    operation->type = c->type;
    text_set(&operation->id, id);
    text_set(&operation->agent_id, c->agent->id);
    text_set(&operation->role, accept->role);
    resources_copy(&operation->from, &c->from);
    resources_copy(&operation->to, &c->to);
    operation_join(a->state, operation);
}

static const char *id_refusal(const struct state *state, uint32_t framework, const char *id) {
    if (!id_valid(id)) return "The id of the operation is not valid: " ID_RULE;
    if (state_operation_by_id(state, framework, id))
        return "An operation with this id waits for its acknowledgement: choose another id";
    if (framework_get(state, framework)->operation_count >= FRAMEWORK_OPERATIONS_MAX)
        return "Too many operations wait for their acknowledgement: send ACKNOWLEDGE_OPERATION_STATUS";
    return growth_refusal(state, NULL, bounds_count(RECORD_OPERATION, 1));
}

const char *conversion_decide(struct apply *a, const Conclave__Log__Accept *accept, uint32_t role,
                              const Conclave__Log__Operation *operation) {
    const char *id = operation->id;
    struct change c = {.type = operation->type, .agent = accept->has_agent ? agent_get(a->state, accept->agent) : NULL};
    /* An earlier leader may have committed this ACCEPT, and died before it answered. */
    if (!role)
        return id && state_operation_by_id(a->state, accept->framework, id)
                   ? NULL
                   : "The offers of the operation are not valid";
    if (framework_get(a->state, accept->framework)->status == FRAMEWORK_INNER) return "Services make no reservations";
    if (operation->refusal) return operation->refusal;
    if (!c.agent || c.agent->status != AGENT_ACTIVE) return "The agent is unreachable, or has been removed";
    if (agent_drains(c.agent) && !gives_back(&c)) return "The agent is being drained";
    const char *refusal = id ? id_refusal(a->state, accept->framework, id) : NULL;
    if (!refusal) refusal = change_read(a->state, &c, operation->from, operation->to, accept->role);
    if (!refusal) change_make(a, &c, true);
    if (!refusal && id) operation_add(a, accept, id, &c);
    /* The operations behind it count on its result, and may now take what is in other offers. */
    if (refusal && operation != accept->operations[accept->n_operations - 1])
        effect_agent(a, EFFECT_AGENT_CHANGED, c.agent);
    change_done(&c);
    return refusal;
}

enum outcome_code apply_operation_acknowledge(struct apply *a, const Conclave__Log__OperationAcknowledge *c) {
    const struct operation_record *operation = state_operation_by_id(a->state, c->framework, c->id);
    if (!operation || c->uuid.len != sizeof operation->uuid || memcmp(c->uuid.data, operation->uuid, c->uuid.len) != 0)
        return OUTCOME_NO_CHANGE;
    operation_drop(a->state, operation);
    return OUTCOME_OK;
}

/* ---- tasks ---- */
