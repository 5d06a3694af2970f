/* SPDX-License-Identifier: Apache-2.0
 * The links of agents: their frames, terms and time. See private.h. */
#include "scheduler/agents/leaderless.h"
#include "scheduler/agents/private.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/rng.h"
#include "conclave/restart_link.pb-c.h"
#include "conclave/route_link.pb-c.h"
#include "net/link_channel.h"
#include "scheduler/agents/batch_task.h"
#include "scheduler/agents/hello.h"
#include "scheduler/agents/points.h"
#include "scheduler/node/shares.h"
#include "scheduler/node/turn.h"
#include "wire/arena.h"
#include "wire/protobuf.h"
#include "wire/report.h"

#define AGENTS_TURN_WORK  200  /* links that are served in one turn of the loop */
#define CALLS_OPEN_MAX    1000 /* see calls_refill */
#define CALLS_LOST_PER_MS 4

void agents_forgotten(struct agents *a, uint32_t agent) {
    struct agent_link *l = agents_link_here(a, agent);
    if (l) agents_here_end(a, l);
    if (slab_get(&a->soft, agent)) slab_drop(&a->soft, agent);
    if (l && l->link) link_close(l->link); /* its next Hello registers it again */
}

/* A welcome ends with its term. So does a Hello that waits: the agent sends a new one when this master leads again. */
static void link_follow_term(const struct agents *a, struct agent_link *l) {
    bool leads = a->lead->role == REPLICA_LEADER && l->term == a->lead->term;
    if ((l->state == LINK_WAITING && !leads) || (l->state == LINK_WELCOME && !(leads && a->lead->current)))
        l->state = LINK_STANDBY;
}

/* ---- frames ---- */

static void frame_hello(struct agents *a, struct agent_link *l, const uint8_t *payload, size_t len,
                        struct arena *arena) {
    ProtobufCMessage *message = NULL;
    struct err err = {0};
    /* A LEADER frame has crossed the first Hello, and the agent took it for the answer. One Welcome answers both. */
    if (l->state == LINK_REGISTERING || l->state == LINK_WELCOME) return;
    if (agents_link_identity(l) && agents_link_identity(l)->role != TLS_AGENT) {
        agents_refuse(a, l, "the agent presented a master certificate: use an agent certificate instead", false);
        return;
    }
    if (protobuf_parse(&conclave__link__hello__descriptor, payload, len, 0, arena, &message, &err)) {
        agents_refuse(a, l, err.text, false);
        return;
    }
    const Conclave__Link__Hello *hello = (const Conclave__Link__Hello *)message;
    if (hello_protocol_check(hello, &err)) {
        agents_refuse(a, l, err.text, false); /* until one of the two is upgraded */
        return;
    }
    if (validate_hello(hello, &err) || hello_cluster_check(a->lead, hello, &err)) {
        agents_refuse(a, l, err.text, true);
        return;
    }
    l->watch_only = hello->watch_only;
    a->calls_open -= l->called && a->calls_open > 0;
    l->called = false;
    buf_clear(&l->hello);
    if (buf_append(&l->hello, payload, len)) {
        agents_refuse(a, l, "the Hello message is too large", false);
        return;
    }
    link_established(l->link);
    bool asks_follower = a->lead->role != REPLICA_LEADER && !l->watch_only && !l->origin;
    agents_hello_heard(a, l, hello, asks_follower);
    if (asks_follower && agents_relay_begin(a, l, hello)) return;
    agents_hello_answer(a, l, hello, false);
}

struct report_waiting { /* somebody wants to know when this report is committed */
    struct agent_link *l;
    struct report_waiting *next; /* while it is spare */
    uint8_t uuid[16];
};

static struct report_waiting *waiting_new(struct agents *a) {
    struct report_waiting *w = a->spare_waiting;
    if (!w) return malloc(sizeof *w);
    a->spare_waiting = w->next;
    a->spare_count--;
    return w;
}

static void waiting_free(struct agents *a, struct report_waiting *w) {
    if (!w || a->spare_count == AGENTS_SPARE_WAITING) {
        free(w);
        return;
    }
    w->next = a->spare_waiting;
    a->spare_waiting = w;
    a->spare_count++;
}

static void report_done(void *ctx, int status, const struct outcome *outcome) {
    struct report_waiting *w = ctx;
    struct agent_link *l = w->l;
    CHECK_MAGIC(l, AGENT_LINK_MAGIC);
    struct agents *a = l->owner;
    (void)outcome;
    l->uses--;
    if (l->link && status == 0) {
        uint8_t committed[REPORT_COMMITTED_BYTES];
        report_committed_encode(w->uuid, committed);
        if (link_send(l->link, LINK_BULK, FRAME(COMMITTED), committed, sizeof committed, NULL, 0) == ERR_BUSY)
            link_close_overflow(l->link); /* as agents_send */
    }
    agents_link_drop(l);
    waiting_free(a, w);
}

static void frame_report(struct agents *a, struct agent_link *l, const uint8_t *payload, size_t len,
                         struct arena *arena) {
    ProtobufCMessage *message = NULL;
    struct report_room room;
    struct err err = {0};
    const Conclave__Link__Report *r = report_decode(&room, payload, len);
    if (!r && protobuf_parse(&conclave__link__report__descriptor, payload, len, 0, arena, &message, &err)) {
        agents_refuse(a, l, err.text, false);
        return;
    }
    if (!r) r = (const Conclave__Link__Report *)message;
    if (r->uuid.len != 16 || r->status.len > STATE_TASK_BYTES_MAX) {
        agents_refuse(a, l, "a task report has an invalid UUID or an oversized status", false);
        return;
    }
    const struct agent *agent = state_agent(a->lead->state, l->agent);
    if (agent && agent->status == AGENT_UNREACHABLE_STATUS && !task_state_terminal(r->latest_state) &&
        agents_on_probation(a, agent)) {
        l->reports_dropped = true; /* The task must stay unreachable, or it would never move. */
        return;
    }
    if (agent && r->state == TASK_FAILED) agents_soft(a, l->agent)->failed_process = l->process;
    const struct command *command =
        COMMAND(task_report, .agent = l->agent, .framework_id = r->framework_id, .task_id = r->task_id,
                .launch = r->launch, .state = r->state, .latest_state = r->latest_state, .uuid = r->uuid,
                .status = r->status, .has_healthy = r->has_healthy, .healthy = r->healthy);
    struct report_waiting *w = r->want_committed ? waiting_new(a) : NULL;
    if (w) {
        w->l = l;
        memcpy(w->uuid, r->uuid.data, 16);
    }
    int rc = leader_propose(a->lead, NULL, command, w ? report_done : NULL, w); /* refused: the agent sends it again */
    if (rc)
        waiting_free(a, w);
    else if (w)
        l->uses++;
}

static void frame_message(struct agents *a, const struct agent_link *l, const uint8_t *payload, size_t len,
                          struct arena *arena) {
    const Conclave__Link__ExecutorMessage *m =
        protobuf_load(&conclave__link__executor_message__descriptor, payload, len, arena);
    if (m && a->message_take) a->message_take(a->message_ctx, l->agent, m);
}

void agents_on_message(struct agents *a, agents_message_take take, void *ctx) {
    a->message_take = take;
    a->message_ctx = ctx;
}

static void frame_pong(struct agent_link *l, const uint8_t *payload, size_t len, struct arena *arena) {
    ProtobufCMessage *message = NULL;
    if (protobuf_parse(&conclave__link__pong__descriptor, payload, len, 0, arena, &message, NULL)) return;
    if (l->path_probed && l->state == LINK_STANDBY) agents_send_leader(l->owner, l);
    l->path_probed = false;
    agents_pong_take(l->owner, l, (Conclave__Link__Pong *)message);
    const Conclave__Link__HostUse *use = ((Conclave__Link__Pong *)message)->use;
    if (use)
        agents_use_set(l->owner, l, (struct host_use){use->cpu_milli, use->processors, use->mem_used_mb, use->mem_mb});
}

static void frame_points(struct agents *a, struct agent_link *l, const uint8_t *payload, size_t len) {
    if (link_points_take(l, payload, len))
        agents_link_due(a, l, DUE_VOLUMES);
    else
        agents_refuse(a, l, "invalid list of restore points", false);
}

/* A bad list ends the link, and a new Hello follows. Else the agent would wait in the merge for ever. */
static void frame_task_list(struct agents *a, struct agent_link *l, const uint8_t *payload, size_t len,
                            struct arena *arena) {
    ProtobufCMessage *message = NULL;
    struct err err = {0};
    if (!l->merging) return; /* not asked for */
    if (protobuf_parse(&conclave__link__task_list__descriptor, payload, len, 0, arena, &message, &err)) {
        agents_refuse(a, l, err.text, false);
        return;
    }
    bool more = ((Conclave__Link__TaskList *)message)->more;
    /* Parts of one list are concatenated: repeated fields of one message may simply follow each other. */
    if (buf_append(&l->list, payload, len)) {
        agents_refuse(a, l, "the task list is too long", false);
        return;
    }
    if (more) return;
    struct arena whole;
    arena_init(&whole, AGENTS_LIST_ARENA_MAX);
    if (protobuf_parse(&conclave__link__task_list__descriptor, l->list.data, l->list.len, 0, &whole, &message, &err)) {
        agents_refuse(a, l, err.text, false);
    } else {
        const Conclave__Link__TaskList *list = (const Conclave__Link__TaskList *)message;
        if (list->n_tasks <= AGENTS_LIST_MAX)
            agents_merge(a, l, list->tasks, list->n_tasks);
        else
            agents_refuse(a, l, "the task list is too long", false);
    }
    arena_done(&whole);
    buf_done(&l->list); /* it may be large, and is rare */
}

static void on_frame(void *ctx, struct link *link, uint16_t type, const uint8_t *payload, size_t len) {
    struct agent_link *l = ctx;
    CHECK_MAGIC(l, AGENT_LINK_MAGIC);
    struct agents *a = l->owner;
    struct arena arena;
    if (type == LINK_TYPE_CHANNEL && l->state == LINK_NEW && a->lead->config->shared_links) {
        link_channels_take(link, payload, len); /* it frees `l` */
        return;
    }
    if (l->state == LINK_RELAYED) {
        agents_relay_pass(l, type, payload, len);
        return;
    }
    agents_heard(l, uv_now(a->turn.loop));
    link_follow_term(a, l);
    arena_init(&arena, AGENTS_ARENA_MAX);
    bool ours = l->state == LINK_WELCOME;
    if (type == FRAME(HELLO))
        frame_hello(a, l, payload, len, &arena);
    else if (type == FRAME(RELAY) && l->state == LINK_NEW && !l->origin)
        agents_relay_take(a, l, payload, len, &arena);
    else if (type == FRAME(CONDITION) && l->state != LINK_NEW)
        agents_condition_take(a, l, payload, len);
    else if (type == FRAME(REPORT) && ours)
        frame_report(a, l, payload, len, &arena);
    else if (type == FRAME(TASK_LIST) && ours)
        frame_task_list(a, l, payload, len, &arena);
    else if (type == FRAME(EXECUTOR_MESSAGE) && ours)
        frame_message(a, l, payload, len, &arena);
    else if (type == FRAME(VOLUMES) && ours)
        agents_volumes_take(a, l, payload, len);
    else if (type == FRAME(POINTS) && ours)
        frame_points(a, l, payload, len);
    else if (type == FRAME(BACKUP_REPORT) && ours)
        agents_backup_report(a, l->agent, payload, len, &arena);
    else if (type == FRAME(DRILL_STATUS) && ours)
        agents_drill_status(a, l->agent, payload, len, &arena);
    else if (type == FRAME(HOST_STATUS) && ours)
        agents_host_status(a, l->agent, payload, len, &arena);
    else if (type == FRAME(IMAGES_HELD) && ours)
        agents_images_take(a, l, payload, len, &arena);
    else if (type == FRAME(IMAGE_WANTED) && ours)
        agents_image_find(a, l, payload, len, &arena);
    else if (type == FRAME(PULL_STATUS) && ours)
        agents_pull_status_take(a, l, payload, len, &arena);
    else if (type == FRAME(NETWORKS_HELD) && ours)
        agents_networks_take(a, l, payload, len, &arena);
    else if (type == FRAME(NETWORK_KEY_HELD) && ours)
        agents_key_take(a, l, payload, len, &arena);
    else if (type == FRAME(PROXY_FILE_HELD) && ours)
        link_proxy_file_take(&l->networks.proxy, payload, len, &arena);
    else if (type == CONCLAVE__ROUTE_LINK__FRAME_TYPE__RECEIPT && ours)
        link_route_receipt_take(&l->networks.receipts, payload, len, &arena);
    else if (type == FRAME(LEASES_WANTED) && ours)
        agents_leases_take(a, l, payload, len);
    else if (type == CONCLAVE__RESTART_LINK__FRAME_TYPE__REQUEST && ours)
        agents_restart_request_take(a, l, payload, len, &arena);
    else if (type == FRAME(LOOKUP) && ours)
        agents_lookup_take(a, l, payload, len, &arena);
    else if (type == FRAME(CERTIFICATE_HELD) && ours)
        agents_certificate_take(a, l, payload, len, &arena);
    else if (type == FRAME(PERMIT_WANTED) && ours)
        agents_permit_take(a, l, payload, len, &arena);
    else if (type == FRAME(STANDBY_REPORT) && ours)
        agents_standbys_take(a, l->agent, payload, len, &arena);
    else if (type == FRAME(PONG) && l->state != LINK_NEW)
        frame_pong(l, payload, len, &arena);
    else if (l->state == LINK_NEW)
        agents_refuse(a, l, "the first frame must be a Hello", false);
    arena_done(&arena);
}

static void on_close(void *ctx, struct link *link, enum link_reason reason, const struct err *err) {
    struct agent_link *l = ctx;
    CHECK_MAGIC(l, AGENT_LINK_MAGIC);
    struct agents *a = l->owner;
    (void)link;
    l->link = NULL;
    queue_remove(&l->on_list);
    queue_remove(&l->on_due);
    queue_remove(&l->pings.on_wheel);
    agents_networks_reset(l);
    agents_relay_end(a, l);
    a->link_count--;
    buf_done(&l->list);
    if (agents_link_here(a, l->agent) == l) {
        agents_here_end(a, l);
        log_event(LOG_INFO, "agent_away", "agent=%" PRIu32 " reason=%s why=%s", l->agent, link_reason_name(reason),
                  err ? err->text : "");
        if (a->lead->current) a->lead->listener.on_agent_away(a->lead->listener.ctx, l->agent);
    }
    agents_link_drop(l);
}

/* The agent tries again and may find room then. Its tasks run on meanwhile. */
static void refuse_full(struct agents *a, struct link *link) {
    Conclave__Link__Refused refused = CONCLAVE__LINK__REFUSED__INIT;
    uint64_t now = clock_mono_ms();
    refused.reason = (char *)"this master cannot accept more agents: raise its open file limit (LimitNOFILE=)";
    (void)agents_send(a, link, LINK_CONTROL, FRAME(REFUSED), &refused.base);
    if (now >= a->full_logged_ms + 1000) {
        a->full_logged_ms = now;
        log_event(LOG_WARN, "agent_refused", "links=%" PRIu32 " why=\"%s\"", a->link_count, refused.reason);
    }
    link_close(link);
}

static void on_accept(void *ctx, struct link *link) {
    struct agents *a = ctx;
    static const struct link_callbacks callbacks = {.on_frame = on_frame, .on_close = on_close};
    if (a->link_count >= a->links_max) {
        refuse_full(a, link);
        return;
    }
    struct agent_link *l = calloc(1, sizeof *l);
    if (!l) {
        link_close(link);
        return;
    }
    l->magic = AGENT_LINK_MAGIC;
    l->owner = a;
    l->link = link;
    queue_init(&l->pings.on_wheel);
    queue_init(&l->networks.held);
    queue_init(&l->networks.in_review);
    buf_init(&l->hello, 2u << 20);
    buf_init(&l->list, 32u << 20);
    buf_init(&l->volumes.report, COMMAND_BYTES_MAX);
    queue_push(&a->links, &l->on_list);
    queue_init(&l->on_due);
    a->link_count++;
    link_set_context(link, &callbacks, l);
}

/* ---- what links are due ---- */

static void all_due(struct agents *a, enum due due) {
    a->sweep_due = (queue_empty(&a->unswept) ? 0 : a->sweep_due) | due;
    agents_list_join(&a->unswept, &a->links);
    if (!queue_empty(&a->unswept)) agents_turn_plan(a);
}

/* Whether the sweep under way calls agents to this new leader. */
static bool sweep_calls(const struct agents *a) {
    return a->lead->current && (a->sweep_due & DUE_LEADER);
}

/* Only so many calls may be unanswered. So reports and the calls of frameworks never stand behind thousands of Hellos.
 * An agent may be dead or of an older release, so time makes up for missing answers. */
static void calls_refill(struct agents *a) {
    uint64_t now_ms = uv_now(a->turn.loop), forgotten = (now_ms - a->calls_ms) * CALLS_LOST_PER_MS;
    a->calls_ms = now_ms;
    a->calls_open -= forgotten < a->calls_open ? (unsigned)forgotten : a->calls_open;
}

/* Returns the link that is served next, or NULL. Those that are due something of their own go before the sweep. */
static struct agent_link *due_take(struct agents *a) {
    if (queue_empty(&a->due) && !queue_empty(&a->unswept)) {
        if (sweep_calls(a) && a->calls_open >= CALLS_OPEN_MAX) return NULL;
        struct agent_link *swept = QUEUE_ENTRY(a->unswept.next, struct agent_link, on_list);
        queue_remove(&swept->on_list);
        queue_push(&a->links, &swept->on_list);
        swept->due |= a->sweep_due;
        swept->called = sweep_calls(a) && swept->state == LINK_STANDBY;
        a->calls_open += swept->called;
        return swept;
    }
    if (queue_empty(&a->due)) return NULL;
    struct agent_link *l = QUEUE_ENTRY(a->due.next, struct agent_link, on_due);
    queue_remove(&l->on_due);
    return l;
}

static void link_serve(struct agents *a, struct agent_link *l) {
    unsigned due = l->due;
    l->due = 0;
    link_follow_term(a, l);
    if ((due & DUE_HELLO) && l->state == LINK_WAITING) agents_hello_serve(a, l, false);
    if ((due & DUE_LEADER) && (l->state == LINK_STANDBY || l->state == LINK_WAITING)) agents_send_leader(a, l);
    if ((due & DUE_LEADER) && l->state == LINK_RELAYED) agents_relay_check(a, l);
    if (l->state != LINK_WELCOME) return;
    if (due & DUE_MEMBERS) agents_send_members(a, l);
    if (due & DUE_NAMES) agents_send_names(a, l);
    if ((due & DUE_NAMES) && (l->capabilities & CAPABILITY_KEEPS_POINTS)) due |= DUE_VOLUMES; /* the trash setting */
    if ((due & DUE_VOLUMES) || ((due & DUE_PING) && (l->volumes.again || l->replicas.count)))
        agents_volumes_serve(a, l);
    if (due & (DUE_IMAGES | DUE_NAMES)) agents_images_serve(a, l); /* The second follows any new configuration. */
    if (due & (DUE_NETWORKS | DUE_PING)) agents_key_serve(a, l);
    if (due & (DUE_NETWORKS | DUE_PING)) agents_networks_serve(a, l);
    if (due & DUE_TIME_LIMITS) agents_time_limits_serve(a, l);
    if (due & DUE_PING) agents_volumes_drain(a, l);
    if (due & DUE_PING) agents_certificate_remind(a, l);
    if (due & DUE_PING) agents_storage_serve(a, l);
    if (due & DUE_PING) agents_ping(a, l, clock_mono_ms());
}

/* A Hello costs more, as it is parsed and the digest of its agent's tasks is compared with the log. So do volumes. */
static int work_of(const struct agents *a, const struct agent_link *l, bool had_hello) {
    const struct agent *agent = had_hello ? state_agent(a->lead->state, l->agent) : NULL;
    return 1 + (agent ? 2 + (int)(agent->task_count / 20) : 0) + (int)(l->volumes.report.len / 2048);
}

static void on_turn(uv_timer_t *timer) {
    struct agents *a = timer->data;
    struct agent_link *l;
    if (turn_yields(timer, on_turn)) return;
    calls_refill(a);
    a->masters.known = false;
    for (int work = AGENTS_TURN_WORK; work > 0 && (l = due_take(a));) {
        CHECK_MAGIC(l, AGENT_LINK_MAGIC);
        bool had_hello = l->state == LINK_WAITING;
        if ((l->due & (DUE_IMAGES | DUE_NAMES)) && l->images.keeps) work -= 10; /* for the walk over all images */
        if (l->due & DUE_TIME_LIMITS) work -= work_of(a, l, true);              /* for the walk over its tasks */
        link_serve(a, l);
        work -= work_of(a, l, had_hello);
    }
    a->masters.known = false;
    a->turn_planned = agents_networks_turn(a) || !queue_empty(&a->due) || !queue_empty(&a->unswept);
    if (a->turn_planned)
        CHECK(uv_timer_start(&a->turn, on_turn, 1, 0) == 0); /* 0 would be this turn of the loop again */
}

/* ---- terms and time ---- */

/* Forgets all agents at once. Their links notice it when they are next used: see link_follow_term. */
static void soft_drop(struct agents *a) {
    slab_done(&a->soft);
    lease_book_clear(&a->lease_book);
    agents_replicas_clear(a);
    agents_points_clear(a);
    agents_images_clear(a);
    prepulls_clear(&a->prepulls);
    machine_probes_clear(a);
    a->here_count = 0;
    a->use_sum = (struct host_use){0};
    a->rollback = (struct agents_rollback){0};
    a->census = (struct agents_census){0};
    a->hearing = a->hearing_next = (struct agents_hearing){0};
    agents_census_restart(a);
    agents_networks_restart(a, a->lead->current);
}

void agents_leader_changed(struct agents *a) {
    if (!a->lead->current) soft_drop(a);
    all_due(a, DUE_LEADER);
}

void agents_members_changed(struct agents *a) {
    all_due(a, DUE_MEMBERS | DUE_VOLUMES); /* The inventory says whether an agent is on a master's host. */
}

void agents_time_limits_changed(struct agents *a) {
    all_due(a, DUE_TIME_LIMITS);
}

void agents_names_changed(struct agents *a) {
    all_due(a, DUE_NAMES);
}

void agents_volumes_changed(struct agents *a, uint32_t agent) {
    struct agent_link *l = agents_link_of(a, agent);
    if (l) agents_link_due(a, l, DUE_VOLUMES);
}

void agents_applied(struct agents *a, const struct effects *effects) {
    if (agents_networks_follow(a, effects)) all_due(a, DUE_NETWORKS);
}

void agents_blocks_changed(struct agents *a, uint32_t agent) {
    struct agent_link *l = agents_link_of(a, agent);
    if (l) agents_link_due(a, l, DUE_NETWORKS);
}

void agents_current(struct agents *a) {
    a->volumes_known = false;
    random_bytes(a->volume_secret, sizeof a->volume_secret);
    soft_drop(a);
    memset(a->twins, 0, sizeof a->twins);
    a->volumes_known_to = 0;
    a->absent_next = 0;
    a->soft_since_ms = a->listening.now_ms;
    a->released_ms = 0;
    leader_report_term_begin(a);
    all_due(a, DUE_HELLO);
}

bool agents_tick_step(struct agents *a, uint64_t now_ms) {
    if (!a->lead->current) a->tick_step = TICK_CENSUS;
    switch (a->tick_step) {
    case TICK_CENSUS:
        agents_listening_tick(a, now_ms);
        agents_census_tick(a, now_ms);
        agents_vouch_tick(a);
        leader_report_tick(a);
        agents_leaderless_tick(a, a->listening.ticked_ms);
        if (!a->lead->current) return false;
        break;
    case TICK_PINGS:
        if (agents_pings_tick(a, now_ms)) return true;
        break;
    case TICK_ABSENT:
        agents_absent_tick(a);
        machine_probes_tick(a);
        break;
    case TICK_VOLUMES:
        agents_leases_tick(a);
        agents_replicas_tick(a);
        agents_points_tick(a);
        agents_moves_watch(a, now_ms);
        break;
    case TICK_IMAGES:
        agents_images_tick(a, now_ms);
        agents_image_expiry_tick(a, now_ms);
        agents_pulls_tick(a, now_ms);
        break;
    case TICK_NETWORKS:
        agents_networks_tick(a, now_ms);
        a->tick_step = TICK_CENSUS;
        return false;
    }
    a->tick_step++;
    return true;
}

void agents_gone(struct agents *a, uint32_t agent) {
    struct agent_link *l = agents_link_of(a, agent);
    if (l && l->link) agents_refuse_gone(a, l);
}

/* ---- life ---- */

static void on_failed(void *ctx, const struct address *from, const struct err *err) {
    struct agents *a = ctx;
    uint64_t now = clock_mono_ms();
    (void)from;                          /* the text has it */
    if (err->code == ERR_CLOSED) return; /* it just went */
    if (a->failure_logged_ms && now < a->failure_logged_ms + 1000) return;
    a->failure_logged_ms = now;
    log_event(LOG_WARN, "agent_refused", "why=\"%s\"", err->text);
}

int agents_new(struct leader *lead, const struct agents_options *given, struct agents **ret, struct err *err) {
    struct agents *a = calloc(1, sizeof *a);
    if (!a) return err_set(err, ERR_NOMEM, "out of memory");
    a->lead = lead;
    a->net = given->net;
    a->tls = given->tls;
    a->issuer = given->issuer;
    a->listening.now_ms = a->listening.ticked_ms = a->listening.window_ms = clock_mono_ms();
    a->links_max = lead->config->shared_links ? SHARES_LINKS_MAX : given->links_max;
    queue_init(&a->links);
    queue_init(&a->due);
    queue_init(&a->unswept);
    queue_init(&a->looking);
    queue_init(&a->networks.reviews);
    for (size_t i = 0; i < AGENTS_SLOTS; i++)
        queue_init(&a->wheel[i]);
    slab_init(&a->soft, sizeof(struct agent_soft));
    lease_book_init(&a->lease_book);
    agents_replicas_init(a);
    machine_probes_init(a);
    agents_leaderless_init(a);
    slab_init(&a->images.soft, sizeof(struct image_soft));
    buf_init(&a->out, 4u << 20);
    struct link_server_options options;
    link_server_options_default(&options);
    options.links_max = given->links_max + shares_refused_at_once(given->links_max);
    options.link.frame_bytes_max_new = 1u << 20; /* a Hello lists the busy tasks */
    options.link.tls = given->tls;
    options.link.tls_peer = (struct tls_expect){.role = TLS_AGENT, .or_master = true}; /* for relays */
    options.link.issues_tickets = true;
    options.on_failed = on_failed;
    options.paced = true;
    int rc = link_server_open(given->net, given->listen, &options, on_accept, a, &a->server, err);
    if (rc) {
        free(a);
        return err_wrap(err, "agents' link");
    }
    CHECK(uv_timer_init(given->loop, &a->turn) == 0);
    a->batch_template = batch_template_new();
    a->turn.data = a;
    a->on_turn = on_turn;
    uv_unref((uv_handle_t *)&a->turn);
    *ret = a;
    return 0;
}

static void agents_closed(void *ctx) {
    struct agents *a = ctx;
    void (*closed)(void *) = a->closed;
    void *closed_ctx = a->closed_ctx;
    agents_networks_restart(a, false);
    buf_done(&a->out);
    buf_done(&a->storage.packed);
    batch_template_free(a->batch_template);
    while (a->spare_waiting)
        free(waiting_new(a));
    slab_done(&a->leaderless_hellos);
    slab_done(&a->soft);
    lease_book_clear(&a->lease_book);
    agents_replicas_clear(a);
    agents_points_clear(a);
    agents_images_clear(a);
    prepulls_clear(&a->prepulls);
    machine_probes_clear(a);
    free(a);
    closed(closed_ctx);
}

static void on_turn_closed(uv_handle_t *handle) {
    struct agents *a = handle->data;
    link_server_close(a->server, agents_closed, a);
}

void agents_close(struct agents *a, void (*closed)(void *ctx), void *ctx) {
    a->closed = closed;
    a->closed_ctx = ctx;
    a->turn_planned = true; /* no turn from here on */
    uv_close((uv_handle_t *)&a->turn, on_turn_closed);
}
