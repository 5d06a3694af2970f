/* SPDX-License-Identifier: Apache-2.0
 * A note is a byte for its kind, then its numbers, then its texts: u32 length with the terminator (0: none), bytes. */
#include "scheduler/frameworks/notes.h"

#include <string.h>

#include "base/check.h"
#include "base/err.h"

static bool has_number(enum note_kind kind) {
    return kind == NOTE_TASK || kind == NOTE_RESCIND || kind == NOTE_FAILURE || kind == NOTE_EXIT ||
           kind == NOTE_FINISHED || kind == NOTE_LISTED;
}

static bool has_message(enum note_kind kind) {
    return kind == NOTE_STATUS || kind == NOTE_OPERATION || kind == NOTE_EXIT;
}

static bool has_names(enum note_kind kind) {
    return kind == NOTE_NAME || kind == NOTE_ASKED || has_message(kind);
}

void notes_init(struct notes *q) {
    *q = (struct notes){.head = 0};
    buf_init(&q->bytes, 2 * (size_t)NOTES_BYTES_MAX); /* half of it may be notes that are sent already, see notes_pop */
}

void notes_done(struct notes *q) {
    buf_done(&q->bytes);
    q->head = q->first_bytes = 0;
}

bool notes_empty(const struct notes *q) {
    return q->head == q->bytes.len;
}

static size_t text_size(const char *text) {
    return 4 + (text ? strlen(text) + 1 : 0);
}

size_t note_size(const struct note *note) {
    size_t names = has_names(note->kind) ? text_size(note->task_id) + text_size(note->agent_id) : 0;
    return 1 + (has_number(note->kind) ? 8 : 0) + names + (has_message(note->kind) ? 8 + text_size(note->message) : 0);
}

size_t notes_size(const struct notes *q) {
    return q->bytes.len - q->head;
}

size_t notes_room(const struct notes *q) {
    return NOTES_BYTES_MAX - notes_size(q);
}

static void text_append(struct buf *b, const char *text) {
    size_t len = text ? strlen(text) + 1 : 0;
    (void)buf_append_u32(b, (uint32_t)len);
    (void)buf_append(b, text, len);
}

int notes_push(struct notes *q, const struct note *note) {
    size_t size = note_size(note);
    if (size > notes_room(q)) return ERR_LIMIT;
    if (!buf_reserve(&q->bytes, size)) {
        q->bytes.failed = false; /* what is there stays good */
        return ERR_NOMEM;
    }
    (void)buf_append_byte(&q->bytes, (uint8_t)note->kind);
    if (has_number(note->kind)) (void)buf_append_u64(&q->bytes, note->number);
    if (!has_names(note->kind)) return 0;
    if (has_message(note->kind)) {
        (void)buf_append_u32(&q->bytes, note->state);
        (void)buf_append_u32(&q->bytes, (uint32_t)note->reason);
    }
    text_append(&q->bytes, note->task_id);
    text_append(&q->bytes, note->agent_id);
    if (has_message(note->kind)) text_append(&q->bytes, note->message);
    return 0;
}

static const char *text_read(const uint8_t **at) {
    uint32_t len = load_u32(*at);
    const char *text = len ? (const char *)*at + 4 : NULL;
    *at += 4 + len;
    return text;
}

bool notes_first(struct notes *q, struct note *ret) {
    if (notes_empty(q)) return false;
    const uint8_t *begin = q->bytes.data + q->head, *at = begin + 1;
    struct note note = {.kind = (enum note_kind) * begin};
    if (has_number(note.kind)) {
        note.number = load_u64(at);
        at += 8;
    }
    if (has_names(note.kind)) {
        if (has_message(note.kind)) {
            note.state = load_u32(at);
            note.reason = (int32_t)load_u32(at + 4);
            at += 8;
        }
        note.task_id = text_read(&at);
        note.agent_id = text_read(&at);
        if (has_message(note.kind)) note.message = text_read(&at);
    }
    q->first_bytes = (size_t)(at - begin);
    *ret = note;
    return true;
}

size_t notes_pop(struct notes *q) {
    size_t popped = q->first_bytes;
    CHECK(popped > 0);
    q->head += popped;
    q->first_bytes = 0;
    if (q->head == q->bytes.len) {
        notes_done(q);
    } else if (q->head >= NOTES_BYTES_MAX || q->head > q->bytes.len / 2) { /* each byte is moved once at most */
        buf_consume(&q->bytes, q->head);
        q->head = 0;
    }
    return popped;
}
