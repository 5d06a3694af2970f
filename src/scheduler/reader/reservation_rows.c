/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/reservation_rows.h"

#include <string.h>

#include "scheduler/frameworks/events.h"
#include "scheduler/reader/mesos_view.h"
#include "wire/resources_operation.h"

#define TASKS_MAX 100

/* Writes amounts without their terms, which the row has. */
static void amounts_write(struct json_writer *w, const char *key, const struct resources *r) {
    struct resources plain = {0};
    struct buf text;
    buf_init(&text, RESOURCES_RESERVED_BYTES_MAX);
    resources_map(r, RESOURCES_PLAIN, &plain);
    (void)resources_print_text(&plain, &text);
    member_text(w, key, &text);
    resources_done(&plain);
    buf_done(&text);
}

/* ---- reservations ---- */

static void labels_write(struct json_writer *w, const Conclave__Log__Reservation *r) {
    struct buf text;
    buf_init(&text, 2 * (size_t)RESOURCES_TERMS_BYTES_MAX);
    for (size_t i = 0; i < r->n_labels; i++) {
        const char *value = r->labels[i]->value;
        (void)buf_printf(&text, "%s%s%s%s", i ? "," : "", r->labels[i]->key, value ? "=" : "", value ? value : "");
    }
    if (r->n_labels) member_text(w, "labels", &text);
    buf_done(&text);
}

/* Adds the parts of `r` that have the reservations of `first`, and returns how many of them are volumes. */
static uint32_t alike_add(const struct resources *r, const struct resources_part *first, struct resources *ret) {
    uint32_t volumes = 0;
    for (uint32_t i = 0; i < resources_count(r); i++) {
        const struct resources_part part = resources_part(r, i);
        if (!part.role || strcmp(part.role, first->role) != 0 || !resources_same_reservation(&part, first)) continue;
        (void)resources_add(ret, &part.alone);
        volumes += part.volume != NULL;
    }
    return volumes;
}

static void row_write(struct json_writer *w, const struct agent *agent, const struct resources_part *first,
                      const struct resources *all, uint32_t volumes) {
    struct resources used = {0};
    (void)alike_add(&agent->used, first, &used);
    json_begin_object(w);
    member_string(w, "agent_id", agent->id);
    member_string(w, "machine", agent->hostname);
    member_string(w, "role", first->role);
    member_string(w, "type", first->dynamic ? "dynamic" : "static");
    if (first->refined_from) member_string(w, "refined_from", first->refined_from);
    if (first->last->principal) member_string(w, "principal", first->last->principal);
    labels_write(w, first->last);
    amounts_write(w, "resources", all);
    amounts_write(w, "used", &used);
    member_u64(w, "volumes", volumes);
    json_end_object(w);
    resources_done(&used);
}

static void agent_write(struct json_writer *w, const struct question *q, const struct view *view,
                        const struct agent *agent, struct page *page) {
    struct resources rest = {0}, all = {0};
    resources_copy(&all, &agent->stock);
    resources_split(&all, &rest);
    while (!resources_empty(&rest)) {
        const struct resources_part first = resources_part(&rest, 0);
        resources_done(&all);
        uint32_t volumes = alike_add(&rest, &first, &all);
        if (caller_sees_role(view->caller, first.role) && (!*q->role || role_is_within(first.role, q->role)) &&
            (question_finds(q, first.role) || question_finds(q, agent->hostname)) && page_takes(page))
            row_write(w, agent, &first, &all, volumes);
        resources_remain(&rest, &all);
    }
    resources_done(&all);
}

void reservations_write(struct json_writer *w, const struct question *q, const struct view *view) {
    struct page page = question_page(q);
    member_array(w, "reservations");
    for (const struct agent *a = NULL; view_goes_on(view, w) && (a = state_agent_next(view->state, a ? a->number : 0));)
        if (!resources_empty(&a->stock) && !agent_given_up(a) &&
            (!q->by_agent || match_agent(a, q->agent) >= MATCH_HOST))
            agent_write(w, q, view, a, &page);
    json_end_array(w);
    member_u64(w, "left_out", page.left_out);
}

/* ---- volumes ---- */

void persistent_write(struct json_writer *w, const struct state *state, const struct volume *volume) {
    const struct task *task = NULL;
    if (!volume_persistent(volume)) return;
    const struct resources_part part = resources_part(&volume->persistent, 0);
    member_object(w, "persistent");
    member_string(w, "id", part.volume);
    amounts_write(w, "resources", &volume->persistent);
    member_bool(w, "shared", part.shared);
    member_array(w, "tasks");
    for (unsigned n = 0; n < TASKS_MAX && (task = volume_task_after(state, volume, task)); n++)
        json_string(w, task->id);
    json_end_array(w);
    json_end_object(w);
}

/* ---- operations ---- */

static Mesos__V1__Operation *operation_of(const struct state *state, const struct operation_record *o,
                                          struct arena *arena) {
    Mesos__V1__Operation *m = ARENA_MESSAGE(arena, Mesos__V1__Operation, MESOS__V1__OPERATION__INIT);
    if (!m) return NULL;
    m->framework_id = event_framework_id(state_framework(state, o->framework)->id, arena);
    m->info = conversion_to_mesos(o->type, &o->from, &o->to, o->role, arena);
    m->latest_status = event_operation(state, o, false, arena);
    if (!m->framework_id || !m->info || !m->latest_status) return NULL;
    m->info->id = m->latest_status->operation_id;
    m->agent_id = m->latest_status->agent_id;
    m->uuid = m->latest_status->uuid;
    m->statuses = &m->latest_status;
    m->n_statuses = 1;
    return m;
}

void operations_write(struct message_writer *w, const struct view *view) {
    for (const struct operation_record *o = NULL;
         view_has_room(view, w->out) && (o = state_operation_next(view->state, o ? o->number : 0));) {
        if (!caller_sees_framework(view->caller, state_framework(view->state, o->framework))) continue;
        struct arena arena;
        arena_init(&arena, VIEW_ARENA_MAX);
        field_message(w, "operations", operation_of(view->state, o, &arena));
        arena_done(&arena);
    }
}
