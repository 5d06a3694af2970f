/* SPDX-License-Identifier: Apache-2.0
 * /conclave/v1/...: the API of the CLI. Every master answers for itself; changes need the leader.
 *
 *   GET  status[?master=ID]                  how this master, or that one, sees the cluster
 *   GET  hash[?index=N]                      its state hash at an applied position
 *   GET  log[?from=N&count=M]                committed entries of its log, raw
 *   GET  agents, frameworks, tasks[?find=&task=&framework=&live=1&limit=]
 *
 * More of them are in api_files.c, api_members.c, api_config.c and api_operate.c. */
#include "scheduler/api/access.h"
#include "scheduler/api/alarms.h"
#include "scheduler/api/answer.h"
#include "scheduler/api/handlers.h"
#include "scheduler/api/relay.h"
#include "scheduler/api/status.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "conclave/admin.pb-c.h"
#include "scheduler/agents/agents.h"
#include "scheduler/frameworks/events.h"
#include "scheduler/node/members.h"
#include "scheduler/offers/offers.h"
#include "scheduler/api/relay.h"
#include "scheduler/reader/machines.h"
#include "scheduler/state/maintenance.h"
#include "wire/health/master_rows.h"
#include "wire/json.h"

#define LOG_COUNT_MAX 1000
#define LOG_BYTES_MAX (1u << 20) /* of a page: one to two milliseconds of the state thread */

static char *arena_text(struct arena *arena, const char *text) {
    return arena_strndup(arena, text, strlen(text));
}

/* ---- status ---- */

static const char *role_text(enum replica_role role) {
    return role == REPLICA_LEADER ? "leader" : role == REPLICA_CANDIDATE ? "candidate" : "follower";
}

static Conclave__Admin__Member *status_member(const struct master_parts *parts, const struct replica_status *r,
                                              unsigned i, struct arena *arena) {
    const struct leader *lead = parts->lead;
    const struct replica_peer_status *p = &r->peers[i];
    Conclave__Admin__Member *out = ARENA_MESSAGE(arena, Conclave__Admin__Member, CONCLAVE__ADMIN__MEMBER__INIT);
    if (!out || !master_row_write(&r->health, i, out, arena)) return NULL;
    bool self = p->id == r->node_id;
    out->version = p->program_level ? arena_text(arena, p->program_version) : NULL;
    out->has_program_level = p->program_level != 0;
    out->program_level = p->program_level;
    out->id = p->id;
    out->peer = arena_text(arena, p->address);
    out->role = (char *)(p->voter ? "voter" : "learner");
    out->has_contact_ms = 1;
    out->contact_ms = self ? 0 : p->contact_ms;
    out->has_connected = 1;
    out->connected = self || p->connected;
    out->has_sync_ms = p->sync_ms >= 0;
    out->sync_ms = out->has_sync_ms ? (uint64_t)p->sync_ms : 0;
    out->has_round_trip_ms = !self && p->round_trip_ms >= 0;
    out->round_trip_ms = out->has_round_trip_ms ? (uint64_t)p->round_trip_ms : 0;
    out->fault = p->fault[0] ? arena_text(arena, p->fault) : NULL;
    if (p->refused == REPLICA_REFUSED_WIPED) out->state = (char *)"wiped";
    if (p->refused == REPLICA_REFUSED_OLDER) out->state = (char *)"older-copy";
    if (self) {
        out->http = (char *)lead->config->http_advertise;
        out->link = (char *)lead->config->link_advertise;
        out->state = (char *)role_text(r->role);
        out->has_fsync_p99_us = out->has_snapshot_index = 1;
        out->fsync_p99_us = r->fsync_p99_us;
        out->snapshot_index = r->snapshot_index;
    }
    if (self && parts->tls) {
        struct tls_stats tls;
        tls_stats(parts->tls, &tls);
        out->has_certificate_ends_s = 1;
        out->certificate_ends_s = tls.expires_s;
        out->has_ca_key = lead->config->ca_key != NULL;
        out->ca_key = parts->issuer.ca && !parts->issuer.failure.code;
    }
    if (r->role == REPLICA_LEADER) {
        uint64_t match = self ? r->last_index : p->match_index;
        out->has_lag_entries = self || match || p->connected; /* a new leader knows nothing of an absent member */
        out->lag_entries = match >= r->last_index ? 0 : (int64_t)(r->last_index - match);
        out->lag_ms = lag_of(&parts->applied.lag, match, state_applied_index(lead->state), clock_mono_ms());
        out->has_lag_ms = out->lag_ms >= 0;
    }
    return out;
}

static int status_members(const struct master_parts *parts, const struct replica_status *r,
                          Conclave__Admin__Status *ret, struct arena *arena) {
    ret->members = arena_alloc(arena, REPLICA_MEMBERS_MAX * sizeof *ret->members);
    if (!ret->members) return ERR_LIMIT;
    struct member_view views[REPLICA_MEMBERS_MAX];
    (void)members_view(parts->lead, r, views);
    for (unsigned i = 0; i < r->peer_count && i < REPLICA_MEMBERS_MAX; i++) {
        Conclave__Admin__Member *member = status_member(parts, r, i, arena);
        if (!member) return ERR_LIMIT;
        if (!member->http && views[i].http[0]) member->http = arena_text(arena, views[i].http);
        if (views[i].zone[0]) member->zone = arena_text(arena, views[i].zone);
        member->has_standby = member->standby = views[i].standby;
        member->has_pinned = member->pinned = views[i].pinned;
        ret->members[ret->n_members++] = member;
    }
    return 0;
}

static int status_tasks(const struct leader *lead, Conclave__Admin__Status *ret, struct arena *arena) {
    struct state_counts counts;
    state_counts(lead->state, &counts);
    ret->has_tasks_live = 1;
    ret->tasks_live = counts.tasks_live;
    ret->has_services = 1;
    ret->services = state_service_count(lead->state);
    ret->has_frameworks = 1;
    ret->frameworks = counts.frameworks_connected;
    ret->agents = ARENA_MESSAGE(arena, Conclave__Admin__AgentCounts, CONCLAVE__ADMIN__AGENT_COUNTS__INIT);
    ret->tasks = arena_alloc(arena, 14 * sizeof *ret->tasks);
    if (!ret->agents || !ret->tasks) return ERR_LIMIT;
    ret->agents->active = counts.agents_active;
    ret->agents->unreachable = counts.agents_unreachable;
    ret->agents->gone = counts.agents_gone;
    ret->agents->maintained = counts.agents_unreachable ? agents_away_for_maintenance(lead->state) : 0;
    ret->agents->has_maintained = ret->agents->maintained > 0;
    for (uint32_t s = 0; s < 14; s++) {
        uint64_t n = task_state_terminal(s) ? counts.tasks_ever[s] : counts.tasks_now[s];
        Conclave__Admin__Status__TasksEntry *entry =
            ARENA_MESSAGE(arena, Conclave__Admin__Status__TasksEntry, CONCLAVE__ADMIN__STATUS__TASKS_ENTRY__INIT);
        if (!entry) return ERR_LIMIT;
        if (n == 0) continue;
        entry->key = (char *)task_state_name(s);
        entry->has_value = 1;
        entry->value = n;
        ret->tasks[ret->n_tasks++] = entry;
    }
    return 0;
}

static void status_leader(const struct leader *lead, const struct replica_status *r, Conclave__Admin__Status *ret,
                          struct arena *arena) {
    const char *http = NULL;
    if (r->leader_id == 0) return;
    ret->leader = ARENA_MESSAGE(arena, Conclave__Admin__Leader, CONCLAVE__ADMIN__LEADER__INIT);
    if (!ret->leader) return;
    ret->leader->has_id = 1;
    ret->leader->id = r->leader_id;
    if (leader_known(lead, &http, NULL)) ret->leader->http = (char *)http;
    ret->leader->has_since_ms = 1;
    ret->leader->since_ms = r->leader_since_ms;
}

int admin_status_make(const struct call *call, Conclave__Admin__Status *ret) {
    struct arena *arena = call->arena;
    struct leader *lead = call->lead;
    struct replica_status r;
    char cluster[33];
    struct hash128 id = {0};
    replica_status(lead->replica, &r);
    for (int i = 0; i < 8; i++) {
        id.hi = id.hi << 8 | lead->config->replica.cluster_id[i];
        id.lo = id.lo << 8 | lead->config->replica.cluster_id[8 + i];
    }
    hash128_hex(id, cluster);
    Conclave__Admin__Status s = CONCLAVE__ADMIN__STATUS__INIT;
    s.cluster_id = arena_text(arena, cluster);
    s.has_incarnation = s.has_term = s.has_commit = s.has_applied = s.has_level = s.has_node = 1;
    s.incarnation = state_incarnation(lead->state);
    s.term = r.term;
    s.commit = r.commit_index;
    s.applied = r.applied_index;
    s.level = state_config(lead->state)->level;
    s.node = r.node_id;
    status_leader(lead, &r, &s, arena);
    if (lead->current) {
        s.has_agents_back = s.has_offers = s.has_first_commit_ms = 1;
        s.agents_back = agents_here_count(call->parts->agents);
        s.offers = offers_outstanding(call->parts->offers);
        s.use = arena_alloc(arena, sizeof *s.use);
        if (s.use) s.use = use_message(agents_use_sum(call->parts->agents), s.use);
        s.first_commit_ms = lead->first_commit_ms;
        s.has_first_offer_ms = offers_first_ms(call->parts->offers) >= 0;
        s.first_offer_ms = offers_first_ms(call->parts->offers);
    }
    if (status_members(call->parts, &r, &s, arena) || status_tasks(lead, &s, arena) || api_alarms(call, &s))
        return ERR_LIMIT;
    *ret = s;
    return 0;
}

/* A master that has no current state cannot check a user, and its alarms say why. But it knows the other masters. */
static void status_of_other(struct call *call, uint64_t id) {
    struct replica_status r;
    struct member_view views[REPLICA_MEMBERS_MAX];
    if (!call_require(call, RIGHT_VIEW)) return;
    replica_status(call->lead->replica, &r);
    for (unsigned i = 0, n = members_view(call->lead, &r, views); i < n; i++) {
        if (views[i].id != id) continue;
        relay_member(call, views[i].http, "/conclave/v1/status");
        return;
    }
    call_reply_text(call, 404, "Master ID not found: see conclave members ls");
}

void serve_get_status(struct call *call) {
    Conclave__Admin__Status s;
    if (call->args->master)
        status_of_other(call, call->args->master);
    else if (admin_status_make(call, &s))
        reply_unavailable(call->x, "Out of memory");
    else
        reply_message(call->x, &s.base);
}

/* ---- hash, log ---- */

void serve_get_state_hash(struct call *call) {
    struct leader *lead = call->lead;
    uint64_t applied = call->parts->applied.entry, index = applied, oldest = applied;
    struct hash128 hash;
    while (applied_hash_at(&call->parts->applied, oldest - 1, &hash))
        oldest--;
    if (call->args->has_index) index = call->args->index;
    if (!applied_hash_at(&call->parts->applied, index, &hash)) {
        call_reply_text(call, 404,
                        index > applied ? "This master has not applied the requested log entry yet"
                                        : "The requested log entry is no longer available on this master");
        return;
    }
    char hex[33];
    hash128_hex(hash, hex);
    Conclave__Admin__Hash out = CONCLAVE__ADMIN__HASH__INIT;
    out.node = lead->config->replica.node_id;
    out.index = index;
    out.hash = hex;
    out.oldest = oldest;
    reply_message(call->x, &out.base);
}

struct log_gather {
    Conclave__Admin__Log *log;
    struct arena *arena;
    size_t bytes;
    bool full;
};

static void log_entry(void *ctx, uint64_t index, uint64_t term, int type, const uint8_t *data, size_t len) {
    struct log_gather *g = ctx;
    if (g->full || (g->log->n_entries && g->bytes + len > LOG_BYTES_MAX)) {
        g->full = true;
        return;
    }
    Conclave__Admin__LogEntry *e = ARENA_MESSAGE(g->arena, Conclave__Admin__LogEntry, CONCLAVE__ADMIN__LOG_ENTRY__INIT);
    uint8_t *copy = e ? arena_alloc(g->arena, len) : NULL;
    if (!copy) {
        g->full = true;
        return;
    }
    if (len) memcpy(copy, data, len);
    g->bytes += len;
    e->index = index;
    e->term = term;
    e->type = (uint32_t)type;
    e->data.data = copy;
    e->data.len = len;
    g->log->entries[g->log->n_entries++] = e;
}

void serve_read_log(struct call *call) {
    struct arena *arena = call->arena;
    struct leader *lead = call->lead;
    struct replica_status r;
    uint64_t count = call->args->count, first = 0;
    struct err err = {0};
    replica_status(lead->replica, &r);
    uint64_t from = call->args->has_from ? call->args->from : r.first_index;
    if (count > LOG_COUNT_MAX) count = LOG_COUNT_MAX;
    Conclave__Admin__Log out = CONCLAVE__ADMIN__LOG__INIT;
    out.first = r.first_index;
    out.commit = r.commit_index;
    out.entries = arena_alloc(arena, (count + 1) * sizeof *out.entries);
    struct log_gather g = {.log = &out, .arena = arena};
    int rc = out.entries ? 0 : ERR_NOMEM;
    if (rc == 0 && count > 0) rc = replica_log_read(lead->replica, from, (unsigned)count, log_entry, &g, &first, &err);
    if (rc)
        call_reply_text(call, err_http_status(rc), err.text);
    else
        reply_message(call->x, &out.base);
}

/* ---- agents, tasks ---- */

/* `id` and `by_id` are the members of the question to which find= applies. */
static void rows_answer(struct call *call, struct question *q, char id[STATE_ID_MAX + 1], bool *by_id) {
    if (call->args->has_find) {
        q->find = *by_id = true;
        (void)snprintf(id, STATE_ID_MAX + 1, "%s", call->args->find);
    }
    call_answer(call, q);
}

void serve_list_agents(struct call *call) {
    struct question q;
    rows_answer(call, call_question(call, QUESTION_AGENT_ROWS, &q), q.agent, &q.by_agent);
}

void serve_list_frameworks(struct call *call) {
    struct question q;
    rows_answer(call, call_question(call, QUESTION_FRAMEWORK_ROWS, &q), q.framework, &q.by_framework);
}

void serve_list_tasks(struct call *call) {
    struct question q;
    call_question(call, QUESTION_TASK_ROWS, &q);
    if (!strcmp(call->args->task_order.word, "newest")) q.order = ORDER_NEWEST;
    rows_answer(call, &q, q.task, &q.by_task);
}

void serve_list_machines(struct call *call) {
    call_answer_kind(call, QUESTION_MACHINES);
}

void serve_get_survival(struct call *call) {
    if (*call->args->machine && *call->args->zone)
        call_reply_text(call, 400, "Specify either machine or zone, not both");
    else if (call->lead->current)
        call_answer_kind(call, QUESTION_SURVIVAL);
    else
        reply_unavailable(call->x, "Cannot determine which masters and agents are running because no leader is "
                                   "responding; check the masters with conclave status");
}

void serve_get_demand(struct call *call) {
    call_answer(call, &(struct question){.kind = QUESTION_DEMAND, .limit = UINT64_MAX});
}

void serve_list_roles(struct call *call) {
    call_answer_kind(call, QUESTION_ROLE_SHARES);
}

void serve_explain_framework(struct call *call) {
    call_answer_kind(call, QUESTION_FRAMEWORK_WHY);
}
