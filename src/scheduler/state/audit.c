/* SPDX-License-Identifier: Apache-2.0
 * Keeps the operators' last changes in the state, where they outlive the log. See principals.h. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "scheduler/state/state_private.h"

#define DETAIL_BYTES 400

const struct audit *state_audit_after(const struct state *state, const struct audit *audit) {
    uint64_t number;
    return slab_next(&state->audits, audit ? audit->number + 1 : 0, &number);
}

static bool is_call_of_framework(const struct state *state, const Conclave__Log__Command *c) {
    if (c->task_acknowledge || c->operation_acknowledge || c->accept || c->framework_subscribe || c->framework_suppress)
        return true;
    const char *id = c->task_kill            ? c->task_kill->framework_id
                     : c->framework_teardown ? c->framework_teardown->framework_id
                                             : NULL;
    const struct framework *framework = id ? state_framework_by_id(state, id) : NULL;
    return framework && !strcmp(framework->principal, c->principal);
}

static void detail_add(char detail[DETAIL_BYTES], const char *key, const char *value) {
    size_t len = strlen(detail);
    if (value) (void)snprintf(detail + len, DETAIL_BYTES - len, "%s%s=%s", len ? " " : "", key, value);
}

/* A PEM text would fill the entry, and hide the fields that follow it. */
static bool is_pem(const ProtobufCMessage *body, const ProtobufCFieldDescriptor *f) {
    return (body->descriptor == &conclave__log__certificate_set__descriptor && !strcmp(f->name, "chain")) ||
           (body->descriptor == &conclave__log__acme_set__descriptor && !strcmp(f->name, "ca"));
}

/* Adds texts and numbers only. Bytes and inner messages may hold hashes and environments. */
static void field_describe(const ProtobufCMessage *body, const ProtobufCFieldDescriptor *f, char detail[DETAIL_BYTES]) {
    const void *value = (const char *)body + f->offset, *quantity = (const char *)body + f->quantifier_offset;
    char number[24];
    if (f->label == PROTOBUF_C_LABEL_REPEATED) {
        for (size_t i = 0; f->type == PROTOBUF_C_TYPE_STRING && i < *(const size_t *)quantity; i++)
            detail_add(detail, f->name, (*(char **const *)value)[i]);
    } else if (f->type == PROTOBUF_C_TYPE_STRING) {
        if (!is_pem(body, f)) detail_add(detail, f->name, *(char *const *)value);
    } else if (f->type == PROTOBUF_C_TYPE_UINT64 || f->type == PROTOBUF_C_TYPE_UINT32 ||
               f->type == PROTOBUF_C_TYPE_BOOL) {
        (void)snprintf(number, sizeof number, "%" PRIu64,
                       f->type == PROTOBUF_C_TYPE_UINT64 ? *(const uint64_t *)value : *(const uint32_t *)value);
        if (f->label == PROTOBUF_C_LABEL_REQUIRED || *(const protobuf_c_boolean *)quantity)
            detail_add(detail, f->name, number);
    }
}

static const ProtobufCMessage *body_of(const Conclave__Log__Command *c) {
    if (c->config_set) return &c->config_set->config->base;
#define BODY_FIND(field, type, level)                                                                                  \
    if (c->field) return &c->field->base;
    COMMANDS(BODY_FIND)
#undef BODY_FIND
    return &c->base;
}

void audit_note(const struct apply *a, const struct command *command) {
    struct state *state = a->state;
    char position[40], detail[DETAIL_BYTES] = "";
    if (a->outcome->code != OUTCOME_OK || is_call_of_framework(state, command->message)) return;
    const ProtobufCMessage *body = body_of(command->message);
    if (command->message->batch_input || command->message->deployment_begin) return; /* each belongs to a put */
    if (command->message->deployment_submit) return;                                 /* its steps are recorded */
    for (unsigned i = 0; i < body->descriptor->n_fields; i++)
        field_describe(body, &body->descriptor->fields[i], detail);
    const Conclave__Log__ServicePutAll *all = command->message->service_put_all;
    for (size_t i = 0; all && i < all->n_puts; i++)
        detail_add(detail, "name", all->puts[i]->name);
    for (size_t i = 0; all && i < all->n_edits; i++)
        detail_add(detail, all->edits[i]->what == CONCLAVE__LOG__SERVICE_EDIT__WHAT__REMOVE ? "removed" : "name",
                   all->edits[i]->name);
    const Conclave__Log__Deployment *deployment = all && all->n_puts ? all->puts[0]->deployment : NULL;
    for (size_t i = 0; deployment && i < deployment->n_removes; i++)
        detail_add(detail, "removed", deployment->removes[i]);
    if (all && all->n_puts) detail_add(detail, "source", all->puts[0]->source);
    const Conclave__Log__RoleSet *set = command->message->role_set;
    for (size_t i = 0; set && i < set->n_roles; i++)
        for (unsigned k = 0; k < set->roles[i]->base.descriptor->n_fields; k++)
            field_describe(&set->roles[i]->base, &set->roles[i]->base.descriptor->fields[k], detail);
    if (command->message->config_set && !*detail) return; /* it only tests whether the leader can commit */
    if (slab_count(&state->audits) >= STATE_AUDITS_MAX)
        record_drop(state, RECORD_AUDIT, state_audit_after(state, NULL)->number);
    struct audit *audit = record_put(state, RECORD_AUDIT, ++state->audit_last);
    (void)snprintf(position, sizeof position, "%" PRIu64 ".%" PRIu32, a->index, a->n);
    audit->wall_ms = a->wall_ms;
    text_set(&audit->position, position);
    text_set(&audit->principal, command->message->principal);
    text_set(&audit->action, command_name(command->type));
    text_set(&audit->detail, detail);
}
