/* SPDX-License-Identifier: Apache-2.0
 * The linker puts these functions before those that agent/link/master_link.c calls. What an agent would write to its
 * disk stays in memory, and with --per-link its links are channels of shared connections. */
#include <stdio.h>
#include <string.h>

#include "agent/store/store.h"
#include "base/check.h"
#include "emulator.h"
#include "net/link_channel.h"

int __wrap_store_masters_set(struct store *s, const char *masters, struct err *err);
int __wrap_store_agent_id_set(struct store *s, const char *agent_id, struct err *err);
int __wrap_store_fence_set(struct store *s, const struct fence *fence, struct err *err);
struct link *__real_link_connect(struct net *net, const struct address *address, const struct link_options *options,
                                 const struct link_callbacks *callbacks, void *ctx, struct err *err);
struct link *__wrap_link_connect(struct net *net, const struct address *address, const struct link_options *options,
                                 const struct link_callbacks *callbacks, void *ctx, struct err *err);

int __wrap_store_masters_set(struct store *s, const char *masters, struct err *err) {
    (void)err;
    (void)snprintf(s->masters, sizeof s->masters, "%s", masters);
    return 0;
}

int __wrap_store_agent_id_set(struct store *s, const char *agent_id, struct err *err) {
    (void)err;
    (void)snprintf(s->agent_id, sizeof s->agent_id, "%s", agent_id);
    return 0;
}

int __wrap_store_fence_set(struct store *s, const struct fence *fence, struct err *err) {
    (void)err;
    s->fence = *fence;
    return 0;
}

/* Real agents compute their handshakes side by side. One thread that began thousands would end none in time. */
#define HANDSHAKES_MAX 64

static struct {
    const struct link_callbacks *of_agent;
    struct link *links[HANDSHAKES_MAX];
    size_t n;
} handshakes;

static void handshake_end(const struct link *link) {
    for (size_t i = 0; i < handshakes.n; i++)
        if (handshakes.links[i] == link) handshakes.links[i] = handshakes.links[--handshakes.n];
}

static void on_tls_open(void *ctx, struct link *link) {
    handshake_end(link);
    handshakes.of_agent->on_open(ctx, link);
}

static void on_tls_close(void *ctx, struct link *link, enum link_reason reason, const struct err *err) {
    handshake_end(link);
    handshakes.of_agent->on_close(ctx, link, reason, err);
}

/* An agent that gets no link tries again after its usual pause. */
static struct link *tls_connect(struct net *net, const struct address *address, const struct link_options *options,
                                const struct link_callbacks *callbacks, void *ctx, struct err *err) {
    const struct link_callbacks counting = {on_tls_open, callbacks->on_frame, on_tls_close, callbacks->on_writable};
    if (handshakes.n == HANDSHAKES_MAX) {
        (void)err_set(err, ERR_BUSY, "too many handshakes");
        return NULL;
    }
    handshakes.of_agent = callbacks;
    struct link *link = __real_link_connect(net, address, options, &counting, ctx, err);
    if (link) handshakes.links[handshakes.n++] = link;
    return link;
}

static struct filling { /* the newest connection to each master */
    struct link *carrier;
    uint64_t channels; /* that it has had */
} fillings[MASTERS_MAX];

static void on_carrier_close(void *ctx, struct link *link, enum link_reason reason, const struct err *err) {
    struct filling *f = ctx;
    (void)reason, (void)err;
    if (f->carrier == link) f->carrier = NULL;
}

struct link *__wrap_link_connect(struct net *net, const struct address *address, const struct link_options *options,
                                 const struct link_callbacks *callbacks, void *ctx, struct err *err) {
    static const struct link_callbacks of_carrier = {.on_close = on_carrier_close};
    if (emulator.per_link == 1)
        return (options->tls ? tls_connect : __real_link_connect)(net, address, options, callbacks, ctx, err);
    size_t master = 0;
    while (strcmp(emulator.links[master].host, address->host) != 0)
        if (++master == emulator.master_count) die(address->host, "it is none of --masters");
    struct filling *f = &fillings[master];
    if (!f->carrier || f->channels == emulator.per_link ||
        !(link_is_open(f->carrier) || link_is_connecting(f->carrier)))
        *f = (struct filling){.carrier = __real_link_connect(net, address, options, &of_carrier, f, err)};
    if (!f->carrier) return NULL;
    if (!link_is_open(f->carrier) && !link_is_connecting(f->carrier)) {
        (void)err_set(err, ERR_IO, "the connection has failed at once");
        return NULL;
    }
    f->channels++;
    struct link *channel = link_channel_open(f->carrier, callbacks, ctx);
    CHECK(channel);
    return channel;
}
