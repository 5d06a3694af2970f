/* SPDX-License-Identifier: Apache-2.0 */
#include "services/compose/failover.h"

#include <string.h>

#include "base/nearest.h"
#include "services/compose/key_rows.h"
#include "services/compose/replicas.h"
#include "services/spec/spec_failover.h"
#include "services/spec/spec_replicas.h"

#define SIZE_KEY       "volume-size"
#define VOLUMES_LISTED 8

/* ---- the key ---- */

/* Any top-level extension may hold YAML anchors, so a collection that mentions no size is not this setting. */
static bool holds_anchors(const struct tree *value) {
    for (const struct tree_item *item = value->first; item; item = item->next)
        if (item->key && strstr(item->key, "size")) return false;
    return value->kind == TREE_LIST || value->first;
}

bool stack_key_resembles_failover(const struct tree_item *item) {
    unsigned distance = nearest_distance(item->key, strlen(item->key), STACK_FAILOVER_KEY, strlen(STACK_FAILOVER_KEY));
    if (distance == 0) return item->value->kind == TREE_NULL && item->value->tag != TAG_RESET;
    return distance <= 2 && item->value->kind == TREE_TEXT && stack_is_among(item->value->text, YES);
}

bool stack_key_asks_for_failover(const struct tree_item *item) {
    const struct tree *value = item->value;
    if (strcmp(item->key, STACK_FAILOVER_KEY) != 0 || value->kind == TREE_NULL) return false;
    return value->kind == TREE_TEXT ? !stack_is_among(value->text, NO) : !holds_anchors(value);
}

static void options_read(struct stack_reader *r, const struct tree_item *item) {
    static const struct stack_key keys[] = {LOOKED_UP(SIZE_KEY), {0}};
    const struct tree_item *size = stack_find(item, SIZE_KEY);
    r->failover_size = FAILOVER_VOLUME_SIZE;
    if (!stack_keys_read(r, keys, item) || !size) return;
    size_t entered = stack_enter(r, SIZE_KEY);
    const char *text = stack_text(r, size);
    const struct replication wanted = text ? stack_replica_size(r, size, text) : (struct replication){0};
    if (wanted.fault) stack_mistake(r, size, "%s", wanted.fault);
    if (wanted.value) r->failover_size = wanted.value;
    stack_leave(r, entered);
}

void stack_failover_read(struct stack_reader *r, const struct tree_item *item) {
    if (item->value->kind != TREE_TEXT && holds_anchors(item->value))
        stack_note(r, item, "this key is ignored; to enable failover, set it to true or to {" SIZE_KEY ": 20G}");
    else if (item->value->kind != TREE_TEXT)
        options_read(r, item);
    else if (stack_is_among(item->value->text, YES))
        r->failover_size = FAILOVER_VOLUME_SIZE;
    else if (*item->value->text && !stack_is_among(item->value->text, NO))
        stack_mistake(r, item, "invalid value '%.40s'; must be true, false or {" SIZE_KEY ": 20G}", item->value->text);
}

/* ---- services ---- */

static bool service_is_exempt(struct stack_reader *r) {
    const struct tree_item *own = stack_find(r->definition, STACK_FAILOVER_KEY);
    if (!own) return false;
    if (own->value->kind == TREE_TEXT && stack_is_among(own->value->text, NO)) return true;
    size_t entered = stack_enter(r, STACK_FAILOVER_KEY);
    stack_note(r, own,
               "this key is ignored here; it belongs at the top level of the file, and a service can only set "
               "it to false");
    stack_leave(r, entered);
    return false;
}

static void service_mark(struct stack_reader *r) {
    r->spec->failover = stack_alloc(r, sizeof *r->spec->failover);
    conclave__services__failover__init(r->spec->failover);
    r->spec->failover->volume_size = (char *)r->failover_size;
}

/* ---- volumes ---- */

static bool is_per_copy(const Conclave__Services__Spec *spec, const char *name) {
    for (size_t i = 0; i < spec->n_per_copy; i++)
        if (!strcmp(spec->per_copy[i], name)) return true;
    return false;
}

/* Copies that each have their own volume replicate the data themselves, and survive through the other copies. */
static bool needs_replica(const struct compose_service *service, const char *name) {
    if (!spec_has_failover(service->spec) || !spec_may_replicate(service->spec, name)) return false;
    return !(service->has_count && service->count > 1 && is_per_copy(service->spec, name));
}

/* Returns the size with which the volume is replicated, or NULL if it is not. */
static const char *volume_replicate(struct stack_reader *r, const struct stack_volume *volume) {
    const struct compose_file *file = &r->stack->file;
    const struct tree_item *declared = volume->declared ? stack_declared(r, "volumes", volume->key) : NULL;
    const struct tree_item *own_size = stack_find(declared, "x-size");
    const char *size = r->failover_size;
    bool replicated = false;
    if (stack_find(declared, "x-replicated")) return NULL;
    if (own_size) {
        size_t entered = stack_enter(r, stack_format(r, "volumes.%s.x-size", volume->key));
        const char *text = stack_text(r, own_size);
        const struct replication wanted = text ? stack_replica_size(r, own_size, text) : (struct replication){0};
        if (wanted.fault) stack_mistake(r, own_size, "%s", wanted.fault);
        stack_leave(r, entered);
        size = wanted.value;
    }
    for (size_t i = 0; size && i < file->count && stack_spend(r, r->whole, 1 + file->services[i].spec->n_volumes);
         i++) {
        if (!needs_replica(&file->services[i], volume->name)) continue;
        stack_replication_add(r, file->services[i].spec, volume->name, size);
        replicated = true;
    }
    return replicated ? size : NULL;
}

static void volumes_replicate(struct stack_reader *r, const struct tree_item *key) {
    const char *list = "";
    unsigned count = 0;
    for (const struct stack_volume *volume = r->stack->volumes; volume; volume = volume->next) {
        const char *size = volume_replicate(r, volume);
        if (size && count++ < VOLUMES_LISTED)
            list = stack_format(r, "%s%.60s (%s), ", list, volume->declared ? volume->key : volume->name, size);
    }
    if (count > VOLUMES_LISTED) list = stack_format(r, "%s%u more, ", list, count - VOLUMES_LISTED);
    (void)stack_enter(r, STACK_FAILOVER_KEY);
    stack_note(r, key,
               "%s%sany VOLUME in the image of a single copy (%s each) %s replicated to a second machine; to change a "
               "size, set " SIZE_KEY " or x-size",
               list, count ? "and " : "", r->failover_size, count ? "are" : "is");
}

void stack_failover_step(struct stack_reader *r) {
    const struct tree_item *key = stack_find(r->whole, STACK_FAILOVER_KEY);
    for (size_t i = 0; i < r->stack->file.count; i++) {
        stack_service_enter(r, &r->stack->file.services[i]);
        if (!service_is_exempt(r) && r->failover_size) service_mark(r);
    }
    stack_service_enter(r, NULL);
    if (!r->failover_size) return;
    volumes_replicate(r, key);
    stack_note(r, key,
               "images are pulled to standby machines, and a copy is replaced after its machine has been down for 5 s; "
               "during a network partition, a copy and its replacement can both run unless you set x-exclusive: true");
}
