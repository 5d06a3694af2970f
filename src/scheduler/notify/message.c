/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/notify/message.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "scheduler/notify/subject.h"
#include "wire/json_write.h"

#define SENTENCE_BYTES   (NOTICE_NAME_MAX + NOTICE_TEXT_MAX + 256)
#define ZERO_WIDTH_SPACE "\xe2\x80\x8b"
#define REASON_OMITTED   "the receiver rejected the full message; run conclave status for details"

const char *const message_headers[] = {"Content-Type: application/json", "X-Template: yes", "X-Message: {{.message}}",
                                       "Expect:", NULL};

/* A notice without a cause may be from an older leader, and then its successor reports the same problem. */
enum message_event message_event_of(const struct state *state, const struct notice *notice, uint64_t id) {
    if (!strcmp(notice->kind, NOTICE_OF_HOOK)) return MESSAGE_TEST;
    if (id == notice->number) return MESSAGE_BEGAN;
    enum message_event event = MESSAGE_ENDED;
    bool is_replaced =
        !strcmp(notice->kind, KIND_SUMMARY) || !strchr(notice->name, '\t') || notice_is_of_incident(notice);
    for (const struct notice *n = NULL; (n = state_notice_after(state, n)) && n->number < id;) {
        if ((n->end && n->end <= id) || !notices_share_subject(n, notice)) continue;
        if (!n->end && !is_replaced) return MESSAGE_IMPROVED;
        event = MESSAGE_NONE;
    }
    return event;
}

static void duration_say(uint64_t s, struct buf *ret) {
    if (s < 120)
        (void)buf_printf(ret, "%" PRIu64 " s", s);
    else if (s < 7200)
        (void)buf_printf(ret, "%" PRIu64 " min", s / 60);
    else
        (void)buf_printf(ret, "%" PRIu64 " h", s / 3600);
}

static void sentence_say(const struct message *m, const struct problem *p, const char *cluster, struct buf *ret) {
    const struct notice *n = m->notice;
    const char *blank = *p->name ? " " : "";
    (void)buf_printf(ret, "[conclave %s] ", cluster);
    if (m->event == MESSAGE_TEST) {
        (void)buf_append_str(ret, "This webhook is notified when a cluster alert fires or resolves.");
    } else if (m->event == MESSAGE_BEGAN) {
        (void)buf_printf(ret, "TROUBLE %s%s%s: %s%s", p->kind, blank, p->name, p->text,
                         p->severity == SEVERITY_DOWN ? " (the service is down)" : "");
    } else {
        (void)buf_printf(ret, "%s %s%s%s, after ", m->event == MESSAGE_ENDED ? "RESOLVED" : "IMPROVED", p->kind, blank,
                         p->name);
        duration_say(n->ended_wall_ms > n->begun_wall_ms ? (n->ended_wall_ms - n->begun_wall_ms) / 1000 : 0, ret);
        if (m->event == MESSAGE_IMPROVED)
            (void)buf_printf(ret, ": resolved (another problem is still active): %s", p->text);
    }
    if (m->drill) (void)buf_append_str(ret, " (during a drill)");
    if (m->id == n->number && n->dropped)
        (void)buf_printf(ret, " (%" PRIu64 " earlier messages were dropped, because the queue was full)", n->dropped);
    for (size_t i = 0; i < ret->len; i++) /* A reason must not pose as a further message. */
        if (ret->data[i] < ' ' || ret->data[i] == 0x7f) ret->data[i] = ' ';
}

/* Whether these two characters can be part of a mention, a channel name, a Markdown link, a URL or a host name. */
static bool may_link(uint8_t c, uint8_t next) {
    if (c == ']') return next == '(' || next == '[' || next == ':';
    if (c == '.') return next != ' ' && !isdigit(next);
    return (c == '@' || c == '#' || c == '~' || c == '<') && next != ' ';
}

/* Mattermost and Discord ignore `mrkdwn`, and all three detect bare URLs. They have no common escape character, so a
 * zero-width space splits each pattern. For a URL it must precede the colon, and likewise the dot of "www.". */
static void chat_escape(const struct buf *text, struct buf *ret) {
    for (size_t i = 0; i < text->len; i++) {
        uint8_t c = text->data[i], next = i + 1 < text->len ? text->data[i + 1] : ' ';
        const char *entity = c == '&' ? "&amp;" : c == '<' ? "&lt;" : c == '>' ? "&gt;" : NULL;
        bool in_number = i > 0 && isdigit(text->data[i - 1]) && isdigit(next);
        if ((c == ':' || c == '.') && next != ' ' && !in_number) (void)buf_append_str(ret, ZERO_WIDTH_SPACE);
        (void)(entity ? buf_append_str(ret, entity) : buf_append_byte(ret, c));
        if (may_link(c, next)) (void)buf_append_str(ret, ZERO_WIDTH_SPACE);
    }
}

void message_write(const struct message *message, const char *cluster, struct buf *ret) {
    static const char *const events[] = {
        [MESSAGE_TEST] = "test", [MESSAGE_BEGAN] = "began", [MESSAGE_IMPROVED] = "improved", [MESSAGE_ENDED] = "ended"};
    const struct notice *notice = message->notice;
    char name[NOTICE_NAME_MAX + 1];
    struct problem problem = notice_problem(notice, name);
    struct json_writer w;
    struct buf sentence, escaped;
    if (message->brief && *problem.text) problem.text = REASON_OMITTED;
    buf_init(&sentence, SENTENCE_BYTES);
    buf_init(&escaped, SENTENCE_BYTES * strlen("&lt;" ZERO_WIDTH_SPACE));
    sentence_say(message, &problem, cluster, &sentence);
    chat_escape(&sentence, &escaped);
    json_writer_init(&w, ret);
    json_begin_object(&w);
    member_text(&w, "text", &escaped);
    member_bool(&w, "mrkdwn", false);
    member_bool(&w, "unfurl_links", false);
    member_bool(&w, "unfurl_media", false);
    member_text(&w, "message", &sentence);
    member_string(&w, "cluster", cluster);
    member_u64(&w, "id", message->id);
    member_string(&w, "event", events[message->event]);
    member_string(&w, "kind", notice->kind);
    member_string(&w, "name", name);
    member_string(&w, "reason", problem.text);
    member_u64(&w, "wall_ms", message->id != notice->number ? notice->ended_wall_ms : notice->begun_wall_ms);
    if (message->drill) member_bool(&w, "drill", true);
    json_end_object(&w);
    buf_done(&sentence);
    buf_done(&escaped);
}
