/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/notify/grouped_alerts.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/hash.h"
#include "base/map.h"
#include "scheduler/notify/impact.h"
#include "scheduler/notify/subject.h"
#include "wire/health/master_alarms.h"

#define FIRE_MS           (PROBLEM_DELAY_MS + 1500) /* an entry stays active for a moment after its problem */
#define UPDATE_DELAY_MS   4000                      /* failures that follow each other closely share an update */
#define LOSS_PRECISION_MS 6000                      /* a leader notices this late that it has lost its quorum */
#define RECOVERY_MS       60000                     /* a problem that outlasts its fault by more gets its own alert */

struct rewrite {
    const struct state *state;
    uint64_t wall_ms;
    struct grouping groups;
    struct map active;                       /* the positions of active entries, from 1 */
    struct alert {                           /* by the position of the incident's first entry */
        const struct incident_entry *fault;  /* that the alert is named after; NULL: the incident has no such alert */
        const struct notice *first, *latest; /* its open notices */
        bool explains;                       /* a problem in the list */
    } alerts[INCIDENT_ENTRIES_MAX];
    const struct incident_entry *losses[INCIDENT_CLUSTER_ENTRIES]; /* of quorum */
    size_t loss_count;
    struct incident incident; /* scratch */
};

static uint64_t key_hash(const char *name, const char *subject) {
    return hash64_of(name, strlen(name)) * 31 + hash64_of(subject, strlen(subject));
}

static bool has_key(const void *groups, const void *key, uint64_t position) {
    const struct incident_entry *e = ((const struct grouping *)groups)->items[position - 1].entry;
    const struct incident_facts *facts = key;
    return e->kind == facts->kind && !strcmp(e->name, facts->name) && !strcmp(e->subject, facts->subject);
}

/* A quorum loss has an alert of its own. So what has failed during one counts only if it lasts well beyond its end. */
static bool is_covered_by_loss(const struct rewrite *r, const struct incident_entry *e) {
    const uint64_t end_ms = e->active ? r->wall_ms : e->ended_wall_ms;
    for (size_t i = 0; i < r->loss_count; i++) {
        const struct incident_entry *loss = r->losses[i];
        if (e->begun_wall_ms + LOSS_PRECISION_MS >= loss->begun_wall_ms && e->begun_wall_ms < loss->ended_wall_ms &&
            loss->ended_wall_ms <= r->wall_ms && end_ms < loss->ended_wall_ms + FIRE_MS)
            return true;
    }
    return false;
}

/* Returns the size of the incident's impact for its alert. It leaves r->incident incomplete. */
static uint64_t alerted_impact_size(struct rewrite *r, size_t position) {
    size_t kept = 0;
    (void)incident_collect(&r->groups, position, NULL, &r->incident);
    for (size_t i = 0; i < r->incident.count; i++)
        if (!is_covered_by_loss(r, r->incident.entries[i])) r->incident.entries[kept++] = r->incident.entries[i];
    r->incident.count = kept;
    return impact_size(&r->incident);
}

/* A clock that was set back must not postpone an alert. */
static bool has_lasted(const struct rewrite *r, const struct incident_entry *fault) {
    if (fault->begun_wall_ms > r->wall_ms) return true;
    return incident_entry_duration(fault, r->wall_ms) >= FIRE_MS && !is_covered_by_loss(r, fault);
}

/* The cause of an incident's notice has the number of an entry and the size of the impact. */
static void notice_parse(const struct notice *notice, uint64_t *ret_entry, uint64_t *ret_impact) {
    char name[NOTICE_NAME_MAX + 1], *end;
    *ret_entry = strtoull(notice_problem(notice, name).cause + strlen(CAUSE_OF_INCIDENT), &end, 10);
    *ret_impact = strtoull(end, NULL, 10);
}

/* Returns the number of the entry that the notice reports, or 0. */
static uint64_t notice_entry(const struct state *state, const struct notice *notice) {
    char name[NOTICE_NAME_MAX + 1], subject[INCIDENT_NAME_MAX + 1];
    const struct problem p = notice_problem(notice, name);
    struct incident_facts key;
    uint64_t number = 0, impact;
    if (notice_is_of_incident(notice)) {
        notice_parse(notice, &number, &impact);
        return number;
    }
    if (!strcmp(p.kind, "machine"))
        key = (struct incident_facts){INCIDENT_MACHINE, .name = p.name};
    else if (!strcmp(p.kind, "master"))
        key = (struct incident_facts){INCIDENT_MASTER, .name = p.name};
    else if (!problem_entry_key(state, &p, subject, &key))
        return 0;
    for (const struct incident_entry *e = NULL; (e = incident_entry_after(state, e));) {
        if (e->kind != key.kind || strcmp(e->name, key.name) != 0 || e->begun_wall_ms > notice->begun_wall_ms) continue;
        if (e->kind == INCIDENT_ALARM ? !strcmp(e->subject, key.subject) : entry_severity(e) == p.severity)
            number = e->number;
    }
    return number;
}

bool alert_is_of_drill(const struct state *state, const struct notice *notice) {
    const struct incident_entry *drill = incident_drill_at(state, notice->begun_wall_ms);
    struct grouping g;
    if (!drill) return false;
    incidents_group(state, &g);
    size_t position = grouping_find(&g, notice_entry(state, notice));
    return position != GROUPING_END && g.items[position].first == g.items[grouping_find(&g, drill->number)].first;
}

static void alerts_find(struct rewrite *r) {
    for (const struct notice *n = NULL; (n = state_notice_after(r->state, n));) {
        uint64_t entry, impact;
        if (n->end || !notice_is_of_incident(n)) continue;
        notice_parse(n, &entry, &impact);
        size_t position = grouping_find(&r->groups, entry);
        if (position == GROUPING_END) continue;
        struct alert *alert = &r->alerts[r->groups.items[position].first];
        if (!alert->first) alert->first = n;
        alert->latest = n;
    }
    for (size_t i = 0; i < r->groups.count; i++) {
        const struct incident_entry *e = r->groups.items[i].entry;
        struct alert *alert = &r->alerts[r->groups.items[i].first];
        if (e->active) map_put(&r->active, key_hash(e->name, e->subject), i + 1);
        if (e->kind == INCIDENT_QUORUM) r->losses[r->loss_count++] = e;
        if (!entry_is_fault(e) || e->kind == INCIDENT_QUORUM) continue;
        if (!e->active && (!alert->first || r->wall_ms - e->ended_wall_ms > RECOVERY_MS)) continue;
        const struct incident_entry *best = alert->fault;
        if (!best || e->active > best->active || (e->active == best->active && e->kind < best->kind)) alert->fault = e;
    }
}

/* A service's entry keeps its first cause, so a later, unrelated failure must be recognized here. */
static bool is_explained(const struct problem *p, const struct incident_entry *e, const struct incident_entry *fault) {
    if (!p->severity || p->agent || p->dependency || (p->code && reason_follows_fault(p->code))) return true;
    return p->severity > SEVERITY_WARNING && entry_follows_soon(e, fault);
}

static void text_append(const struct problem *p, struct buf *text, struct buf *ret) {
    struct problem described = *p;
    if (buf_append_byte(text, 0) == 0) described.text = (const char *)text->data;
    problem_append(ret, &described);
    buf_done(text);
}

/* A dependency that an operator has stopped has no entry, so its dependents keep their alerts. */
static void dependents_group(struct rewrite *r, size_t position, struct problem p, struct buf *ret) {
    struct buf text;
    (void)incident_collect(&r->groups, position, NULL, &r->incident);
    const struct incident_entry *root = r->incident.root, *e = r->groups.items[position].entry;
    if (p.dependency && root->active && entry_severity(root) && strcmp(root->name, p.name) != 0)
        p.delay_ms = PROBLEM_NEVER;
    buf_init(&text, INCIDENT_SUMMARY_BYTES);
    (void)buf_append_str(&text, p.text);
    if (e == root) impact_write(&r->incident, root, &text);
    text_append(&p, &text, ret);
}

static void problem_rewrite(struct rewrite *r, struct problem p, struct buf *ret) {
    char subject[INCIDENT_NAME_MAX + 1];
    struct incident_facts key;
    uint64_t found = 0;
    if (problem_entry_key(r->state, &p, subject, &key))
        found = map_get(&r->active, key_hash(key.name, key.subject), has_key, &r->groups, &key);
    const struct grouped_entry *item = found ? &r->groups.items[found - 1] : NULL;
    struct alert *alert = item ? &r->alerts[item->first] : NULL;
    if (alert && alert->fault && is_explained(&p, item->entry, alert->fault)) {
        alert->explains = true;
        p.delay_ms = PROBLEM_NEVER;
    } else if (item && p.severity && entry_severity(r->groups.items[item->first].entry)) {
        dependents_group(r, found - 1, p, ret);
        return;
    }
    problem_append(ret, &p);
}

static void notice_keep(const struct notice *notice, struct buf *ret) {
    char name[NOTICE_NAME_MAX + 1];
    struct problem p = notice_problem(notice, name);
    p.delay_ms = PROBLEM_NEVER;
    problem_append(ret, &p);
}

/* An update has the kind and name of the first message, so that receivers attach it to the same alert. */
static void alert_append(struct rewrite *r, size_t position, struct buf *ret) {
    const struct alert *alert = &r->alerts[position];
    const struct incident_entry *fault = alert->fault;
    uint64_t number = fault->number, reported = 0, first_impact;
    char cause[64];
    struct buf text;
    if (alert->first) {
        notice_keep(alert->first, ret);
        notice_keep(alert->latest, ret);
        notice_parse(alert->latest, &number, &reported);
        notice_parse(alert->first, &number, &first_impact);
        fault = state_incident_entry(r->state, number);
    } else if (!has_lasted(r, fault)) {
        return;
    }
    uint64_t impact = alerted_impact_size(r, position);
    if (impact <= reported) return;
    (void)incident_collect(&r->groups, position, NULL, &r->incident);
    (void)snprintf(cause, sizeof cause, CAUSE_OF_INCIDENT "%" PRIu64 " %" PRIu64, number, impact);
    buf_init(&text, INCIDENT_SUMMARY_BYTES);
    (void)buf_append_str(&text, fault->text);
    impact_write(&r->incident, fault, &text);
    if (fault->kind == INCIDENT_MASTER)
        (void)buf_printf(&text, ". Next: %s", master_fault_advice(master_fault_parse(fault->cause)));
    const struct problem p = {fault->kind == INCIDENT_MASTER ? "master" : "machine", fault->name, cause, fault->text,
                              .delay_ms = alert->first ? UPDATE_DELAY_MS : 0};
    text_append(&p, &text, ret);
}

static bool has_work(const struct state *state) {
    for (const struct incident_entry *e = NULL; (e = incident_entry_after(state, e));)
        if (e->active) return true;
    return false;
}

void alerts_group(const struct state *state, const struct buf *problems, uint64_t wall_ms, struct buf *ret) {
    struct rewrite r = {.state = state, .wall_ms = wall_ms};
    struct problem p;
    if (has_work(state)) incidents_group(state, &r.groups);
    alerts_find(&r);
    for (size_t at = 0; problem_next(problems, &at, &p);)
        problem_rewrite(&r, p, ret);
    for (size_t i = 0; i < r.groups.count; i++)
        if (r.alerts[i].fault && (r.alerts[i].fault->active || r.alerts[i].explains)) alert_append(&r, i, ret);
    map_done(&r.active);
}
