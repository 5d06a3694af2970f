/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/notify/debounce.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/hash.h"

#define SUBJECT_NOTICES_MAX 6 /* beyond these, the oldest notices of a service end when their own cause has ended */

struct sighting { /* of a problem, of a subject, or of a notice whose problem is gone */
    uint64_t key;
    uint64_t since_ms;
    bool seen, summarized;
    bool muted;             /* so its delay has not begun */
    bool unreported;        /* the subject has a problem without a notice */
    enum severity severity; /* of the subject */
    unsigned notices;       /* open ones */
};

struct comparison {
    const struct sightings *last;
    struct sightings *next;
    uint64_t now_ms;
};

static uint64_t subject_key(const struct problem *p) {
    return hash64_of(p->kind, strlen(p->kind)) * 31 + hash64_of(p->name, strlen(p->name));
}

static uint64_t problem_key(const struct problem *p) {
    return subject_key(p) * 31 + hash64_of(p->cause, strlen(p->cause)) + p->severity;
}

static bool has_key(const void *sightings, const void *key, uint64_t position) {
    return ((const struct sightings *)sightings)->items[position - 1].key == *(const uint64_t *)key;
}

static struct sighting *sighting_find(const struct sightings *all, uint64_t key) {
    uint64_t position = map_get(&all->positions, key, has_key, all, &key);
    return position ? &all->items[position - 1] : NULL;
}

/* A sighting keeps its age if the last look has set `seen`, and not `muted`. */
static struct sighting *sighting_of(const struct comparison *c, uint64_t key) {
    struct sighting *s = sighting_find(c->next, key);
    if (s) return s;
    const struct sighting *before = sighting_find(c->last, key);
    CHECK(c->next->items);
    s = &c->next->items[c->next->count++];
    *s = (struct sighting){.key = key, .since_ms = c->now_ms};
    if (before && before->seen && !before->muted) {
        s->since_ms = before->since_ms;
        s->summarized = before->summarized;
    }
    map_put(&c->next->positions, key, c->next->count);
    return s;
}

/* The first alert of a service uses the age of the subject, so that it also fires if the cause keeps changing. */
static void problem_compare(const struct comparison *c, const struct problem *p, struct debounce *ret) {
    struct sighting *own = sighting_of(c, problem_key(p));
    struct sighting *subject = p->severity ? sighting_of(c, subject_key(p)) : own;
    if (own->seen) return;
    own->seen = true;
    subject->severity = p->severity;
    own->muted = own == subject && p->delay_ms == PROBLEM_NEVER;
    if (p->delay_ms == PROBLEM_NEVER) return;
    subject->seen = true;
    if (own->notices) return;
    subject->unreported = true;
    uint64_t age_ms = c->now_ms - (subject->notices ? own : subject)->since_ms;
    if (age_ms >= p->delay_ms) ret->begun[ret->begun_count++] = (struct due_problem){*p, age_ms, &own->summarized};
}

/* An end has the complement of the key, so that it does not inherit the age of the beginning. */
static bool has_ended(const struct comparison *c, const struct problem *p) {
    struct sighting *subject = sighting_of(c, subject_key(p));
    if (sighting_of(c, problem_key(p))->seen) return false;
    bool has_too_many = subject->notices > SUBJECT_NOTICES_MAX;
    if (has_too_many) subject->notices--;
    if (!has_too_many && subject->severity && subject->severity >= p->severity) return false;
    struct sighting *end = sighting_of(c, ~problem_key(p));
    end->seen = true;
    return c->now_ms - end->since_ms >= PROBLEM_DELAY_MS && (has_too_many || !subject->unreported);
}

void debounce_look(struct debounce *d, const struct state *state, const struct buf *problems, uint64_t now_ms) {
    char name[NOTICE_NAME_MAX + 1];
    struct problem p;
    size_t count = 1;
    for (size_t at = 0; problem_next(problems, &at, &p);)
        count++;
    struct debounce next = {.seen.items = malloc((2 * count + 3 * (size_t)NOTICES_MAX) * sizeof(struct sighting)),
                            .begun = malloc(count * sizeof(struct due_problem))};
    CHECK(next.seen.items && next.begun);
    map_reserve(&next.seen.positions, d->seen.count);
    const struct comparison c = {&d->seen, &next.seen, now_ms};
    for (const struct notice *n = NULL; (n = state_notice_after(state, n));) {
        if (n->end) continue;
        p = notice_problem(n, name);
        sighting_of(&c, problem_key(&p))->notices++;
        sighting_of(&c, subject_key(&p))->notices++;
    }
    for (size_t at = 0; problem_next(problems, &at, &p);)
        problem_compare(&c, &p, &next);
    for (const struct notice *n = NULL; (n = state_notice_after(state, n));) {
        if (n->end || !strcmp(n->kind, KIND_SUMMARY)) continue;
        p = notice_problem(n, name);
        if (has_ended(&c, &p)) next.ended[next.ended_count++] = n->number;
    }
    struct sighting *looking = sighting_of(&c, 0);
    looking->seen = true;
    next.settled = now_ms - looking->since_ms >= PROBLEM_DELAY_MS;
    debounce_reset(d);
    *d = next;
}

void debounce_reset(struct debounce *d) {
    free(d->seen.items);
    map_done(&d->seen.positions);
    free(d->begun);
    *d = (struct debounce){0};
}
