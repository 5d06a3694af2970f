/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/notify/tracker.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/hash.h"
#include "scheduler/notify/outage_text.h"
#include "scheduler/state/wall_time.h"
#include "wire/health/agents.h"
#include "wire/health/masters.h"

#define END_MS             1000  /* without the problem, before its end is recorded */
#define ADOPTED_END_MS     12000 /* a new leader needs this long to see all problems again */
#define INFERRED_END_MS    6000  /* and this long to look at the services */
#define FLAPPING_END_MS    20000 /* at least */
#define FORGET_MS          15000 /* brief failures add up if they follow each other within this time */
#define RECUR_MS           60000 /* a problem that returns within this time is flapping */
#define FREQUENT_COUNT     3     /* and if it has occurred this often in FREQUENT_WITHIN_MS, */
#define FREQUENT_WITHIN_MS 3600000
#define FREQUENT_RECUR_MS  600000 /* within this time */
#define STABLE_MS          10000  /* a pause of this length separates a quorum loss from other problems */
#define AFTERMATH_MS       15000  /* of a quorum loss */
#define UPDATE_MS          2000   /* between two updates of an entry, times the square of their number */
#define ADOPTED_SCORE      60000

struct tracked {
    uint64_t key;
    enum incident_kind kind;
    char name[INCIDENT_NAME_MAX + 1], subject[INCIDENT_NAME_MAX + 1], role[INCIDENT_NAME_MAX + 1];
    char cause[INCIDENT_NAME_MAX + 1], machine[INCIDENT_NAME_MAX + 1], text[INCIDENT_TEXT_MAX + 1];
    uint64_t master;
    uint64_t number;                  /* of its active entry; 0: not known yet */
    uint64_t first_ms, first_age_ms;  /* its first observation */
    uint64_t observed_ms, cleared_ms; /* `cleared_ms` is 0 while it lasts */
    uint64_t failed_ms, delay_ms;     /* it is recorded when the first reaches the second */
    uint64_t end_ms;                  /* the pause that ends it */
    uint64_t score;                   /* the lead of `cause` over all other causes */
    uint64_t update_due_ms;
    uint32_t count, earlier_count, updates;
    bool observed; /* in this round */
    bool adopted;  /* and not observed since */
    bool inferred; /* likewise */
    bool recorded;
    bool dated;          /* `earlier_ms` is known */
    uint64_t earlier_ms; /* from the start of its entry to that of this occurrence */
    enum { CHANGE_NONE, CHANGE_WRITE, CHANGE_END } change;
};

static enum tracker_source source_of(enum incident_kind kind) {
    if (kind == INCIDENT_MASTER) return SOURCE_MASTERS;
    if (kind == INCIDENT_MACHINE) return SOURCE_MACHINES;
    if (kind == INCIDENT_MACHINES) return SOURCE_MORE_MACHINES;
    return kind == INCIDENT_ALARM ? SOURCE_ALARMS : SOURCE_SERVICES;
}

static uint64_t string_hash(const char *text) {
    return text ? hash64_of(text, strnlen(text, INCIDENT_NAME_MAX)) : hash64_of("", 0);
}

static uint64_t key_of(const struct incident_facts *facts) {
    return (string_hash(facts->name) * 31 + string_hash(facts->subject)) * 31 + facts->kind;
}

static bool has_key(const void *ctx, const void *key, uint64_t item) {
    (void)ctx;
    return ((const struct tracked *)(uintptr_t)item)->key == *(const uint64_t *)key;
}

static struct tracked *item_find(const struct tracker *t, uint64_t key) {
    return (struct tracked *)(uintptr_t)map_get(&t->by_key, key, has_key, NULL, &key);
}

static unsigned *role_count(struct tracker *t, const char *role) {
    return &t->of_role[string_hash(role) % TRACKER_ROLE_BUCKETS];
}

static void cause_set(struct tracked *item, const struct incident_facts *facts) {
    (void)incident_string_fit(facts->cause, INCIDENT_NAME_MAX, item->cause);
    (void)incident_string_fit(facts->text, INCIDENT_TEXT_MAX, item->text);
}

/* Returns NULL at a limit. */
static struct tracked *item_add(struct tracker *t, const struct incident_facts *facts, uint64_t now_ms) {
    static const unsigned limits[SOURCES] = {TRACKED_MASTERS, TRACKED_MACHINES, 1, TRACKED_ALARMS, TRACKED_SERVICES};
    enum tracker_source source = source_of(facts->kind);
    if (t->of_source[source] == limits[source]) return NULL;
    if (source == SOURCE_SERVICES && *role_count(t, facts->role) >= TRACKED_OF_ROLE) return NULL;
    struct tracked *item = malloc(sizeof *item);
    CHECK(item);
    *item = (struct tracked){.key = key_of(facts),
                             .kind = facts->kind,
                             .master = facts->master,
                             .first_ms = now_ms,
                             .observed_ms = now_ms,
                             .delay_ms = TRACKER_NEVER,
                             .end_ms = END_MS,
                             .count = 1};
    (void)incident_string_fit(facts->name, INCIDENT_NAME_MAX, item->name);
    (void)incident_string_fit(facts->subject, INCIDENT_NAME_MAX, item->subject);
    (void)incident_string_fit(facts->role, INCIDENT_NAME_MAX, item->role);
    (void)incident_string_fit(facts->machine, INCIDENT_NAME_MAX, item->machine);
    cause_set(item, facts);
    t->of_source[source]++;
    if (source == SOURCE_SERVICES) ++*role_count(t, item->role);
    map_put(&t->by_key, item->key, (uintptr_t)item);
    t->items[t->count++] = item;
    return item;
}

static void item_drop(struct tracker *t, size_t i) {
    struct tracked *item = t->items[i];
    t->of_source[source_of(item->kind)]--;
    if (source_of(item->kind) == SOURCE_SERVICES) --*role_count(t, item->role);
    CHECK(map_drop(&t->by_key, item->key, (uintptr_t)item));
    t->items[i] = t->items[--t->count];
    free(item);
}

void tracker_adopt(struct tracker *t, const struct state *state, uint64_t now_ms) {
    CHECK(t->count == 0);
    for (const struct incident_entry *e = NULL; (e = incident_entry_after(state, e));) {
        const struct incident_facts facts = {e->kind, e->name,    e->subject, e->cause,
                                             e->text, e->machine, e->role,    e->master};
        if (!e->active || !incident_kind_is_problem(e->kind) || item_find(t, key_of(&facts))) continue;
        struct tracked *item = item_add(t, &facts, now_ms);
        if (!item) continue;
        item->number = e->number;
        item->count = e->count;
        item->cleared_ms = now_ms;
        item->score = ADOPTED_SCORE;
        item->adopted = item->recorded = true;
        if (e->count > 1) item->end_ms = FLAPPING_END_MS;
    }
}

/* ---- observations ---- */

static void pause_note(struct tracked *item, uint64_t pause_ms) {
    if (pause_ms > FREQUENT_RECUR_MS) pause_ms = FREQUENT_RECUR_MS;
    if (item->end_ms < FLAPPING_END_MS) item->end_ms = FLAPPING_END_MS;
    if (item->end_ms < 2 * pause_ms) item->end_ms = 2 * pause_ms;
}

static void return_note(struct tracked *item, const struct observation *o, uint64_t now_ms) {
    uint64_t pause_ms = now_ms - item->cleared_ms, age_ms = o->age_ms < pause_ms ? o->age_ms : pause_ms;
    if (!item->adopted && !item->inferred && pause_ms >= END_MS) {
        item->count += item->kind != INCIDENT_MACHINES;
        pause_note(item, pause_ms);
    }
    item->failed_ms += age_ms;
    item->observed_ms = now_ms;
    item->cleared_ms = 0;
}

/* This is a majority vote, because the first and last symptoms of a fault often mislead. */
static void cause_vote(struct tracked *item, const struct observation *o, uint64_t elapsed_ms) {
    uint64_t votes = elapsed_ms * o->weight;
    bool same = !strcmp(item->cause, o->facts.cause), wins = !same && votes > item->score;
    if (same)
        item->score += votes;
    else
        item->score = wins ? votes - item->score : item->score - votes;
    if (wins || (!item->recorded && (same || o->weight == 0))) cause_set(item, &o->facts);
}

/* A service that is still affected keeps its entry, so that the entry has the duration of the whole outage. */
static bool has_moved(const struct tracked *item, const struct observation *o) {
    char machine[INCIDENT_NAME_MAX + 1];
    if (!o->from_outage || !item->recorded || item->observed || item->adopted || item->inferred) return false;
    if (!*item->machine || (item->kind != INCIDENT_ALARM && !item->cleared_ms)) return false;
    (void)incident_string_fit(o->facts.machine, INCIDENT_NAME_MAX, machine);
    return strcmp(machine, item->machine) != 0;
}

bool tracker_observe(struct tracker *t, const struct observation *o, uint64_t now_ms) {
    struct tracked *item = item_find(t, key_of(&o->facts));
    if (item && has_moved(item, o)) {
        item->end_ms = 0; /* It ends with this round, and the next round begins another. */
        return true;
    }
    if (!item) {
        if (o->delay_ms == TRACKER_NEVER) return true;
        item = item_add(t, &o->facts, now_ms);
        if (!item) return false;
        item->first_age_ms = item->failed_ms = o->age_ms;
    }
    if (item->cleared_ms) return_note(item, o, now_ms);
    uint64_t elapsed_ms = now_ms - item->observed_ms;
    item->observed_ms = now_ms;
    item->observed = true;
    item->adopted = item->inferred = false;
    if (o->delay_ms == TRACKER_NEVER) return true;
    item->failed_ms += elapsed_ms;
    if (o->delay_ms < item->delay_ms) item->delay_ms = o->delay_ms;
    cause_vote(item, o, elapsed_ms);
    if (o->facts.machine && (!item->recorded || !*item->machine))
        (void)incident_string_fit(o->facts.machine, INCIDENT_NAME_MAX, item->machine);
    if (o->machines > item->count) {
        item->count = o->machines;
        cause_set(item, &o->facts);
    }
    return true;
}

static uint64_t time_before(uint64_t now_ms, uint64_t ago_ms) {
    return ago_ms < now_ms ? now_ms - ago_ms : 1; /* 0 is no time */
}

bool tracker_infer(struct tracker *t, const struct incident_facts *facts, uint64_t begun_ago_ms, uint64_t ended_ago_ms,
                   uint64_t now_ms) {
    struct tracked *item = item_find(t, key_of(facts));
    const bool lasts = item && !item->cleared_ms;
    if (!item) item = item_add(t, facts, now_ms);
    if (!item) return false;
    item->inferred = !lasts;
    if (item->recorded) return false;
    if (begun_ago_ms > now_ms - item->first_ms + item->first_age_ms)
        item->first_age_ms = begun_ago_ms - (now_ms - item->first_ms);
    item->delay_ms = 0;
    if (!lasts) item->cleared_ms = time_before(now_ms, ended_ago_ms);
    /* Right after an election, a service may be blamed on any agent that has not reconnected yet. */
    if (lasts && item->kind != INCIDENT_SERVICE) return true;
    cause_set(item, facts);
    (void)incident_string_fit(facts->machine, INCIDENT_NAME_MAX, item->machine);
    return true;
}

void tracker_masters_worked(struct tracker *t, uint64_t ago_ms, uint64_t now_ms) {
    for (size_t i = 0; i < t->count; i++) {
        struct tracked *item = t->items[i];
        if (item->kind == INCIDENT_MASTER && item->adopted && !item->inferred && item->count > 1)
            item->cleared_ms = time_before(now_ms, ago_ms + END_MS);
    }
}

static bool is_due(const struct tracked *item) {
    return item->recorded || item->failed_ms >= item->delay_ms;
}

void tracker_round_end(struct tracker *t, enum tracker_source source, uint64_t now_ms) {
    for (size_t i = t->count; i-- > 0;) {
        struct tracked *item = t->items[i];
        if (source_of(item->kind) != source) continue;
        if (!item->observed && !item->cleared_ms) item->cleared_ms = now_ms;
        item->observed = false;
        if (!item->cleared_ms || is_due(item)) continue;
        /* A blip, such as the reconnect after an election, is not the start of a later failure. */
        if (item->failed_ms < END_MS || now_ms - item->cleared_ms >= FORGET_MS) item_drop(t, i);
    }
}

/* ---- changes ---- */

/* The symptoms of an unstable network vary, but a disk fault after a crash is another problem. */
static bool has_similar_cause(const struct tracked *item, const struct incident_entry *e) {
    const char *hung_disk = agent_stall_name(AGENT_STALL_DISK);
    if (outage_is_planned(item->cause, item->text) != outage_is_planned(e->cause, e->text)) return false;
    if (item->kind == INCIDENT_MASTER)
        return !strcmp(item->cause, e->cause) || (master_fault_parse(item->cause) >= MASTER_FAULT_PARTITIONED &&
                                                  master_fault_parse(e->cause) >= MASTER_FAULT_PARTITIONED);
    if (item->kind == INCIDENT_MACHINE) return !strcmp(item->cause, hung_disk) == !strcmp(e->cause, hung_disk);
    return !strcmp(item->machine, e->machine);
}

/* Returns the entry that the problem continues, or NULL. */
static const struct incident_entry *predecessor_find(const struct tracked *item, const struct state *state,
                                                     uint64_t begun_wall_ms, uint64_t wall_ms) {
    const struct incident_entry *last = NULL;
    uint64_t recent = 0, quorum_wall_ms = 0; /* the end of the last loss */
    for (const struct incident_entry *e = NULL; (e = incident_entry_after(state, e));) {
        if (e->kind == INCIDENT_DRILL && last && !last->active) last = NULL; /* Each drill has its own entries. */
        if (e->kind == INCIDENT_QUORUM) quorum_wall_ms = e->ended_wall_ms;
        if (e->kind != item->kind || strcmp(e->name, item->name) != 0 || strcmp(e->subject, item->subject) != 0)
            continue;
        last = e;
        if (e->ended_wall_ms + FREQUENT_WITHIN_MS > wall_ms) recent += e->count;
    }
    if (!last || last->active) return last;
    if (last->ended_wall_ms > wall_ms || strcmp(last->role, item->role) != 0 || !has_similar_cause(item, last))
        return NULL;
    if (quorum_wall_ms && quorum_wall_ms + AFTERMATH_MS >= last->begun_wall_ms)
        return begun_wall_ms < last->ended_wall_ms + STABLE_MS ? last : NULL;
    return begun_wall_ms < last->ended_wall_ms + (recent >= FREQUENT_COUNT ? FREQUENT_RECUR_MS : RECUR_MS) ? last
                                                                                                           : NULL;
}

static const struct incident_entry *entry_resolve(struct tracked *item, const struct state *state, uint64_t age_ms,
                                                  uint64_t wall_ms) {
    if (item->number) return state_incident_entry(state, item->number);
    uint64_t begun_wall_ms = wall_ms > age_ms ? wall_ms - age_ms : 0;
    const struct incident_entry *e = predecessor_find(item, state, begun_wall_ms, wall_ms);
    if (e && e->active) {
        item->number = e->number;
    } else if (e) {
        item->earlier_count = item->kind == INCIDENT_MACHINES ? 0 : e->count;
        pause_note(item, begun_wall_ms > e->ended_wall_ms ? begun_wall_ms - e->ended_wall_ms : 0);
    }
    return e;
}

static bool is_outdated(const struct incident_entry *e, const struct tracked *item) {
    if (!e->active || (item->kind == INCIDENT_MACHINES && item->count > e->count)) return true;
    return strcmp(e->cause, item->cause) != 0 || strcmp(e->machine, item->machine) != 0;
}

/* Returns the entry's age by the monotonic clock, so that a jump of the wall clock changes no duration. */
static uint64_t entry_age_ms(struct tracked *item, const struct incident_entry *e, uint64_t age_ms, uint64_t wall_ms) {
    if (!item->dated && e && wall_ms > e->begun_wall_ms + age_ms)
        item->earlier_ms = wall_ms - e->begun_wall_ms - age_ms;
    item->dated = true;
    return age_ms + item->earlier_ms;
}

static bool is_misdated(const struct incident_entry *e, uint64_t age_ms, uint64_t wall_ms) {
    return wall_is_in_future(e->begun_wall_ms + age_ms, wall_ms) ||
           wall_is_in_future(wall_ms, e->begun_wall_ms + age_ms);
}

static bool has_ended(const struct tracked *item, uint64_t now_ms) {
    if (item->adopted && now_ms - item->cleared_ms < ADOPTED_END_MS) return false;
    if (item->inferred && item->kind == INCIDENT_SERVICE && now_ms - item->cleared_ms < INFERRED_END_MS) return false;
    return item->cleared_ms && now_ms - item->cleared_ms >= item->end_ms;
}

void tracker_changes(struct tracker *t, const struct state *state, uint64_t now_ms, uint64_t wall_ms,
                     struct tracker_changes *ret) {
    ret->count = 0;
    for (size_t i = 0; i < t->count; i++) {
        struct tracked *item = t->items[i];
        item->change = CHANGE_NONE;
        if (ret->count == INCIDENT_CHANGES_MAX || !is_due(item)) continue;
        uint64_t age_ms = now_ms - item->first_ms + item->first_age_ms;
        const struct incident_entry *e = entry_resolve(item, state, age_ms, wall_ms);
        age_ms = entry_age_ms(item, e, age_ms, wall_ms);
        bool differs = !e || is_outdated(e, item) || is_misdated(e, age_ms, wall_ms);
        bool ends = has_ended(item, now_ms);
        if (!ends && (now_ms < item->update_due_ms || !differs)) continue;
        const struct incident_facts facts = {item->kind, item->name,    item->subject, item->cause,
                                             item->text, item->machine, item->role,    item->master};
        Conclave__Log__IncidentEntry *row = &ret->rows[ret->count++];
        *row = incident_row(&facts, age_ms);
        row->number = e ? e->number : 0;
        row->count = item->earlier_count + item->count;
        row->has_ended_ago_ms = ends;
        row->ended_ago_ms = ends ? now_ms - item->cleared_ms : 0;
        item->change = ends ? CHANGE_END : CHANGE_WRITE;
    }
}

void tracker_proposed(struct tracker *t, uint64_t now_ms) {
    for (size_t i = t->count; i-- > 0;) {
        struct tracked *item = t->items[i];
        if (item->change == CHANGE_END) {
            item_drop(t, i);
        } else if (item->change == CHANGE_WRITE) {
            item->recorded = true;
            item->updates++;
            item->update_due_ms = now_ms + (uint64_t)UPDATE_MS * item->updates * item->updates;
        }
    }
}

void tracker_reset(struct tracker *t) {
    while (t->count > 0)
        item_drop(t, t->count - 1);
    map_done(&t->by_key);
    *t = (struct tracker){0};
}
