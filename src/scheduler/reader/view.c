/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/view.h"

#include "scheduler/leader/events.h"
#include "wire/json.h"

bool view_goes_on(const struct view *view, const struct json_writer *w) {
    return !w->out->failed && !(view->stop && atomic_load_explicit(view->stop, memory_order_relaxed));
}

void view_fail(struct json_writer *w) {
    (void)buf_reserve(w->out, SIZE_MAX); /* refused, and with it all that follows */
}

uint64_t view_ms_until(const struct view *view, uint64_t cluster_ms) {
    return cluster_ms > view->soft->cluster_ms ? cluster_ms - view->soft->cluster_ms : 0;
}

bool view_agent_silent(const struct view *view, uint32_t agent) {
    return view->soft->current && !soft_agent(view->soft, agent)->here;
}

char *view_task_message(const struct view *view, const struct task *task, struct arena *arena) {
    const Mesos__V1__TaskStatus *status = event_status(view->state, task, false, arena);
    return status ? status->message : NULL;
}

void member_string(struct json_writer *w, const char *key, const char *value) {
    json_key(w, key);
    json_string(w, value);
}

void member_text(struct json_writer *w, const char *key, const struct buf *text) {
    json_key(w, key);
    json_string_len(w, text->len ? (const char *)text->data : "", text->len);
}

void member_u64(struct json_writer *w, const char *key, uint64_t value) {
    json_key(w, key);
    json_u64(w, value);
}

void member_bool(struct json_writer *w, const char *key, bool value) {
    json_key(w, key);
    json_bool(w, value);
}

void member_message(struct json_writer *w, const char *key, const ProtobufCMessage *message) {
    json_key(w, key);
    json_message(w, message, JSON_LISTS);
}

void member_array(struct json_writer *w, const char *key) {
    json_key(w, key);
    json_begin_array(w);
}

void member_object(struct json_writer *w, const char *key) {
    json_key(w, key);
    json_begin_object(w);
}
