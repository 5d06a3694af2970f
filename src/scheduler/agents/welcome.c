/* SPDX-License-Identifier: Apache-2.0
 * An agent says Hello, is registered or recognised, is welcomed, and has its tasks merged with the log. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/hash.h"
#include "base/log.h"
#include "scheduler/agents/hello.h"
#include "scheduler/agents/master_host.h"
#include "scheduler/agents/points_report.h"
#include "scheduler/agents/private.h"
#include "scheduler/state/config.h"
#include "scheduler/state/obligations.h"
#include "scheduler/state/silence.h"
#include "scheduler/state/timeline.h"
#include "wire/arena.h"
#include "wire/protobuf.h"

/* ---- welcome and merge ---- */

struct merge {
    struct agents *a;
    struct agent_link *l;
    bool refused; /* the log did not take what the merge found */
};

static int merge_vanished(struct agents *a, const struct task *task) {
    const struct framework *f = state_framework(a->lead->state, task->framework);
    Conclave__Log__LaunchId id = agents_launch_id(task->launch);
    if (!f) return 0;
    return leader_propose(
        a->lead, NULL,
        COMMAND(task_vanished, .agent = task->agent, .framework_id = f->id, .task_id = task->id, .launch = &id), NULL,
        NULL);
}

static void merge_verdict_follow(void *ctx, enum merge_verdict verdict, const struct task *task,
                                 const struct agent_task *row) {
    struct merge *merge = ctx;
    static const uint8_t any[16]; /* "forget it": no uuid is asked for */
    switch (verdict) {
    case MERGE_SEND_LAUNCH:
        agents_send_launch(merge->a, task);
        break;
    case MERGE_VANISHED:
        if (merge_vanished(merge->a, task)) merge->refused = true;
        break;
    case MERGE_SEND_KILL:
        agents_send_kill(merge->a, task);
        break;
    case MERGE_FORGET:
        agents_ack_on(merge->a, merge->l, row->framework_id, row->task_id, row->launch, any);
        break;
    case MERGE_KILL_UNKNOWN:
        agents_kill_on(merge->a, merge->l, row->framework_id, row->task_id, row->launch, STATE_GRACE_DEFAULT);
        break;
    }
}

static size_t rows_from_keys(Conclave__Link__TaskKey *const *keys, size_t n, struct agent_task *rows) {
    for (size_t i = 0; i < n; i++)
        rows[i] = (struct agent_task){.framework_id = keys[i]->framework_id,
                                      .task_id = keys[i]->task_id,
                                      .state = keys[i]->state,
                                      .launch = {keys[i]->launch->index, keys[i]->launch->n, keys[i]->launch->k}};
    return n;
}

void agents_merge(struct agents *a, struct agent_link *l, Conclave__Link__TaskKey *const *keys, size_t n) {
    const struct agent *agent = state_agent(a->lead->state, l->agent);
    struct agent_task *rows = calloc(n + 1, sizeof *rows);
    struct merge merge = {.a = a, .l = l};
    l->merging = false;
    if (agent && rows)
        merge_agent_tasks(a->lead->state, agent, rows, rows_from_keys(keys, n, rows), merge_verdict_follow, &merge);
    free(rows);
    agents_time_limits_serve(a, l);
    if (merge.refused) link_close(l->link); /* its next Hello merges again */
}

static int number_order(const void *a, const void *b) {
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return (x > y) - (x < y);
}

/* Equal digests mean that the tasks which are not busy agree with the log. */
static bool hello_agrees(struct agents *a, const struct agent *agent, const Conclave__Link__Hello *hello) {
    if (!hello->has_digest || hello->digest.len != 16) return false;
    uint64_t *skip = calloc(hello->n_busy + 1, sizeof *skip);
    size_t n = 0;
    if (!skip) return false;
    for (size_t i = 0; i < hello->n_busy; i++) {
        const struct framework *f = state_framework_by_id(a->lead->state, hello->busy[i]->framework_id);
        const struct task *task = f ? state_task_by_id(a->lead->state, f->number, hello->busy[i]->task_id) : NULL;
        if (task) skip[n++] = task->number;
    }
    qsort(skip, n, sizeof *skip, number_order);
    struct hash128 ours = obligation_digest(a->lead->state, agent, skip, n);
    struct hash128 theirs = {.lo = load_u64(hello->digest.data), .hi = load_u64(hello->digest.data + 8)};
    free(skip);
    return hash128_equal(ours, theirs);
}

/* The leader asks for the whole list when the digest leaves anything open. No order goes out before the list is merged,
 * so "the agent does not have it" also means "no launch of it is on its way". */
static bool hello_needs_list(struct agents *a, const struct agent *agent, const Conclave__Link__Hello *hello) {
    if (hello->n_busy || !hello_agrees(a, agent, hello)) return true;
    for (const struct queue *q = agent->tasks.next; q != &agent->tasks; q = q->next)
        if (!QUEUE_ENTRY(q, struct task, on_agent)->confirmed) return true;
    return false;
}

static uint64_t names_hash(const struct state *state) {
    const char *names = state_config(state)->http_names;
    return hash128_of(names, strlen(names)).lo + state_config(state)->level;
}

/* Thousands of agents are sent the same, so it is looked up once between two turns that serve links. */
static struct agents_masters *masters_now(struct agents *a) {
    struct agents_masters *m = &a->masters;
    if (m->known) return m;
    m->link_count = members_links(a->lead, m->views, m->links);
    m->http_count = members_https(a->lead, m->views, m->https);
    m->known = true;
    agents_turn_plan(a);
    return m;
}

static bool has_unhealthy_copy(const struct state *state, const struct agent *agent) {
    for (const struct task *t = agent_task_first(agent); t; t = agent_task_after(agent, t)) {
        if (!t->in_slot || t->healthy || t->state != TASK_RUNNING) continue;
        const struct slot *slot = state_slot_of_task(state, t->number);
        if (slot && slot->task == t->number && state_version(state, slot->version)->parsed->health) return true;
    }
    return false;
}

/* The Welcome also says what an agent must know of the cluster besides its orders. */
static void welcome_send(struct agents *a, struct agent_link *l, const struct agent *agent) {
    Conclave__Link__Fence fence = agents_fence(a->lead);
    Conclave__Link__Welcome welcome = CONCLAVE__LINK__WELCOME__INIT;
    const struct config_record *config = state_config(a->lead->state);
    welcome.agent_id = agent->id;
    welcome.fence = &fence;
    Conclave__Link__TimelinePosition position;
    welcome.position = timeline_position_write(timeline_now(a->lead->state), &position);
    welcome.has_rolled_back = welcome.rolled_back = l->saw_lost_entries;
    l->saw_lost_entries = false;
    welcome.has_awaits_health = welcome.awaits_health = has_unhealthy_copy(a->lead->state, agent);
    welcome.ping_ms = l->pings.known_ms;
    welcome.agent_timeout_ms = config->agent_timeout_ms;
    welcome.has_handles_stalls = welcome.handles_stalls = true;
    welcome.has_level = config->level > 1;
    welcome.level = config->level;
    welcome.leader = l->origin ? (char *)a->lead->config->link_advertise : NULL;
    struct agents_masters *masters = masters_now(a);
    char text[STATE_HTTP_NAMES_MAX], *names[CONFIG_HTTP_NAMES_MAX];
    welcome.masters = masters->links;
    welcome.n_masters = masters->link_count;
    welcome.http_masters = masters->https;
    welcome.n_http_masters = masters->http_count;
    memcpy(text, config->http_names, sizeof text);
    welcome.http_names = names;
    welcome.n_http_names = config_names_split(text, names);
    l->names_sent = names_hash(a->lead->state);
    l->storage_sent = 0;
    (void)agents_send(a, l->link, LINK_BULK, FRAME(WELCOME), &welcome.base);
}

/* Below feature level 2 the log cannot have the mark. */
static bool is_ephemeral(const struct agents *a, const struct agent_link *l) {
    return l->ephemeral && state_config(a->lead->state)->level >= 2;
}

static bool has_zone(const struct agents *a, const struct agent_link *l) {
    return l->has_zone && state_config(a->lead->state)->level >= 2;
}

/* Whether the record has what the agent's Hello says and only feature level 2 can keep. The names of region and zone
 * are also in its AgentInfo, which hello_is_known compares. */
static bool has_marks(const struct agents *a, const struct agent_link *l, const struct agent *agent) {
    return is_ephemeral(a, l) == agent->ephemeral && has_zone(a, l) == (*agent->zone != '\0');
}

void agents_send_names(struct agents *a, struct agent_link *l) {
    const struct agent *agent = state_agent(a->lead->state, l->agent);
    if (!agent || l->names_sent == names_hash(a->lead->state)) return;
    if (has_marks(a, l, agent))
        welcome_send(a, l, agent);
    else
        link_close(l->link); /* the level was raised: its next Hello registers the mark, before it reports volumes */
}

void agents_send_members(struct agents *a, struct agent_link *l) {
    struct agents_masters *masters = masters_now(a);
    Conclave__Link__Leader leader = CONCLAVE__LINK__LEADER__INIT;
    leader.term = a->lead->term;
    leader.link = (char *)a->lead->config->link_advertise;
    leader.masters = masters->links;
    leader.n_masters = masters->link_count;
    leader.http_masters = masters->https;
    leader.n_http_masters = masters->http_count;
    (void)agents_send(a, l->link, LINK_CONTROL, FRAME(LEADER), &leader.base);
}

static void link_welcome(struct agents *a, struct agent_link *l, const Conclave__Link__Hello *hello) {
    const struct agent *agent = state_agent(a->lead->state, l->agent);
    struct agent_link *old = agents_link_of(a, l->agent);
    if (old) {
        agents_here_end(a, old);
        if (old->link) link_close(old->link);
    }
    if (hello->containment && strlen(hello->containment) < sizeof l->containment)
        (void)strcpy(l->containment, hello->containment);
    link_capabilities_take(l, hello->capabilities);
    l->reports_dropped = false;
    l->volumes.reported = false;
    l->volumes.orders = 0;
    points_report_free(l->points.report);
    l->points = (struct link_points){.proposing = l->points.proposing};
    buf_done(&l->list); /* This and the next are left if the link was welcome in an earlier term. */
    free(l->images.held);
    free(l->images.usage);
    l->images = (struct link_images){0};
    agents_networks_reset(l);
    l->state = LINK_WELCOME;
    l->term = a->lead->term;
    agents_pings_begin(a, l);
    /* That thousands follow a new leader is no news. */
    bool routine = l->pings.known_ms > AGENTS_PING_MS && !old && !agents_soft(a, l->agent)->away_since_ms &&
                   agent->registered < state_leader(a->lead->state)->index;
    agents_here_set(a, l);
    agents_twins_welcome(a, l, hello);
    agents_rollback_check(a, l, hello);
    log_event(routine ? LOG_DEBUG : LOG_INFO, "agent_here", "agent=%s tasks=%" PRIu32 " ms=%" PRIu64, agent->id,
              agent->task_count, leader_current_for_ms(a->lead));
    if (l->origin) log_event(LOG_WARN, "agent_relayed", "agent=%s master=%" PRIu64, agent->id, l->origin->master);
    welcome_send(a, l, agent);
    l->merging = hello_needs_list(a, agent, hello);
    if (l->merging) agents_list_ask(a, l);
    for (const struct queue *q = agent->tasks.next; !l->merging && q != &agent->tasks; q = q->next)
        agents_send_kill(a, QUEUE_ENTRY(q, struct task, on_agent));
    agents_time_limits_serve(a, l);
    a->lead->listener.on_agent_ready(a->lead->listener.ctx, l->agent);
}

/* ---- hello ---- */

static void agent_registered(void *ctx, int status, const struct outcome *outcome) {
    struct agent_link *l = ctx;
    CHECK_MAGIC(l, AGENT_LINK_MAGIC);
    struct agents *a = l->owner;
    l->uses--;
    if (!l->link) {
        agents_link_drop(l);
        return;
    }
    l->state = LINK_WAITING;
    if (status == 0 &&
        outcome->code == OUTCOME_REFUSED) { /* one agent too many, for example: there may be room later */
        agents_refuse(a, l, outcome->reason, false);
        return;
    }
    agents_hello_serve(a, l, status == 0);
}

/* The identity in the agent's certificate; "" without TLS. */
static const char *certificate_of(const struct agent_link *l, char ret[TLS_URI_MAX]) {
    const struct tls_identity *identity = agents_link_identity(l);
    return identity ? tls_identity_format(identity, ret) : "";
}

static void hello_register(struct agents *a, struct agent_link *l, const Conclave__Link__Hello *hello) {
    char certificate[TLS_URI_MAX];
    Conclave__Log__AgentRegister body = CONCLAVE__LOG__AGENT_REGISTER__INIT;
    struct err err;
    if (hello_domain_check(state_config(a->lead->state), hello, &err)) {
        l->state = LINK_STANDBY;
        agents_refuse(a, l, err.text, false);
        return;
    }
#define TEXT_TAKE(name) body.name = hello->name;
    AGENT_TOLD(TEXT_TAKE)
#undef TEXT_TAKE
    body.uuid = hello->uuid;
    body.info = hello->info;
    body.resources = hello->resources;
    body.certificate = (char *)certificate_of(l, certificate);
    body.n_volumes = hello->n_volumes;
    body.volumes = hello->volumes;
    body.has_ephemeral = body.ephemeral = is_ephemeral(a, l);
    body.region = has_zone(a, l) ? hello->region : NULL;
    body.zone = has_zone(a, l) ? hello->zone : NULL;
    if (leader_propose(a->lead, NULL, COMMAND_OF(agent_register, &body), agent_registered, l)) {
        link_close(l->link); /* it comes again */
        return;
    }
    l->uses++;
    l->state = LINK_REGISTERING;
}

/* An agent older than 0.4.0 sends no admission, and would never replace a link that a lost probe has blocked. */
static bool needs_path_probe(struct agents *a, const Conclave__Link__Hello *hello) {
    if (!a->lead->current || !hello->has_admission) return false;
    const struct agent *agent = state_agent_by_uuid(a->lead->state, hello->uuid.data);
    const struct agent_link *here = agent ? agents_link_of(a, agent->number) : NULL;
    return here && here->origin;
}

/* A restart ends the suspicion that failed tasks have raised (planner/suspicion.h). The other masters learn of the
 * restart only through a registration. */
static bool restarted_after_failure(struct agents *a, const struct agent_link *l) {
    uint64_t failed_process = agents_soft(a, l->agent)->failed_process;
    return failed_process && failed_process != l->process;
}

/* A registration also takes a marked agent back. */
static bool needs_registration(struct agents *a, const struct agent_link *l, const struct agent *agent,
                               const Conclave__Link__Hello *hello, bool registered) {
    char certificate[TLS_URI_MAX];
    if (!agent || !has_marks(a, l, agent)) return true;
    if (!registered && !hello_is_known(agent, hello, certificate_of(l, certificate))) return true;
    agents_mark_inherit(a, agent);
    if (agent_heard(agent)) return !registered && restarted_after_failure(a, l);
    return !agents_on_probation(a, agent);
}

void agents_hello_answer(struct agents *a, struct agent_link *l, const Conclave__Link__Hello *h, bool registered) {
    if (a->lead->current && h->admission == CONCLAVE__LINK__ADMISSION__REJECTED) {
        l->state = LINK_STANDBY;
        agents_clone_answer(a, l, h);
        return;
    }
    if (!a->lead->current || l->watch_only) {
        l->state = l->watch_only || a->lead->role != REPLICA_LEADER ? LINK_STANDBY : LINK_WAITING;
        l->term = a->lead->term;
        if (needs_path_probe(a, h))
            agents_path_probe(a, l);
        else
            agents_send_leader(a, l);
        if (l->state == LINK_STANDBY) buf_done(&l->hello);
        return;
    }
    const struct agent *agent = state_agent_by_uuid(a->lead->state, h->uuid.data);
    if (agent) l->agent = agent->number;
    if (!registered) link_master_host_recall(a, l, agent);
    l->process = h->process; /* 0: it sent none */
    l->ephemeral = h->ephemeral;
    l->has_zone = h->region && h->zone && *h->zone;
    if (!agents_identity_fits(a, l, agent) || !agents_fence_fits(a, l, h))
        l->state = LINK_STANDBY; /* it was refused */
    else if (agent && agent->status == AGENT_GONE_STATUS)
        agents_refuse_gone(a, l);
    else if (agent && !agents_place_free(a, l, agent, h))
        l->state = LINK_STANDBY; /* it was refused */
    else if (needs_registration(a, l, agent, h, registered))
        hello_register(a, l, h);
    else
        link_welcome(a, l, h);
    if (l->state != LINK_WELCOME) return;
    if (registered) agents_soft(a, l->agent)->failed_process = 0;
    buf_done(&l->hello);
}

void agents_hello_serve(struct agents *a, struct agent_link *l, bool registered) {
    struct arena arena;
    ProtobufCMessage *message = NULL;
    struct err err = {0};
    arena_init(&arena, AGENTS_ARENA_MAX);
    if (protobuf_parse(&conclave__link__hello__descriptor, l->hello.data, l->hello.len, 0, &arena, &message, &err))
        agents_refuse(a, l, err.text, false);
    else
        agents_hello_answer(a, l, (const Conclave__Link__Hello *)message, registered);
    arena_done(&arena);
}
