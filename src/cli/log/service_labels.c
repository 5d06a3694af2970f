/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/log/service_labels.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/number.h"

#define LABEL_BYTES (SERVICE_NAME_MAX + SLOT_LABEL_MAX + 2)

struct version_label {
    char ordinal[24], id[LABEL_BYTES];
};

void service_labels_init(struct service_labels *labels) {
    slab_init(&labels->versions, sizeof(struct version_label));
    slab_init(&labels->slots, LABEL_BYTES);
}

void service_labels_done(struct service_labels *labels) {
    slab_done(&labels->versions);
    slab_done(&labels->slots);
}

static void service_add(struct service_labels *labels, const struct service *s) {
    for (const struct version *v = NULL; (v = service_version_after(s, v));) {
        if (slab_get(&labels->versions, v->number)) continue;
        struct version_label *label = slab_put(&labels->versions, v->number);
        (void)snprintf(label->ordinal, sizeof label->ordinal, "%" PRIu64, v->ordinal);
        (void)snprintf(label->id, sizeof label->id, "%" PRIu64 " of %s", v->ordinal, s->name);
    }
    for (const struct slot *slot = NULL; (slot = service_slot_after(s, slot));) {
        if (slab_get(&labels->slots, slot->number)) continue;
        char *label = slab_put(&labels->slots, slot->number);
        if (s->job)
            (void)snprintf(label, LABEL_BYTES, "%s.%s", s->name, slot->label);
        else
            (void)snprintf(label, LABEL_BYTES, "%s.%" PRIu64, s->name, slot->index);
    }
}

void service_labels_add(struct service_labels *labels, const struct state *state) {
    for (const struct service *s = NULL; (s = state_service_next(state, s ? s->number : 0));)
        service_add(labels, s);
}

const char *service_labels_id(const struct service_labels *labels, const struct record *record) {
    if (record->kind == RECORD_SLOT) return slab_get(&labels->slots, record->number);
    const struct version_label *label =
        record->kind == RECORD_VERSION ? slab_get(&labels->versions, record->number) : NULL;
    return label ? label->id : NULL;
}

static const char *value_label(const struct service_labels *labels, const char *field, const char *value) {
    static const char *const version_fields[] = {"version", "previous", "old_version", "from"};
    uint64_t number;
    if (!value || !number_parse(value, strlen(value), UINT64_MAX, &number)) return value;
    if (!strcmp(field, "phase")) return service_phase_name((uint32_t)number);
    if (!strcmp(field, "result")) return slot_result_name((uint32_t)number);
    for (size_t i = 0; i < sizeof version_fields / sizeof *version_fields; i++) {
        if (strcmp(field, version_fields[i]) != 0) continue;
        const struct version_label *label = slab_get(&labels->versions, number);
        return label ? label->ordinal : number ? "dropped" : "none";
    }
    return value;
}

void service_labels_apply(const struct service_labels *labels, enum record_kind kind, struct record_changes *changes) {
    if (kind != RECORD_SERVICE && kind != RECORD_VERSION && kind != RECORD_SLOT) return;
    for (size_t i = 0; i < changes->n; i++) {
        Conclave__Tools__FieldChange *row = changes->rows[i];
        row->before = (char *)value_label(labels, row->field, row->before);
        row->after = (char *)value_label(labels, row->field, row->after);
    }
}
