/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/role_rows.h"

#include <stdlib.h>
#include <string.h>

#include "scheduler/reader/legacy.h"
#include "scheduler/state/quota.h"
#include "wire/resources_mesos.h"

struct subscription {
    const struct framework *framework;
    uint32_t place; /* in its roles */
};

struct role_row {
    const struct role *role;
    const struct subscription *subscriptions; /* of this very role */
    size_t count;
    bool subscribed;                /* to this role, or to one below it */
    struct resources offered, held; /* held: used or offered */
};

static const char *role_of(const struct subscription *s) {
    return s->framework->roles[s->place];
}

static int subscription_order(const void *a, const void *b) {
    const struct subscription *x = a, *y = b;
    int order = strcmp(role_of(x), role_of(y));
    return order ? order
                 : (x->framework->number > y->framework->number) - (x->framework->number < y->framework->number);
}

static void offers_sum(const struct view *view, const struct subscription *s, struct resources *sum) {
    const struct soft_framework *soft = soft_framework(view->soft, s->framework->number);
    for (size_t i = 0; i < soft->offer_count; i++)
        if (soft->offers[i].role == s->place) resources_sum_add(sum, &soft->offers[i].resources);
}

/* `all` is sorted, so the names that begin with the role's name follow each other. */
static void row_fill(const struct view *view, const struct subscription *all, size_t n, struct role_row *row) {
    const char *name = row->role->name;
    size_t low = 0, len = strlen(name);
    for (size_t high = n; low < high;) {
        size_t middle = low + (high - low) / 2;
        if (strcmp(role_of(&all[middle]), name) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    for (size_t i = low; i < n && !strncmp(role_of(&all[i]), name, len); i++) {
        char next = role_of(&all[i])[len];
        if (!next && row->count++ == 0) row->subscriptions = &all[i];
        if (next && next != '/') continue;
        row->subscribed = true;
        offers_sum(view, &all[i], &row->offered);
    }
    resources_sum_add(&row->held, &row->role->used);
    resources_sum_add(&row->held, &row->offered);
}

static void rows_write(const struct view *view, struct buf *out,
                       void (*write)(void *writer, const struct role_row *row), void *writer) {
    struct buf all;
    buf_init(&all, SIZE_MAX / 2); /* the state bounds frameworks and their roles */
    for (const struct framework *f = NULL; (f = state_framework_next(view->state, f ? f->number : 0));)
        for (uint32_t i = 0; f->status != FRAMEWORK_REMOVED && i < f->role_count; i++)
            (void)buf_append(&all, &(struct subscription){f, i}, sizeof(struct subscription));
    size_t n = all.len / sizeof(struct subscription);
    if (n) qsort(all.data, n, sizeof(struct subscription), subscription_order);
    if (all.failed) out->failed = true;
    for (const struct role *r = NULL; !out->failed && (r = state_role_next(view->state, r ? r->number : 0));) {
        struct role_row row = {.role = r};
        row_fill(view, (const void *)all.data, n, &row);
        /* The state also keeps the roles of the tasks in its history. */
        if (row.subscribed || r->quota || !resources_empty(&r->reserved) || !resources_empty(&row.held))
            write(writer, &row);
        resources_done(&row.offered);
        resources_done(&row.held);
    }
    buf_done(&all);
}

static void amounts_json(struct json_writer *w, const char *key, const struct resources_amounts *amounts) {
    member_object(w, key);
    for (uint32_t i = 0; amounts && i < amounts->count; i++) {
        json_key(w, amounts->items[i].name);
        json_milli(w, amounts->items[i].milli);
    }
    json_end_object(w);
}

static void row_json(void *writer, const struct role_row *row) {
    const struct quota *quota = row->role->quota;
    struct json_writer *w = writer;
    struct resources consumed = {0};
    json_begin_object(w);
    member_string(w, "name", row->role->name);
    json_key(w, "weight");
    json_milli(w, role_weight(row->role));
    member_object(w, "quota");
    member_string(w, "role", row->role->name);
    amounts_json(w, "guarantee", quota ? &quota->guarantee : NULL);
    amounts_json(w, "limit", quota ? &quota->limit : NULL);
    role_consumed(row->role, &consumed);
    legacy_resources(w, "consumed", &consumed);
    resources_done(&consumed);
    json_end_object(w);
    legacy_resources(w, "resources", &row->held);
    legacy_resources(w, "allocated", &row->role->used);
    legacy_resources(w, "offered", &row->offered);
    legacy_resources(w, "reserved", &row->role->reserved);
    member_array(w, "frameworks");
    for (size_t i = 0; i < row->count; i++)
        json_string(w, row->subscriptions[i].framework->id);
    json_end_array(w);
    json_end_object(w);
}

void roles_write(struct json_writer *w, const struct question *q, const struct view *view) {
    (void)q;
    member_array(w, "roles");
    rows_write(view, w->out, row_json, w);
    json_end_array(w);
}

static void row_message(void *writer, const struct role_row *row) {
    struct message_writer *w = writer;
    field_open(w, "roles");
    field_string(w, "name", row->role->name);
    field_double(w, "weight", scalar_from_milli(role_weight(row->role)));
    for (size_t i = 0; i < row->count; i++)
        field_id(w, "frameworks", row->subscriptions[i].framework->id);
    field_resources(w, "resources", &row->held, NULL);
    field_close(w);
}

void roles_message_write(struct message_writer *w, const struct view *view) {
    rows_write(view, w->out, row_message, w);
}
