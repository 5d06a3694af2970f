/* SPDX-License-Identifier: Apache-2.0 */
#include "services/proxy/route_loss.h"

#include <stdio.h>
#include <string.h>

#define HTTPS_ENTRY_POINT "websecure"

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

/* Any other unknown entry point may be meant to be private. */
static bool entry_point_is_misspelled(struct proxy_set *set, const struct proxy_setting *setting, const char *known) {
    struct proxy_guess guess = {0};
    if (!known || !proxy_setting_begins(setting, "entryPoints")) return false;
    for (struct proxy_span name = {0}; proxy_item_next(setting->field, setting->label.value, &name);) {
        if (proxy_word_among(name.at, name.len, known)) return false;
        proxy_guess_among(&guess, name.at, name.len, HTTPS_ENTRY_POINT, strlen(HTTPS_ENTRY_POINT));
    }
    if (guess.word)
        proxy_set_note(set, COSTS_TROUBLE, setting->key,
                       "names no entry point of the proxy; did you mean " HTTPS_ENTRY_POINT "?");
    return guess.word != NULL;
}

static bool router_is_broken(struct proxy_set *set, const struct proxy_object *router,
                             const struct proxy_traits *proxy) {
    struct proxy_label wanted;
    if (router->faulty || (proxy->rejects_v2_rules && router->v2 && !proxy_object_value(router, "ruleSyntax")))
        return true;
    for (const struct proxy_setting *s = router->settings; s; s = s->next) {
        if (entry_point_is_misspelled(set, s, proxy->entry_points)) return true;
        for (struct proxy_span item = {0};
             proxy_is_reference(s->field) && proxy_item_next(s->field, s->label.value, &item);) {
            if (proxy_reference_read(s, item, &wanted) != PROVIDER_OWN) continue;
            const struct proxy_object *target = proxy_object_find(set, &wanted);
            if (target ? target->faulty : reference_is_misspelled(set, s, &wanted)) return true;
        }
    }
    return false;
}

/* If the masters omit a router with middlewares, they omit all routers of its service. */
static bool loses_all_routers(struct proxy_set *set) {
    if (proxy_set_cost(set) >= COSTS_ROUTES) return true;
    for (const struct proxy_object *o = set->objects; o < set->objects + set->object_count; o++)
        if (o->label.kind == PROXY_ROUTER && proxy_object_value(o, "middlewares") &&
            router_is_broken(set, o, &(struct proxy_traits){0}))
            return true;
    return false;
}

static bool loses_working_router(struct proxy_set *current, struct proxy_set *next, const struct proxy_traits *proxy) {
    if (next->is_meant_off || loses_all_routers(current)) return false;
    const bool loses_all = loses_all_routers(next);
    for (const struct proxy_object *o = current->objects; o < current->objects + current->object_count; o++) {
        if (o->label.kind != PROXY_ROUTER || router_is_broken(current, o, proxy)) continue;
        const struct proxy_object *successor = proxy_object_find(next, &o->label);
        if (loses_all || (successor && router_is_broken(next, successor, proxy))) return true;
    }
    return false;
}

bool proxy_route_loss_find(const Conclave__Services__Spec *current, const Conclave__Services__Spec *next,
                           const struct proxy_traits *proxy, char ret[PROXY_NOTE_BYTES]) {
    struct proxy_set current_set, next_set;
    proxy_set_read(current, &current_set);
    proxy_set_read(next, &next_set);
    const bool found = loses_working_router(&current_set, &next_set, proxy) && next_set.note_count;
    if (found) (void)snprintf(ret, PROXY_NOTE_BYTES, "%s", next_set.notes->text);
    proxy_set_done(&current_set);
    proxy_set_done(&next_set);
    return found;
}
