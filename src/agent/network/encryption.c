/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/network/encryption.h"

#include <string.h>
#include <unistd.h>

#include "base/log.h"
#include "wire/protobuf.h"

#define REVIEW_MS         2000
#define ORDER_ARENA_BYTES 65536

static bool has_tunnel(const struct encryption *e) {
    return e->options->host && !ipv4_is_loopback(e->options->host) && geteuid() == 0;
}

static bool has_key(const struct encryption *e) {
    return tunnel_key_is_set(e->keys.newest.public_key);
}

static const char *lack_of(const struct encryption *e) {
    return e->host_lack || has_key(e) || !has_tunnel(e) ? e->host_lack : e->failure.text;
}

static bool views_name(const struct topology *p, const struct key_pair *key) {
    for (size_t i = 0; tunnel_key_is_set(key->public_key) && i < p->peer_count; i++)
        if (p->peers[i].host == p->host && !memcmp(p->peers[i].key, key->public_key, TUNNEL_KEY_BYTES)) return true;
    return false;
}

/* Peers get the same views, so all of them change over at about the same moment, and none while no leader is there. */
static const struct key_pair *key_in_use(const struct encryption *e, const struct topology *p) {
    return views_name(p, &e->keys.former) && !views_name(p, &e->keys.newest) ? &e->keys.former : &e->keys.newest;
}

static void key_make(struct encryption *e, uint32_t generation, const struct key_pair *former) {
    bool failed_before = e->failure.code != 0;
    e->failure = (struct err){0};
    if (keyring_renew(&e->keys, e->options->store->meta_fd, generation, former, &e->failure) == 0)
        log_event(LOG_INFO, "network_key_made", "generation=%u", (unsigned)generation);
    else if (!failed_before)
        log_event(LOG_WARN, "network_key_not_made", "%s; retrying", e->failure.text);
}

/* Returns whether the leader has to hear of it. */
static bool host_review(struct encryption *e) {
    const char *before = e->host_lack;
    if (!has_tunnel(e)) return false;
    e->host_lack = wireguard_lack();
    bool makes = !e->host_lack && !has_key(e);
    if (makes) key_make(e, e->keys.generation, NULL);
    return e->host_lack != before || (makes && has_key(e));
}

static void report_send(struct encryption *e) {
    Conclave__Networks__KeyHeld held = CONCLAVE__NETWORKS__KEY_HELD__INIT;
    held.has_key = has_key(e);
    if (held.has_key) held.key = (ProtobufCBinaryData){TUNNEL_KEY_BYTES, e->keys.newest.public_key};
    held.generation = e->keys.generation;
    held.lack = (char *)lack_of(e);
    (void)e->options->send(e->options->ctx, CONCLAVE__LINK__FRAME_TYPE__NETWORK_KEY_HELD, &held.base);
}

static void on_review(uv_timer_t *timer) {
    if (host_review(timer->data)) report_send(timer->data);
}

void encryption_report(struct encryption *e) {
    (void)host_review(e);
    report_send(e);
    if (has_tunnel(e)) (void)uv_timer_start(&e->review, on_review, REVIEW_MS, REVIEW_MS);
}

int encryption_order_take(struct encryption *e, const struct topology *p, const uint8_t *payload, size_t len,
                          struct err *err) {
    ProtobufCMessage *message = NULL;
    struct arena arena;
    arena_init(&arena, ORDER_ARENA_BYTES);
    int rc = protobuf_parse(&conclave__networks__key_order__descriptor, payload, len, 0, &arena, &message, err);
    uint32_t generation = rc ? 0 : ((const Conclave__Networks__KeyOrder *)message)->generation;
    arena_done(&arena);
    if (rc) return rc;
    const struct key_pair *used = key_in_use(e, p);
    if (!has_key(e))
        e->keys.generation = generation;
    else if (generation != e->keys.generation)
        key_make(e, generation, p->settings.encrypted && p->network_count ? used : NULL);
    encryption_report(e);
    return 0;
}

struct tunnel_means encryption_means(struct encryption *e, const struct topology *p) {
    struct tunnel_means ret = {.meta_fd = e->options->store->meta_fd, .groups = e->options->groups};
    if (tunnel_key_is_set(e->keys.former.public_key) && key_in_use(e, p) == &e->keys.newest)
        (void)keyring_retire(&e->keys, ret.meta_fd, NULL);
    if (!p->settings.encrypted) return ret;
    if (!has_key(e) && host_review(e)) report_send(e);
    ret.key = has_key(e) ? key_in_use(e, p) : NULL;
    ret.lack = lack_of(e);
    return ret;
}

void encryption_init(struct encryption *e, const struct fabric_options *options) {
    *e = (struct encryption){.options = options};
    (void)uv_timer_init(options->loop, &e->review);
    e->review.data = e;
    if (has_tunnel(e)) keyring_load(&e->keys, options->store->meta_fd);
}

void encryption_close(struct encryption *e) {
    uv_close((uv_handle_t *)&e->review, NULL);
}
