/* SPDX-License-Identifier: Apache-2.0
 * The only functions that make and drop blocks and leases, and what those records must be. */
#include <string.h>

#include "base/check.h"
#include "scheduler/state/services/service_change.h"

/* ---- blocks ---- */

static void block_join(struct state *state, struct address_block *block) {
    struct agent *agent = agent_get(state, block->agent);
    block->older = agent->newest_block;
    agent->newest_block = block->number;
    map_put(&state->block_bases, number_hash(block->base), block->number);
}

struct address_block *block_add(struct state *state, const struct agent *agent, uint32_t base) {
    const struct address_block *other = agent_block_after(state, agent, NULL);
    struct address_block *block = record_put(state, RECORD_BLOCK, ++state->block_last);
    block->agent = agent->number;
    block->base = base;
    block->host = other ? other->host : 0;
    block->publishes = other && other->publishes;
    if (other) memcpy(block->key, other->key, sizeof block->key);
    block_join(state, block);
    state->block_turn = (base - network_settings_of(&state->config).pool.base) / BLOCK_SPAN + 1;
    return block;
}

void blocks_drop(struct state *state, struct agent *agent) {
    while (agent->newest_block) {
        struct address_block *block = tally_forget(state, RECORD_BLOCK, agent->newest_block);
        CHECK(block->used == 0 && map_drop(&state->block_bases, number_hash(block->base), block->number));
        agent->newest_block = block->older;
        record_free(state, RECORD_BLOCK, block);
    }
}

/* ---- leases ---- */

static struct address_block *block_with(struct state *state, const struct lease *lease) {
    return slab_get(&state->blocks, state_block_at(state, lease->address)->number);
}

static uint64_t owner_hash(const struct lease *lease) {
    return lease->task ? number_hash(lease->task) : hash64_of(lease->service, strlen(lease->service));
}

static void lease_join(struct state *state, const struct lease *lease) {
    map_put(&state->lease_addresses, number_hash(lease->address), lease->number);
    map_put(lease->task ? &state->lease_tasks : &state->lease_services, owner_hash(lease), lease->number);
    if (lease->task) block_with(state, lease)->used++;
}

void lease_to_copy(struct state *state, const struct task *task, uint32_t address) {
    struct lease *lease = record_put(state, RECORD_LEASE, ++state->lease_last);
    lease->address = address;
    lease->task = task->number;
    lease_join(state, lease);
    struct address_block *block = tally_touch(state, RECORD_BLOCK, block_with(state, lease)->number);
    block->turn = (address - block->base - BLOCK_FIRST + 1) % BLOCK_COPIES;
}

void lease_to_service(struct state *state, const char *stack, const char *service, uint32_t address) {
    struct lease *lease = record_put(state, RECORD_LEASE, ++state->lease_last);
    lease->address = address;
    text_set(&lease->stack, stack);
    text_set(&lease->service, service);
    lease_join(state, lease);
    state->service_address_turn = address - network_settings_of(&state->config).service_pool.base + 1;
}

void lease_drop(struct state *state, const struct lease *found) {
    uint64_t number = found->number;
    struct lease *lease = tally_forget(state, RECORD_LEASE, number);
    if (lease->task) block_with(state, lease)->used--;
    CHECK(map_drop(&state->lease_addresses, number_hash(lease->address), number));
    CHECK(map_drop(lease->task ? &state->lease_tasks : &state->lease_services, owner_hash(lease), number));
    record_free(state, RECORD_LEASE, lease);
}

/* ---- invariant one_owner_per_address ---- */

static const char *block_fault(const struct state *state, struct ipv4_range pool, const struct address_block *block) {
    if (state->config.level < NETWORKS_LEVEL) return "a block below feature level 2";
    if (!state_agent(state, block->agent)) return "the agent of a block";
    bool placed = block->base == block_of(block->base) && ipv4_range_has(pool, block->base);
    return placed && block->turn < BLOCK_COPIES ? NULL : "the addresses of a block";
}

static const char *lease_fault(const struct state *state, struct ipv4_range service_pool, const struct lease *lease) {
    if (state->config.level < NETWORKS_LEVEL) return "a lease below feature level 2";
    if (!lease->task) {
        uint32_t last = lease->address & 255;
        if (!*lease->stack || service_name_check(lease->service, NULL)) return "the service of a lease";
        return ipv4_range_has(service_pool, lease->address) && last != 0 && last != 255 ? NULL : "a virtual address";
    }
    const struct task *task = state_task(state, lease->task);
    const struct address_block *block = state_block_at(state, lease->address);
    if (!task || task->completed || *lease->stack || *lease->service) return "the task of a lease";
    return block && block->agent == task->agent && address_is_of_copy(lease->address)
               ? NULL
               : "the address of a copy lies in no block of its machine";
}

static uint32_t owner_address(const struct state *state, const struct lease *lease) {
    return lease->task ? copy_address(state, lease->task) : service_address(state, lease->stack, lease->service);
}

/* A launch and a view of a network rely on both. */
static const char *owners_fault(const struct state *state) {
    for (const struct service *s = NULL; (s = state_service_next(state, s ? s->number : 0));) {
        for (const struct version *v = NULL; (v = service_version_after(s, v));)
            if (v->parsed->n_networks && !service_address(state, v->parsed->stack, s->name))
                return "a service on a network has no virtual address";
        for (const struct slot *slot = NULL; (slot = service_slot_after(s, slot));) {
            bool joined = slot->task && state_version(state, slot->version)->parsed->n_networks;
            if (joined && !copy_address(state, slot->task)) return "a copy on a network has no address";
        }
    }
    return NULL;
}

const char *networks_link(struct state *state) {
    const char *fault = network_config_fault(&state->config);
    const struct network_settings settings = network_settings_of(&state->config);
    void *record;
    for (uint64_t number = 0; !fault && (record = slab_next(&state->blocks, number, &number)); number++) {
        struct address_block *block = record;
        fault = state_block_at(state, block->base) ? "two owners of a block" : block_fault(state, settings.pool, block);
        if (!fault) block_join(state, block);
    }
    for (uint64_t number = 0; !fault && (record = slab_next(&state->leases, number, &number)); number++) {
        const struct lease *lease = record;
        fault = lease_fault(state, settings.service_pool, lease);
        if (!fault && state_lease_at(state, lease->address)) fault = "two owners of an address";
        if (!fault && owner_address(state, lease)) fault = "two addresses of one owner";
        if (!fault) lease_join(state, lease);
    }
    return fault ? fault : owners_fault(state);
}

const char *networks_fault(const struct state *state) {
    const char *fault = network_config_fault(&state->config);
    const struct network_settings settings = network_settings_of(&state->config);
    uint64_t used = 0;
    for (const struct address_block *b = NULL; !fault && (b = state_block_next(state, b ? b->number : 0));) {
        fault = state_block_at(state, b->base) != b ? "two owners of a block" : block_fault(state, settings.pool, b);
        used += b->used;
    }
    for (const struct lease *l = NULL; !fault && (l = state_lease_next(state, l ? l->number : 0));) {
        fault = lease_fault(state, settings.service_pool, l);
        if (!fault && state_lease_at(state, l->address) != l) fault = "two owners of an address";
        if (!fault && owner_address(state, l) != l->address) fault = "two addresses of one owner";
    }
    if (fault) return fault;
    uint64_t leases = slab_count(&state->leases), copies = map_count(&state->lease_tasks);
    bool counted = used == copies && leases == copies + map_count(&state->lease_services) &&
                   leases == map_count(&state->lease_addresses) &&
                   slab_count(&state->blocks) == map_count(&state->block_bases);
    return counted ? owners_fault(state) : "the indexes of addresses name records that are not there";
}
