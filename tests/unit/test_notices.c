/* SPDX-License-Identifier: Apache-2.0
 * The queue of the webhook (scheduler/state/notices.h), and the pure parts of scheduler/notify. */
#include "../lib/cmocka_all.h"

#include <stdio.h>
#include <string.h>

#include "scheduler/notify/debounce.h"
#include "scheduler/notify/message.h"
#include "scheduler/state/command.h"
#include "scheduler/state/snapshot.h"
#include "state_world.h"
#include "wire/web_url.h"

#define DO(...) world_apply(&w, make_packed(COMMAND(__VA_ARGS__)->message))

static struct world w;

static enum outcome_code secret_set(const char *name) {
    uint8_t bytes[SECRET_SEAL_BYTES + 8] = {1};
    return DO(secret_set, .role = (char *)SECRET_OF_CLUSTER, .name = (char *)name, .kind = (char *)"secret",
              .version = 1, .key_id = {16, bytes}, .sealed = {sizeof bytes, bytes});
}

static Conclave__Log__Trouble trouble_of(const char *name, const char *text) {
    Conclave__Log__Trouble t = CONCLAVE__LOG__TROUBLE__INIT;
    t.kind = (char *)"service", t.name = (char *)name, t.text = (char *)text;
    return t;
}

static enum outcome_code begin(const char *name, const char *text) {
    Conclave__Log__Trouble t = trouble_of(name, text), *list = &t;
    return DO(notice_change, .n_begun = 1, .begun = &list);
}

static void end(const char *name) {
    uint64_t number = state_notice_open(w.state, "service", name)->number;
    assert_int_equal(DO(notice_change, .n_ended = 1, .ended = &number), OUTCOME_OK);
}

/* The next message must contain the text. */
static void deliver(const char *text) {
    const struct notice *due = state_notice_due(w.state);
    struct buf body;
    assert_non_null(due);
    buf_init(&body, MESSAGE_BYTES_MAX);
    message_write(due, "c1", &body);
    assert_int_equal(buf_append_byte(&body, '\0'), 0);
    if (!strstr((const char *)body.data, text)) fail_msg("%s lacks %s", (const char *)body.data, text);
    buf_done(&body);
    uint64_t message = notice_message(due);
    assert_int_equal(DO(notice_sent, .message = message), OUTCOME_OK);
    assert_int_equal(DO(notice_sent, .message = message), OUTCOME_NO_CHANGE);
}

static int set_up(void **unused) {
    (void)unused;
    world_start(&w);
    assert_int_equal(begin("web", "down"), OUTCOME_REFUSED);
    assert_int_equal(secret_set(WEBHOOK_URL), OUTCOME_OK);
    deliver("\"event\":\"test\"");
    return 0;
}

static int tear_down(void **unused) {
    (void)unused;
    world_close(&w);
    return 0;
}

static void messages_keep_their_order_through_a_snapshot(void **unused) {
    (void)unused;
    struct buf snapshot;
    assert_int_equal(begin("web", "down"), OUTCOME_OK);
    assert_int_equal(begin("web", "still down"), OUTCOME_NO_CHANGE);
    assert_int_equal(begin("db", "full"), OUTCOME_OK);
    end("web");
    assert_int_equal(begin("web", "down again"), OUTCOME_OK);
    buf_init(&snapshot, 1u << 20);
    assert_int_equal(state_snapshot(w.state, &snapshot), 0);
    assert_int_equal(state_restore(w.state, snapshot.data, snapshot.len, &w.err), 0);
    buf_done(&snapshot);
    deliver("[conclave c1] TROUBLE service web: down\"");
    deliver("TROUBLE service db: full");
    deliver("RESOLVED service web, after 0 s");
    deliver("TROUBLE service web: down again");
    assert_null(state_notice_due(w.state));
}

static void a_full_queue_drops_what_has_ended_and_says_so(void **unused) {
    (void)unused;
    char name[16];
    w.checked = false;
    for (unsigned i = 0; i < NOTICES_MAX; i++) {
        (void)snprintf(name, sizeof name, "s%u", i);
        assert_int_equal(begin(name, "down"), OUTCOME_OK);
    }
    w.checked = true;
    assert_int_equal(begin("last", "down"), OUTCOME_NO_CHANGE);
    end("s1");
    assert_int_equal(begin("last", "down"), OUTCOME_OK);
    w.checked = false;
    deliver("service s0:");
    deliver("service s2:");
    for (unsigned i = 3; i < NOTICES_MAX; i++)
        deliver("TROUBLE");
    deliver("service last: down (2 earlier messages were dropped");
}

static void the_queue_goes_with_the_webhook(void **unused) {
    (void)unused;
    assert_int_equal(begin("web", "down"), OUTCOME_OK);
    assert_int_equal(DO(secret_remove, .role = (char *)SECRET_OF_CLUSTER, .name = (char *)WEBHOOK_URL), OUTCOME_OK);
    assert_null(state_notice_after(w.state, NULL));
    assert_int_equal(secret_set("other"), OUTCOME_REFUSED);
}

static void texts_stay_text_and_the_longest_fit(void **unused) {
    (void)unused;
    char text[NOTICE_TEXT_MAX + 2] = "";
    assert_int_equal(begin("<@U1>", "a\n\"&lt;\" <!here>"), OUTCOME_OK);
    deliver(
        "{\"text\":\"[conclave c1] TROUBLE service &lt;@U1&gt;: a \\\"&amp;lt;\\\" &lt;!here&gt;\",\"mrkdwn\":false");
    for (const char *worst = "&\1"; *worst; worst++) {
        memset(text, *worst, NOTICE_TEXT_MAX + 1);
        assert_int_equal(begin("web", text), OUTCOME_REFUSED);
        assert_int_equal(begin(text + NOTICE_TEXT_MAX + 1 - NOTICE_NAME_MAX, text + 1), OUTCOME_OK);
        deliver("\"wall_ms\"");
    }
}

/* Returns the beginnings in the tens, and the ends in the ones. */
static size_t look(struct debounce *d, size_t seen, uint64_t now_ms) {
    Conclave__Log__Trouble t = trouble_of("web", "down"), *list[] = {&t, &t};
    struct debounced ret;
    debounce_look(d, w.state, list, seen, now_ms, &ret);
    return 10 * ret.begun_count + ret.ended_count;
}

static void only_a_change_that_lasts_is_told(void **unused) {
    (void)unused;
    static struct debounce d;
    assert_int_equal(look(&d, 1, 0) + look(&d, 0, 5000) + look(&d, 1, 10000) + look(&d, 1, 19999), 0);
    assert_int_equal(look(&d, 2, 20000), 10);
    assert_int_equal(look(&d, 1, 22000), 10); /* The proposal was lost. */
    assert_int_equal(begin("web", "down"), OUTCOME_OK);
    assert_int_equal(look(&d, 0, 24000) + look(&d, 1, 30000) + look(&d, 0, 35000) + look(&d, 0, 44999), 0);
    assert_int_equal(look(&d, 0, 45000), 1);
}

static void a_url_is_one_of_the_web(void **unused) {
    (void)unused;
    assert_true(web_url_valid("http://a", 8) && web_url_valid("https://[::1]:8/a?b#c", 21));
    assert_false(web_url_valid("https://", 8) || web_url_valid("http://a\0b", 10) || web_url_valid(NULL, 0));
    assert_false(web_url_valid("http://a\r\nb", 11) || web_url_valid("gopher://a", 10));
}

int main(void) {
#define HOOKED(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        HOOKED(messages_keep_their_order_through_a_snapshot),
        HOOKED(a_full_queue_drops_what_has_ended_and_says_so),
        HOOKED(the_queue_goes_with_the_webhook),
        HOOKED(texts_stay_text_and_the_longest_fit),
        HOOKED(only_a_change_that_lasts_is_told),
        cmocka_unit_test(a_url_is_one_of_the_web),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
