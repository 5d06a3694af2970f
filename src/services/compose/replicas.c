/* SPDX-License-Identifier: Apache-2.0 */
#include "services/compose/replicas.h"

#include "base/size.h"
#include "services/compose/key_rows.h"
#include "services/compose/load.h"
#include "services/compose/storage.h"
#include "services/spec/spec_replicas.h"

/* Returns NULL for a variable that only the trial of a plain file does without. */
static const char *text_of(struct stack_reader *r, const struct tree_item *item, const struct scope *variables) {
    const char *text = item && item->value->kind == TREE_TEXT ? item->value->text : "";
    if (!variables) return text;
    r->placeholder = false;
    const char *replaced = stack_interpolate(r, variables, NULL, text);
    return r->placeholder ? NULL : replaced ? replaced : text;
}

static const char *conflict_of(struct stack_reader *r, const struct tree_item *volume) {
    if (!r->plain && stack_volume_place(r, volume) != VOLUME_ON_MACHINE)
        return "a volume with these driver_opts is not managed by the cluster and cannot be replicated; remove "
               "driver_opts or x-replicated";
    return stack_is_among(text_of(r, stack_find(volume, "x-keep"), NULL), NO)
               ? "a cache volume (x-keep: false) does not retain its files and cannot be replicated; remove one of the "
                 "two keys"
               : NULL;
}

#define FAULT(key, ...) ((struct replication){.fault = stack_format(r, __VA_ARGS__), .item = (key)})

struct replication stack_replica_size(struct stack_reader *r, const struct tree_item *item, const char *text) {
    uint64_t bytes;
    if (!size_parse(text, UINT64_MAX, &bytes) || !replica_size_valid(bytes))
        return FAULT(item, "invalid size '%.40s'; must be " REPLICA_SIZE_RANGE ", such as 20G", text);
    return (struct replication){.value = replica_size_text(bytes, stack_alloc(r, REPLICA_SIZE_TEXT))};
}

struct replication stack_replication_of(struct stack_reader *r, const struct tree_item *volume,
                                        const struct scope *variables) {
    const struct tree_item *wanted = stack_find(volume, "x-replicated"), *size = stack_find(volume, "x-size");
    if (!wanted) return (struct replication){0};
    const char *word = text_of(r, wanted, variables), *conflict = conflict_of(r, volume);
    if (!word) return (struct replication){0};
    if (stack_is_among(word, NO)) return (struct replication){.value = conflict ? NULL : "false"};
    if (!stack_is_among(word, "|true|yes|y|on|"))
        return FAULT(wanted, "invalid value '%.40s'; must be true or false", word);
    if (conflict) return FAULT(wanted, "%s", conflict);
    if (!size && r->failover_size) return (struct replication){.value = r->failover_size};
    if (!size) return FAULT(wanted, "a replicated volume requires a size, such as x-size: 20G");
    const char *text = text_of(r, size, variables);
    return text ? stack_replica_size(r, size, text) : (struct replication){0};
}

void stack_replication_add(struct stack_reader *r, Conclave__Services__Spec *spec, const char *name,
                           const char *value) {
    size_t i = 0, len = strlen(name);
    while (i < spec->n_volumes && (strncmp(spec->volumes[i], name, len) != 0 || spec->volumes[i][len] != ':'))
        i++;
    if (i == spec->n_volumes || spec_replica_entry(spec, name) || (spec->global && !strcmp(value, "false"))) return;
    char **entries = stack_alloc(r, (spec->n_replicated + 1) * sizeof *entries);
    for (size_t k = 0; k < spec->n_replicated; k++)
        entries[k] = spec->replicated[k];
    entries[spec->n_replicated++] = stack_format(r, "%s:%s", name, value);
    spec->replicated = entries;
}

void stack_replicas_step(struct stack_reader *r) {
    const struct tree_item *volumes = stack_find(r->whole, "volumes");
    const struct compose_file *file = &r->stack->file;
    for (const struct tree_item *v = volumes ? volumes->value->first : NULL; v && v->key; v = v->next) {
        bool external;
        size_t entered = stack_enter(r, "volumes");
        (void)stack_enter(r, v->key);
        struct replication wanted = stack_replication_of(r, v, NULL);
        if (wanted.fault && stack_volume_place(r, v) == VOLUME_ON_STORAGE)
            wanted.fault = NULL; /* storage.c has reported it */
        const struct tree_item *idle_size = stack_find(v, "x-replicated") ? NULL : stack_find(v, "x-size");
        if (idle_size && !r->failover_size) {
            (void)stack_enter(r, idle_size->key);
            stack_note(r, idle_size, "this has no effect without x-replicated: true");
        }
        const char *name = wanted.value ? stack_object_name(r, v, &external) : NULL;
        if (wanted.fault) {
            (void)stack_enter(r, wanted.item->key);
            stack_mistake(r, wanted.item, "%s", wanted.fault);
        }
        for (size_t i = 0; name && i < file->count && stack_spend(r, v, 1 + file->services[i].spec->n_volumes); i++)
            stack_replication_add(r, file->services[i].spec, name, wanted.value);
        stack_leave(r, entered);
    }
}
