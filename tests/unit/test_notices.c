/* SPDX-License-Identifier: Apache-2.0
 * The queue of the webhook (scheduler/state/notices.h), and the pure parts of scheduler/notify. */
#include "../lib/cmocka_all.h"

#include <stdio.h>
#include <string.h>

#include "scheduler/notify/admission.h"
#include "scheduler/notify/message.h"
#include "scheduler/state/command.h"
#include "scheduler/state/snapshot.h"
#include "state_world.h"
#include "wire/web_url.h"

#define DO(...) world_apply(&w, make_packed(COMMAND(__VA_ARGS__)->message))

static struct world w;
static struct { /* a leader and its receiver, in simulated time */
    struct debounce debounce;
    struct outbox outbox;
    struct buf problems;
    uint64_t now_ms;
    const char *poison; /* messages whose name begins so get `failure`; NULL: none does */
    enum delivery failure;
    char heard[16384]; /* "+web" began, "~web" improved, "-web" ended */
} lead;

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
    uint64_t message = notice_message(due);
    message_write(&(struct message){due, message, message_event_of(w.state, due, message), .brief = false}, "c1",
                  &body);
    assert_int_equal(buf_append_byte(&body, '\0'), 0);
    if (!strstr((const char *)body.data, text)) fail_msg("%s lacks %s", (const char *)body.data, text);
    buf_done(&body);
    assert_int_equal(DO(notice_sent, .message = message), OUTCOME_OK);
    assert_int_equal(DO(notice_sent, .message = message), OUTCOME_NO_CHANGE);
}

static int set_up(void **unused) {
    (void)unused;
    world_start(&w);
    memset(&lead, 0, sizeof lead);
    buf_init(&lead.problems, 1u << 20);
    assert_int_equal(begin("web", "down"), OUTCOME_REFUSED);
    assert_int_equal(secret_set(WEBHOOK_URL), OUTCOME_OK);
    deliver("\"event\":\"test\"");
    return 0;
}

static int tear_down(void **unused) {
    (void)unused;
    debounce_reset(&lead.debounce);
    buf_done(&lead.problems);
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
    deliver("{\"text\":\"[conclave c1] TROUBLE service &lt;\\u200b@\\u200bU1&gt;: a \\\"&amp;lt;\\\" "
            "&lt;\\u200b!here&gt;\",\"mrkdwn\":false");
    for (const char *worst = "&<.\1"; *worst; worst++) {
        memset(text, *worst, NOTICE_TEXT_MAX + 1);
        assert_int_equal(begin("web", text), OUTCOME_REFUSED);
        assert_int_equal(begin(text + NOTICE_TEXT_MAX + 1 - NOTICE_NAME_MAX, text + 1), OUTCOME_OK);
        deliver("\"wall_ms\"");
    }
}

static void see(const char *kind, const char *name, enum severity severity, const char *cause) {
    problem_append(&lead.problems,
                   &(struct problem){kind, name, cause, "text", severity, 0, .delay_ms = PROBLEM_DELAY_MS});
}

static void see_web(enum severity severity, const char *cause) {
    buf_clear(&lead.problems);
    if (severity) see("service", "web", severity, cause);
}

static void receive(const struct message *m) {
    char name[NOTICE_NAME_MAX + 1];
    (void)notice_problem(m->notice, name);
    bool fails = lead.poison && !strncmp(name, lead.poison, strlen(lead.poison));
    size_t len = strlen(lead.heard);
    if (!fails) (void)snprintf(lead.heard + len, sizeof lead.heard - len, "%c%s", "  +~-"[m->event], name);
    outbox_result(&lead.outbox, m->id, fails ? lead.failure : DELIVERY_ACCEPTED, 0, lead.now_ms);
}

/* Returns what the receiver has accepted in that time. */
static const char *run(unsigned seconds) {
    w.checked = false;
    lead.heard[0] = '\0';
    for (unsigned i = 0; i < seconds; i++) {
        struct admitted a;
        struct message m;
        lead.now_ms += 1000;
        debounce_look(&lead.debounce, w.state, &lead.problems, lead.now_ms);
        admission_choose(&lead.debounce, w.state, &lead.outbox, &a);
        if (a.begun_count || a.ended_count)
            assert_int_equal(DO(notice_change, .n_begun = a.begun_count, .begun = a.begun, .n_ended = a.ended_count,
                                .ended = a.ended),
                             OUTCOME_OK);
        if (outbox_next(&lead.outbox, w.state, lead.now_ms, &m)) receive(&m);
        for (uint64_t id; (id = outbox_finished(&lead.outbox, w.state));)
            assert_int_equal(DO(notice_sent, .message = id), OUTCOME_OK);
    }
    return lead.heard;
}

struct phase {
    enum severity severity;
    unsigned seconds;
    const char *cause, *heard;
};

static void phases_run(const struct phase *phase) {
    for (; phase->heard; phase++) {
        see_web(phase->severity, phase->cause);
        assert_string_equal(run(phase->seconds), phase->heard);
    }
}

static void only_a_change_that_lasts_is_told(void **unused) {
    (void)unused;
    phases_run((const struct phase[]){{SEVERITY_DOWN, 10, "", ""},
                                      {SEVERITY_NONE, 1, "", ""},
                                      {SEVERITY_DEGRADED, 10, "a", ""},
                                      {SEVERITY_DOWN, 1, "", "+web"},
                                      {SEVERITY_NONE, 10, "", ""},
                                      {SEVERITY_DOWN, 1, "", ""},
                                      {SEVERITY_NONE, 10, "", ""},
                                      {SEVERITY_NONE, 1, "", "-web"},
                                      {0}});
}

/* Otherwise it would fire before the history has it, and could not be grouped with its cause. */
static void the_delay_of_a_muted_alarm_begins_when_the_muting_ends(void **unused) {
    (void)unused;
    problem_append(&lead.problems, &(struct problem){"alarm", "AGENTS_SILENT", "", "text", .delay_ms = PROBLEM_NEVER});
    assert_string_equal(run(60), "");
    buf_clear(&lead.problems);
    see("alarm", "AGENTS_SILENT", SEVERITY_NONE, "");
    assert_string_equal(run(10), "");
    assert_string_equal(run(1), "+AGENTS_SILENT");
}

static void each_new_or_worse_problem_is_told_once(void **unused) {
    (void)unused;
    phases_run((const struct phase[]){{SEVERITY_WARNING, 30, "a", "+web"},
                                      {SEVERITY_WARNING, 30, "b", "+web"},
                                      {SEVERITY_WARNING, 30, "a", ""},
                                      {SEVERITY_DOWN, 30, "", "+web"},
                                      {SEVERITY_WARNING, 30, "a", "~web"},
                                      {SEVERITY_DOWN, 30, "", "+web"},
                                      {0}});
    debounce_reset(&lead.debounce); /* another master leads */
    phases_run((const struct phase[]){{SEVERITY_DOWN, 30, "", ""}, {SEVERITY_NONE, 30, "", "-web"}, {0}});
    assert_null(state_notice_after(w.state, NULL));
}

static void floods_leave_room_for_other_groups(void **unused) {
    (void)unused;
    for (unsigned i = 0; i < 300; i++) {
        char name[16];
        (void)snprintf(name, sizeof name, "s%u", i);
        see("service", name, SEVERITY_NOT_STARTED, "");
        see("alarm", "NOISY", SEVERITY_NONE, name);
    }
    (void)run(15);
    see("machine", "early", SEVERITY_NONE, "");
    assert_non_null(strstr(run(25), "+early"));
    (void)run(150);
    see("machine", "late", SEVERITY_NONE, "");
    see("alarm", "RARE", SEVERITY_NONE, "");
    see("service", "web", SEVERITY_DOWN, "");
    assert_string_equal(run(15), "+late+RARE+web");
    see("service", "extra", SEVERITY_NOT_STARTED, "");
    assert_string_equal(run(60), "+"); /* a summary */
    buf_clear(&lead.problems);
    (void)run(150);
    assert_null(state_notice_after(w.state, NULL));
}

static void a_message_that_always_fails_is_passed_and_dropped(void **unused) {
    (void)unused;
    lead.poison = "bad";
    for (lead.failure = DELIVERY_REJECTED; lead.failure <= DELIVERY_FAILED; lead.failure++) {
        const char *kind = lead.failure == DELIVERY_FAILED ? "job" : "service";
        see(kind, "bad1", SEVERITY_DOWN, "");
        see(kind, "bad2", SEVERITY_DOWN, "");
        assert_string_equal(run(700), "");
        see(kind, "a", SEVERITY_DOWN, "");
        assert_string_equal(run(20), "+a");
        see(kind, "b", SEVERITY_DOWN, "");
        assert_string_equal(run(15), "+b");
        (void)run(70);
        assert_null(state_notice_due(w.state));
    }
    assert_int_equal(lead.outbox.dropped, 4);
}

static void nothing_is_dropped_while_the_receiver_accepts_nothing(void **unused) {
    (void)unused;
    for (lead.failure = DELIVERY_REJECTED; lead.failure <= DELIVERY_UNREACHABLE; lead.failure++) {
        lead.poison = "";
        phases_run((const struct phase[]){{SEVERITY_DOWN, 30, "", ""}, {SEVERITY_NONE, 900, "", ""}, {0}});
        lead.poison = NULL;
        assert_string_equal(run(70), "+web-web");
    }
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
        HOOKED(the_delay_of_a_muted_alarm_begins_when_the_muting_ends),
        HOOKED(each_new_or_worse_problem_is_told_once),
        HOOKED(floods_leave_room_for_other_groups),
        HOOKED(a_message_that_always_fails_is_passed_and_dropped),
        HOOKED(nothing_is_dropped_while_the_receiver_accepts_nothing),
        cmocka_unit_test(a_url_is_one_of_the_web),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
