/* SPDX-License-Identifier: Apache-2.0 */
#include "net/link_channel.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/map.h"
#include "net/link_private.h"

#define HEAD_BYTES 6

struct link_channels {
    struct map by_number; /* of struct link */
    struct queue all;
    uint32_t last_number;
};

static uint64_t number_hash(uint32_t number) {
    return number * UINT64_C(0x9e3779b97f4a7c15) >> 32;
}

static bool has_number(const void *ctx, const void *key, uint64_t value) {
    (void)ctx;
    return ((const struct link *)(uintptr_t)value)->channel == *(const uint32_t *)key;
}

static bool carrier_begin(struct link *carrier) {
    if (carrier->channels) return true;
    carrier->channels = calloc(1, sizeof *carrier->channels);
    if (carrier->channels) queue_init(&carrier->channels->all);
    return carrier->channels != NULL;
}

static struct link *channel_new(struct link *carrier, uint32_t number) {
    struct link *channel = link_new(carrier->net, &carrier->options);
    if (!channel) return NULL;
    net_task_cancel(&channel->watch); /* a filter cuts the carrier */
    channel->carrier = carrier;
    channel->channel = number;
    channel->peer = carrier->peer;
    map_put(&carrier->channels->by_number, number_hash(number), (uintptr_t)channel);
    queue_push(&carrier->channels->all, &channel->queue);
    return channel;
}

static int carrier_send(struct link *carrier, uint32_t number, enum link_lane lane, uint16_t type, const void *a,
                        size_t a_len, const void *b, size_t b_len) {
    uint8_t *at;
    size_t len = HEAD_BYTES + a_len + b_len;
    int rc = link_frame_room(carrier, lane, LINK_HEADER_BYTES + len, NULL, &at);
    if (rc) return rc;
    uint8_t *payload = at + LINK_HEADER_BYTES;
    store_u32(payload, number);
    store_u16(payload + 4, type);
    if (a_len) memcpy(payload + HEAD_BYTES, a, a_len);
    if (b_len) memcpy(payload + HEAD_BYTES + a_len, b, b_len);
    link_frame_header(at, lane == LINK_CONTROL ? LINK_FLAG_CONTROL : 0, LINK_TYPE_CHANNEL, payload, len, NULL, 0);
    return 0;
}

/* The opening overtakes the channel's frames, and the closing follows them. Neither may be lost. */
static void carrier_mark(struct link *carrier, uint32_t number, uint16_t mark) {
    enum link_lane lane = mark == CHANNEL_OPEN ? LINK_CONTROL : LINK_BULK;
    if (carrier_send(carrier, number, lane, mark, NULL, 0, NULL, 0) == ERR_BUSY) link_close_overflow(carrier);
}

int link_channel_send(struct link *channel, enum link_lane lane, uint16_t type, const void *a, size_t a_len,
                      const void *b, size_t b_len) {
    if (channel->state != LINK_OPEN) return ERR_CLOSED;
    return carrier_send(channel->carrier, channel->channel, lane, type, a, a_len, b, b_len);
}

/* ---- opening ---- */

struct link *link_channel_open(struct link *carrier, const struct link_callbacks *callbacks, void *ctx) {
    CHECK(!carrier->server && carrier->state != LINK_CLOSING);
    struct link *channel = carrier_begin(carrier) ? channel_new(carrier, ++carrier->channels->last_number) : NULL;
    if (!channel) return NULL;
    link_set_context(channel, callbacks, ctx);
    net_defer(channel->net, &channel->task);
    return channel;
}

void link_channel_run(struct link *channel) {
    if (channel->state != LINK_CONNECTING || channel->carrier->state != LINK_OPEN) return;
    channel->stats.last_in_ms = uv_now(net_loop(channel->net));
    carrier_mark(channel->carrier, channel->channel, CHANNEL_OPEN);
    if (channel->state == LINK_CONNECTING) link_ready(channel);
}

void link_carrier_ready(struct link *carrier) {
    link_established(carrier);
    for (struct queue *q = carrier->channels->all.next; q != &carrier->channels->all; q = q->next)
        net_defer(carrier->net, &QUEUE_ENTRY(q, struct link, queue)->task);
}

/* The application has taken the carrier for a link of its own, which ends here. */
static bool carrier_take_over(struct link *carrier) {
    const struct err err = {.code = ERR_CLOSED, .text = "it carries channels"};
    if (!carrier_begin(carrier)) return false;
    link_established(carrier);
    carrier->callbacks.on_close(carrier->ctx, carrier, LINK_LOCAL, &err);
    carrier->callbacks = (struct link_callbacks){0};
    return true;
}

static void channel_accept(struct link *carrier, uint32_t number) {
    bool room = map_count(&carrier->channels->by_number) < LINK_CHANNELS_MAX;
    struct link *channel = room ? channel_new(carrier, number) : NULL;
    if (!channel) {
        carrier_mark(carrier, number, CHANNEL_CLOSE);
        return;
    }
    channel->state = LINK_OPEN;
    link_server_ready(carrier->server, channel);
}

/* ---- frames ---- */

bool link_carries(const struct link *link, uint16_t type) {
    if (link->channels) return true;
    return type == LINK_TYPE_CHANNEL && link->server && !link->established && link_server_takes_channels(link->server);
}

void link_carrier_frame(struct link *carrier, uint16_t type, const uint8_t *payload, size_t len) {
    if (type != LINK_TYPE_CHANNEL || len < HEAD_BYTES) {
        link_end_text(carrier, LINK_PROTOCOL, ERR_PARSE, "a frame belongs to no channel");
        return;
    }
    if (!carrier->channels && !carrier_take_over(carrier)) {
        link_end_text(carrier, LINK_IO, ERR_NOMEM, "out of memory");
        return;
    }
    uint32_t number = load_u32(payload);
    uint16_t inner = load_u16(payload + 4);
    struct link *channel = (struct link *)(uintptr_t)map_get(&carrier->channels->by_number, number_hash(number),
                                                             has_number, NULL, &number);
    if (!channel && inner == CHANNEL_OPEN && carrier->server) channel_accept(carrier, number);
    if (!channel || channel->state != LINK_OPEN) return; /* the frame has crossed its closing */
    channel->stats.last_in_ms = carrier->stats.last_in_ms;
    if (inner == CHANNEL_CLOSE)
        link_end_text(channel, LINK_PEER, ERR_CLOSED, "the channel was closed");
    else
        channel->callbacks.on_frame(channel->ctx, channel, inner, payload + HEAD_BYTES, len - HEAD_BYTES);
}

/* ---- the end ---- */

void link_channel_ending(struct link *channel) {
    if (channel->reason != LINK_PEER) carrier_mark(channel->carrier, channel->channel, CHANNEL_CLOSE);
}

void link_channel_gone(struct link *channel) {
    struct link *carrier = channel->carrier;
    CHECK(map_drop(&carrier->channels->by_number, number_hash(channel->channel), (uintptr_t)channel));
    queue_remove(&channel->queue);
    if (!carrier->server && queue_empty(&carrier->channels->all)) link_close(carrier);
}

void link_carrier_ending(struct link *carrier) {
    for (struct queue *q = carrier->channels->all.next; q != &carrier->channels->all; q = q->next)
        link_end(QUEUE_ENTRY(q, struct link, queue), carrier->reason, &carrier->err);
}

bool link_carrier_done(struct link *carrier) {
    if (!queue_empty(&carrier->channels->all)) return false;
    map_done(&carrier->channels->by_number);
    free(carrier->channels);
    carrier->channels = NULL;
    return true;
}
