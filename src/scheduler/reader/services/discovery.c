/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/services/discovery.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "scheduler/reader/services/copy_rows.h"
#include "scheduler/state/silence.h"

#define META "__meta_conclave_"

void endpoints_write(struct json_writer *w, const struct question *q, const struct view *view) {
    const struct service *s = question_service_after(q, view->state, NULL);
    struct page page = question_page(q);
    member_string(w, "name", q->service);
    member_bool(w, "stale", q->stale);
    member_u64(w, "applied", view->index);
    member_array(w, "endpoints");
    for (const struct slot *slot = NULL; s && (slot = service_slot_after(s, slot));) {
        const struct task *task = slot_listed(view->state, slot);
        struct whereabouts at;
        if (!task || !page_takes(&page) || !whereabouts_find(view->state, slot, task, &at)) continue;
        json_begin_object(w);
        member_string(w, "task", task->id);
        member_u64(w, "slot", slot->index);
        member_u64(w, "version", at.version->ordinal);
        member_string(w, "host", at.agent->hostname);
        if (listed_in_doubt(task)) member_bool(w, "unreachable", true);
        if (at.port_count) member_u64(w, "port", at.numbers[0]);
        whereabouts_write(w, &at);
        json_end_object(w);
    }
    json_end_array(w);
    member_u64(w, "left_out", page.left_out);
}

/* ---- Prometheus ---- */

static void label_number(struct json_writer *w, const char *key, uint64_t value) {
    char text[24];
    (void)snprintf(text, sizeof text, "%" PRIu64, value);
    member_string(w, key, text);
}

/* One name that Prometheus refuses would cost it all targets. */
static void label_write(struct json_writer *w, const Conclave__Services__Pair *label) {
    char key[256];
    (void)snprintf(key, sizeof key, META "label_%s", label->key);
    for (char *at = key; *at; at++)
        if (!isalnum((unsigned char)*at)) *at = '_';
    member_string(w, key, label->value);
}

static void target_write(struct json_writer *w, const struct service *s, const struct slot *slot,
                         const struct whereabouts *at, size_t port) {
    const Conclave__Services__Spec *spec = at->version->parsed;
    char text[sizeof at->address + 16];
    (void)snprintf(text, sizeof text, strchr(at->address, ':') ? "[%s]:%u" : "%s:%u", at->address, at->numbers[port]);
    json_begin_object(w);
    member_array(w, "targets");
    json_string(w, text);
    json_end_array(w);
    member_object(w, "labels");
    member_string(w, META "service", s->name);
    member_string(w, META "task", at->task->id);
    member_string(w, META "host", at->agent->hostname);
    member_string(w, META "port_name", spec_port(spec, port).name);
    label_number(w, META "port_index", port);
    label_number(w, META "slot", slot->index);
    label_number(w, META "version", at->version->ordinal);
    for (size_t i = 0; i < spec->n_labels; i++)
        label_write(w, spec->labels[i]);
    json_end_object(w);
    json_end_object(w);
}

void targets_write(struct json_writer *w, const struct question *q, const struct view *view) {
    json_begin_array(w);
    for (const struct service *s = NULL; (s = question_service_after(q, view->state, s));)
        for (const struct slot *slot = NULL; view_goes_on(view, w) && (slot = service_slot_after(s, slot));) {
            struct whereabouts at;
            if (!whereabouts_find(view->state, slot, slot_listed(view->state, slot), &at)) continue;
            for (size_t i = 0; i < at.port_count; i++)
                if (!strcmp(whereabouts_protocol(&at, i), "tcp")) target_write(w, s, slot, &at, i);
        }
    json_end_array(w);
}
