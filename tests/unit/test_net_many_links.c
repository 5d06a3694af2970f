/* SPDX-License-Identifier: Apache-2.0
 * What a master needs for many links: paced ones, and channels. Turns are counted, and not timed. */
#include "../lib/cmocka_all.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>

#include "base/clock.h"
#include "net/link_channel.h"
#include "net/net_pace.h"
#include "test_net_loop.h"

#define LINKS   100
#define WORK_US 250 /* for a frame on a paced link */

struct end {
    struct link *link; /* NULL once it has closed */
    enum link_reason reason;
    unsigned frames;
    uint16_t type; /* of the last one */
};

static struct {
    struct test_loop t;
    struct link_server *paced, *urgent;
    struct end dialled[LINKS + 1], accepted[LINKS + 1];
    unsigned opened, taken, frames, closed;
    bool works;
} rig;

static void on_open(void *ctx, struct link *link) {
    (void)ctx;
    link_established(link);
    rig.opened++;
}

static void on_frame(void *ctx, struct link *link, uint16_t type, const uint8_t *payload, size_t len) {
    struct end *e = ctx;
    if (type == LINK_TYPE_CHANNEL) {
        link_channels_take(link, payload, len);
        return;
    }
    e->frames++;
    e->type = type;
    rig.frames++;
    for (uint64_t until = clock_mono_us() + WORK_US; rig.works && clock_mono_us() < until;)
        continue;
}

static void on_close(void *ctx, struct link *link, enum link_reason reason, const struct err *err) {
    struct end *e = ctx;
    (void)link, (void)err;
    e->link = NULL;
    e->reason = reason;
    rig.closed++;
}

static const struct link_callbacks callbacks = {on_open, on_frame, on_close, NULL};

static void on_accept(void *ctx, struct link *link) {
    (void)ctx;
    assert_true(rig.taken <= LINKS);
    rig.accepted[rig.taken].link = link;
    link_set_context(link, &callbacks, &rig.accepted[rig.taken++]);
}

static struct link_server *server_open(bool paced) {
    struct link_server_options options;
    struct link_server *server;
    struct address any;
    link_server_options_default(&options);
    options.link.establish_timeout_ms = 0;
    options.paced = paced;
    assert_int_equal(address_parse("127.0.0.1:0", 0, ADDRESS_PORT_ZERO, &any, NULL), 0);
    assert_int_equal(link_server_open(rig.t.net, &any, &options, on_accept, NULL, &server, NULL), 0);
    return server;
}

static int setup(void **state) {
    (void)state;
    memset(&rig, 0, sizeof rig);
    test_loop_open(&rig.t);
    assert_int_equal(net_pace(rig.t.net, NULL), 0);
    rig.paced = server_open(true);
    rig.urgent = server_open(false);
    return 0;
}

static int teardown(void **state) {
    (void)state;
    for (size_t i = 0; i <= LINKS; i++)
        if (rig.dialled[i].link) link_close(rig.dialled[i].link);
    if (rig.paced) link_server_close(rig.paced, NULL, NULL);
    link_server_close(rig.urgent, NULL, NULL);
    test_loop_close(&rig.t);
    return 0;
}

static struct link *dial(const struct link_server *server, struct end *e) {
    struct link_options options;
    link_options_default(&options);
    options.connect_timeout_ms = options.establish_timeout_ms = 0;
    e->link = link_connect(rig.t.net, link_server_address(server), &options, &callbacks, e, NULL);
    assert_non_null(e->link);
    return e->link;
}

/* Turns until a counter has this value, and returns by how much it grew in one turn at most. */
static unsigned reach(const unsigned *counter, unsigned value) {
    unsigned most = 0;
    for (uint64_t end_ms = clock_mono_ms() + 60000; *counter < value && clock_mono_ms() < end_ms;) {
        unsigned before = *counter;
        (void)uv_run(&rig.t.loop, UV_RUN_ONCE);
        if (*counter - before > most) most = *counter - before;
    }
    assert_int_equal(*counter, value);
    return most;
}

static void say(const struct end *e, uint16_t type) {
    assert_int_equal(link_send(e->link, LINK_BULK, type, "x", 1, NULL, 0), 0);
}

static void a_crowd_is_served_in_parts_and_holds_up_no_other_link(void **state) {
    (void)state;
    for (size_t i = 0; i < LINKS; i++)
        (void)dial(rig.paced, &rig.dialled[i]);
    assert_in_range(reach(&rig.taken, LINKS), 1, NET_PACE_ACCEPTS + 1);
    (void)dial(rig.urgent, &rig.dialled[LINKS]);
    (void)reach(&rig.taken, LINKS + 1);
    (void)reach(&rig.opened, LINKS + 1);

    rig.works = true;
    for (size_t i = 0; i <= LINKS; i++)
        say(&rig.dialled[i], 1);
    (void)reach(&rig.accepted[LINKS].frames, 1);
    assert_true(rig.frames < LINKS / 2);
    (void)reach(&rig.accepted[0].frames, 1);
    assert_true(net_input_waits(rig.t.net));
    assert_true(link_input_waits(rig.accepted[LINKS - 1].link));
    assert_false(link_input_waits(rig.accepted[LINKS].link));
    link_close(rig.accepted[LINKS - 1].link); /* while it waits for its turn */
    assert_in_range(reach(&rig.frames, LINKS), 1, NET_PACE_READ_US / WORK_US);
    for (size_t i = 0; i < LINKS - 1; i++)
        assert_int_equal(rig.accepted[i].frames, 1);
    say(&rig.dialled[0], 1);
    (void)reach(&rig.frames, LINKS + 1);
    assert_false(net_input_waits(rig.t.net));
}

#define SILENCE_MAX_S 60 /* after which the kernel gives a link up */

static void idle_time_count(uv_handle_t *handle, void *counts) {
    uv_os_fd_t fd;
    int on = 0, idle_s = 0;
    if (handle->type != UV_TCP || uv_fileno(handle, &fd) != 0) return;
    assert_int_equal(getsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, &(socklen_t){sizeof on}), 0);
    if (!on) return;
    assert_int_equal(getsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &idle_s, &(socklen_t){sizeof idle_s}), 0);
    assert_in_range(idle_s, 1, SILENCE_MAX_S - 1);
    ((unsigned *)counts)[idle_s]++;
}

static void links_that_are_made_together_are_probed_apart(void **state) {
    (void)state;
    for (size_t i = 0; i < LINKS; i++)
        (void)dial(rig.urgent, &rig.dialled[i]);
    (void)reach(&rig.taken, LINKS);
    (void)reach(&rig.opened, LINKS);
    unsigned counts[SILENCE_MAX_S] = {0}, ends = 0;
    uv_walk(&rig.t.loop, idle_time_count, counts);
    for (size_t s = 0; s < SILENCE_MAX_S; s++) {
        assert_in_range(counts[s], 0, LINKS / 2);
        ends += counts[s];
    }
    assert_int_equal(ends, 2 * LINKS);
}

/* Opens three channels to the paced server. They are dialled[0..2], and accepted[1..3] behind their carrier. */
static void channels_open(void) {
    struct link *carrier = dial(rig.paced, &rig.dialled[LINKS]);
    for (size_t i = 0; i < 3; i++)
        rig.dialled[i].link = link_channel_open(carrier, &callbacks, &rig.dialled[i]);
    (void)reach(&rig.opened, 3);
    (void)reach(&rig.taken, 4);
    assert_null(rig.accepted[0].link);
}

static void channels_are_links_of_their_own(void **state) {
    (void)state;
    channels_open();
    say(&rig.dialled[1], 7);
    say(&rig.accepted[3], 8);
    (void)reach(&rig.frames, 2);
    assert_int_equal(rig.accepted[2].type, 7);
    assert_int_equal(rig.dialled[2].type, 8);

    say(&rig.accepted[1], 9);
    link_close(rig.accepted[1].link);
    (void)reach(&rig.closed, 3);
    assert_int_equal(rig.dialled[0].type, 9);
    assert_int_equal(rig.dialled[0].reason, LINK_PEER);
    assert_true(link_is_open(rig.dialled[1].link));

    link_close(rig.dialled[1].link);
    link_close(rig.dialled[2].link);
    (void)reach(&rig.closed, 8);
    assert_null(rig.dialled[LINKS].link); /* the carrier has gone with its last channel */
}

static void channels_end_with_their_carrier(void **state) {
    (void)state;
    channels_open();
    link_server_close(rig.paced, NULL, NULL);
    rig.paced = NULL;
    (void)reach(&rig.closed, 8);
    assert_int_equal(rig.dialled[0].reason, LINK_PEER);
}

static void a_malformed_frame_ends_the_carrier(void **state) {
    (void)state;
    channels_open();
    say(&rig.dialled[LINKS], LINK_TYPE_CHANNEL);
    (void)reach(&rig.closed, 8);
    assert_int_equal(rig.accepted[1].reason, LINK_PROTOCOL);
}

static void a_channel_that_is_opened_again_is_no_carrier(void **state) {
    (void)state;
    channels_open();
    say(&rig.dialled[0], CHANNEL_OPEN);
    say(&rig.dialled[0], 7);
    (void)reach(&rig.frames, 1);
    assert_int_equal(rig.accepted[1].type, 7);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_crowd_is_served_in_parts_and_holds_up_no_other_link),
        TEST(links_that_are_made_together_are_probed_apart),
        TEST(channels_are_links_of_their_own),
        TEST(channels_end_with_their_carrier),
        TEST(a_malformed_frame_ends_the_carrier),
        TEST(a_channel_that_is_opened_again_is_no_carrier),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
