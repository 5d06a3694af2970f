/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/log/record_changes.h"

#include <stdint.h>
#include <string.h>

#define CHANGES_ARENA_MAX (64u << 20)

void record_changes_init(struct record_changes *c) {
    c->n = 0;
    arena_init(&c->arena, CHANGES_ARENA_MAX);
}

void record_changes_done(struct record_changes *c) {
    c->n = 0;
    arena_done(&c->arena);
}

void on_record_change(void *ctx, const char *field, const char *before, const char *after) {
    struct record_changes *c = ctx;
    Conclave__Tools__FieldChange *row = arena_alloc(&c->arena, sizeof *row);
    if (!row || c->n == RECORD_CHANGES_MAX) return;
    *row = (Conclave__Tools__FieldChange)CONCLAVE__TOOLS__FIELD_CHANGE__INIT;
    row->field = (char *)(uintptr_t)field;
    row->before = before ? arena_strndup(&c->arena, before, strlen(before)) : NULL;
    row->after = after ? arena_strndup(&c->arena, after, strlen(after)) : NULL;
    c->rows[c->n++] = row;
}
