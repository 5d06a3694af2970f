/* SPDX-License-Identifier: Apache-2.0
 * Frameworks: they keep what they know, as a framework with a disk does, and never use a task id twice. Each speaks the
 * scheduler's API in protobuf: a stream of events, and a connection for each other call. */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "exchange.h"
#include "mesos/v1/scheduler.pb-c.h"
#include "stock.h"
#include "wire/arena.h"
#include "wire/protobuf.h"
#include "wire/recordio.h"
#include "wire/resources_mesos.h"
#include "world.h"

#define CALL(name)   MESOS__V1__SCHEDULER__CALL__TYPE__##name
#define EVENT(name)  MESOS__V1__SCHEDULER__EVENT__TYPE__##name
#define OFFERS_MAX   64u
#define ACKS_MAX     64u
#define ARENA_BYTES  (4u << 20)
#define SILENT_US    (12000 * MS) /* a stream without a heartbeat for so long is left */
#define ASKED_US     (2500 * MS)
#define TASKS_WANTED 12u /* alive at a time */

struct held { /* an offer that is to be answered */
    char id[128], agent_id[128];
    struct resources all;
    uint64_t due_us; /* UINT64_MAX: never */
};

struct owed { /* an acknowledgement */
    struct fate *fate;
    uint8_t uuid[16];
    char agent_id[128];
    uint64_t due_us;
};

struct client {
    struct world *w;
    struct host *h;
    unsigned n, generation;
    char id[128];
    bool aware; /* of partitions */
    double failover_s;
    enum { AWAY, ASKED, SUBSCRIBED } state;
    struct pipe *stream;
    char stream_id[STREAM_ID_BYTES];
    unsigned master; /* place of the one to ask next */
    uint64_t heard_us, retry_us, reconcile_us;
    struct held offers[OFFERS_MAX];
    unsigned offer_count;
    struct owed acks[ACKS_MAX];
    unsigned ack_count;
    struct buf out;
};

struct call { /* under way */
    struct client *f;
    struct pipe *pipe;
    char stream_id[STREAM_ID_BYTES];
    int type;
    struct fate *fates[3]; /* ACCEPT, ACKNOWLEDGE */
    unsigned fate_count;
    struct held offer; /* ACCEPT */
    struct owed ack;   /* ACKNOWLEDGE */
    struct deed *deed; /* ACKNOWLEDGE_OPERATION_STATUS */
};

static uint64_t now_us(const struct client *f) {
    return f->w->c->now_us;
}

static uint64_t below(struct client *f, uint64_t n) {
    return rng_below(&f->w->c->rng, n);
}

/* ---- calls ---- */

static void offer_decline(struct client *f, const struct held *offer);

/* The master cannot take it now: an offer is given back, an acknowledgement is sent again. */
static void call_refused(struct call *call) {
    struct client *f = call->f;
    if (f->state != SUBSCRIBED || memcmp(f->stream_id, call->stream_id, sizeof f->stream_id) != 0) return;
    if (call->type == CALL(ACCEPT)) offer_decline(f, &call->offer);
    if (call->type != CALL(ACKNOWLEDGE) || f->ack_count == ACKS_MAX) return;
    f->acks[f->ack_count] = call->ack;
    f->acks[f->ack_count++].due_us = now_us(f) + 300 * MS;
}

static void call_answered(void *ctx, uint16_t type, const uint8_t *data, size_t len) {
    struct call *call = ctx;
    const struct exchange_head *head = (const struct exchange_head *)data;
    CHECK(type == EXCHANGE_ANSWER && len >= sizeof *head);
    cluster_say(call->f->w->c, call->f->h, "call %d is answered %d %.*s", call->type, head->status,
                (int)(len - sizeof *head), (const char *)(head + 1));
    if (head->status == 503) call_refused(call);
    if (head->status != 202) return;
    if (call->deed != NULL && call->deed->answered_us == 0) call->deed->answered_us = head->sent_us;
    for (unsigned i = 0; i < call->fate_count; i++) {
        call->fates[i]->answered = true;
        if (call->type == CALL(ACKNOWLEDGE)) fate_acknowledged(call->fates[i], call->ack.uuid, head->sent_us);
    }
}

static void call_ended(void *ctx, enum pipe_end why) {
    const struct call *call = ctx;
    (void)why;
    for (unsigned i = 0; call->type == CALL(ACCEPT) && i < call->fate_count; i++)
        call->fates[i]->asked = false;
    free(ctx);
}

static const struct pipe_callbacks call_callbacks = {.on_message = call_answered, .on_end = call_ended};

static Mesos__V1__FrameworkID id_of(struct client *f) {
    Mesos__V1__FrameworkID id = MESOS__V1__FRAMEWORK_ID__INIT;
    id.value = f->id;
    return id;
}

static void pack(struct client *f, Mesos__V1__Scheduler__Call *message, const char *stream_id) {
    char head[STREAM_ID_BYTES] = {0};
    if (stream_id != NULL) memcpy(head, stream_id, sizeof head);
    buf_clear(&f->out);
    CHECK(buf_append(&f->out, head, sizeof head) == 0 && protobuf_print(&message->base, &f->out) == 0);
}

static void call_send(struct client *f, Mesos__V1__Scheduler__Call *message, const struct call *like) {
    Mesos__V1__FrameworkID id = id_of(f);
    struct call *call = malloc(sizeof *call);
    CHECK(call != NULL);
    *call = *like;
    call->f = f;
    call->type = (int)message->type;
    memcpy(call->stream_id, f->stream_id, sizeof call->stream_id);
    world_step(f->w->c,
               message->type == CALL(ACCEPT)        ? STEP_LAUNCH
               : message->type == CALL(ACKNOWLEDGE) ? STEP_ACKNOWLEDGE
               : message->type == CALL(KILL)        ? STEP_KILL
                                                    : STEP_NONE,
               NULL);
    message->has_type = 1;
    message->framework_id = &id;
    pack(f, message, f->stream_id);
    call->pipe = pipe_connect(pipe_peer(f->stream), PORT_HTTP, &call_callbacks, call);
    pipe_send(call->pipe, false, EXCHANGE_CALL, f->out.data, f->out.len, NULL, 0);
}

static void call_kill(struct client *f, struct fate *fate) {
    Mesos__V1__Scheduler__Call message = MESOS__V1__SCHEDULER__CALL__INIT;
    Mesos__V1__Scheduler__Call__Kill body = MESOS__V1__SCHEDULER__CALL__KILL__INIT;
    Mesos__V1__TaskID task_id = MESOS__V1__TASK_ID__INIT;
    task_id.value = fate->id;
    body.task_id = &task_id;
    message.type = CALL(KILL);
    message.kill = &body;
    fate->killed = true;
    call_send(f, &message, &(struct call){0});
}

/* All of them, or those whose end it has not heard. */
static void reconcile(struct client *f, bool named) {
    Mesos__V1__Scheduler__Call message = MESOS__V1__SCHEDULER__CALL__INIT;
    Mesos__V1__Scheduler__Call__Reconcile body = MESOS__V1__SCHEDULER__CALL__RECONCILE__INIT;
    static Mesos__V1__Scheduler__Call__Reconcile__Task tasks[256], *pointers[256];
    static Mesos__V1__TaskID ids[256];
    for (size_t i = 0; named && i < f->w->fate_count && body.n_tasks < 256; i++) {
        struct fate *fate = f->w->fates[i];
        if (fate->framework != f->n || fate->generation != f->generation) continue;
        if (fate->told_end || fate->asked) continue;
        size_t k = body.n_tasks++;
        ids[k] = (Mesos__V1__TaskID)MESOS__V1__TASK_ID__INIT;
        ids[k].value = fate->id;
        tasks[k] = (Mesos__V1__Scheduler__Call__Reconcile__Task)MESOS__V1__SCHEDULER__CALL__RECONCILE__TASK__INIT;
        tasks[k].task_id = &ids[k];
        pointers[k] = &tasks[k];
    }
    if (named && body.n_tasks == 0) return;
    body.tasks = pointers;
    message.type = CALL(RECONCILE);
    message.reconcile = &body;
    call_send(f, &message, &(struct call){0});
}

static void acknowledge(struct client *f, const struct owed *ack) {
    Mesos__V1__Scheduler__Call message = MESOS__V1__SCHEDULER__CALL__INIT;
    Mesos__V1__Scheduler__Call__Acknowledge body = MESOS__V1__SCHEDULER__CALL__ACKNOWLEDGE__INIT;
    Mesos__V1__TaskID task_id = MESOS__V1__TASK_ID__INIT;
    Mesos__V1__AgentID agent_id = MESOS__V1__AGENT_ID__INIT;
    struct call call = {.fates = {ack->fate}, .fate_count = 1, .ack = *ack};
    task_id.value = ack->fate->id;
    agent_id.value = (char *)ack->agent_id;
    body.task_id = &task_id;
    body.agent_id = &agent_id;
    body.uuid = (ProtobufCBinaryData){.data = (uint8_t *)ack->uuid, .len = 16};
    message.type = CALL(ACKNOWLEDGE);
    message.acknowledge = &body;
    call_send(f, &message, &call);
}

static void acknowledge_deed(struct client *f, struct deed *deed) {
    Mesos__V1__Scheduler__Call message = MESOS__V1__SCHEDULER__CALL__INIT;
    Mesos__V1__Scheduler__Call__AcknowledgeOperationStatus body =
        MESOS__V1__SCHEDULER__CALL__ACKNOWLEDGE_OPERATION_STATUS__INIT;
    Mesos__V1__OperationID id = MESOS__V1__OPERATION_ID__INIT;
    Mesos__V1__AgentID agent_id = MESOS__V1__AGENT_ID__INIT;
    id.value = deed->id;
    agent_id.value = deed->agent_id;
    body.operation_id = &id;
    body.agent_id = &agent_id;
    body.uuid = (ProtobufCBinaryData){.data = deed->uuid, .len = 16};
    message.type = CALL(ACKNOWLEDGE_OPERATION_STATUS);
    message.acknowledge_operation_status = &body;
    call_send(f, &message, &(struct call){.deed = deed});
}

/* ---- offers ---- */

static void offer_decline(struct client *f, const struct held *offer) {
    Mesos__V1__Scheduler__Call message = MESOS__V1__SCHEDULER__CALL__INIT;
    Mesos__V1__Scheduler__Call__Decline body = MESOS__V1__SCHEDULER__CALL__DECLINE__INIT;
    Mesos__V1__OfferID id = MESOS__V1__OFFER_ID__INIT, *ids[] = {&id};
    Mesos__V1__Filters filters = MESOS__V1__FILTERS__INIT;
    filters.has_refuse_seconds = 1;
    filters.refuse_seconds = f->w->closing ? 0.2 : (double)below(f, 30) / 10.0;
    id.value = (char *)offer->id;
    body.offer_ids = ids;
    body.n_offer_ids = 1;
    body.filters = &filters;
    message.type = CALL(DECLINE);
    message.decline = &body;
    call_send(f, &message, &(struct call){0});
}

static unsigned alive(const struct client *f) {
    unsigned n = 0;
    for (size_t i = 0; i < f->w->fate_count; i++)
        n += f->w->fates[i]->framework == f->n && f->w->fates[i]->generation == f->generation &&
             !f->w->fates[i]->told_end && !fate_excused(f->w, f->w->fates[i]);
    return n;
}

/* Returns false if no operation on reservations or volumes came up. */
static bool offer_convert(struct client *f, const struct held *offer) {
    Mesos__V1__Scheduler__Call message = MESOS__V1__SCHEDULER__CALL__INIT;
    Mesos__V1__Scheduler__Call__Accept body = MESOS__V1__SCHEDULER__CALL__ACCEPT__INIT;
    Mesos__V1__OfferID id = MESOS__V1__OFFER_ID__INIT, *ids[] = {&id};
    Mesos__V1__Offer__Operation *operations[DEEDS_A_CALL];
    struct deed like = {.framework = f->n, .generation = f->generation};
    struct arena arena;
    arena_init(&arena, ARENA_BYTES);
    snprintf(like.agent_id, sizeof like.agent_id, "%s", offer->agent_id);
    id.value = (char *)offer->id;
    body.offer_ids = ids;
    body.n_offer_ids = 1;
    body.operations = operations;
    body.n_operations = stock_operations(f->w, &like, &offer->all, &arena, operations);
    message.type = CALL(ACCEPT);
    message.accept = &body;
    if (body.n_operations > 0) call_send(f, &message, &(struct call){.offer = *offer});
    arena_done(&arena);
    return body.n_operations > 0;
}

/* One to three tasks; now and then more than the offer has. */
static void offer_accept(struct client *f, const struct held *offer) {
    if (offer_convert(f, offer)) return;
    static const char *const sizes[] = {"cpus:0.5;mem:100", "cpus:1;mem:200", "cpus:0.3;mem:50", "cpus:2;mem:800"};
    struct call call = {.fate_count = (unsigned)below(f, 3) + 1, .offer = *offer};
    Mesos__V1__Scheduler__Call message = MESOS__V1__SCHEDULER__CALL__INIT;
    Mesos__V1__Scheduler__Call__Accept body = MESOS__V1__SCHEDULER__CALL__ACCEPT__INIT;
    Mesos__V1__OfferID id = MESOS__V1__OFFER_ID__INIT, *ids[] = {&id};
    Mesos__V1__Offer__Operation operation = MESOS__V1__OFFER__OPERATION__INIT, *operations[] = {&operation};
    Mesos__V1__Offer__Operation__Launch launch = MESOS__V1__OFFER__OPERATION__LAUNCH__INIT;
    Mesos__V1__TaskInfo tasks[3], *pointers[3];
    Mesos__V1__TaskID task_ids[3];
    Mesos__V1__AgentID agent_id = MESOS__V1__AGENT_ID__INIT;
    Mesos__V1__CommandInfo command = MESOS__V1__COMMAND_INFO__INIT;
    struct arena arena;
    arena_init(&arena, ARENA_BYTES);
    command.value = (char *)"work";
    agent_id.value = (char *)offer->agent_id;
    for (unsigned i = 0; i < call.fate_count; i++) {
        struct resources taken;
        struct err err;
        call.fates[i] = fate_new(f->w, f->n, f->generation);
        call.fates[i]->asked = true;
        snprintf(call.fates[i]->agent_id, sizeof call.fates[i]->agent_id, "%s", offer->agent_id);
        tasks[i] = (Mesos__V1__TaskInfo)MESOS__V1__TASK_INFO__INIT;
        task_ids[i] = (Mesos__V1__TaskID)MESOS__V1__TASK_ID__INIT;
        task_ids[i].value = tasks[i].name = call.fates[i]->id;
        tasks[i].task_id = &task_ids[i];
        tasks[i].agent_id = &agent_id;
        tasks[i].command = &command;
        CHECK(resources_parse_text(sizes[below(f, 4)], &taken, &err) == 0);
        stock_task(f->w, f->n, &offer->all, &taken);
        CHECK(resources_to_mesos(&taken, NULL, &arena, &tasks[i].n_resources, &tasks[i].resources) == 0);
        pointers[i] = &tasks[i];
    }
    launch.n_task_infos = call.fate_count;
    launch.task_infos = pointers;
    operation.has_type = 1;
    operation.type = MESOS__V1__OFFER__OPERATION__TYPE__LAUNCH;
    operation.launch = &launch;
    id.value = (char *)offer->id;
    body.offer_ids = ids;
    body.n_offer_ids = 1;
    body.operations = operations;
    body.n_operations = 1;
    message.type = CALL(ACCEPT);
    message.accept = &body;
    quotas_ambush(f->w->c, f->n);
    call_send(f, &message, &call);
    arena_done(&arena);
}

static void offer_drop(struct client *f, unsigned i) {
    resources_done(&f->offers[i].all);
    f->offers[i] = f->offers[--f->offer_count];
}

static void offers_answer(struct client *f) {
    for (unsigned i = f->offer_count; i-- > 0;) {
        if (f->w->closing ? false : f->offers[i].due_us > now_us(f)) continue;
        if (!f->w->closing && !f->w->no_launches && alive(f) < TASKS_WANTED && below(f, 3) > 0)
            offer_accept(f, &f->offers[i]);
        else
            offer_decline(f, &f->offers[i]);
        offer_drop(f, i);
    }
}

static void offer_take(struct client *f, const Mesos__V1__Offer *offer) {
    if (f->offer_count == OFFERS_MAX) return; /* never answered */
    struct held *held = &f->offers[f->offer_count];
    struct err err;
    uint64_t kind = below(f, 20);
    CHECK(resources_from_mesos_reserved(offer->n_resources, offer->resources, &held->all, &err) == 0);
    snprintf(held->id, sizeof held->id, "%s", offer->id->value);
    snprintf(held->agent_id, sizeof held->agent_id, "%s", offer->agent_id->value);
    held->due_us = kind == 0 ? UINT64_MAX : now_us(f) + below(f, kind < 14 ? 40 : 3000) * MS;
    f->offer_count++;
    struct resources plain = {0};
    resources_map(&held->all, RESOURCES_PLAIN, &plain);
    stock_judge_offer(f->w, f->n, &held->all);
    world_offered(f->w, held->agent_id, &plain);
    resources_done(&plain);
}

/* ---- the stream ---- */

static void stream_left(struct client *f) {
    while (f->offer_count > 0)
        offer_drop(f, f->offer_count - 1);
    f->ack_count = 0;                             /* what was not acknowledged is shown again */
    for (size_t i = 0; i < f->w->fate_count; i++) /* what still comes of the old stream's calls is refused */
        if (f->w->fates[i]->framework == f->n) f->w->fates[i]->asked = false;
    f->state = AWAY;
    f->stream = NULL;
    f->retry_us = now_us(f) + below(f, below(f, 8) == 0 ? 4000 : 300) * MS;
}

static void stream_leave(struct client *f) {
    if (f->stream != NULL) pipe_close(f->stream);
    stream_left(f);
}

static void update_take(struct client *f, const Mesos__V1__TaskStatus *status) {
    struct fate *fate = fate_find(f->w, status->task_id->value);
    bool by_master = status->has_source && status->source == MESOS__V1__TASK_STATUS__SOURCE__SOURCE_MASTER;
    const uint8_t *uuid = status->has_uuid && status->uuid.len == 16 ? status->uuid.data : NULL;
    CHECK(fate != NULL);
    fate_told(f->w, fate, (uint32_t)status->state, by_master, status->message != NULL ? status->message : "", uuid,
              f->heard_us);
    if (uuid == NULL || f->ack_count == ACKS_MAX) return;
    struct owed *ack = &f->acks[f->ack_count++];
    *ack = (struct owed){.fate = fate, .due_us = now_us(f) + below(f, below(f, 6) == 0 ? 4000 : 30) * MS};
    memcpy(ack->uuid, uuid, 16);
    snprintf(ack->agent_id, sizeof ack->agent_id, "%s", status->agent_id != NULL ? status->agent_id->value : "");
}

static void rescinded(struct client *f, const char *id) {
    for (unsigned i = f->offer_count; i-- > 0;)
        if (strcmp(f->offers[i].id, id) == 0) offer_drop(f, i);
}

/* The failover timeout was over: its tasks are ended for it, and it begins anew. */
static void removed(struct client *f) {
    for (size_t i = 0; i < f->w->fate_count; i++)
        if (f->w->fates[i]->framework == f->n) f->w->fates[i]->excused = true;
    stock_excuse(f->w, f->n);
    f->generation++;
    f->id[0] = '\0';
}

static void event_take(struct client *f, const Mesos__V1__Scheduler__Event *event) {
    switch ((int)event->type) {
    case EVENT(SUBSCRIBED):
        snprintf(f->id, sizeof f->id, "%s", event->subscribed->framework_id->value);
        f->state = SUBSCRIBED;
        f->reconcile_us = now_us(f) + below(f, 2000) * MS;
        break;
    case EVENT(OFFERS):
        for (size_t i = 0; i < event->offers->n_offers; i++)
            offer_take(f, event->offers->offers[i]);
        break;
    case EVENT(RESCIND):
        if (below(f, 5) > 0) rescinded(f, event->rescind->offer_id->value); /* else it is used all the same */
        break;
    case EVENT(UPDATE):
        update_take(f, event->update->status);
        break;
    case EVENT(UPDATE_OPERATION_STATUS):
        stock_judge_status(f->w, event->update_operation_status->status, f->heard_us);
        break;
    case EVENT(ERROR):
        cluster_say(f->w->c, f->h, "error: %s", event->error->message);
        if (strstr(event->error->message, "removed") != NULL) removed(f);
        stream_leave(f);
        break;
    default:
        break;
    }
}

static void chunk_take(struct client *f, const uint8_t *data, size_t len) {
    const uint8_t *line = memchr(data + 8, '\n', len - 8);
    struct arena arena;
    struct err err;
    ProtobufCMessage *message = NULL;
    CHECK(line != NULL);
    memcpy(&f->heard_us, data, 8); /* when it was sent */
    arena_init(&arena, ARENA_BYTES);
    CHECK(protobuf_parse(&mesos__v1__scheduler__event__descriptor, line + 1, len - (size_t)(line + 1 - data), 0, &arena,
                         &message, &err) == 0);
    event_take(f, (const Mesos__V1__Scheduler__Event *)message);
    arena_done(&arena);
}

static void redirected(struct client *f, const struct exchange_head *head) {
    const struct host *h = head->location[0] == '/' ? world_host(f->w->c, head->location + 2) : NULL;
    stream_leave(f);
    if (h == NULL) return;
    f->master = host_place(h);
    f->retry_us = now_us(f);
}

static void stream_message(void *ctx, uint16_t type, const uint8_t *data, size_t len) {
    struct client *f = ctx;
    const struct exchange_head *head = (const struct exchange_head *)data;
    if (f->stream == NULL) return;
    if (type == EXCHANGE_CHUNK) {
        chunk_take(f, data, len);
    } else if (type == EXCHANGE_STREAM) {
        memcpy(f->stream_id, head->stream_id, sizeof f->stream_id);
        f->heard_us = now_us(f);
    } else {
        cluster_say(f->w->c, f->h, "SUBSCRIBE is answered %d", head->status);
        redirected(f, head);
    }
}

static void stream_ended(void *ctx, enum pipe_end why) {
    struct client *f = ctx;
    if (f->stream != NULL && why != PIPE_LOCAL) stream_left(f);
}

static const struct pipe_callbacks stream_callbacks = {.on_message = stream_message, .on_end = stream_ended};

static void subscribe(struct client *f) {
    struct cluster *c = f->w->c;
    Mesos__V1__Scheduler__Call message = MESOS__V1__SCHEDULER__CALL__INIT;
    Mesos__V1__Scheduler__Call__Subscribe body = MESOS__V1__SCHEDULER__CALL__SUBSCRIBE__INIT;
    Mesos__V1__FrameworkInfo info = MESOS__V1__FRAMEWORK_INFO__INIT;
    Mesos__V1__FrameworkInfo__Capability aware = MESOS__V1__FRAMEWORK_INFO__CAPABILITY__INIT, refines, shares,
                                         *capabilities[] = {&refines, &shares, &aware};
    size_t skipped = f->w->stock == NULL ? 2 : 0;
    Mesos__V1__FrameworkID id = id_of(f);
    struct host *to = &c->hosts[f->master % c->host_count];
    f->master = (unsigned)below(f, c->host_count);
    aware.has_type = 1;
    aware.type = MESOS__V1__FRAMEWORK_INFO__CAPABILITY__TYPE__PARTITION_AWARE;
    refines = shares = aware;
    refines.type = MESOS__V1__FRAMEWORK_INFO__CAPABILITY__TYPE__RESERVATION_REFINEMENT;
    shares.type = MESOS__V1__FRAMEWORK_INFO__CAPABILITY__TYPE__SHARED_RESOURCES;
    if (f->w->stock != NULL) info.role = stock_role(f->w, f->n);
    info.user = (char *)"root";
    info.name = f->h->name;
    if (quotas_role(c, f->n)) info.role = quotas_role(c, f->n);
    info.has_failover_timeout = 1;
    info.failover_timeout = f->failover_s;
    info.capabilities = capabilities + skipped;
    info.n_capabilities = 2 + f->aware - skipped;
    if (f->id[0] != '\0') info.id = message.framework_id = &id;
    body.framework_info = &info;
    message.has_type = 1;
    message.type = CALL(SUBSCRIBE);
    message.subscribe = &body;
    pack(f, &message, NULL);
    f->state = ASKED;
    f->heard_us = now_us(f);
    f->stream = pipe_connect(to, PORT_HTTP, &stream_callbacks, f);
    pipe_send(f->stream, false, EXCHANGE_CALL, f->out.data, f->out.len, NULL, 0);
}

/* ---- its life ---- */

static void acks_answer(struct client *f) {
    for (unsigned i = f->ack_count; i-- > 0;) {
        if (!f->w->closing && f->acks[i].due_us > now_us(f)) continue;
        acknowledge(f, &f->acks[i]);
        f->acks[i] = f->acks[--f->ack_count];
    }
}

static void kill_some(struct client *f) {
    for (size_t i = 0; i < f->w->fate_count; i++) {
        struct fate *fate = f->w->fates[i];
        if (fate->framework != f->n || fate->generation != f->generation || fate->told_end || fate->asked) continue;
        if (f->w->closing ? below(f, 10) == 0 : below(f, 400) == 0) call_kill(f, fate);
    }
}

static void subscribed_step(struct client *f) {
    acks_answer(f);
    for (struct deed *deed; (deed = stock_owed(f->w, f->n)) != NULL;)
        acknowledge_deed(f, deed);
    offers_answer(f);
    kill_some(f);
    if (now_us(f) < f->reconcile_us) return;
    f->reconcile_us = now_us(f) + (f->w->closing ? 500 + below(f, 500) : 500 + below(f, 6000)) * MS;
    reconcile(f, f->w->closing || below(f, 2) == 0);
}

static void step(void *ctx) {
    struct client *f = ctx;
    uint64_t now = now_us(f);
    if (f->h->paused_until_us <= now) {
        struct host *before = shim_enter(f->h);
        if (f->state != AWAY && now > f->heard_us + (f->state == ASKED ? ASKED_US : SILENT_US)) stream_leave(f);
        if (f->state == AWAY && now >= f->retry_us) subscribe(f);
        if (f->state == SUBSCRIBED) subscribed_step(f);
        shim_enter(before);
    }
    world_at(f->h, (20 + below(f, 60)) * MS, step, f);
}

struct client *client_new(struct cluster *c, unsigned n) {
    struct client *f = calloc(1, sizeof *f);
    CHECK(f != NULL);
    f->w = c->world;
    f->h = &c->hosts[HOSTS_MAX + AGENTS_MAX + n];
    f->h->up = true;
    f->h->life = 1;
    f->n = n;
    f->aware = rng_below(&c->rng, 2) == 0;
    f->failover_s = rng_below(&c->rng, 4) == 0 ? 2.0 : 600.0;
    buf_init(&f->out, 1u << 20);
    world_at(f->h, rng_below(&c->rng, 500) * MS, step, f);
    return f;
}

void client_crash(struct client *f) {
    struct host *before = shim_enter(f->h);
    pipe_forget(f->h);
    f->h->life++;
    stream_left(f);
    shim_enter(before);
}

bool client_settled(const struct client *f) {
    return f->state == SUBSCRIBED && f->ack_count == 0 && alive(f) == 0;
}
