/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/notify/grouping.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/alarm_table/table.h"
#include "base/array.h"
#include "base/reason_codes.h"
#include "scheduler/node/drill_target.h"
#include "scheduler/state/services/services.h"
#include "wire/health/agents.h"
#include "wire/health/masters.h"

#define TOGETHER_MS  5000  /* the precision of a start */
#define AFTERMATH_MS 15000 /* a consequence may appear this long after its cause has ended */
#define SOON_MS      120000

/* ---- the entries of services ---- */

/* The subject of such an entry is the severity as a digit, followed by the name of the dependency that is down. */
bool problem_entry_key(const struct state *state, const struct problem *p, char subject[INCIDENT_NAME_MAX + 1],
                       struct incident_facts *ret) {
    if (!p->severity) {
        *ret = (struct incident_facts){INCIDENT_ALARM, p->name, .subject = p->cause};
        return !strcmp(p->kind, "alarm");
    }
    const struct service *dependency = p->dependency ? state_service(state, p->dependency) : NULL;
    (void)snprintf(subject, INCIDENT_NAME_MAX + 1, "%d%s", (int)p->severity, dependency ? dependency->name : "");
    *ret =
        (struct incident_facts){strcmp(p->kind, "job") ? INCIDENT_SERVICE : INCIDENT_JOB, p->name, .subject = subject};
    return true;
}

enum severity entry_severity(const struct incident_entry *e) {
    if (e->kind != INCIDENT_SERVICE && e->kind != INCIDENT_JOB) return SEVERITY_NONE;
    return *e->subject > '0' && *e->subject <= '0' + SEVERITY_DOWN ? (enum severity)(*e->subject - '0') : SEVERITY_NONE;
}

const char *severity_name(enum severity severity) {
    static const char *const names[] = {"none", "warning", "degraded", "not-started", "down"};
    return names[severity];
}

/* ---- what explains what ---- */

enum link {
    LINK_NONE,
    LINK_SAME_HOST, /* only a fault of the machine or master that the entry names explains it */
    LINK_ANY_AGENT,
    LINK_ABSENT_AGENT, /* it only restates that an agent is absent, however long ago that began */
    LINK_ANY_MASTER,
    LINK_ANY_FAULT,
};

static enum link alarm_link(const char *code) {
    const unsigned traits = alarm_kind_of(code)->traits;
    if (traits & TRAIT_HOST_SYMPTOM) return LINK_SAME_HOST;
    if (traits & TRAIT_AGENT_SYMPTOM) return traits & TRAIT_ANY_ABSENCE ? LINK_ABSENT_AGENT : LINK_ANY_AGENT;
    if (traits & TRAIT_MASTER_SYMPTOM) return LINK_ANY_MASTER;
    return traits & TRAIT_ANY_SYMPTOM ? LINK_ANY_FAULT : LINK_NONE;
}

static enum link reason_link(const char *code) {
    static const char *const of_agents[] = {SERVICE_REASON_LEASE_PENDING, SERVICE_REASON_MACHINE_SILENT,
                                            SERVICE_REASON_MACHINE_UNREACHABLE, SERVICE_REASON_UNPLACEABLE,
                                            SERVICE_REASON_VOLUME_UNAVAILABLE};
    for (size_t i = 0; i < ARRAY_SIZE(of_agents); i++)
        if (!strcmp(of_agents[i], code)) return LINK_ANY_AGENT;
    bool unprotected =
        !strcmp(code, SERVICE_REASON_FAILOVER_AT_RISK) || !strcmp(code, SERVICE_REASON_FAILOVER_NOT_READY);
    return unprotected ? LINK_ANY_FAULT : LINK_NONE;
}

bool reason_follows_fault(const char *code) {
    return reason_link(code) != LINK_NONE;
}

static enum link link_of(const struct incident_entry *e) {
    if (e->kind == INCIDENT_ALARM) return alarm_link(e->name);
    if (e->kind == INCIDENT_ELECTION) return strcmp(e->cause, "operator") ? LINK_SAME_HOST : LINK_NONE;
    if (!incident_kind_is_of_role(e->kind)) return LINK_NONE;
    return *e->machine ? LINK_SAME_HOST : reason_link(e->cause);
}

bool entry_is_fault(const struct incident_entry *e) {
    return e->kind >= INCIDENT_MACHINE && e->kind <= INCIDENT_QUORUM;
}

static uint64_t distance_ms(const struct incident_entry *a, const struct incident_entry *b) {
    return a->begun_wall_ms > b->begun_wall_ms ? a->begun_wall_ms - b->begun_wall_ms
                                               : b->begun_wall_ms - a->begun_wall_ms;
}

static bool begins_during(const struct incident_entry *e, const struct incident_entry *cause, uint64_t after_ms) {
    return e->begun_wall_ms + TOGETHER_MS >= cause->begun_wall_ms &&
           (cause->active || e->begun_wall_ms <= cause->ended_wall_ms + after_ms);
}

bool entry_follows_soon(const struct incident_entry *e, const struct incident_entry *cause) {
    return begins_during(e, cause, AFTERMATH_MS) && distance_ms(e, cause) <= SOON_MS;
}

static bool share_machine(const struct incident_entry *a, const struct incident_entry *b) {
    return *a->machine && !strcmp(a->machine, b->machine);
}

/* A host stops its tasks before its agent, which can take as long as their grace periods. */
static bool is_start_of_shutdown(const struct incident_entry *e, const struct incident_entry *fault) {
    if (fault->kind != INCIDENT_MACHINE || strcmp(fault->cause, AGENT_OUTAGE_SHUTDOWN) != 0) return false;
    return share_machine(e, fault) && (entry_severity(e) || !strcmp(e->name, ALARM_AGENT_HOST_SHUTS_DOWN)) &&
           begins_during(fault, e, TOGETHER_MS) && distance_ms(e, fault) <= SOON_MS;
}

static bool fault_explains(const struct incident_entry *fault, const struct incident_entry *e, enum link link) {
    if (link == LINK_SAME_HOST && is_start_of_shutdown(e, fault)) return true;
    if (!begins_during(e, fault, e->kind == INCIDENT_ELECTION ? 0 : AFTERMATH_MS)) return false;
    bool soon = distance_ms(e, fault) <= SOON_MS, of_agent = fault->kind <= INCIDENT_MACHINES;
    if (link == LINK_ABSENT_AGENT) return of_agent;
    if (link != LINK_SAME_HOST) return soon && (link == LINK_ANY_FAULT || of_agent == (link == LINK_ANY_AGENT));
    if (e->kind == INCIDENT_ELECTION && fault->kind == INCIDENT_QUORUM) return e->ended_wall_ms >= fault->begun_wall_ms;
    if (e->master) return e->master == fault->master;
    return fault->kind == INCIDENT_MACHINES ? soon : of_agent && share_machine(e, fault);
}

static bool service_explains(const struct incident_entry *other, const struct incident_entry *e) {
    if (!entry_severity(other) || !begins_during(e, other, AFTERMATH_MS)) return false;
    if (e->subject[1]) return !strcmp(other->name, e->subject + 1);
    return !strcmp(other->name, e->name) && other->number < e->number && !strcmp(other->role, e->role);
}

static bool is_outage(const struct incident_entry *fault) {
    if (fault->kind == INCIDENT_MASTER) return !strcmp(fault->cause, master_fault_name(MASTER_FAULT_DOWN));
    return !strcmp(fault->cause, AGENT_OUTAGE_UNRESPONSIVE) || !strcmp(fault->cause, AGENT_OUTAGE_SHUTDOWN);
}

/* An outage that no master has observed may seem to begin when the quorum returns. A machine that fails in the middle
 * of a loss has a cause of its own. */
static bool is_part_of_loss(const struct incident_entry *loss, const struct incident_entry *fault) {
    if (fault->kind == INCIDENT_MASTER) return true;
    return is_outage(fault) &&
           (distance_ms(loss, fault) <= TOGETHER_MS || fault->begun_wall_ms + TOGETHER_MS >= loss->ended_wall_ms);
}

static bool faults_are_one(const struct incident_entry *a, const struct incident_entry *b) {
    if (!begins_during(b, a, a->kind == INCIDENT_QUORUM ? TOGETHER_MS / 2 : 0)) return false;
    if (a->kind == INCIDENT_QUORUM) return is_part_of_loss(a, b);
    if (b->kind == INCIDENT_QUORUM) return a->kind == INCIDENT_MASTER && distance_ms(a, b) <= SOON_MS;
    if (distance_ms(a, b) <= TOGETHER_MS && is_outage(a) && is_outage(b)) return true;
    return a->kind != b->kind && distance_ms(a, b) <= SOON_MS && share_machine(a, b);
}

/* ---- grouping ---- */

static size_t first_of(struct grouping *g, size_t i) {
    while (g->items[i].first != i) {
        g->items[i].first = g->items[g->items[i].first].first;
        i = g->items[i].first;
    }
    return i;
}

static void join(struct grouping *g, size_t i, size_t k) {
    size_t a = first_of(g, i), b = first_of(g, k);
    g->items[a > b ? a : b].first = (uint16_t)(a < b ? a : b);
}

/* Returns the nearest explanation, or `i`. An entry joins only one, so that a shared symptom merges no incidents. */
static size_t explanation_find(const struct grouping *g, size_t i, uint64_t closed_wall_ms, bool among_faults) {
    const struct incident_entry *e = g->items[i].entry;
    enum link link = link_of(e);
    size_t best = i;
    if (among_faults ? link == LINK_NONE : !entry_severity(e)) return i;
    for (size_t k = 0; k < g->count; k++) {
        const struct incident_entry *other = g->items[k].entry;
        if (k == i || entry_is_fault(other) != among_faults) continue;
        if (e->begun_wall_ms > closed_wall_ms && !other->active && other->begun_wall_ms < closed_wall_ms &&
            other->ended_wall_ms < e->begun_wall_ms)
            continue;
        if (among_faults ? !fault_explains(other, e, link) : !service_explains(other, e)) continue;
        if (best == i || distance_ms(e, other) < distance_ms(e, g->items[best].entry)) best = k;
    }
    return best;
}

/* The history can outlast a drill's record. Without the plan, only what began with the fault belongs to the drill. */
static bool drill_explains(const struct incident_entry *drill, const DrillPlan *plan, const struct incident_entry *e) {
    if (e->kind == INCIDENT_DRILL) return !strcmp(e->name, drill->name);
    if ((!entry_is_fault(e) && e->kind != INCIDENT_ELECTION) || !begins_during(e, drill, 0)) return false;
    return plan ? drill_plan_explains(plan, e) : distance_ms(e, drill) <= DRILL_LEAD_MS + TOGETHER_MS;
}

/* Joins each drill with its steps and planned faults, and marks those. A drill is recorded before its fault, so the
 * order of the entries is more exact than their estimated starts. */
static void drills_group(const struct state *state, struct grouping *g, bool *ret_of_drill) {
    size_t drill = GROUPING_END;
    const DrillPlan *plan = NULL;
    struct arena arena;
    arena_init(&arena, DRILL_PLAN_ARENA_BYTES);
    for (size_t i = 0; i < g->count; i++) {
        const struct incident_entry *e = g->items[i].entry;
        ret_of_drill[i] = drill != GROUPING_END && drill_explains(g->items[drill].entry, plan, e);
        if (ret_of_drill[i]) {
            join(g, i, drill);
        } else if (e->kind == INCIDENT_DRILL) {
            const struct drill *record = state_drill(state, strtoull(e->name, NULL, 10));
            plan = record ? drill_plan_parse(record, &arena) : NULL;
            drill = i;
        }
    }
    arena_done(&arena);
}

void incidents_group(const struct state *state, struct grouping *g) {
    uint16_t last[INCIDENT_ENTRIES_MAX];
    bool of_drill[INCIDENT_ENTRIES_MAX] = {0};
    size_t drill = GROUPING_END;
    g->count = 0;
    for (const struct incident_entry *e = NULL; (e = incident_entry_after(state, e)); g->count++)
        g->items[g->count] = (struct grouped_entry){e, (uint16_t)g->count, GROUPING_END};
    drills_group(state, g, of_drill);
    for (size_t i = 0; i < g->count; i++) {
        const struct incident_entry *e = g->items[i].entry;
        if (of_drill[i]) continue;
        if (e->kind == INCIDENT_DRILL) {
            drill = i;
        } else if (entry_is_fault(e)) {
            for (size_t k = 0; k < g->count; k++)
                if (!of_drill[k] && entry_is_fault(g->items[k].entry) && faults_are_one(g->items[k].entry, e))
                    join(g, i, k);
        } else {
            /* A drill ends with the recovery, so it has no aftermath. */
            uint64_t closed_wall_ms = drill == GROUPING_END ? 0 : g->items[drill].entry->ended_wall_ms;
            size_t cause = explanation_find(g, i, closed_wall_ms, true);
            join(g, i, cause != i ? cause : explanation_find(g, i, closed_wall_ms, false));
        }
    }
    for (size_t i = 0; i < g->count; i++) {
        size_t first = first_of(g, i);
        g->items[i].first = (uint16_t)first;
        if (first != i) g->items[last[first]].next = (uint16_t)i;
        last[first] = (uint16_t)i;
    }
}

size_t grouping_find(const struct grouping *g, uint64_t number) {
    for (size_t i = 0; i < g->count; i++)
        if (g->items[i].entry->number == number) return i;
    return GROUPING_END;
}

/* ---- one incident ---- */

/* The lowest rank is the best description of the whole incident. */
static unsigned root_rank(const struct incident_entry *e) {
    if (e->kind == INCIDENT_DRILL) return 0;
    if (e->kind == INCIDENT_QUORUM) return 1;
    if (!entry_severity(e)) return e->kind == INCIDENT_VOLUME ? 3 * INCIDENT_KINDS : 1 + e->kind;
    return (e->subject[1] ? 2 : 1) * INCIDENT_KINDS + SEVERITY_DOWN - entry_severity(e);
}

static bool is_better_root(const struct incident_entry *e, const struct incident_entry *root) {
    if (e->kind == INCIDENT_QUORUM && root->kind == INCIDENT_QUORUM)
        return incident_entry_duration(e, 0) > incident_entry_duration(root, 0);
    return root_rank(e) < root_rank(root);
}

static int start_order(const void *left, const void *right) {
    const struct incident_entry *a = *(const struct incident_entry *const *)left,
                                *b = *(const struct incident_entry *const *)right;
    if (a->begun_wall_ms != b->begun_wall_ms) return a->begun_wall_ms < b->begun_wall_ms ? -1 : 1;
    return (a->number > b->number) - (a->number < b->number);
}

bool incident_collect(const struct grouping *g, size_t position, const struct caller *caller, struct incident *ret) {
    bool sees_all = !caller || caller_may(caller, RIGHT_VIEW);
    ret->id = g->items[g->items[position].first].entry->number;
    ret->count = ret->ended_wall_ms = 0;
    ret->root = ret->drill = NULL;
    ret->active = false;
    for (size_t i = g->items[position].first; i != GROUPING_END; i = g->items[i].next) {
        const struct incident_entry *e = g->items[i].entry;
        if (e->kind == INCIDENT_DRILL && !ret->drill) ret->drill = e;
        if (!sees_all && !(*e->role && caller_sees_role(caller, e->role))) continue;
        ret->entries[ret->count++] = e;
        ret->active |= e->active;
        if (e->ended_wall_ms > ret->ended_wall_ms) ret->ended_wall_ms = e->ended_wall_ms;
        if (!ret->root || is_better_root(e, ret->root)) ret->root = e;
    }
    if (ret->count == 0) return false;
    qsort((void *)ret->entries, ret->count, sizeof(const struct incident_entry *), start_order);
    ret->begun_wall_ms = ret->entries[0]->begun_wall_ms;
    return true;
}
