/* SPDX-License-Identifier: Apache-2.0
 * Pipelined requests that overlap, on a paced server over loopback. Each request's answer is its own path. */
#include "../lib/cmocka_all.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/buf.h"
#include "net/http_overlap.h"
#include "net/net_pace.h"
#include "test_net_loop.h"

#define HELD_MAX (2 * HTTP_OVERLAP_MAX)

/* "/held..." waits for the test's answer, "/now..." is answered at once, and "/alone..." postpones itself. The server
 * lets no path overlap that begins with "/other". */
static struct {
    struct test_loop t;
    struct http_server *server;
    const struct http_request *held[HELD_MAX];
    unsigned held_count, served, wanted;
    int fd;
    struct buf in;
    bool ended;
} rig;

static bool may_overlap(const struct http_request *r) {
    return strncmp(r->path, "/other", 6) != 0;
}

static void answer(const struct http_request *r) {
    char text[64];
    (void)snprintf(text, sizeof text, "<%s>", r->path + 1);
    http_reply_text(r->exchange, 200, text);
}

static void on_request(void *ctx, const struct http_request *r) {
    (void)ctx;
    if (!strncmp(r->path, "/alone", 6) && http_request_overlaps(r)) {
        http_postpone(r->exchange);
        return;
    }
    rig.served++;
    if (strncmp(r->path, "/held", 5) != 0) {
        answer(r);
        return;
    }
    assert_true(rig.held_count < HELD_MAX);
    rig.held[rig.held_count++] = r;
    http_overlap(r->exchange);
}

static int setup(void **state) {
    struct address any;
    struct sockaddr_storage to;
    (void)state;
    memset(&rig, 0, sizeof rig);
    buf_init(&rig.in, 1u << 20);
    test_loop_open(&rig.t);
    assert_int_equal(net_pace(rig.t.net, NULL), 0);
    assert_int_equal(address_parse("127.0.0.1:0", 0, ADDRESS_PORT_ZERO, &any, NULL), 0);
    assert_int_equal(http_server_open(rig.t.net, &any, NULL, on_request, NULL, &rig.server, NULL), 0);
    http_server_overlap(rig.server, may_overlap);
    assert_int_equal(address_to_sockaddr(http_server_address(rig.server), &to, NULL), 0);
    rig.fd = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(connect(rig.fd, (struct sockaddr *)&to, sizeof(struct sockaddr_in)), 0);
    return 0;
}

static int teardown(void **state) {
    (void)state;
    (void)close(rig.fd);
    if (rig.server) http_server_close(rig.server, NULL, NULL);
    test_loop_close(&rig.t);
    buf_done(&rig.in);
    return 0;
}

static void ask(const char *path) {
    assert_true(dprintf(rig.fd, "POST /%s HTTP/1.1\r\nHost: h\r\nContent-Length: 2\r\n\r\n{}", path) > 0);
}

static bool enough_served(void *ctx) {
    (void)ctx;
    return rig.served >= rig.wanted;
}

/* Exactly so many requests are handed out, and then no more. */
static void served(unsigned count) {
    rig.wanted = count;
    assert_true(test_loop_until(&rig.t, enough_served, NULL, 30000));
    test_loop_run_ms(&rig.t, 5);
    assert_int_equal(rig.served, count);
}

/* Returns the bodies that have come so far, with "!" for a status other than 200. */
static const char *answers(void) {
    static char text[8192];
    char data[4096];
    size_t len = 0;
    ssize_t n;
    while ((n = recv(rig.fd, data, sizeof data, MSG_DONTWAIT)) > 0)
        assert_int_equal(buf_append(&rig.in, data, (size_t)n), 0);
    rig.ended |= n == 0 || errno != EAGAIN;
    bool inside = false;
    for (size_t i = 0; i < rig.in.len; i++) {
        const char *at = (const char *)rig.in.data + i;
        assert_true(len + 2 < sizeof text);
        if (i + 10 < rig.in.len && !strncmp(at, "HTTP/1.1 ", 9) && at[9] != '2') text[len++] = '!';
        inside |= *at == '<';
        if (inside) text[len++] = *at;
        inside &= *at != '>';
    }
    text[len] = '\0';
    return text;
}

static bool answers_are(void *text) {
    return strcmp(answers(), text) == 0;
}

static void answered(const char *text) {
    test_loop_run_ms(&rig.t, 5);
    (void)test_loop_until(&rig.t, answers_are, (char *)text, 30000);
    assert_string_equal(answers(), text);
}

static bool has_ended(void *ctx) {
    (void)ctx, (void)answers();
    return rig.ended;
}

static void answers_keep_the_order_of_their_requests(void **state) {
    (void)state;
    ask("held0"), ask("now1"), ask("held2"), ask("now3"), ask("held4"), ask("held5");
    served(6);
    answer(rig.held[3]);
    answer(rig.held[1]);
    answered("");
    answer(rig.held[0]);
    answered("<held0><now1><held2><now3>");
    answer(rig.held[2]);
    ask("now6");
    answered("<held0><now1><held2><now3><held4><held5><now6>");
}

static void a_request_that_may_not_overlap_waits_with_those_behind_it(void **state) {
    (void)state;
    ask("held0"), ask("alone1"), ask("held2"), ask("other3"), ask("now4");
    served(1);
    answer(rig.held[0]);
    served(3);
    answered("<held0><alone1>");
    answer(rig.held[1]);
    answered("<held0><alone1><held2><other3><now4>");
}

static void only_so_many_overlap(void **state) {
    (void)state;
    ask("held");
    for (unsigned i = 0; i < HTTP_OVERLAP_MAX + 50; i++)
        ask("now");
    served(HTTP_OVERLAP_MAX + 1);
    answer(rig.held[0]);
    served(HTTP_OVERLAP_MAX + 51);
}

static void a_refusal_comes_behind_the_answers_that_are_owed(void **state) {
    (void)state;
    ask("held0");
    assert_true(dprintf(rig.fd, "nonsense\r\n\r\n") > 0);
    served(1);
    answered("");
    answer(rig.held[0]);
    answered("<held0>!");
    assert_true(test_loop_until(&rig.t, has_ended, NULL, 30000));
}

static void a_client_that_has_stopped_sending_gets_all_answers(void **state) {
    (void)state;
    ask("held0"), ask("now1");
    assert_int_equal(shutdown(rig.fd, SHUT_WR), 0);
    served(2);
    assert_false(has_ended(NULL));
    answer(rig.held[0]);
    answered("<held0><now1>");
    assert_true(test_loop_until(&rig.t, has_ended, NULL, 30000));
}

static void requests_outlive_their_connection(void **state) {
    (void)state;
    ask("held0"), ask("held1"), ask("alone2");
    served(2);
    http_server_close(rig.server, NULL, NULL);
    rig.server = NULL;
    assert_true(test_loop_until(&rig.t, has_ended, NULL, 30000));
    test_loop_run_ms(&rig.t, 5);
    answer(rig.held[1]);
    answer(rig.held[0]);
    served(2);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(answers_keep_the_order_of_their_requests),
        TEST(a_request_that_may_not_overlap_waits_with_those_behind_it),
        TEST(only_so_many_overlap),
        TEST(a_refusal_comes_behind_the_answers_that_are_owed),
        TEST(a_client_that_has_stopped_sending_gets_all_answers),
        TEST(requests_outlive_their_connection),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
