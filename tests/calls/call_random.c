/* SPDX-License-Identifier: Apache-2.0 */
#include "call_random.h"

#include <ctype.h>
#include <math.h>
#include <stdio.h>

#include "../unit/wire_random.h"
#include "base/check.h"
#include "mesos/v1/agent.pb-c.h"
#include "mesos/v1/master.pb-c.h"
#include "mesos/v1/scheduler.pb-c.h"
#include "wire/json.h"
#include "wire/message_field.h"
#include "wire/protobuf.h"

#define MESSAGES_MAX    256 /* of one call that may be changed */
#define PICK(rng, list) (list)[rng_below(rng, sizeof(list) / sizeof *(list))]

/* In an example ' stands for a quotation mark, and # for a random digit. */
#define ID "{'value':''}"
#define INFO(roles)                                                                                                    \
    "'framework_info':{'id':" ID ",'user':'nobody','name':'######','failover_timeout':#,'roles':[" roles "],"          \
    "'capabilities':[{'type':'MULTI_ROLE'},{'type':'TASK_KILLING_STATE'}],'offer_filters':{'a':{"                      \
    "'min_allocatable_resources':{'quantities':{'quantities':{'cpus':{'value':0.#}}}}}}}"
#define CONSTRAINTS                                                                                                    \
    "'offer_constraints':{'role_constraints':{'a':{'groups':{'attribute_constraints':{'selector':{"                    \
    "'pseudoattribute_type':'HOSTNAME'},'predicate':{'text_matches':{'regex':'(a|x{#})[1-#]+'}}}}}}}"
#define LAUNCH(more)                                                                                                   \
    "'type':'ACCEPT','accept':{'offer_ids':" ID ",'filters':{'refuse_seconds':0},'operations':{'type':'LAUNCH',"       \
    "'launch':{'task_infos':{'name':'n','task_id':{'value':'t##'},'agent_id':" ID ",'command':{'value':'sleep 0.#'},"  \
    "'resources':[{'name':'cpus','type':'SCALAR','scalar':{'value':0.#}}]" more "}}}}"

static const char *const subscriptions[] = {"'type':'SUBSCRIBE','subscribe':{" INFO("'a','b'") "}",
                                            "'type':'SUBSCRIBE','subscribe':{" INFO("'a'") "," CONSTRAINTS "}"};
static const char *const examples[] = {
    "'type':'UPDATE_FRAMEWORK','update_framework':{" INFO("'b/#','a'") "," CONSTRAINTS "}",
    "'type':'UPDATE_FRAMEWORK','update_framework':{" INFO("'a','b'") ",'suppressed_roles':'b'}",
    LAUNCH(""),
    LAUNCH(",'container':{'type':'MESOS'},'health_check':{'type':'TCP','tcp':{'port':#},'delay_seconds':0}"),
    "'type':'ACKNOWLEDGE','acknowledge':{'agent_id':" ID ",'task_id':" ID ",'uuid':''}",
    "'type':'KILL','kill':{'task_id':" ID "}",
    "'type':'SUPPRESS','suppress':{'roles':'b'}",
    "'type':'REVIVE'"};

struct draw {
    struct rng *rng;
    struct known *known;
    struct arena arena;
    ProtobufCMessage *messages[MESSAGES_MAX]; /* the call and those inside it */
    size_t count;
};

static bool one_in(struct draw *d, uint64_t n) {
    return rng_below(d->rng, n) == 0;
}

static ProtobufCMessage *from_example(struct draw *d, const char *example) {
    char text[1024];
    ProtobufCMessage *call = NULL;
    snprintf(text, sizeof text, "{'framework_id':" ID ",%s}", example);
    for (char *c = text; *c; c++) {
        if (*c == '\'') *c = '"';
        if (*c == '#') *c = (char)('0' + rng_below(d->rng, 10));
    }
    CHECK(json_parse_exact(&mesos__v1__scheduler__call__descriptor, (uint8_t *)text, strlen(text), &d->arena, &call,
                           NULL) == 0);
    return call;
}

static const ProtobufCFieldDescriptor *field_draw(struct draw *d, ProtobufCMessage *m, const char *name) {
    const ProtobufCFieldDescriptor *f = protobuf_c_message_descriptor_get_field_by_name(m->descriptor, name);
    if (f) random_field(d->rng, m, f, &d->arena, 0);
    return f;
}

/* A call of any type, with the member that is named after the type. TEARDOWN is rare, so that frameworks get old. */
static ProtobufCMessage *from_schema(struct draw *d, const ProtobufCMessageDescriptor *schema) {
    ProtobufCMessage *call = random_message(d->rng, schema, &d->arena, one_in(d, 10) ? 0 : 12);
    char member[64];
    do {
        const ProtobufCFieldDescriptor *f = field_draw(d, call, "type");
        CHECK(f);
        snprintf(member, sizeof member, "%s",
                 protobuf_c_enum_descriptor_get_value(f->descriptor, *(int *)field_slot(call, f))->name);
    } while (strcmp(member, "TEARDOWN") == 0 && !one_in(d, 20));
    for (char *c = member; *c; c++)
        *c = (char)tolower(*c);
    field_draw(d, call, member);
    field_draw(d, call, "framework_id");
    return call;
}

static void collect(struct draw *d, ProtobufCMessage *m) {
    if (d->count == MESSAGES_MAX || m->descriptor->n_fields == 0) return;
    d->messages[d->count++] = m;
    for (unsigned i = 0; i < m->descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *f = &m->descriptor->fields[i];
        if (f->type != PROTOBUF_C_TYPE_MESSAGE) continue;
        bool list = f->label == PROTOBUF_C_LABEL_REPEATED;
        ProtobufCMessage **items = list ? *(void **)field_slot(m, f) : field_slot(m, f);
        for (size_t k = 0; k < (list ? *(size_t *)field_quantifier(m, f) : field_is_set(m, f)); k++)
            collect(d, items[k]);
    }
}

static void make_real(struct draw *d, ProtobufCMessage *m) {
    const ProtobufCMessageDescriptor *type = m->descriptor;
    char **value = field_slot(m, &type->fields[0]);
    if (type == &mesos__v1__framework_id__descriptor) *value = d->known->framework;
    if (type == &mesos__v1__offer_id__descriptor) *value = d->known->offer;
    if (type == &mesos__v1__agent_id__descriptor) *value = d->known->agent;
    if (type == &mesos__v1__task_id__descriptor && (!**value || one_in(d, 4))) *value = d->known->task;
    if (type == &mesos__v1__scheduler__call__acknowledge__descriptor)
        ((Mesos__V1__Scheduler__Call__Acknowledge *)m)->uuid = (ProtobufCBinaryData){16, d->known->uuid};
}

static char *long_text(struct draw *d) {
    static const size_t lengths[] = {255, 256, 1025, 4097, 66000};
    size_t len = PICK(d->rng, lengths);
    char *text = arena_alloc(&d->arena, len + 1);
    CHECK(text);
    text[len] = '\0';
    return memset(text, 'x', len);
}

static void field_change(struct draw *d) {
    static const double extremes[] = {NAN, INFINITY, -INFINITY, 1e308, 9223372036.9, 1e-300, -0.0};
    ProtobufCMessage *m = d->messages[rng_below(d->rng, d->count)];
    const ProtobufCFieldDescriptor *f = &m->descriptor->fields[rng_below(d->rng, m->descriptor->n_fields)];
    random_field(d->rng, m, f, &d->arena, 0);
    if (f->label != PROTOBUF_C_LABEL_REQUIRED && one_in(d, 4)) {
        field_clear(m, f);
    } else if (f->label != PROTOBUF_C_LABEL_REPEATED && one_in(d, 4)) {
        if (f->type == PROTOBUF_C_TYPE_DOUBLE) *(double *)field_slot(m, f) = PICK(d->rng, extremes);
        if (f->type == PROTOBUF_C_TYPE_STRING) *(char **)field_slot(m, f) = long_text(d);
        if (f->type == PROTOBUF_C_TYPE_ENUM) *(int *)field_slot(m, f) = (int)rng_next(d->rng);
    }
}

static ProtobufCMessage *call_begin(struct draw *d, enum call_kind kind) {
    if (kind == CALL_MASTER) return from_schema(d, &mesos__v1__master__call__descriptor);
    if (kind == CALL_AGENT) return from_schema(d, &mesos__v1__agent__call__descriptor);
    if (kind == CALL_SUBSCRIBE) return from_example(d, PICK(d->rng, subscriptions));
    return one_in(d, 2) ? from_schema(d, &mesos__v1__scheduler__call__descriptor)
                        : from_example(d, PICK(d->rng, examples));
}

const char *call_random(struct rng *rng, enum call_kind kind, struct known *known, struct buf *ret) {
    struct draw d = {.rng = rng, .known = known};
    arena_init(&d.arena, 64u << 20);
    ProtobufCMessage *call = call_begin(&d, kind);
    collect(&d, call);
    for (size_t i = 0; i < d.count; i++)
        if (!one_in(&d, 30)) make_real(&d, d.messages[i]);
    while (one_in(&d, 2))
        field_change(&d);
    buf_clear(ret);
    bool json = one_in(&d, 2) && json_print(call, JSON_ONLY_SET, ret) == 0;
    if (!json) CHECK(protobuf_print(call, ret) == 0);
    while (ret->len && one_in(&d, 12))
        ret->data[rng_below(rng, ret->len)] ^= (uint8_t)(1u << rng_below(rng, 8));
    if (one_in(&d, 100)) ret->len = rng_below(rng, ret->len + 1);
    arena_done(&d.arena);
    return json ? "application/json" : "application/x-protobuf";
}
