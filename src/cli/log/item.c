/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/log/item.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cli/log/old_json.h"
#include "consensus/log/entry.h"
#include "mesos/v1/scheduler.pb-c.h"
#include "scheduler/state/command.h"
#include "wire/arena.h"
#include "wire/json.h"
#include "wire/protobuf.h"

#define ITEM_ARENA_MAX (64u << 20)

static bool old_item(struct log_item item, const Conclave__Old__Command *old, log_item_cb cb, void *ctx) {
    Conclave__Log__Command envelope = CONCLAVE__LOG__COMMAND__INIT;
    envelope.cluster_ms = old->cluster_ms;
    envelope.wall_ms = old->wall_ms;
    envelope.principal = old->principal;
    item.command = &envelope;
    item.old = old;
    return cb(ctx, &item);
}

static int command_item(const ProtobufCMessageDescriptor *schema, struct log_item *item, log_item_cb cb, void *ctx,
                        bool *ret_go_on, struct err *err) {
    struct arena arena;
    ProtobufCMessage *message = NULL;
    arena_init(&arena, ITEM_ARENA_MAX);
    int rc = protobuf_parse(schema, item->data, item->bytes, 0, &arena, &message, err);
    if (rc == 0 && schema == &conclave__old__command__descriptor) {
        *ret_go_on = old_item(*item, (const Conclave__Old__Command *)message, cb, ctx);
    } else if (rc == 0) {
        item->command = (const Conclave__Log__Command *)message;
        *ret_go_on = cb(ctx, item);
    } else {
        rc = ERR_CORRUPT;
        if (err) err->code = rc;
        (void)err_wrap(err, "position %" PRIu64 ".%" PRIu32, item->index, item->n);
    }
    arena_done(&arena);
    return rc;
}

static int entry_items(const ProtobufCMessageDescriptor *schema, uint64_t index, uint64_t term, int type,
                       const uint8_t *data, size_t len, log_item_cb cb, void *ctx, bool *ret_go_on, struct err *err) {
    struct log_item item = {.index = index, .term = term, .type = type, .bytes = len, .data = data};
    struct entry_iter it;
    *ret_go_on = true;
    if (type != LOG_ENTRY_COMMANDS) {
        *ret_go_on = cb(ctx, &item);
        return 0;
    }
    if (entry_iter_init(&it, data, len))
        return err_set(err, ERR_CORRUPT, "log entry %" PRIu64 " is corrupt: cannot decode its commands", index);
    int rc = 0;
    for (; rc == 0 && *ret_go_on && entry_iter_next(&it, &item.data, &item.bytes); item.n++)
        rc = command_item(schema, &item, cb, ctx, ret_go_on, err);
    return rc;
}

int log_entry_items(uint64_t index, uint64_t term, int type, const uint8_t *data, size_t len, log_item_cb cb, void *ctx,
                    bool *ret_go_on, struct err *err) {
    return entry_items(&conclave__log__command__descriptor, index, term, type, data, len, cb, ctx, ret_go_on, err);
}

int log_entry_old_items(uint64_t index, uint64_t term, int type, const uint8_t *data, size_t len, log_item_cb cb,
                        void *ctx, bool *ret_go_on, struct err *err) {
    return entry_items(&conclave__old__command__descriptor, index, term, type, data, len, cb, ctx, ret_go_on, err);
}

/* ---- subject ---- */

static const ProtobufCMessage *command_body(const struct log_item *item, const char **ret_type) {
    const ProtobufCMessage *command = item->old ? &item->old->base : &item->command->base;
    const ProtobufCMessageDescriptor *d = command->descriptor;
    for (unsigned i = 0; i < d->n_fields; i++) {
        const ProtobufCFieldDescriptor *f = &d->fields[i];
        bool is_envelope = f->descriptor == &conclave__log__idempotency__descriptor || !strcmp(f->name, "step");
        if (f->type != PROTOBUF_C_TYPE_MESSAGE || is_envelope) continue;
        const ProtobufCMessage *body = *(ProtobufCMessage *const *)((const char *)command + f->offset);
        if (!body) continue;
        *ret_type = f->name;
        return body;
    }
    *ret_type = "unknown";
    return NULL;
}

static const void *body_field(const ProtobufCMessage *body, const char *name, ProtobufCType type) {
    const ProtobufCFieldDescriptor *f = protobuf_c_message_descriptor_get_field_by_name(body->descriptor, name);
    return f && f->type == type && f->label != PROTOBUF_C_LABEL_REPEATED ? (const char *)body + f->offset : NULL;
}

static const char *body_text(const ProtobufCMessage *body, const char *name) {
    const void *at = body_field(body, name, PROTOBUF_C_TYPE_STRING);
    const char *text = at ? *(char *const *)at : NULL;
    return text && *text ? text : NULL;
}

static uint32_t body_number(const ProtobufCMessage *body, const char *name) {
    const void *at = body_field(body, name, PROTOBUF_C_TYPE_UINT32);
    return at ? *(const uint32_t *)at : 0;
}

static const char *number_text(uint32_t number, char ret[24]) {
    if (number == 0) return NULL;
    (void)snprintf(ret, 24, "#%" PRIu32, number);
    return ret;
}

void log_subject(const struct log_item *item, struct log_subject *ret) {
    *ret = (struct log_subject){0};
    if (!item->command) {
        ret->type = item->type == LOG_ENTRY_BARRIER ? "barrier" : "configuration";
        return;
    }
    const ProtobufCMessage *body = command_body(item, &ret->type);
    if (!body) return;
    ret->body = body;
    ret->task = body_text(body, "task_id");
    if (ret->task) ret->task_count = 1;
    struct accept_walk walk = {0};
    const Conclave__Log__TaskLaunch *launch;
    while (item->command->accept && (launch = accept_next(item->command->accept, &walk)))
        if (ret->task_count++ == 0) ret->task = launch->task_id;
    for (size_t i = 0; item->old && item->old->accept && i < item->old->accept->n_tasks; i++)
        if (ret->task_count++ == 0) ret->task = item->old->accept->tasks[i]->task_id;
    ret->framework_number = body_number(body, "framework");
    ret->framework = body_text(body, "framework_id");
    if (!ret->framework) ret->framework = number_text(ret->framework_number, ret->framework_text);
    ret->agent = body_text(body, "agent_id");
    if (!ret->agent) ret->agent = number_text(body_number(body, "agent"), ret->agent_text);
}

bool log_item_names_task(const struct log_item *item, const char *task_id) {
    const char *type;
    if (!item->command) return false;
    struct accept_walk walk = {0};
    const Conclave__Log__TaskLaunch *launch;
    while (item->command->accept && (launch = accept_next(item->command->accept, &walk)))
        if (!strcmp(launch->task_id, task_id)) return true;
    for (size_t i = 0; item->old && item->old->accept && i < item->old->accept->n_tasks; i++)
        if (!strcmp(item->old->accept->tasks[i]->task_id, task_id)) return true;
    const ProtobufCMessage *body = command_body(item, &type);
    const char *named = body ? body_text(body, "task_id") : NULL;
    return named && !strcmp(named, task_id);
}

/* The messages of Mesos that commands carry as bytes, because apply does not look into them. */
const ProtobufCMessageDescriptor *log_message_held(const ProtobufCFieldDescriptor *field) {
    static const struct {
        const ProtobufCMessageDescriptor *command;
        const char *field;
        const ProtobufCMessageDescriptor *type;
    } rows[] = {
        {&conclave__log__task_report__descriptor, "status", &mesos__v1__task_status__descriptor},
        {&conclave__log__task_launch__descriptor, "info", &mesos__v1__task_info__descriptor},
        {&conclave__log__task_launch__descriptor, "view", &mesos__v1__task__descriptor},
        {&conclave__log__executor_launch__descriptor, "info", &mesos__v1__executor_info__descriptor},
        {&conclave__log__framework_subscribe__descriptor, "info", &mesos__v1__framework_info__descriptor},
        {&conclave__log__framework_subscribe__descriptor, "constraints",
         &mesos__v1__scheduler__offer_constraints__descriptor},
        {&conclave__log__agent_register__descriptor, "info", &mesos__v1__agent_info__descriptor},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
        if (protobuf_c_message_descriptor_get_field_by_name(rows[i].command, rows[i].field) == field)
            return rows[i].type;
    return NULL;
}

/* A shallow copy of a command, in which the sealed values and PEM texts of sites are replaced. */
struct abridged {
    Conclave__Log__Command command;
    Conclave__Log__CertificateSet certificate;
    Conclave__Log__AcmeSet acme;
    Conclave__Log__SealedValue key, hook;
    char pem[32];
};

static void sealed_omit(Conclave__Log__SealedValue **value, Conclave__Log__SealedValue *copy) {
    if (!*value) return;
    *copy = **value;
    copy->sealed.len = 0;
    *value = copy;
}

static void pem_omit(char **pem, struct abridged *a) {
    if (!*pem || !**pem) return;
    (void)snprintf(a->pem, sizeof a->pem, "%zu bytes", strlen(*pem));
    *pem = a->pem;
}

static const ProtobufCMessage *command_abridge(const Conclave__Log__Command *command, struct abridged *a) {
    if (!command->certificate_set && !command->acme_set) return &command->base;
    a->command = *command;
    if (command->certificate_set) {
        a->certificate = *command->certificate_set;
        a->command.certificate_set = &a->certificate;
        sealed_omit(&a->certificate.key, &a->key);
        sealed_omit(&a->certificate.dns_hook, &a->hook);
        pem_omit(&a->certificate.chain, a);
    } else {
        a->acme = *command->acme_set;
        a->command.acme_set = &a->acme;
        sealed_omit(&a->acme.key, &a->key);
        pem_omit(&a->acme.ca, a);
    }
    return &a->command.base;
}

int log_item_text(const struct log_item *item, struct buf *ret) {
    struct abridged abridged;
    (void)buf_printf(ret, "{\"position\":\"%" PRIu64 ".%" PRIu32 "\",\"term\":%" PRIu64 ",\"bytes\":%zu,\"command\":",
                     item->index, item->n, item->term, item->bytes);
    if (!item->command)
        (void)buf_append_str(ret, item->type == LOG_ENTRY_BARRIER ? "\"barrier\"" : "\"configuration\"");
    else if (json_print_open(item->old ? &item->old->base : command_abridge(item->command, &abridged), JSON_ONLY_SET,
                             log_message_held, ret))
        return ERR_LIMIT;
    (void)buf_append_byte(ret, '}');
    return ret->failed ? ERR_LIMIT : 0;
}

int log_item_json(const struct log_item *item, struct buf *ret) {
    int rc = log_item_text(item, ret);
    struct log_subject subject;
    log_subject(item, &subject);
    if (rc || item->old || strcmp(subject.type, "accept") != 0 || subject.task_count == 0) return rc;
    ret->len -= strlen("}}}"); /* the body is the last member of the command, and that of the line */
    (void)buf_append_str(ret, ",\"tasks\":");
    (void)old_json_tasks(item->command->accept, ret);
    return buf_append_str(ret, "}}}");
}
