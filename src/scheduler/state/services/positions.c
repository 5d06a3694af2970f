/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/services/positions.h"

#include <stdlib.h>

#include "base/check.h"
#include "scheduler/state/services/service_change.h"

static void position_set(struct slot *slot, uint64_t position) {
    slot->position = position == slot->index ? 0 : position;
}

/* `a` stands before `b`. */
static void positions_exchange(struct state *state, uint64_t a, uint64_t b) {
    struct slot *first = slot_change(state, a), *second = slot_change(state, b);
    struct queue *behind = second->in_service.next;
    uint64_t position = slot_position(first);
    position_set(first, slot_position(second));
    position_set(second, position);
    queue_remove(&second->in_service);
    queue_push(&first->in_service, &second->in_service);
    queue_remove(&first->in_service);
    queue_push(behind, &first->in_service);
    slot_changed(state, first);
    slot_changed(state, second);
}

bool slots_make_surplus(struct state *state, const struct service *service, const uint64_t *numbers, size_t count) {
    const struct slot *surplus = NULL;
    struct bits chosen = {0};
    bool changed = false;
    for (const struct slot *s = NULL; (s = service_slot_before(service, s)) && slot_position(s) > service->count;)
        surplus = s;
    for (size_t i = 0; i < count; i++)
        if (state_slot(state, numbers[i])) (void)bits_add(&chosen, numbers[i]);
    for (size_t i = 0; i < count; i++) {
        const struct slot *slot = state_slot(state, numbers[i]);
        if (!slot || slot->service != service->number || slot_position(slot) > service->count) continue;
        while (surplus && bits_has(&chosen, surplus->number))
            surplus = service_slot_after(service, surplus);
        if (!surplus) break;
        positions_exchange(state, slot->number, surplus->number);
        surplus = slot;
        changed = true;
    }
    bits_clear(&chosen);
    return changed;
}

void free_indices_find(const struct service *service, struct free_indices *ret) {
    *ret = (struct free_indices){.last = service->counts.displaced ? 0 : service->slot_count};
    for (const struct slot *s = NULL; service->counts.displaced > 0 && (s = service_slot_after(service, s));)
        (void)bits_add(&ret->taken, s->index);
}

void slot_append(const struct service *service, struct slot *slot, struct free_indices *indices) {
    do
        slot->index = ++indices->last;
    while (bits_has(&indices->taken, slot->index));
    position_set(slot, service->slot_count + 1);
}

static int position_order(const void *a, const void *b) {
    uint64_t x = slot_position(*(struct slot *const *)a), y = slot_position(*(struct slot *const *)b);
    return (x > y) - (x < y);
}

static bool is_arranged(const struct service *service) {
    uint64_t position = 0;
    for (const struct slot *s = NULL; (s = service_slot_after(service, s));)
        if (slot_position(s) != ++position) return false;
    return true;
}

void slots_arrange(struct service *service) {
    if (service->job || is_arranged(service)) return;
    struct slot **all = malloc(service->slot_count * sizeof(struct slot *));
    CHECK(all);
    for (uint32_t i = 0; i < service->slot_count; i++) {
        all[i] = QUEUE_ENTRY(service->slots.next, struct slot, in_service);
        queue_remove(&all[i]->in_service);
    }
    qsort(all, service->slot_count, sizeof(struct slot *), position_order);
    for (uint32_t i = 0; i < service->slot_count; i++)
        queue_push(&service->slots, &all[i]->in_service);
    free(all);
}

const char *positions_fault(const struct service *service) {
    struct bits indices = {0};
    bool sound = service->job ? service->counts.displaced == 0 : is_arranged(service);
    for (const struct slot *s = NULL; sound && service->counts.displaced > 0 && (s = service_slot_after(service, s));)
        sound =
            s->index >= 1 && s->index <= SERVICE_COUNT_MAX && s->position != s->index && bits_add(&indices, s->index);
    bits_clear(&indices);
    return sound ? NULL : "the index of a slot";
}
