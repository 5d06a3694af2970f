/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/notify/alarm_watch.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/alarm_table/table.h"
#include "scheduler/notify/subject.h"
#include "scheduler/state/incidents/history.h"
#include "wire/health/master_alarms.h"

#define POLL_MS     5000
#define POLL_BYTES  (4u << 20)
#define CAUSE_BYTES 32

/* The problems of the kinds `master` and `machine` report these. */
static bool is_reported_otherwise(const char *code) {
    return master_alarm_has_code(code) || !strcmp(code, ALARM_AGENTS_UNREACHABLE);
}

static void master_cause(uint64_t master, char ret[CAUSE_BYTES]) {
    (void)snprintf(ret, CAUSE_BYTES, "master %" PRIu64, master);
}

/* `master` is the one that the alarm is about, or 0. The problem is the same whichever master leads. `local` is NULL
 * for an alarm from a poll. */
static void alarm_append(struct buf *list, const char *code, uint64_t master, const struct alarm *local,
                         const char *what, const char *next) {
    char cause[CAUSE_BYTES] = "", text[2 * sizeof(struct alarm)];
    struct problem p = {"alarm", code, cause, text, .delay_ms = PROBLEM_DELAY_MS, .master = master};
    if (is_reported_otherwise(code)) return;
    if (master)
        master_cause(master, cause);
    else if (local && local->subject)
        (void)snprintf(cause, sizeof cause, "%" PRIu64, local->subject);
    if (local) p.agent = local->agent;
    if (local && !local->agent && !strncmp(code, "VOLUME_", strlen("VOLUME_"))) p.volume = local->subject;
    p.advice_at = (uint32_t)snprintf(text, sizeof text, "%s%s%.1024s", master ? cause : "", master ? ": " : "", what);
    (void)snprintf(text + p.advice_at, sizeof text - p.advice_at, ". Next: %s", next);
    problem_append(list, &p);
}

/* Keeps the alerts and history entries of alarms open that cannot be seen now: those with this cause, or those with
 * this code. */
static void alerts_keep(struct buf *list, const struct state *state, const char *cause, const char *code) {
    for (const struct notice *n = NULL; (n = state_notice_after(state, n));) {
        if (n->end || strcmp(n->kind, "alarm") != 0) continue;
        char name[NOTICE_NAME_MAX + 1];
        struct problem p = notice_problem(n, name);
        p.delay_ms = PROBLEM_NEVER;
        if (cause ? !strcmp(p.cause, cause) : !strcmp(name, code)) problem_append(list, &p);
    }
    for (const struct incident_entry *e = NULL; (e = incident_entry_after(state, e));) {
        if (!e->active || e->kind != INCIDENT_ALARM || strcmp(cause ? e->subject : e->name, cause ? cause : code) != 0)
            continue;
        problem_append(list, &(struct problem){"alarm", e->name, e->subject, e->text, .delay_ms = PROBLEM_NEVER});
    }
}

/* The leader raises PEER_DISK itself. */
static void follower_take(struct alarm_watch *w, const struct views *views, uint64_t id) {
    char cause[CAUSE_BYTES];
    for (size_t i = 0; i < views->count; i++) {
        const Conclave__Admin__Status *view = views->items[i];
        if (view->node != id) continue;
        for (size_t k = 0; k < view->n_alarms && k < ALARMS_MAX; k++) {
            const Conclave__Admin__Alarm *a = view->alarms[k];
            if (strcmp(a->code, ALARM_PEER_DISK) != 0 &&
                !alarm_only_warns(a->code, state_config(w->lead->state)->level))
                alarm_append(&w->polled, a->code, id, NULL, a->text, a->next);
        }
        return;
    }
    master_cause(id, cause);
    alerts_keep(&w->polled, w->lead->state, cause, NULL);
}

static bool is_raised_by_one(const Conclave__Admin__Status *views, size_t count, const char *code) {
    for (size_t i = 0; i < count; i++)
        for (size_t k = 0; k < views[i].n_alarms; k++)
            if (!strcmp(views[i].alarms[k]->code, code)) return true;
    return false;
}

static void merged_take(struct alarm_watch *w, const struct views *views) {
    Conclave__Admin__Status before[VIEWS_MAX]; /* the merge replaces the alarms of one view */
    const size_t count = views->count;
    struct arena arena;
    for (size_t i = 0; i < count; i++)
        before[i] = *views->items[i];
    arena_init(&arena, POLL_BYTES);
    const Conclave__Admin__Status *merged = views_merge(views, &arena);
    for (size_t i = 0; merged && i < merged->n_alarms; i++) {
        const Conclave__Admin__Alarm *a = merged->alarms[i];
        w->no_quorum |= !strcmp(a->code, ALARM_NO_QUORUM);
        if (!is_raised_by_one(before, count, a->code)) alarm_append(&w->polled, a->code, 0, NULL, a->text, a->next);
    }
    arena_done(&arena);
}

/* A master behind NAT may never reach its own address, so silence counts only if that address has worked before. */
static void own_port_check(struct alarm_watch *w, const struct views *views, uint64_t id) {
    bool answered = false;
    for (size_t i = 0; i < views->count; i++)
        answered |= views->items[i]->node == id;
    w->reached_self |= answered;
    if (!answered && w->reached_self)
        alarm_append(&w->polled, ALARM_MASTER_SILENT, id, NULL, "the leader's HTTP port has stopped responding",
                     LEADER_SILENT_ADVICE);
}

static void on_polled(void *ctx, const struct views *views) {
    struct alarm_watch *w = ctx;
    struct replica_status r;
    if (!w->due_ms) return; /* it was reset meanwhile */
    buf_done(&w->polled);
    buf_init(&w->polled, POLL_BYTES);
    w->no_quorum = false;
    replica_status(w->lead->replica, &r);
    for (const struct replica_peer_status *p = r.peers; p < r.peers + r.peer_count; p++)
        if (p->id != r.node_id) follower_take(w, views, p->id);
    own_port_check(w, views, r.node_id);
    const Conclave__Admin__Status *best = views_best(views);
    if (best && best->node == r.node_id) merged_take(w, views);
}

void alarm_watch_tick(struct alarm_watch *w, uint64_t now_ms) {
    if (now_ms < w->due_ms) return;
    w->due_ms = now_ms + POLL_MS;
    w->sources.poll(w->sources.ctx, on_polled, w);
}

static void site_alerts_keep(struct buf *problems, const struct state *state) {
    for (const struct alarm_kind *kind = NULL; (kind = alarm_kind_after(kind));)
        if (kind->traits & TRAIT_SITE_CHECK) alerts_keep(problems, state, NULL, kind->code);
}

static bool is_first_of_code(const struct alarms *alarms, const struct alarm *alarm) {
    for (const struct alarm *a = alarms->items; a < alarm; a++)
        if (!strcmp(a->code, alarm->code)) return false;
    return true;
}

void alarm_watch_list(const struct alarm_watch *w, struct buf *problems) {
    struct alarms alarms = {0};
    struct replica_status r;
    replica_status(w->lead->replica, &r);
    w->sources.collect(w->sources.ctx, &alarms);
    bool incomplete = alarms.left_out > 0;
    for (const struct alarm *a = alarms.items; a < alarms.items + alarms.n; a++) {
        bool of_cluster = a->of_cluster || a->subject || !strcmp(a->code, ALARM_PEER_DISK);
        incomplete |= !strcmp(a->code, ALARM_AGENTS_MORE);
        if (!a->only_warns || alarm_has_trait(a->code, TRAIT_ALERTS))
            alarm_append(problems, a->code, of_cluster ? 0 : r.node_id, a, a->text, a->next);
    }
    for (const struct alarm *a = alarms.items; incomplete && a < alarms.items + alarms.n; a++)
        if (is_first_of_code(&alarms, a)) alerts_keep(problems, w->lead->state, NULL, a->code);
    if (alarms.sites_unknown) site_alerts_keep(problems, w->lead->state);
    if (w->polled.len && !w->polled.failed) (void)buf_append(problems, w->polled.data, w->polled.len);
}

void alarm_watch_reset(struct alarm_watch *w) {
    buf_done(&w->polled);
    *w = (struct alarm_watch){.lead = w->lead, .sources = w->sources, .reached_self = w->reached_self};
}
