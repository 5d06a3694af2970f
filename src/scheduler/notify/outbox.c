/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/notify/outbox.h"

#include <stdlib.h>

#include "base/check.h"
#include "scheduler/notify/grouped_alerts.h"
#include "scheduler/notify/subject.h"

#define BACKOFF_MS_MAX  60000
#define UNTRIED_WAIT_MS 4000   /* the longest backoff while a probe could try a new message */
#define PROBE_AFTER_MS  10000  /* a shorter failure never changes the order */
#define DROP_AFTER_MS   600000 /* for a message that fails without being rejected */

struct owed { /* the messages of the state, in order; `items` of the outbox has the same positions */
    struct message items[2 * NOTICES_MAX];
    size_t count;
};

/* Returns `count` if the message is not known. */
static size_t position_of(const struct outbox *o, uint64_t id) {
    size_t i = 0;
    while (i < o->count && o->items[i].id != id)
        i++;
    return i;
}

static int message_order(const void *left, const void *right) {
    const struct message *a = left, *b = right;
    return (a->id > b->id) - (a->id < b->id);
}

/* New messages have higher ids than all known ones, so a known one never moves to a later position. */
static void owed_load(struct outbox *o, const struct state *state, struct owed *ret) {
    ret->count = 0;
    for (const struct notice *n = NULL; (n = state_notice_after(state, n));) {
        if (!n->told) ret->items[ret->count++] = (struct message){.notice = n, .id = n->number};
        if (n->end > n->number) ret->items[ret->count++] = (struct message){.notice = n, .id = n->end};
    }
    qsort(ret->items, ret->count, sizeof *ret->items, message_order);
    for (size_t i = 0, known = 0; i < ret->count; i++) {
        const struct message *m = &ret->items[i];
        while (known < o->count && o->items[known].id < m->id)
            known++;
        if (known < o->count && o->items[known].id == m->id) {
            o->items[i] = o->items[known];
        } else {
            enum message_event event = message_event_of(state, m->notice, m->id);
            o->items[i] = (struct attempts){.id = m->id, .event = event, .done = event == MESSAGE_NONE};
        }
    }
    o->count = ret->count;
}

static bool is_in_line(const struct attempts *a) {
    return !a->done && !a->strikes;
}

/* The messages of one subject never overtake each other. */
static bool may_overtake(const struct outbox *o, const struct owed *owed, size_t i) {
    for (size_t k = 0; k < i; k++)
        if (is_in_line(&o->items[k]) && notices_share_subject(owed->items[k].notice, owed->items[i].notice))
            return false;
    return true;
}

/* Prefers the fewest failures, then the cluster's own problems, then the newest. Returns `first` if there is none. */
static size_t probe_choose(const struct outbox *o, const struct owed *owed, size_t first) {
    size_t best = first;
    uint64_t best_rank = UINT64_MAX;
    for (size_t i = owed->count - 1; i > first; i--) {
        uint64_t rank = 2 * (uint64_t)o->items[i].failures + notice_is_of_role(owed->items[i].notice);
        if (!is_in_line(&o->items[i]) || rank >= best_rank || !may_overtake(o, owed, i)) continue;
        best = i;
        best_rank = rank;
    }
    return best;
}

/* A late message must not reopen an alert that was resolved, or resolve one that has fired again. */
static bool is_obsolete(const struct outbox *o, const struct owed *owed, size_t i) {
    for (size_t k = i + 1; k < owed->count; k++)
        if (o->items[k].done && (o->items[k].event == MESSAGE_ENDED || o->items[i].event == MESSAGE_ENDED) &&
            notices_share_subject(owed->items[k].notice, owed->items[i].notice))
            return true;
    return false;
}

/* Returns a message that was set aside and is due again, or `count`. */
static size_t retry_choose(struct outbox *o, const struct owed *owed, uint64_t now_ms) {
    for (size_t i = 0; i < owed->count; i++) {
        struct attempts *a = &o->items[i];
        if (a->done) continue;
        if (is_obsolete(o, owed, i)) {
            a->done = true;
            o->dropped++;
        } else if (!a->brief || now_ms >= a->last_ms + BACKOFF_MS_MAX) {
            return i;
        }
    }
    return owed->count;
}

static bool may_blame_message(enum delivery result) {
    return result == DELIVERY_REJECTED || result == DELIVERY_FAILED;
}

/* Returns the message in line that is due, or `count`. Without another message to probe with, the probe is the first
 * one without its reason. */
static size_t line_choose(struct outbox *o, const struct owed *owed, size_t first, uint64_t now_ms) {
    uint64_t wait_ms = o->backoff_ms;
    if (may_blame_message(o->last)) {
        size_t probe = probe_choose(o, owed, first);
        bool blocks = !o->items[owed->count - 1].failures;
        if (o->probe_due && (probe != first || o->items[first].rejected || blocks)) {
            o->items[probe].brief = probe == first;
            return probe;
        }
        if (!o->items[probe].failures && wait_ms > UNTRIED_WAIT_MS) wait_ms = UNTRIED_WAIT_MS;
    }
    o->probe_due = false; /* a later probe could overtake at a receiver that has recovered meanwhile */
    if (now_ms < o->last_ms + wait_ms) return owed->count;
    o->in_turn = true;
    o->items[first].brief = false;
    return first;
}

bool outbox_next(struct outbox *o, const struct state *state, uint64_t now_ms, struct message *ret) {
    struct owed owed;
    size_t i = 0;
    if (now_ms < o->last_ms + o->pause_ms) return false;
    owed_load(o, state, &owed);
    while (i < owed.count && !is_in_line(&o->items[i]))
        i++;
    o->in_turn = false;
    i = i < owed.count ? line_choose(o, &owed, i, now_ms) : retry_choose(o, &owed, now_ms);
    if (i >= owed.count) return false;
    o->items[i].brief |= o->items[i].strikes > 0;
    *ret = (struct message){owed.items[i].notice, owed.items[i].id, o->items[i].event, .brief = o->items[i].brief};
    ret->drill = alert_is_of_drill(state, ret->notice);
    return true;
}

static void failure_record(struct outbox *o, struct attempts *a, bool rejected, uint64_t now_ms) {
    if (!a->failures) a->first_ms = now_ms;
    if (a->failures && a->accepted != o->accepted) a->strikes++;
    a->failures++;
    a->accepted = o->accepted;
    a->last_ms = now_ms;
    a->rejected = rejected;
    o->probe_due = o->in_turn && !a->strikes && (rejected || now_ms - a->first_ms >= PROBE_AFTER_MS);
    a->done = a->strikes && a->brief && (rejected || (a->strikes > 1 && now_ms - a->first_ms >= DROP_AFTER_MS));
    o->dropped += a->done;
}

void outbox_result(struct outbox *o, uint64_t id, enum delivery result, uint64_t retry_after_ms, uint64_t now_ms) {
    size_t i = position_of(o, id);
    CHECK(i < o->count);
    o->last = result;
    o->last_ms = now_ms;
    o->pause_ms = retry_after_ms > OUTBOX_PACE_MS ? retry_after_ms : OUTBOX_PACE_MS;
    o->probe_due = false;
    if (result == DELIVERY_ACCEPTED) {
        o->items[i].done = true;
        o->accepted++;
        o->backoff_ms = 0;
        return;
    }
    if (o->in_turn || !may_blame_message(result)) o->backoff_ms = o->backoff_ms ? 2 * o->backoff_ms : OUTBOX_PACE_MS;
    if (o->backoff_ms > BACKOFF_MS_MAX) o->backoff_ms = BACKOFF_MS_MAX;
    if (may_blame_message(result))
        failure_record(o, &o->items[i], result == DELIVERY_REJECTED, now_ms);
    else if (o->backoff_ms > o->pause_ms)
        o->pause_ms = o->backoff_ms;
}

uint64_t outbox_finished(const struct outbox *o, const struct state *state) {
    const struct notice *due = o->count ? state_notice_due(state) : NULL;
    size_t i = due ? position_of(o, notice_message(due)) : o->count;
    return i < o->count && o->items[i].done ? o->items[i].id : 0;
}

bool outbox_is_untried(const struct outbox *o, uint64_t id) {
    size_t i = position_of(o, id);
    return i == o->count || (!o->items[i].done && !o->items[i].failures);
}

bool outbox_is_offline(const struct outbox *o) {
    return o->last == DELIVERY_UNREACHABLE && o->backoff_ms == BACKOFF_MS_MAX;
}
