/* SPDX-License-Identifier: Apache-2.0
 * A connected socket that carries DNS messages: datagrams, or a stream in which each message has its length in front.
 * Servers and clients do the same with it: they send one message, and then wait for one. */
#ifndef CONCLAVE_AGENT_DNS_CHANNEL_H
#define CONCLAVE_AGENT_DNS_CHANNEL_H

#include <stdbool.h>
#include <uv.h>

struct dns_channel;

/* `data` may be changed, and is valid until the channel is used again. NULL: the socket failed, or the time is over. */
typedef void (*dns_channel_cb)(void *ctx, uint8_t *data, size_t len);

/* Takes over a non-blocking socket, which may still be connecting. On failure it closes it and returns NULL. */
struct dns_channel *dns_channel_open(uv_loop_t *loop, int fd, bool stream, dns_channel_cb cb, void *ctx);
/* Sends the message, unless `len` is 0. Then it calls back once, from the loop, with the next message. */
void dns_channel_exchange(struct dns_channel *channel, const uint8_t *data, size_t len, uint64_t timeout_ms);
/* No callback follows. The channel may be NULL. */
void dns_channel_close(struct dns_channel *channel);

#endif
