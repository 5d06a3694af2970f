/* SPDX-License-Identifier: Apache-2.0
 * Stores the x-backup settings of a Compose file. */
#include <string.h>

#include "scheduler/apply/points/apply_points.h"
#include "services/spec/backup_test.h"

static const char *stack_of(const Conclave__Log__ProtectionSet *c) {
    return c->stack ? c->stack : "";
}

static const struct protection *known_find(const struct state *state, const Conclave__Log__ProtectionSet *c,
                                           const char *name) {
    return *name ? state_protection(state, c->role, name) : stack_protection(state, c->role, stack_of(c));
}

static enum outcome_code command_check(struct apply *a, const Conclave__Log__ProtectionSet *c) {
    uint64_t added = 0, own = 0;
    struct err err;
    if (!role_valid(c->role) || strlen(stack_of(c)) > STATE_ID_MAX)
        return apply_refuse(a, "Invalid role or stack name");
    if (c->n_protections > COMMAND_PROTECTIONS_MAX || c->n_cleared > COMMAND_PROTECTIONS_MAX)
        return apply_refuse(a, "A request can change at most %d x-backup settings", COMMAND_PROTECTIONS_MAX);
    for (size_t i = 0; i < c->n_protections; i++) {
        if (protection_check(c->protections[i], &err)) return apply_refuse(a, "x-backup: %.140s", err.text);
        if (!*c->protections[i]->volume && !*stack_of(c))
            return apply_refuse(a, "An x-backup setting must name a volume or a stack");
        if (c->protections[i]->lease_ms && (*c->protections[i]->volume || !is_backup_test_stack(stack_of(c))))
            return apply_refuse(a, "Only the temporary stack of a backup test can have a lease: omit lease_ms");
        added += !known_find(a->state, c, c->protections[i]->volume);
    }
    for (const struct protection *p = NULL; added && (p = state_protection_next(a->state, p ? p->number : 0));)
        own += !strcmp(p->role, c->role);
    if (own + added <= PROTECTIONS_OF_ROLE_MAX && slab_count(&a->state->protections) + added <= PROTECTIONS_MAX)
        return OUTCOME_OK;
    return apply_refuse(a, "There can be at most %d x-backup settings in a role, and %d in the cluster: remove some",
                        PROTECTIONS_OF_ROLE_MAX, PROTECTIONS_MAX);
}

static bool protection_put(struct apply *a, const Conclave__Log__ProtectionSet *c,
                           const Conclave__Log__Protection *given) {
    const struct protection *known = known_find(a->state, c, given->volume);
    const char *schedule = given->schedule ? given->schedule : "";
    bool same_times = known && known->enabled == (given->enabled != 0) && !strcmp(known->schedule, schedule);
    if (given->lease_ms || (known && known->lease_ms)) same_times = false;
    if (same_times && known->keep == given->keep && known->max_pause_ms == given->max_pause_ms &&
        !strcmp(known->stack, stack_of(c)))
        return false;
    struct protection *p = known ? tally_touch(a->state, RECORD_PROTECTION, known->number)
                                 : protection_add(a->state, c->role, given->volume, stack_of(c));
    if (!same_times) p->since_wall_ms = a->wall_ms;
    p->enabled = given->enabled;
    p->keep = given->keep;
    p->lease_ms = given->lease_ms;
    p->max_pause_ms = given->max_pause_ms;
    text_set(&p->schedule, schedule);
    text_set(&p->stack, stack_of(c));
    return true;
}

enum outcome_code apply_protection_set(struct apply *a, const Conclave__Log__ProtectionSet *c) {
    bool changed = false;
    if (command_check(a, c) != OUTCOME_OK) return OUTCOME_REFUSED;
    for (size_t i = 0; i < c->n_cleared; i++) {
        const struct protection *known = known_find(a->state, c, c->cleared[i]);
        if (!known || strcmp(known->stack, stack_of(c)) != 0) continue;
        protection_drop(a->state, known);
        changed = true;
    }
    for (size_t i = 0; i < c->n_protections; i++)
        changed |= protection_put(a, c, c->protections[i]);
    return changed ? OUTCOME_OK : OUTCOME_NO_CHANGE;
}
