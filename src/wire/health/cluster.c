/* SPDX-License-Identifier: Apache-2.0 */
#include "wire/health/cluster.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/alarms.h"
#include "wire/failover.h"
#include "wire/health/master_alarms.h"
#include "wire/health/master_rows.h"

#define MERGED_MAX (VIEWS_MAX * ALARMS_MAX + 32) /* those of every master, and those about the whole cluster */

static Conclave__Admin__Member *member_of(const Conclave__Admin__Status *s, uint64_t id) {
    for (size_t i = 0; i < s->n_members; i++)
        if (s->members[i]->id == id) return s->members[i];
    return NULL;
}

static bool says_it_leads(const Conclave__Admin__Status *s) {
    return s->leader && s->leader->id == s->node;
}

Conclave__Admin__Status *views_best(const struct views *v) {
    Conclave__Admin__Status *best = NULL;
    for (size_t i = 0; i < v->count; i++) {
        Conclave__Admin__Status *s = v->items[i];
        if (!best || s->term > best->term || (s->term == best->term && says_it_leads(s))) best = s;
    }
    return best;
}

/* Returns a master's own answer, or NULL. */
static const Conclave__Admin__Status *view_of(const struct views *v, uint64_t id) {
    for (size_t i = 0; i < v->count; i++)
        if (v->items[i]->node == id) return v->items[i];
    return NULL;
}

static bool is_full(const struct views *v, const Conclave__Admin__Member *m) {
    for (size_t i = 0; m->http && i < v->n_full; i++)
        if (!strcmp(v->full[i], m->http)) return true;
    return false;
}

/* Tells whether the other masters refuse it. Starting it again does not help then. */
static bool is_refused(const Conclave__Admin__Member *m) {
    return !strcmp(m->state, "wiped") || !strcmp(m->state, "older-copy");
}

/* Tells whether it runs and the others do not speak with it, for a reason that they know. */
static bool is_outside(const Conclave__Admin__Member *m) {
    return m->fault && !m->connected;
}

static bool is_down(const Conclave__Admin__Member *m) {
    return !strcmp(m->state, "down") || is_refused(m) || is_outside(m);
}

/* Finds the state of a master that does not answer us. The other masters know it, and our network may be at fault. */
static const char *state_by_others(const Conclave__Admin__Status *best, const struct views *v, uint64_t id) {
    const char *state = "down";
    for (size_t i = 0; i < v->count; i++) {
        const Conclave__Admin__Member *m = member_of(v->items[i], id);
        if (!m) continue;
        if (!master_row_is_silent(m)) return best->leader && best->leader->id == id ? "leader" : "follower";
        if (m->state && is_refused(m)) state = m->state;
    }
    return state;
}

static void members_merge(Conclave__Admin__Status *best, const struct views *v) {
    for (size_t i = 0; i < best->n_members; i++) {
        Conclave__Admin__Member *row = best->members[i];
        Conclave__Admin__Member *own = NULL;
        for (size_t k = 0; k < v->count; k++)
            if (v->items[k]->node == row->id) own = member_of(v->items[k], row->id);
        if (!own) {
            row->state = (char *)(uintptr_t)state_by_others(best, v, row->id);
            continue;
        }
        row->http = own->http;
        row->link = own->link;
        row->state = own->state;
        row->version = own->version;
        row->has_fsync_p99_us = own->has_fsync_p99_us;
        row->fsync_p99_us = own->fsync_p99_us;
        row->has_sync_ms |= own->has_sync_ms;
        if (own->has_sync_ms) row->sync_ms = own->sync_ms;
        row->has_snapshot_index = own->has_snapshot_index;
        row->snapshot_index = own->snapshot_index;
        row->has_certificate_ends_s = own->has_certificate_ends_s;
        row->certificate_ends_s = own->certificate_ends_s;
        row->has_ca_key = own->has_ca_key;
        row->ca_key = own->ca_key;
    }
}

/* Returns the new item, or NULL if there is no room. */
static Conclave__Admin__Alarm *item_add(Conclave__Admin__Status *s, struct arena *arena, bool warns, const char *code,
                                        const char *text, const char *next) {
    Conclave__Admin__Alarm *a = arena_alloc(arena, sizeof *a), ***list = warns ? &s->warnings : &s->alarms;
    size_t *count = warns ? &s->n_warnings : &s->n_alarms;
    if (!*list) *list = arena_alloc(arena, MERGED_MAX * sizeof(Conclave__Admin__Alarm *));
    if (!a || !*list || *count == MERGED_MAX) return NULL;
    *a = (Conclave__Admin__Alarm)CONCLAVE__ADMIN__ALARM__INIT;
    a->code = (char *)code;
    a->text = arena_strndup(arena, text, strlen(text));
    a->next = arena_strndup(arena, next, strlen(next));
    return (*list)[(*count)++] = a;
}

static void alarm_add(Conclave__Admin__Status *s, struct arena *arena, const char *code, const char *text,
                      const char *next) {
    (void)item_add(s, arena, alarm_only_warns(code, s->level), code, text, next);
}

/* Says since when the alarm at `before` exists, if it was added at all. */
static void alarm_since(Conclave__Admin__Status *s, size_t before, int64_t since_ms) {
    if (s->n_alarms > before && since_ms > 0) s->alarms[before]->since_ms = since_ms;
}

/* A master of an older version lists its warnings among its alarms. */
static void item_take(Conclave__Admin__Status *s, struct arena *arena, uint64_t node, const Conclave__Admin__Alarm *a,
                      bool warns) {
    char text[320];
    if (!strcmp(a->code, ALARM_PEER_DISK)) return; /* it is about another master, which raises its own */
    if (master_alarm_has_code(a->code) || !strcmp(a->code, ALARM_MASTER_LINK_BROKEN))
        return; /* masters_alarms adds these */
    (void)snprintf(text, sizeof text, "master %" PRIu64 ": %s", node, a->text);
    Conclave__Admin__Alarm *taken =
        item_add(s, arena, warns || alarm_only_warns(a->code, s->level), a->code, text, a->next);
    if (taken && a->since_ms > 0) taken->since_ms = a->since_ms;
}

/* Takes the alarms and warnings that each master raises about itself. */
static void alarms_merge(Conclave__Admin__Status *s, const struct views *v, struct arena *arena) {
    const Conclave__Admin__Status before = *s; /* `s` is one of the views, and loses its lists here */
    s->n_alarms = s->n_warnings = 0;
    s->alarms = s->warnings = NULL;
    for (size_t i = 0; i < v->count; i++) {
        const Conclave__Admin__Status *view = v->items[i] == s ? &before : v->items[i];
        for (size_t k = 0; k < view->n_alarms; k++)
            item_take(s, arena, view->node, view->alarms[k], false);
        for (size_t k = 0; k < view->n_warnings; k++)
            item_take(s, arena, view->node, view->warnings[k], true);
    }
}

/* Returns for how long no majority of the voters has answered, or 0 if one answers or the time is not known. `may_die`
 * voters may be silent, and the loss began with the next one. */
static int64_t majority_lost_ms(const Conclave__Admin__Status *s, uint32_t may_die) {
    int64_t silent[64];
    size_t n = 0;
    for (size_t i = 0; i < s->n_members && n < sizeof silent / sizeof *silent; i++) {
        const Conclave__Admin__Member *m = s->members[i];
        if (!is_down(m) || strcmp(m->role, "voter") != 0) continue;
        size_t at = n++; /* sorted, the longest silence first */
        for (; at > 0 && silent[at - 1] < m->contact_ms; at--)
            silent[at] = silent[at - 1];
        silent[at] = m->contact_ms;
    }
    return n > may_die ? silent[may_die] : 0;
}

static void alarm_of_down(Conclave__Admin__Status *s, const Conclave__Admin__Member *m, struct arena *arena) {
    const char *peer = m->peer ? m->peer : "?";
    char text[320], next[320];
    if (!is_refused(m) && is_outside(m)) {
        (void)snprintf(text, sizeof text, "master %" PRIu64 " (%s) is running but was rejected: %s", m->id, peer,
                       m->fault);
        alarm_add(s, arena, ALARM_MASTER_DOWN, text,
                  "read its log (journalctl -u conclave-master), correct its settings or certificate, and restart it");
        return;
    }
    if (!is_refused(m)) {
        (void)snprintf(text, sizeof text, "master %" PRIu64 " (%s) is not responding", m->id, peer);
        (void)snprintf(next, sizeof next,
                       "start the master (systemctl start conclave-master); if it is permanently lost, run conclave "
                       "members remove %" PRIu64,
                       m->id);
        alarm_add(s, arena, ALARM_MASTER_DOWN, text,
                  strcmp(m->role, "voter") ? next : master_fault_advice(MASTER_FAULT_DOWN));
        return;
    }
    (void)snprintf(text, sizeof text, "master %" PRIu64 " (%s) was rejected by the other masters: %s", m->id, peer,
                   strcmp(m->state, "wiped") != 0 ? "its data directory is outdated"
                                                  : "its directory was wiped or replaced");
    (void)snprintf(
        next, sizeof next,
        "restore its latest data directory; if that is lost, run conclave members remove %" PRIu64
        ", then re-add the host with an empty data directory (conclave join, or conclave members add --peer %s)",
        m->id, peer);
    alarm_add(s, arena, ALARM_MASTER_DOWN, text, next);
}

/* Adds an alarm for a master that others hear and we do not. A restart helps only if it is the leader. */
static void alarm_of_silent(Conclave__Admin__Status *s, const struct views *v, const Conclave__Admin__Member *m,
                            struct arena *arena) {
    const char *http = m->http ? m->http : "?";
    char text[200];
    bool full = is_full(v, m);
    (void)snprintf(text, sizeof text, "master %" PRIu64 " (%s) %s, but other masters can reach it", m->id, http,
                   full ? "is at its connection limit" : "is unreachable from this host");
    if (full)
        alarm_add(s, arena, ALARM_CONNECTIONS, text,
                  "find the clients that are holding connections open, or raise the master's open file limit (ulimit "
                  "-Hn, LimitNOFILE=)");
    else if (!strcmp(m->state, "leader"))
        alarm_add(s, arena, ALARM_MASTER_SILENT, text, LEADER_SILENT_ADVICE);
    else
        alarm_add(s, arena, ALARM_MASTER_SILENT, text,
                  "check the master's HTTP port and the network path from this host");
}

/* Adds an alarm for a master that answers us, and has another address than the one at which `s` looks for it. */
static void alarm_of_moved(Conclave__Admin__Status *s, const struct views *v, const Conclave__Admin__Member *m,
                           struct arena *arena) {
    char text[400];
    for (size_t i = 0; i < v->count && !m->connected && m->peer; i++) {
        const Conclave__Admin__Member *own = v->items[i]->node == m->id ? member_of(v->items[i], m->id) : NULL;
        if (!own || !own->peer || !strcmp(own->peer, m->peer)) continue;
        (void)snprintf(text, sizeof text,
                       "master %" PRIu64 " is configured with address %s, but master %" PRIu64 " expects it at %s",
                       m->id, own->peer, s->node, m->peer);
        alarm_add(s, arena, ALARM_MASTER_MOVED, text,
                  "list the current addresses of all masters in each master's peers setting, and make sure that they "
                  "can reach each other: see Change master addresses in OPERATING.md");
    }
}

/* A back-up may have been restored while its cluster still runs. The status describes only one of the two then. */
static void alarm_of_rival(Conclave__Admin__Status *s, const struct views *v, struct arena *arena) {
    char text[320];
    for (size_t i = 0; i < v->count; i++) {
        const Conclave__Admin__Status *other = v->items[i];
        bool foreign = s->cluster_id && other->cluster_id && strcmp(s->cluster_id, other->cluster_id) != 0;
        if (!says_it_leads(s) || !says_it_leads(other) || (!foreign && other->incarnation == s->incarnation)) continue;
        (void)snprintf(text, sizeof text, "%s is the leader of another %s, which is not shown here",
                       other->leader->http ? other->leader->http : "?",
                       foreign ? "cluster" : "incarnation of this cluster");
        alarm_add(s, arena, ALARM_TWO_CLUSTERS, text, "stop the unwanted masters, or remove them from --master");
    }
}

/* Returns the fault that a master reports in its own alarms. Older masters report some faults in no other way. */
static enum master_fault alarmed_fault(const Conclave__Admin__Status *view) {
    static const struct {
        const char *code;
        enum master_fault fault;
    } causes[] = {
        {ALARM_DISK_STALLED, MASTER_FAULT_DISK_STALLED},
        {ALARM_DISK_HARD, MASTER_FAULT_DISK_FULL},
        {ALARM_HOLD, MASTER_FAULT_NOT_VOTING},
        {ALARM_CATCHING_UP, MASTER_FAULT_NOT_VOTING},
        {ALARM_NOT_ADMITTED, MASTER_FAULT_NOT_VOTING},
        {ALARM_HISTORY_REPLACED, MASTER_FAULT_NOT_VOTING},
        {ALARM_DATA_DIRECTORY_GONE, MASTER_FAULT_NO_DIRECTORY},
    };
    for (size_t c = 0; view && c < sizeof causes / sizeof *causes; c++)
        for (size_t k = 0; k < view->n_alarms; k++)
            if (!strcmp(view->alarms[k]->code, causes[c].code)) return causes[c].fault;
    return MASTER_FAULT_NONE;
}

/* Returns what `view` says about the link between two masters. An older master knows only its own links. */
static enum master_link_state link_in(const Conclave__Admin__Status *view, uint64_t from, uint64_t to) {
    const Conclave__Admin__Member *near = view ? member_of(view, from) : NULL, *far = near ? member_of(view, to) : NULL;
    if (!far) return MASTER_LINK_UNREPORTED;
    if (near->health) return master_row_link(near, to);
    if (view->node != from) return MASTER_LINK_UNREPORTED;
    return master_row_fault(far) == MASTER_FAULT_DOWN ? MASTER_LINK_DOWN : MASTER_LINK_WORKS;
}

/* Combines the verdicts in `s` with what each master says about itself. */
static void masters_judge(const Conclave__Admin__Status *s, const struct views *v, struct masters_health *ret) {
    struct master_facts facts[HEALTH_MASTERS_MAX] = {0};
    unsigned count = s->n_members < HEALTH_MASTERS_MAX ? (unsigned)s->n_members : HEALTH_MASTERS_MAX, observer = count;
    for (unsigned i = 0; i < count; i++) {
        const Conclave__Admin__Member *m = s->members[i];
        const Conclave__Admin__Status *own = view_of(v, m->id);
        if (m->id == s->node) observer = i;
        facts[i].id = m->id;
        facts[i].voter = !strcmp(m->role, "voter");
        facts[i].fault = is_down(m) ? MASTER_FAULT_DOWN : master_row_fault(m);
        if (alarmed_fault(own) > facts[i].fault) facts[i].fault = alarmed_fault(own);
        for (unsigned k = 0; k < count; k++) {
            enum master_link_state reported = link_in(s, m->id, s->members[k]->id),
                                   seen = link_in(own, m->id, s->members[k]->id);
            facts[i].links[k] = reported > seen ? reported : seen;
        }
    }
    masters_health_judge(facts, count, observer, ret);
    for (unsigned i = 0; i < count; i++)
        if (!ret->masters[i].works) ret->masters[i].failing_ms = s->members[i]->failing_ms;
}

/* Adds one alarm for each master and link that does not work. `explained` has the masters whose own alarms do that.
 * Without a leader, the observer may be the one that is cut off, so most of its verdicts are left out. */
static void masters_alarms(Conclave__Admin__Status *s, const struct views *v, const struct masters_health *health,
                           uint32_t explained, bool led, struct arena *arena) {
    const char *addresses[HEALTH_MASTERS_MAX] = {0};
    struct alarms found = {0};
    for (unsigned i = 0; i < health->count; i++) {
        const Conclave__Admin__Member *m = s->members[i];
        const struct master_health *master = &health->masters[i];
        size_t before_move = s->n_alarms;
        alarm_of_moved(s, v, m, arena);
        size_t before = s->n_alarms;
        addresses[i] = m->peer ? m->peer : "?";
        if (is_down(m)) {
            alarm_of_down(s, m, arena);
            alarm_since(s, before, m->contact_ms);
        } else if (!master->works && (led || master->fault == MASTER_FAULT_BLOCKED)) {
            if (before == before_move && !(explained >> i & 1)) master_alarm_add(master, addresses[i], &found);
        } else if (!view_of(v, m->id)) {
            alarm_of_silent(s, v, m, arena);
        }
    }
    master_link_alarms_add(health, addresses, &found);
    for (const struct alarm *alarm = found.items; alarm < found.items + found.n; alarm++) {
        size_t before = s->n_alarms;
        alarm_add(s, arena, alarm->code, alarm->text, alarm->next);
        alarm_since(s, before, alarm->since_ms);
    }
}

static void health_judge(Conclave__Admin__Status *s, const struct views *v, struct arena *arena) {
    struct masters_health health;
    uint32_t voters = 0, down = 0, explained = 0;
    bool led = false;
    char text[160];
    masters_judge(s, v, &health);
    for (unsigned i = 0; i < health.count; i++) {
        Conclave__Admin__Member *m = s->members[i];
        voters += health.masters[i].voter;
        down += health.masters[i].voter && is_down(m);
        led |= !strcmp(m->state, "leader");
        if (alarmed_fault(view_of(v, m->id)) != MASTER_FAULT_NONE) explained |= 1u << i;
        (void)master_row_write(&health, i, m, arena);
    }
    /* An elected master serves only once it has applied the first entry of its term. */
    if (says_it_leads(s) && !s->has_first_commit_ms) led = false;
    alarms_merge(s, v, arena);
    alarm_of_rival(s, v, arena);
    masters_alarms(s, v, &health, explained, led, arena);
    uint32_t may_die = voters ? (voters - 1) / 2 : 0;
    s->has_tolerance = 1;
    s->tolerance = led ? health.tolerance : 0;
    uint32_t missed = s->agents ? s->agents->unreachable - s->agents->maintained : 0;
    if (missed) {
        (void)snprintf(text, sizeof text, "%u %s unreachable", missed, missed == 1 ? "agent is" : "agents are");
        alarm_add(s, arena, ALARM_AGENTS_UNREACHABLE, text,
                  "list the affected agents with conclave agent ls. On each host, start the agent if it is stopped, or "
                  "check its log (journalctl -u conclave-agent) for a changed address or an expired certificate. If a "
                  "host appears again with a new ID, its agent has lost its work directory: restore the directory, or "
                  "stop the old tasks and run conclave agent forget with the old ID. Do this only if the agent is "
                  "permanently lost, because it abandons the agent's tasks and makes its local volumes unavailable");
    }
    if (!led || down > may_die) {
        size_t before = s->n_alarms;
        alarm_add(s, arena, ALARM_NO_QUORUM, "the cluster has no leader with a quorum",
                  "start a majority of the masters and check the network between them. If too many master disks are "
                  "permanently lost to form a majority, run conclave recover plan on a host with a surviving disk. Use "
                  "recovery as a last resort, because it can lose the latest changes");
        alarm_since(s, before, majority_lost_ms(s, may_die));
        s->health = (char *)"no-quorum";
    } else {
        s->health = (char *)(s->n_alarms ? "degraded" : "healthy");
    }
}

Conclave__Admin__Status *views_merge(const struct views *v, struct arena *arena) {
    Conclave__Admin__Status *best = views_best(v);
    if (!best) return NULL;
    members_merge(best, v);
    health_judge(best, v, arena);
    failover_judge(best, v->items, v->count, arena);
    return best;
}

void hashes_judge(Conclave__Admin__HashReport *report) {
    const char *first = NULL;
    bool differ = false, missing = false;
    for (size_t i = 0; i < report->n_members; i++) {
        const char *hash = report->members[i]->hash;
        missing |= !hash;
        differ |= first && hash && strcmp(first, hash) != 0;
        if (!first) first = hash;
    }
    report->verdict = (char *)(differ ? "DIVERGED" : missing || !first ? "PARTIAL" : "AGREE");
}
