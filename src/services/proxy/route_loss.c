/* SPDX-License-Identifier: Apache-2.0 */
#include "services/proxy/route_loss.h"

#include <stdio.h>

static bool is_referenced(const struct proxy_set *set, const struct proxy_object *object) {
    struct proxy_label wanted;
    for (const struct proxy_setting *s = set->settings; s < set->settings + set->setting_count; s++) {
        for (struct proxy_span item = {0};
             proxy_is_reference(s->field) && proxy_item_next(s->field, s->label.value, &item);)
            if (proxy_reference_read(s, item, &wanted) == PROVIDER_OWN && proxy_labels_meet(&wanted, &object->label))
                return true;
    }
    return false;
}

/* Notes a reference that is probably a misspelling of one of the service's own objects. */
static bool reference_is_misspelled(struct proxy_set *set, const struct proxy_setting *setting,
                                    const struct proxy_label *wanted) {
    struct proxy_guess guess = {0};
    struct proxy_label meant = *wanted;
    if (!proxy_set_may_guess(set)) return false;
    for (const struct proxy_object *o = set->objects; o < set->objects + set->object_count; o++)
        if (o->settings && o->label.kind == wanted->kind && *o->label.protocol == *wanted->protocol)
            proxy_guess_among(&guess, wanted->name, wanted->name_len, o->label.name, o->label.name_len);
    meant.name = guess.word;
    meant.name_len = (size_t)guess.len;
    const struct proxy_object *object = guess.word ? proxy_object_find(set, &meant) : NULL;
    if (!object || is_referenced(set, object)) return false;
    proxy_set_note(set, COSTS_ROUTES, setting->key, "refers to %.*s, which it does not define; did you mean %.*s?",
                   (int)wanted->name_len, wanted->name, guess.len, guess.word);
    return true;
}

static bool router_is_broken(struct proxy_set *set, const struct proxy_object *router) {
    struct proxy_label wanted;
    if (router->faulty) return true;
    for (const struct proxy_setting *s = router->settings; s; s = s->next) {
        for (struct proxy_span item = {0};
             proxy_is_reference(s->field) && proxy_item_next(s->field, s->label.value, &item);) {
            if (proxy_reference_read(s, item, &wanted) != PROVIDER_OWN) continue;
            const struct proxy_object *target = proxy_object_find(set, &wanted);
            if (target ? target->faulty : reference_is_misspelled(set, s, &wanted)) return true;
        }
    }
    return false;
}

/* A broken router with middlewares costs the service all of its routers. */
static bool loses_all_routers(struct proxy_set *set) {
    if (proxy_set_cost(set) >= COSTS_ROUTES) return true;
    for (const struct proxy_object *o = set->objects; o < set->objects + set->object_count; o++)
        if (o->label.kind == PROXY_ROUTER && proxy_object_value(o, "middlewares") && router_is_broken(set, o))
            return true;
    return false;
}

static bool loses_working_router(struct proxy_set *current, struct proxy_set *next) {
    if (next->is_meant_off || loses_all_routers(current)) return false;
    const bool loses_all = loses_all_routers(next);
    for (const struct proxy_object *o = current->objects; o < current->objects + current->object_count; o++) {
        if (o->label.kind != PROXY_ROUTER || router_is_broken(current, o)) continue;
        const struct proxy_object *successor = proxy_object_find(next, &o->label);
        if (loses_all || (successor && router_is_broken(next, successor))) return true;
    }
    return false;
}

bool proxy_route_loss_find(const Conclave__Services__Spec *current, const Conclave__Services__Spec *next,
                           char ret[PROXY_NOTE_BYTES]) {
    struct proxy_set current_set, next_set;
    proxy_set_read(current, &current_set);
    proxy_set_read(next, &next_set);
    const bool found = loses_working_router(&current_set, &next_set) && next_set.note_count;
    if (found) (void)snprintf(ret, PROXY_NOTE_BYTES, "%s", next_set.notes->text);
    proxy_set_done(&current_set);
    proxy_set_done(&next_set);
    return found;
}
