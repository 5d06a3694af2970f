/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/notify/message.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "wire/json_write.h"

#define SENTENCE_BYTES (NOTICE_NAME_MAX + NOTICE_TEXT_MAX + 256)

const char *const message_headers[] = {"Content-Type: application/json", "X-Template: yes", "X-Message: {{.message}}",
                                       "Expect:", NULL};

static const char *event_of(const struct notice *n) {
    return !strcmp(n->kind, NOTICE_OF_HOOK) ? "test" : n->told ? "ended" : "began";
}

static void duration_say(uint64_t s, struct buf *ret) {
    if (s < 120)
        (void)buf_printf(ret, "%" PRIu64 " s", s);
    else if (s < 7200)
        (void)buf_printf(ret, "%" PRIu64 " min", s / 60);
    else
        (void)buf_printf(ret, "%" PRIu64 " h", s / 3600);
}

static void sentence_say(const struct notice *n, const char *cluster, struct buf *ret) {
    const char *blank = *n->name ? " " : "";
    (void)buf_printf(ret, "[conclave %s] ", cluster);
    if (!strcmp(n->kind, NOTICE_OF_HOOK)) {
        (void)buf_append_str(ret, "This webhook is told when a trouble of the cluster begins and ends.");
    } else if (n->told) {
        (void)buf_printf(ret, "RESOLVED %s%s%s, after ", n->kind, blank, n->name);
        duration_say(n->ended_wall_ms > n->begun_wall_ms ? (n->ended_wall_ms - n->begun_wall_ms) / 1000 : 0, ret);
    } else {
        (void)buf_printf(ret, "TROUBLE %s%s%s: %s", n->kind, blank, n->name, n->text);
    }
    if (!n->told && n->dropped)
        (void)buf_printf(ret, " (%" PRIu64 " earlier messages were dropped, because the queue was full)", n->dropped);
    for (size_t i = 0; i < ret->len; i++) /* A reason must not pose as a further message. */
        if (ret->data[i] < ' ' || ret->data[i] == 0x7f) ret->data[i] = ' ';
}

static void slack_escape(const struct buf *text, struct buf *ret) {
    for (size_t i = 0; i < text->len; i++) {
        uint8_t c = text->data[i];
        const char *entity = c == '&' ? "&amp;" : c == '<' ? "&lt;" : c == '>' ? "&gt;" : NULL;
        (void)(entity ? buf_append_str(ret, entity) : buf_append_byte(ret, c));
    }
}

void message_write(const struct notice *notice, const char *cluster, struct buf *ret) {
    struct json_writer w;
    struct buf sentence, escaped;
    buf_init(&sentence, SENTENCE_BYTES);
    buf_init(&escaped, SENTENCE_BYTES * strlen("&amp;"));
    sentence_say(notice, cluster, &sentence);
    slack_escape(&sentence, &escaped);
    json_writer_init(&w, ret);
    json_begin_object(&w);
    member_text(&w, "text", &escaped);
    member_bool(&w, "mrkdwn", false);
    member_bool(&w, "unfurl_links", false);
    member_bool(&w, "unfurl_media", false);
    member_text(&w, "message", &sentence);
    member_string(&w, "cluster", cluster);
    member_u64(&w, "id", notice_message(notice));
    member_string(&w, "event", event_of(notice));
    member_string(&w, "kind", notice->kind);
    member_string(&w, "name", notice->name);
    member_string(&w, "reason", notice->text);
    member_u64(&w, "wall_ms", notice->told ? notice->ended_wall_ms : notice->begun_wall_ms);
    json_end_object(&w);
    buf_done(&sentence);
    buf_done(&escaped);
}
