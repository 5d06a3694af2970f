/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/operations/roll/host_channel.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "scheduler/agents/host_frames.h"
#include "scheduler/state/operations/cluster_ops.h"
#include "wire/builder/message_builder.h"
#include "wire/protobuf.h"
#include "wire/utf8.h"

#define NOTE_MARK     23 /* no protobuf message starts with this byte */
#define NOTE_BYTES    (1u << 20)
#define CHUNK_BYTES   (128u << 10)
#define REPEAT_MS     500
#define CHUNK_LOST_MS 5000
#define FORGET_MS     60000

struct exchange {
    uint32_t agent; /* one of these two is 0 */
    uint64_t master;
    bool stores; /* a master can have such an order beside one for a step */
    char id[HOST_STEP_ID_BYTES], sha256[72];
    uint64_t size, received, asked_ms, send_ms;
    HostOrder order; /* the latest one, without its pointers */
    struct host_reply reply;
};

struct host_channel {
    struct master_parts *parts;
    struct inbox inbox;
    struct exchange *exchanges;
    size_t count, capacity;
};

static struct exchange *exchange_find(const struct host_channel *c, uint32_t agent, uint64_t master, bool stores) {
    for (struct exchange *e = c->exchanges; e < c->exchanges + c->count; e++)
        if (e->agent == agent && e->master == master && e->stores == stores) return e;
    return NULL;
}

/* A status names only its order. */
static struct exchange *exchange_of_status(const struct host_channel *c, uint32_t agent, uint64_t master,
                                           const HostStatus *status) {
    for (struct exchange *e = c->exchanges; e < c->exchanges + c->count; e++)
        if (e->agent == agent && e->master == master && !strcmp(e->id, status->id)) return e;
    return NULL;
}

static void note_send(const struct host_channel *c, uint64_t master, const Conclave__HostStep__Note *note) {
    struct buf bytes;
    buf_init(&bytes, NOTE_BYTES);
    if (buf_append_byte(&bytes, NOTE_MARK) == 0 && protobuf_print(&note->base, &bytes) == 0)
        replica_note(c->parts->lead->replica, master, bytes.data, bytes.len);
    buf_done(&bytes);
}

static void reply_store(struct exchange *e, const HostStatus *status) {
    e->received = status->received;
    e->reply.state = status->state;
    e->reply.needs_reboot = status->needs_reboot;
    (void)snprintf(e->reply.version, sizeof e->reply.version, "%s", status->version ? status->version : "");
    (void)snprintf(e->reply.error, sizeof e->reply.error, "%s", status->error ? status->error : "");
    text_plain(utf8_repair(e->reply.error));
}

static void order_send(struct host_channel *c, struct exchange *e, HostOrder order) {
    Conclave__HostStep__Note note = CONCLAVE__HOST_STEP__NOTE__INIT;
    e->send_ms = clock_mono_ms() + (order.has_chunk ? CHUNK_LOST_MS : REPEAT_MS);
    if (e->reply.is_confirmed) FIELD_SET(&order, verdict, HOST_VERDICT(CONFIRM));
    note.order = &order;
    if (e->agent) {
        agents_send_host_order(c->parts->agents, e->agent, &order);
    } else if (e->master != c->parts->lead->config->replica.node_id) {
        note_send(c, e->master, &note);
    } else {
        const HostStatus status = inbox_take(&c->inbox, &order);
        reply_store(e, &status);
    }
}

static void chunk_send(struct host_channel *c, struct exchange *e) {
    HostPackage package = CONCLAVE__HOST_STEP__PACKAGE__INIT;
    HostOrder order = e->order;
    struct err err = {0};
    package.sha256 = e->sha256;
    package.size = e->size;
    order.id = e->id;
    order.package = &package;
    order.has_offset = order.has_chunk = true;
    order.offset = e->received;
    order.chunk.len = e->size - e->received < CHUNK_BYTES ? e->size - e->received : CHUNK_BYTES;
    order.chunk.data = malloc(CHUNK_BYTES);
    CHECK(order.chunk.data);
    if (package_read(c->inbox.dir, &package, order.offset, order.chunk.data, order.chunk.len, &err) == 0) {
        order_send(c, e, order);
    } else {
        e->reply.state = HOST_STATE(FAILED);
        (void)snprintf(e->reply.error, sizeof e->reply.error, "the leader %s", err.text);
    }
    free(order.chunk.data);
}

static bool needs_chunk(const struct exchange *e) {
    return e->reply.state == HOST_STATE(RECEIVING) && e->received < e->size && !e->order.report_only;
}

/* Only a status with news triggers the next chunk, so that repeated orders do not multiply the transfer. */
static void status_take(struct host_channel *c, struct exchange *e, const HostStatus *status) {
    if (!e || e->reply.state >= HOST_STATE(SUCCEEDED)) return;
    const bool is_news = status->state != e->reply.state || status->received != e->received;
    reply_store(e, status);
    if (is_news && needs_chunk(e)) chunk_send(c, e);
    if (is_news && !needs_chunk(e)) e->send_ms = clock_mono_ms() + REPEAT_MS;
}

static void on_agent_status(void *ctx, uint32_t agent, const HostStatus *status) {
    status_take(ctx, exchange_of_status(ctx, agent, 0, status), status);
}

bool host_channel_note_take(struct host_channel *c, uint64_t master, const uint8_t *data, size_t len) {
    const struct leader *lead = c->parts->lead;
    struct arena arena;
    if (len == 0 || data[0] != NOTE_MARK) return false;
    arena_init(&arena, NOTE_BYTES);
    const Conclave__HostStep__Note *note =
        protobuf_load(&conclave__host_step__note__descriptor, data + 1, len - 1, &arena);
    if (note && note->status && lead->current)
        status_take(c, exchange_of_status(c, 0, master, note->status), note->status);
    if (note && note->order && master == lead->leader_id) {
        Conclave__HostStep__Note response = CONCLAVE__HOST_STEP__NOTE__INIT;
        HostStatus status = inbox_take(&c->inbox, note->order);
        response.status = &status;
        note_send(c, master, &response);
    }
    arena_done(&arena);
    return true;
}

static struct exchange *exchange_use(struct host_channel *c, const RollHost *host, const HostOrder *order) {
    const bool stores = order->work == HOST_WORK(STORE), by_master = host->by_master || stores;
    const uint32_t agent = by_master ? 0 : host->agent;
    const uint64_t master = by_master ? host->master : 0;
    struct exchange *e = exchange_find(c, agent, master, stores);
    if (e && !strcmp(e->id, order->id)) return e;
    if (!e && c->count == c->capacity) {
        c->capacity = c->capacity ? 2 * c->capacity : 8;
        c->exchanges = reallocarray(c->exchanges, c->capacity, sizeof *c->exchanges);
        CHECK(c->exchanges);
    }
    if (!e) e = &c->exchanges[c->count++];
    *e = (struct exchange){
        .agent = agent, .master = master, .stores = stores, .size = order->package ? order->package->size : 0};
    (void)snprintf(e->id, sizeof e->id, "%s", order->id);
    (void)snprintf(e->sha256, sizeof e->sha256, "%s", order->package ? order->package->sha256 : "");
    return e;
}

struct host_reply *host_ask(struct host_channel *c, const RollHost *host, const HostOrder *order) {
    struct exchange *e = exchange_use(c, host, order);
    /* An order that may start the step makes an earlier "idle" obsolete. */
    if (!order->report_only && e->reply.state == HOST_STATE(IDLE)) e->reply.state = 0;
    e->asked_ms = clock_mono_ms();
    e->order = *order;
    e->order.id = e->order.command = NULL;
    e->order.package = NULL;
    if (e->reply.state >= HOST_STATE(SUCCEEDED) || e->asked_ms < e->send_ms) return &e->reply;
    if (needs_chunk(e))
        chunk_send(c, e);
    else
        order_send(c, e, *order);
    return &e->reply;
}

void host_replies_forget(struct host_channel *c) {
    c->count = 0;
}

void host_channel_tick(struct host_channel *c, uint64_t now_ms) {
    const struct leader *lead = c->parts->lead;
    inbox_tick(&c->inbox, state_op_unfinished(lead->state, OP_UPGRADE) != NULL, now_ms);
    for (size_t i = c->count; i-- > 0;)
        if (!lead->current || now_ms > c->exchanges[i].asked_ms + FORGET_MS) c->exchanges[i] = c->exchanges[--c->count];
}

struct inbox *host_channel_inbox(struct host_channel *c) {
    return &c->inbox;
}

struct host_channel *host_channel_new(struct master_parts *parts) {
    struct host_channel *c = calloc(1, sizeof *c);
    CHECK(c);
    c->parts = parts;
    inbox_init(&c->inbox, INBOX_OF_MASTER, parts->lead->config->replica.data_dir);
    agents_on_host_status(parts->agents, on_agent_status, c);
    return c;
}

void host_channel_free(struct host_channel *c) {
    if (c) free(c->exchanges);
    free(c);
}
