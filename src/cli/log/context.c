/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/log/context.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/number.h"
#include "base/slab.h"
#include "cli/log/replay.h"
#include "cli/log/sentence.h"
#include "cli/log/topic.h"
#include "cli/term/interrupt.h"
#include "scheduler/state/volumes/volumes.h"

#define AHEAD_ENTRIES 5000
#define FAR_ENTRIES   100000 /* from here on, a later snapshot is likely to be the shorter way */
#define FACTS_BYTES   (1u << 30)
#define NAME_BYTES    256
#define EVENTS_SHOWN  12 /* of one command */

/* What the replay has found of one command. Its parts follow, as keys and values with terminators, and then its
 * sentences. A command that concerns no topic, and needs neither names nor sentences, has no fact. */
struct fact {
    uint64_t index;
    uint32_t n;
    bool concerns;
    size_t parts_len, sentences_len;
};

struct log_context {
    const struct options *o;
    struct topic topics[TOPIC_KINDS];
    size_t topic_count;
    struct log_source *source;
    struct replay replay;
    uint64_t first, last;      /* entries whose facts are at hand */
    uint64_t blind_until;      /* no state can be rebuilt up to this entry */
    bool given_up;             /* nor behind `last` */
    struct buf facts;          /* in the order of the log */
    size_t at;                 /* of the fact that was looked at last */
    struct slab_table volumes; /* their names, which outlive their records */
    bool describes;
    struct event_watch watch;
    struct buf events; /* the sentences of the command that is being applied */
    size_t event_count;
};

struct log_context *log_context_new(const struct options *o, const struct log_filter *filter) {
    struct log_context *c = calloc(1, sizeof *c);
    if (!c) return NULL;
    c->o = o;
    for (enum topic_kind kind = 0; kind < TOPIC_KINDS; kind++)
        if (filter->topics[kind])
            topic_init(&c->topics[c->topic_count++], kind, filter->topics[kind], filter->topics[TOPIC_STACK] != NULL);
    for (size_t i = 0; filter->role && i < c->topic_count; i++)
        topic_restrict(&c->topics[i], filter->role);
    buf_init(&c->facts, FACTS_BYTES);
    buf_init(&c->events, FACTS_BYTES);
    slab_init(&c->volumes, NAME_BYTES);
    return c;
}

void log_context_free(struct log_context *c) {
    if (!c) return;
    for (size_t i = 0; i < c->topic_count; i++)
        topic_done(&c->topics[i]);
    replay_done(&c->replay);
    log_source_close(c->source);
    buf_done(&c->facts);
    buf_done(&c->events);
    slab_done(&c->volumes);
    free(c);
}

/* ---- facts ---- */

static bool needs_names(const Conclave__Log__Command *c) {
    return c->volume_move || c->volume_stay || c->volume_choose || c->volume_abandon || c->volume_remove ||
           c->replica_step || c->batch_put || c->task_evict || (c->secret_set && c->secret_set->update) ||
           (c->agent_inventory && c->agent_inventory->n_absent);
}

static void volume_note(struct log_context *c, const struct volume *volume) {
    if (!slab_get(&c->volumes, volume->number))
        (void)snprintf(slab_put(&c->volumes, volume->number), NAME_BYTES, "%s", volume->name);
}

static void on_part(void *ctx, const char *key, const char *value) {
    struct log_context *c = ctx;
    uint64_t number;
    if (!value) return;
    if (*value == '#' && number_parse(value + 1, strlen(value + 1), UINT64_MAX, &number)) {
        const struct task *task = strcmp(key, "task") ? NULL : state_task(c->replay.state, number);
        const char *name = strcmp(key, "volume") ? NULL : slab_get(&c->volumes, number);
        value = task ? task->id : name ? name : value;
    }
    (void)buf_append(&c->facts, key, strlen(key) + 1);
    (void)buf_append(&c->facts, value, strlen(value) + 1);
}

static void parts_note(struct log_context *c, const struct log_item *item, const struct outcome *outcome) {
    char number[24];
    size_t count;
    (void)snprintf(number, sizeof number, "%" PRIu64, outcome->batch);
    if (item->command->batch_put && outcome->batch) on_part(c, "batch", number);
    log_parts(item, on_part, c);
    const struct touched_record *changed = state_changed(c->replay.state, &count);
    for (size_t i = 0; item->command->secret_set && i < count; i++)
        if (changed[i].kind == RECORD_SERVICE) on_part(c, "service", ((const struct service *)changed[i].record)->name);
}

/* Each topic must see each command. */
static bool topics_concerned(struct log_context *c, const struct log_item *item, const struct state *state) {
    bool all = c->topic_count > 0;
    for (size_t i = 0; i < c->topic_count; i++)
        all &= topic_concerned(&c->topics[i], item, state);
    return all;
}

static void on_event(void *ctx, const struct cluster_event *event) {
    struct log_context *c = ctx;
    char sentence[EVENT_SENTENCE_BYTES];
    if (event->id.index >= c->first && c->event_count++ < EVENTS_SHOWN)
        (void)buf_printf(&c->events, "%s%c", event_sentence(event, sentence), 0);
}

static void sentences_note(struct log_context *c, const struct log_item *item, const struct outcome *outcome) {
    if (c->event_count > EVENTS_SHOWN)
        (void)buf_printf(&c->events, "For %zu more effects, see conclave events.%c", c->event_count - EVENTS_SHOWN, 0);
    (void)log_sentences(item, &(struct log_effects){c->replay.state, outcome, &c->events}, &c->facts);
    buf_clear(&c->events);
    c->event_count = 0;
}

/* Completes the fact at `begin`, whose sentences end the buffer. */
static void fact_end(struct log_context *c, struct fact *fact, size_t begin) {
    fact->sentences_len = c->facts.len - begin - sizeof *fact - fact->parts_len;
    if (!c->facts.failed) memcpy(c->facts.data + begin, fact, sizeof *fact);
}

static void on_members(void *ctx, const struct replay *r, const struct archive *previous) {
    struct log_context *c = ctx;
    struct fact fact = {.index = r->before.conf_index};
    const size_t begin = c->facts.len;
    if (fact.index < c->first) return;
    (void)buf_append(&c->facts, &fact, sizeof fact);
    log_members_sentences(previous, &r->before, r->last_wall_ms, &c->facts);
    fact_end(c, &fact, begin);
}

static void on_applied(void *ctx, const struct replay *r, const struct log_item *item, const struct outcome *outcome) {
    struct log_context *c = ctx;
    struct fact fact = {item->index, item->n, topics_concerned(c, item, r->state), 0, 0};
    size_t count, begin = c->facts.len;
    const struct touched_record *changed = state_changed(r->state, &count);
    for (size_t i = 0; i < count; i++)
        if (changed[i].kind == RECORD_VOLUME) volume_note(c, changed[i].record);
    bool named = needs_names(item->command);
    if (item->index < c->first || (!fact.concerns && !named && !c->describes)) return;
    (void)buf_append(&c->facts, &fact, sizeof fact);
    if (named) parts_note(c, item, outcome);
    fact.parts_len = c->facts.len - begin - sizeof fact;
    if (c->describes) sentences_note(c, item, outcome);
    fact_end(c, &fact, begin);
}

/* Returns where the command's parts lie, or NULL if it has no fact. Readers mostly ask in the order of the log. */
static const char *fact_find(struct log_context *c, const struct log_item *item, struct fact *ret) {
    const struct log_position wanted = {item->index, item->n, false};
    if (c->at < c->facts.len) memcpy(ret, c->facts.data + c->at, sizeof *ret);
    if (c->at >= c->facts.len || log_position_after(ret->index, ret->n, &wanted)) c->at = 0;
    for (size_t at = c->at; at < c->facts.len; at += sizeof *ret + ret->parts_len + ret->sentences_len) {
        memcpy(ret, c->facts.data + at, sizeof *ret);
        if (log_position_after(ret->index, ret->n, &wanted)) break;
        c->at = at;
        if (!log_position_before(ret->index, ret->n, &wanted)) return (const char *)c->facts.data + at + sizeof *ret;
    }
    return NULL;
}

/* ---- the replay ---- */

/* Begins before the entry, or else as early as it can. */
static int replay_begin(struct log_context *c, uint64_t index, struct err *err) {
    replay_done(&c->replay);
    int rc = replay_open(c->source, index - 1, false, &c->replay, err);
    if (rc == ERR_NOT_FOUND) rc = replay_open(c->source, log_source_range(c->source)->last, true, &c->replay, err);
    if (rc) return rc;
    if (c->describes) {
        c->watch = (struct event_watch){.on_event = on_event, .ctx = c};
        c->replay.watch = &c->watch;
        c->replay.on_members = on_members;
    }
    const struct state *state = c->replay.state;
    for (const struct volume *v = NULL; (v = state_volume_next(state, v ? v->number : 0));)
        volume_note(c, v);
    for (size_t i = 0; i < c->topic_count; i++)
        topic_survey(&c->topics[i], state);
    if (c->replay.index < index) return 0;
    c->blind_until = c->replay.index;
    if (c->topic_count)
        fprintf(stderr,
                "conclave: note: results up to entry %" PRIu64
                " may be incomplete: the cluster state for that range is no longer retained, so the filter matches "
                "only commands that contain the specified name\n",
                c->blind_until);
    return 0;
}

static int facts_gather(struct log_context *c, uint64_t index, struct err *err) {
    int rc = c->source ? 0 : log_source_open_history(c->o, &c->source, err);
    if (rc == 0 && index > log_source_range(c->source)->last) rc = log_source_refresh(c->source, err);
    if (rc) return rc;
    const struct log_range *range = log_source_range(c->source);
    const uint64_t at = c->replay.index;
    if (!c->replay.state || index <= at || index - at > FAR_ENTRIES || at + 1 < range->first)
        rc = replay_begin(c, index, err);
    if (rc || index <= c->blind_until) return rc;
    const uint64_t end = index + AHEAD_ENTRIES < range->last ? index + AHEAD_ENTRIES : range->last;
    buf_clear(&c->facts);
    c->at = 0;
    c->first = index;
    const struct log_position to = {.index = end, .whole = true};
    /* A command that crashes the masters is near the end of their log, and must not prevent listing it. */
    bool may_crash = log_source_disk(c->source) && end + AHEAD_ENTRIES > range->last;
    rc = may_crash ? replay_to_guarded(&c->replay, &to, on_applied, c, err)
                   : replay_to(&c->replay, &to, on_applied, c, err);
    c->last = c->facts.failed ? 0 : c->replay.index;
    return c->facts.failed ? err_set(err, ERR_NOMEM, "out of memory") : rc;
}

/* Whether the facts of this entry are at hand. Masters that do not answer now are asked again for the next entry. */
static bool facts_reach(struct log_context *c, uint64_t index) {
    struct err err = {0};
    if (index >= c->first && index <= c->last) return true;
    if (c->given_up || index <= c->blind_until) return false;
    int rc = facts_gather(c, index, &err);
    c->given_up = rc && rc != ERR_NO_QUORUM && rc != ERR_BUSY;
    if (rc && c->topic_count && !interrupted())
        fprintf(stderr,
                "conclave: note: results may be incomplete, because the filter can miss commands that do not contain "
                "the specified name: %s\n",
                err.text);
    return index >= c->first && index <= c->last;
}

bool log_context_concerns(struct log_context *c, const struct log_item *item) {
    struct fact fact;
    if (!item->command) return false;
    if (!facts_reach(c, item->index)) return topics_concerned(c, item, NULL);
    return fact_find(c, item, &fact) && fact.concerns;
}

void log_context_parts(struct log_context *c, const struct log_item *item, log_part_cb cb, void *ctx) {
    struct fact fact = {0};
    bool known = item->command && needs_names(item->command) && facts_reach(c, item->index);
    const char *parts = known ? fact_find(c, item, &fact) : NULL;
    if (!parts || !fact.parts_len) {
        log_parts(item, cb, ctx);
        return;
    }
    for (const char *key = parts; key < parts + fact.parts_len;) {
        const char *value = key + strlen(key) + 1;
        cb(ctx, key, value);
        key = value + strlen(value) + 1;
    }
}

void log_context_describe(struct log_context *c) {
    c->describes = true;
}

void log_context_sentences(struct log_context *c, const struct log_item *item, struct buf *ret) {
    struct fact fact = {0};
    const char *parts = facts_reach(c, item->index) ? fact_find(c, item, &fact) : NULL;
    if (parts)
        (void)buf_append(ret, parts + fact.parts_len, fact.sentences_len);
    else
        (void)log_sentences(item, NULL, ret);
}
