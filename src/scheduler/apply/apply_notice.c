/* SPDX-License-Identifier: Apache-2.0
 * Queues the messages of the webhook, and takes them off the queue (state/notices.h). */
#include "scheduler/apply/apply_notice.h"

#include "scheduler/state/incidents/history.h"
#include "scheduler/state/notices.h"

/* Returns false if every notice still lasts. Adds the messages that it gives up to *dropped. */
static bool room_make(struct state *state, uint64_t *dropped) {
    const struct notice *n = NULL;
    if (slab_count(&state->notices) < NOTICES_MAX) return true;
    while ((n = state_notice_after(state, n)) && !n->end)
        continue;
    if (!n) return false;
    *dropped += n->told ? 1 : n->dropped + 1 + (n->end != n->number);
    record_drop(state, RECORD_NOTICE, n->number);
    return true;
}

/* Returns NULL if there is no room. */
static struct notice *notice_add(struct apply *a, const char *kind, const char *name, const char *text) {
    uint64_t dropped = 0;
    if (!room_make(a->state, &dropped)) return NULL;
    struct notice *notice = record_put(a->state, RECORD_NOTICE, ++a->state->message_last);
    text_set(&notice->kind, kind);
    text_set(&notice->name, name);
    text_set(&notice->text, text);
    notice->begun_wall_ms = a->wall_ms;
    notice->dropped = dropped;
    return notice;
}

void notices_greet(struct apply *a) {
    struct notice *notice = notice_add(a, NOTICE_OF_HOOK, "", "");
    if (!notice) return;
    notice->end = notice->number;
    notice->ended_wall_ms = a->wall_ms;
}

void notices_default_to_grouping(struct apply *a) {
    struct config_record *config = &a->state->config;
    if (!state_keeps_incidents(a->state) || config->webhook_grouping_chosen || config->webhook_grouping) return;
    config->webhook_grouping = 1;
    config->changed_index = a->index;
    config->changed_n = a->n;
}

void notices_add_past_alarm(struct apply *a, const char *code, const char *text, uint64_t begun_wall_ms,
                            uint64_t ended_wall_ms) {
    if (!state_secret(a->state, SECRET_OF_CLUSTER, WEBHOOK_URL, 0) || state_notice_open(a->state, "alarm", code))
        return;
    struct notice *notice = notice_add(a, "alarm", code, text);
    if (!notice) return;
    notice->begun_wall_ms = begun_wall_ms;
    notice->end = ++a->state->message_last;
    notice->ended_wall_ms = ended_wall_ms;
}

void notices_clear(struct apply *a) {
    for (const struct notice *n; (n = state_notice_after(a->state, NULL));)
        record_drop(a->state, RECORD_NOTICE, n->number);
}

/* The beginnings come first, because a notice that this command has ended cannot also make room. */
enum outcome_code apply_notice_change(struct apply *a, const Conclave__Log__NoticeChange *c) {
    struct state *state = a->state;
    uint64_t before = state->message_last;
    if (!state_secret(state, SECRET_OF_CLUSTER, WEBHOOK_URL, 0)) return apply_refuse(a, "No webhook is configured");
    if (c->n_begun > NOTICES_MAX || c->n_ended > NOTICES_MAX)
        return apply_refuse(a, "A command can change at most %d notices", NOTICES_MAX);
    for (size_t i = 0; i < c->n_begun; i++)
        if (!notice_fields_valid(c->begun[i]->kind, c->begun[i]->name, c->begun[i]->text))
            return apply_refuse(a, "Invalid alert: the kind is missing or the text is too long");
    for (size_t i = 0; i < c->n_begun; i++) {
        const Conclave__Log__Trouble *t = c->begun[i];
        if (!state_notice_open(state, t->kind, t->name)) (void)notice_add(a, t->kind, t->name, t->text);
    }
    for (size_t i = 0; i < c->n_ended; i++) {
        const struct notice *known = slab_get(&state->notices, c->ended[i]);
        if (!known || known->end) continue;
        struct notice *notice = tally_touch(state, RECORD_NOTICE, known->number);
        notice->end = ++state->message_last;
        notice->ended_wall_ms = a->wall_ms;
    }
    return state->message_last == before ? OUTCOME_NO_CHANGE : OUTCOME_OK;
}

enum outcome_code apply_notice_sent(struct apply *a, const Conclave__Log__NoticeSent *c) {
    const struct notice *due = state_notice_due(a->state);
    if (!due || notice_message(due) != c->message) return OUTCOME_NO_CHANGE;
    if (c->message == due->end)
        record_drop(a->state, RECORD_NOTICE, due->number);
    else
        ((struct notice *)tally_touch(a->state, RECORD_NOTICE, due->number))->told = true;
    return OUTCOME_OK;
}
