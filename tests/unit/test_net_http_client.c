/* SPDX-License-Identifier: Apache-2.0
 * The HTTP client against a server on the same loop that answers well, too much, by halves or never. */
#include "../lib/cmocka_all.h"

#include <stdio.h>
#include <string.h>

#include "net/http_client.h"
#include "test_net_loop.h"

#define LONG_BYTES (1u << 20)
#define WAIT_MS    30000

static struct test_loop loop;
static struct http_server *server;
static struct http_exchange *unfinished;
static char address[ADDRESS_TEXT_MAX], body[64];
static struct http_client_answer answer;
static size_t answers, piece_bytes;

static void on_request(void *ctx, const struct http_request *r) {
    static const uint8_t zeroes[LONG_BYTES];
    struct http_exchange *x = r->exchange;
    (void)ctx;
    if (!strcmp(r->path, "/echo")) {
        http_reply(x, !strcmp(r->method, "PUT") ? 409 : 200, NULL, 0, r->body, r->body_len);
    } else if (!strcmp(r->path, "/long")) {
        http_reply(x, 200, NULL, 0, zeroes, sizeof zeroes);
    } else {
        http_stream_begin(x, 200, (struct http_field[]){{"Empty", ""}, {"A", "B"}, {"B", "7"}}, 3);
        (void)http_stream_chunk(x, "half", 4);
        unfinished = x;
    }
}

static void on_answer(void *ctx, const struct http_client_answer *a) {
    (void)ctx;
    answer = *a;
    (void)snprintf(body, sizeof body, "%.*s", (int)a->body_len, (const char *)a->body);
    answers++;
}

static void on_piece(void *ctx, const uint8_t *data, size_t len) {
    (void)ctx, (void)data;
    piece_bytes += len;
}

static bool is_set(void *ctx) {
    return *(size_t *)ctx > 0;
}

static struct http_client *start(struct http_client_request r) {
    answers = piece_bytes = 0;
    if (!r.address) r.address = address;
    if (!r.timeout_ms) r.timeout_ms = WAIT_MS;
    r.answer_bytes_max = 1000;
    struct http_client *client = http_client_start(loop.net, &r, on_answer, NULL);
    assert_int_equal(answers, 0);
    return client;
}
#define START(...) start((struct http_client_request){__VA_ARGS__})

static int outcome(void) {
    assert_true(test_loop_until(&loop, is_set, &answers, WAIT_MS));
    return answer.err.code ? answer.err.code : answer.status;
}

static int setup(void **state) {
    const struct address any = {.host = "127.0.0.1"};
    (void)state;
    test_loop_open(&loop);
    assert_int_equal(http_server_open(loop.net, &any, NULL, on_request, NULL, &server, NULL), 0);
    (void)address_format(http_server_address(server), address);
    return 0;
}

static int teardown(void **state) {
    (void)state;
    if (unfinished) http_abort(unfinished);
    unfinished = NULL;
    http_server_close(server, NULL, NULL);
    test_loop_close(&loop);
    return 0;
}

static void method_body_and_status_pass(void **state) {
    (void)state;
    START(.method = "PUT", .target = "/echo", .body = "hello", .body_len = 5);
    assert_int_equal(outcome(), 409);
    assert_string_equal(body, "hello");
    (void)snprintf(address, sizeof address, "localhost:%u", http_server_address(server)->port);
    http_client_stop(START(.target = "/long"));
    START(.target = "/echo");
    assert_int_equal(outcome(), 200);
}

static void failures_say_whether_the_request_was_sent(void **state) {
    (void)state;
    START(.address = "127.0.0.1:1", .target = "/echo");
    assert_int_equal(outcome(), ERR_CLOSED);
    assert_false(answer.sent);
    START(.address = "a\r\nb:1", .target = "/echo");
    assert_int_equal(outcome(), ERR_INVALID);
    START(.target = "/long");
    assert_int_equal(outcome(), ERR_LIMIT);
    assert_true(answer.sent);
    START(.target = "/half", .timeout_ms = 50);
    assert_int_equal(outcome(), ERR_TIMEOUT);
}

static void half_an_answer_is_a_failure(void **state) {
    (void)state;
    struct http_client *client = START(.target = "/half", .piece = on_piece);
    assert_true(test_loop_until(&loop, is_set, &piece_bytes, WAIT_MS));
    assert_string_equal(http_client_header(client, "b"), "7");
    assert_null(http_client_header(client, "7"));
    http_abort(unfinished);
    unfinished = NULL;
    http_client_resume(client);
    assert_int_equal(outcome(), ERR_CLOSED);
}

static void pieces_wait_for_their_reader(void **state) {
    size_t all = 0;
    (void)state;
    struct http_client *client = START(.target = "/long", .piece = on_piece);
    while (!answers) {
        assert_true(test_loop_until(&loop, is_set, &piece_bytes, WAIT_MS));
        if (all == 0) test_loop_run_ms(&loop, 20);
        assert_in_range(piece_bytes, 1, 65536);
        all += piece_bytes;
        piece_bytes = 0;
        if (!answers) http_client_resume(client);
    }
    assert_int_equal(outcome(), 200);
    assert_int_equal(all, LONG_BYTES);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(method_body_and_status_pass, setup, teardown),
        cmocka_unit_test_setup_teardown(failures_say_whether_the_request_was_sent, setup, teardown),
        cmocka_unit_test_setup_teardown(half_an_answer_is_a_failure, setup, teardown),
        cmocka_unit_test_setup_teardown(pieces_wait_for_their_reader, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
