/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/log/parts.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "cli/log/descriptions.h"
#include "cli/log/readable.h"
#include "scheduler/state/command.h"

#define WORD_BYTES 80

struct walk {
    log_part_cb cb;
    void *ctx;
    const char *key;
    bool numbered;
    size_t told;
};

static void tell(struct walk *w, const char *key, const char *value) {
    w->told++;
    w->cb(w->ctx, key, value);
}

static void value_tell(struct walk *w, const ProtobufCFieldDescriptor *f, const void *values, size_t i) {
    char text[24];
    const void *ignored;
    if (f->type == PROTOBUF_C_TYPE_MESSAGE) {
        const ProtobufCMessage *m = ((ProtobufCMessage *const *)values)[i];
        for (unsigned k = 0; k < m->descriptor->n_fields; k++)
            if (field_values(m, &m->descriptor->fields[k], &ignored)) tell(w, w->key, m->descriptor->fields[k].name);
    } else if (f->type == PROTOBUF_C_TYPE_STRING) {
        if (*((char *const *)values)[i]) tell(w, w->key, ((char *const *)values)[i]);
    } else if (f->type == PROTOBUF_C_TYPE_ENUM) {
        const ProtobufCEnumValue *known = protobuf_c_enum_descriptor_get_value(f->descriptor, ((const int *)values)[i]);
        tell(w, w->key, known ? known->name : "?");
    } else if (f->type == PROTOBUF_C_TYPE_FIXED64) { /* the ID of a restore point or volume job */
        (void)snprintf(text, sizeof text, "%012" PRIx64, ((const uint64_t *)values)[i]);
        tell(w, w->key, text);
    } else {
        CHECK(f->type == PROTOBUF_C_TYPE_UINT64 || f->type == PROTOBUF_C_TYPE_UINT32);
        (void)snprintf(text, sizeof text, "%s%" PRIu64, w->numbered ? "#" : "",
                       f->type == PROTOBUF_C_TYPE_UINT64 ? ((const uint64_t *)values)[i]
                                                         : ((const uint32_t *)values)[i]);
        tell(w, w->key, text);
    }
}

/* The schema of 5b80e55 lacks some of the fields. */
static void path_walk(struct walk *w, const ProtobufCMessage *m, const char *path) {
    char name[WORD_BYTES];
    const void *values = NULL;
    size_t len = strcspn(path, ". ");
    (void)snprintf(name, sizeof name, "%.*s", (int)len, path);
    const ProtobufCFieldDescriptor *f = protobuf_c_message_descriptor_get_field_by_name(m->descriptor, name);
    for (size_t i = 0, count = f ? field_values(m, f, &values) : 0; i < count; i++) {
        if (path[len] != '.')
            value_tell(w, f, values, i);
        else if (f->type == PROTOBUF_C_TYPE_MESSAGE)
            path_walk(w, ((ProtobufCMessage *const *)values)[i], path + len + 1);
    }
}

static void row_tell(struct walk *w, const struct description *row, const ProtobufCMessage *body) {
    char key[WORD_BYTES];
    for (const char *at = row->subject; *at; at += strcspn(at, " "), at += *at == ' ') {
        size_t len = strcspn(at, "=# ");
        (void)snprintf(key, sizeof key, "%.*s", (int)len, at);
        w->key = key;
        w->numbered = at[len] == '#';
        if (w->numbered || at[len] == '=')
            path_walk(w, body, at + len + 1);
        else
            tell(w, key, NULL);
    }
    w->key = NULL;
    if (!w->told && row->otherwise) tell(w, row->otherwise, NULL);
}

static void tasks_tell(struct walk *w, const struct log_item *item, const struct log_subject *s) {
    struct accept_walk walk = {0};
    const Conclave__Log__TaskLaunch *launch;
    while (item->command->accept && (launch = accept_next(item->command->accept, &walk)))
        tell(w, "task", launch->task_id);
    for (size_t i = 0; item->old && item->old->accept && i < item->old->accept->n_tasks; i++)
        tell(w, "task", item->old->accept->tasks[i]->task_id);
    if (!w->told && s->task) tell(w, "task", s->task);
}

void log_parts(const struct log_item *item, log_part_cb cb, void *ctx) {
    struct walk w = {.cb = cb, .ctx = ctx};
    struct log_subject s;
    if (!item->command) {
        tell(&w, item->type == LOG_ENTRY_BARRIER ? "log" : "masters", NULL);
        return;
    }
    log_subject(item, &s);
    tasks_tell(&w, item, &s);
    if (s.framework) tell(&w, "framework", s.framework);
    if (s.agent) tell(&w, "agent", s.agent);
    const struct description *row = s.body ? description_find(s.type) : NULL;
    if (row) row_tell(&w, row, s.body);
}
