/* SPDX-License-Identifier: Apache-2.0
 * A leader with AGENTS registered agents, and fakes of net/link.h, the replica and base/clock.h. Define AGENTS, and
 * include this file once per test program. */
#ifndef CONCLAVE_TESTS_UNIT_AGENTS_BED_H
#define CONCLAVE_TESTS_UNIT_AGENTS_BED_H

#include "../lib/cmocka_all.h"

#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/log.h"
#include "conclave/link.pb-c.h"
#include "net/link_channel.h"
#include "net/net_pace.h"
#include "scheduler/agents/agents.h"
#include "state_world.h"

#define TICK_MS  50
#define TURN_MAX 200 /* links that a turn serves: agents.c */

/* ---- links, log and clocks ---- */

struct link {
    const struct link_callbacks *callbacks;
    void *ctx;
    unsigned sent[32]; /* frames by their type */
    bool closed, unread;
    uint8_t ping[32]; /* the last one, without its padding */
    size_t padding;
    size_t ping_len;
    unsigned answered;  /* pings */
    uint64_t pinged_ms; /* in the test's time */
};

static void tick(struct agents *a, uint64_t now_ms) {
    while (agents_tick_step(a, now_ms)) {
    }
}

static struct {
    void (*on_accept)(void *ctx, struct link *link);
    void *ctx;
    struct ticket *tickets[4 * AGENTS]; /* of proposals, in their order */
    size_t proposed;
    uint64_t skipped_ms; /* by which the clock is ahead */
    uint64_t handed_to;  /* the master that was last asked to take over */
    unsigned hand_overs;
    unsigned notes;
    unsigned followers; /* with the IDs from 2 on */
    struct link_server_stats server;
} fake;

uint64_t clock_mono_us(void) {
#ifdef CLOCK_STANDS /* Only the test advances it. */
    return 1000 * (86400000 + fake.skipped_ms);
#else
    return uv_hrtime() / 1000 + 1000 * fake.skipped_ms;
#endif
}

uint64_t clock_mono_ms(void) {
    return clock_mono_us() / 1000;
}

uint64_t clock_cpu_us(void) {
    return clock_mono_us();
}

uint64_t clock_system_ms(void) {
    return clock_wall_ms();
}

void clock_wall_follow(uint64_t wall_ms, uint64_t mono_ms, unsigned tolerance_ms) {
    (void)wall_ms, (void)mono_ms, (void)tolerance_ms;
}

uint64_t clock_wall_ms(void) {
    return clock_mono_ms();
}

void link_server_options_default(struct link_server_options *options) {
    *options = (struct link_server_options){0};
}

int link_server_open(struct net *net, const struct address *address, const struct link_server_options *options,
                     void (*on_accept)(void *ctx, struct link *link), void *ctx, struct link_server **ret,
                     struct err *err) {
    (void)net, (void)address, (void)options, (void)ret, (void)err;
    fake.on_accept = on_accept;
    fake.ctx = ctx;
    return 0;
}

void link_server_close(struct link_server *server, void (*done)(void *ctx), void *ctx) {
    (void)server;
    done(ctx);
}

void link_server_stats(const struct link_server *server, struct link_server_stats *ret) {
    (void)server;
    *ret = fake.server;
}

const struct address *link_peer(const struct link *link) {
    static const struct address peer = {.host = "10.0.0.2"};
    (void)link;
    return &peer;
}

void link_options_default(struct link_options *options) {
    *options = (struct link_options){0};
}

struct link *link_connect(struct net *net, const struct address *address, const struct link_options *options,
                          const struct link_callbacks *callbacks, void *ctx, struct err *err) {
    (void)net, (void)address, (void)options, (void)callbacks, (void)ctx, (void)err;
    fail();
    return NULL;
}

bool link_is_open(const struct link *link) {
    return !link->closed;
}

void link_set_context(struct link *link, const struct link_callbacks *callbacks, void *ctx) {
    link->callbacks = callbacks;
    link->ctx = ctx;
}

static void ping_keep(struct link *link, const uint8_t *payload, size_t len) {
    Conclave__Link__Ping *ping = conclave__link__ping__unpack(NULL, len, payload);
    assert_non_null(ping);
    link->padding += ping->padding.len;
    ping->has_padding = 0;
    link->ping_len = conclave__link__ping__pack(ping, link->ping);
    conclave__link__ping__free_unpacked(ping, NULL);
}

int link_send(struct link *link, enum link_lane lane, uint16_t type, const void *a, size_t a_len, const void *b,
              size_t b_len) {
    (void)b, (void)b_len;
    if (type == CONCLAVE__LINK__FRAME_TYPE__PING) /* the first must not overtake the Welcome */
        assert_int_equal(lane, link->sent[type] ? LINK_CONTROL : LINK_BULK);
    assert_in_range(type, 0, 31);
    if (type == CONCLAVE__LINK__FRAME_TYPE__PING) ping_keep(link, a, a_len);
    link->sent[type]++;
    return 0;
}

size_t link_backlog(const struct link *link) {
    (void)link;
    return 0;
}

void link_channels_take(struct link *link, const uint8_t *payload, size_t len) {
    (void)link, (void)payload, (void)len;
    fail();
}

bool link_input_waits(const struct link *link) {
    return link->unread;
}

void link_established(struct link *link) {
    (void)link;
}

void link_close(struct link *link) {
    link->closed = true;
}

void link_close_overflow(struct link *link) {
    link->closed = true;
}

const struct tls_identity *link_identity(const struct link *link) {
    (void)link;
    return NULL;
}

const char *link_reason_name(enum link_reason reason) {
    (void)reason;
    return "";
}

bool replica_may_grow(const struct replica *replica) {
    (void)replica;
    return true;
}

uint64_t replica_disk_wanted(const struct replica *replica) {
    (void)replica;
    return 0;
}

uint64_t replica_memory(const struct replica *replica) {
    (void)replica;
    return UINT64_MAX;
}

struct election_reason replica_election_reason(const struct replica *replica) {
    (void)replica;
    return (struct election_reason){0};
}

int replica_change_check(const struct replica *replica, const struct replica_change *change, struct err *err) {
    (void)replica, (void)change, (void)err;
    return ERR_NOT_LEADER;
}

int replica_change(struct replica *replica, const struct replica_change *change,
                   void (*done)(void *ctx, int status, const char *why), void *ctx, struct err *err) {
    (void)replica, (void)done, (void)ctx, (void)err;
    fake.handed_to = change->id;
    fake.hand_overs++;
    return 0;
}

int replica_propose(struct replica *replica, const uint8_t *command, size_t len, void *ticket) {
    (void)replica, (void)command, (void)len;
    assert_in_range(fake.proposed, 0, 4 * AGENTS - 1);
    fake.tickets[fake.proposed++] = ticket;
    return 0;
}

/* No task here is exclusive, so nobody asks for a lease. */
void replica_read(struct replica *replica, void (*cb)(void *ctx, int status), void *ctx) {
    (void)replica, (void)cb, (void)ctx;
    fail();
}

void replica_note(struct replica *replica, uint64_t id, const uint8_t *data, size_t len) {
    (void)replica, (void)id, (void)data, (void)len;
    fake.notes++;
}

void replica_snapshot_wanted(struct replica *replica, uint64_t index) {
    (void)replica, (void)index;
}

void replica_status(struct replica *replica, struct replica_status *ret) {
    (void)replica;
    *ret = (struct replica_status){.node_id = 1, .peer_count = fake.followers};
    for (unsigned i = 0; i < fake.followers; i++)
        ret->peers[i].id = 2 + i;
}

/* ---- the bed ---- */

struct bed {
    struct world w;
    uv_loop_t loop;
    uv_timer_t beat; /* keeps the loop alive */
    struct master_config config;
    struct leader lead;
    struct agents *agents;
    struct link links[AGENTS];
    unsigned ready;
    uint64_t now_ms; /* of the last tick */
};

static void on_ready(void *ctx, uint32_t agent) {
    (void)agent;
    ((struct bed *)ctx)->ready++;
}

static void on_away(void *ctx, uint32_t agent) {
    (void)ctx, (void)agent;
}

static void on_beat(uv_timer_t *timer) {
    (void)timer;
}

static void uuid_of(uint32_t i, uint8_t ret[16]) {
    memset(ret, 'a', 16);
    memcpy(ret, &i, sizeof i);
}

static int setup(void **state) {
    struct bed *b = calloc(1, sizeof *b);
    assert_non_null(b);
    memset(&fake, 0, sizeof fake);
    log_setup(LOG_ERROR, NULL); /* a line an agent says nothing here */
    world_start(&b->w);
    b->w.checked = false;
    for (uint32_t i = 0; i < AGENTS; i++) {
        uint8_t uuid[16];
        uuid_of(i, uuid);
        assert_int_equal(world_apply(&b->w, make_agent_uuid(uuid, (struct make_amount){0})), OUTCOME_OK);
    }
    assert_int_equal(uv_loop_init(&b->loop), 0);
    assert_int_equal(uv_timer_init(&b->loop, &b->beat), 0);
    assert_int_equal(uv_timer_start(&b->beat, on_beat, 1, 1), 0);
    assert_int_equal(leader_init(&b->lead, &b->config), 0);
    b->lead.state = b->w.state;
    b->lead.listener = (struct leader_listener){.ctx = b, .on_agent_ready = on_ready, .on_agent_away = on_away};
    (void)leader_role_changed(&b->lead, REPLICA_LEADER, 1, 1);
    const struct agents_options options = {.loop = &b->loop, .links_max = AGENTS};
    assert_int_equal(agents_new(&b->lead, &options, &b->agents, NULL), 0);
    *state = b;
    return 0;
}

static void on_closed(void *ctx) {
    *(bool *)ctx = true;
}

static int teardown(void **state) {
    struct bed *b = *state;
    bool closed = false;
    for (size_t i = 0; i < fake.proposed; i++)
        if (fake.tickets[i]) leader_proposed(&b->lead, fake.tickets[i], ERR_UNKNOWN_OUTCOME, NULL);
    b->lead.current = false;
    for (size_t i = 0; i < AGENTS; i++)
        if (b->links[i].callbacks) b->links[i].callbacks->on_close(b->links[i].ctx, &b->links[i], LINK_LOCAL, NULL);
    agents_close(b->agents, on_closed, &closed);
    uv_close((uv_handle_t *)&b->beat, NULL);
    (void)uv_run(&b->loop, UV_RUN_DEFAULT);
    assert_true(closed);
    assert_int_equal(uv_loop_close(&b->loop), 0);
    leader_done(&b->lead);
    world_close(&b->w);
    free(b);
    return 0;
}

static unsigned sent(const struct bed *b, unsigned type) {
    unsigned n = 0;
    for (size_t i = 0; i < AGENTS; i++)
        n += b->links[i].sent[type];
    return n;
}

/* The first agents say a Hello that the log knows already. */
static inline void some_say_hello(struct bed *b, uint32_t count) {
    uint8_t uuid[16], digest[16] = {0}, packed[512];
    Conclave__Log__Resources nothing = CONCLAVE__LOG__RESOURCES__INIT;
    Conclave__Link__Hello hello = CONCLAVE__LINK__HELLO__INIT;
    hello.uuid = (ProtobufCBinaryData){.len = 16, .data = uuid};
    hello.has_protocol = 1;
    hello.protocol = CONCLAVE__LINK__PROTOCOL__CURRENT;
    hello.has_digest = 1;
    hello.digest = (ProtobufCBinaryData){.len = 16, .data = digest};
    hello.hostname = (char *)"host.example";
    hello.http = (char *)"10.0.0.2:5051";
    hello.version = (char *)"0.1.0";
    hello.info = (ProtobufCBinaryData){.len = 10, .data = (uint8_t *)"agent info"};
    hello.resources = &nothing;
    for (uint32_t i = 0; i < count; i++) {
        struct link *link = &b->links[i];
        uuid_of(i, uuid);
        fake.on_accept(fake.ctx, link);
        assert_non_null(link->callbacks);
        size_t len = conclave__link__hello__pack(&hello, packed);
        link->callbacks->on_frame(link->ctx, link, CONCLAVE__LINK__FRAME_TYPE__HELLO, packed, len);
    }
}

static void term_begin(struct bed *b) {
    tick(b->agents, b->now_ms = clock_mono_ms());
    leader_become_current(&b->lead);
    agents_current(b->agents);
}

/* An old agent does not echo the interval. */
static inline void pong(struct link *link, bool old) {
    Conclave__Link__Ping *ping = conclave__link__ping__unpack(NULL, link->ping_len, link->ping);
    Conclave__Link__Pong pong = CONCLAVE__LINK__PONG__INIT;
    uint8_t packed[64];
    assert_non_null(ping);
    pong.sent_ms = ping->sent_ms;
    pong.has_ping_ms = ping->has_ping_ms && !old;
    pong.ping_ms = ping->ping_ms;
    conclave__link__ping__free_unpacked(ping, NULL);
    size_t len = conclave__link__pong__pack(&pong, packed);
    link->callbacks->on_frame(link->ctx, link, CONCLAVE__LINK__FRAME_TYPE__PONG, packed, len);
}

/* A turn that is full plans the next one a millisecond later. */
static inline void due_serve(struct bed *b) {
    for (;; uv_sleep(2)) {
        unsigned before = sent(b, CONCLAVE__LINK__FRAME_TYPE__PING);
        (void)uv_run(&b->loop, UV_RUN_NOWAIT);
        if (sent(b, CONCLAVE__LINK__FRAME_TYPE__PING) - before < TURN_MAX) return;
    }
}

static inline void timeout_set(struct bed *b, uint64_t ms) {
    ((struct config_record *)state_config(b->w.state))->agent_timeout_ms = ms;
}

static inline void link_ends(struct link *link) {
    link->callbacks->on_close(link->ctx, link, LINK_PEER, NULL);
    link->callbacks = NULL;
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

#endif
