/* SPDX-License-Identifier: Apache-2.0
 * Sends agents the views of their networks. An agent says once what it holds. From then on the leader knows, because a
 * link loses nothing, and sends only what differs. */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "scheduler/agents/agent_condition.h"
#include "scheduler/agents/private.h"
#include "scheduler/networks/distributor.h"
#include "scheduler/state/volumes/replicas.h"
#include "wire/protobuf.h"

#define GATHER_MS   200  /* between two rounds */
#define PIECE_UNITS 4000 /* of work in one turn, which is about a millisecond */
#define PAUSE_MS    4    /* between two pieces, so that they take a fifth of the thread */
#define SEND_UNITS  40
#define UNIT_BYTES  200
#define BACKLOG_MAX (1u << 20) /* bytes; a link with more gets no view now */
#define HELD_MAX    20000

struct held_view {
    struct queue in_link;
    uint64_t digest;
    char network[];
};

/* ---- what an agent holds ---- */

static struct held_view *held_of(uint64_t value) {
    return (struct held_view *)(uintptr_t)value;
}

static bool has_name(const void *ctx, const void *key, uint64_t value) {
    (void)ctx;
    return !strcmp(held_of(value)->network, key);
}

static struct held_view *held_find(const struct link_networks *n, const char *network) {
    return held_of(map_get(&n->index, hash64_of(network, strlen(network)), has_name, NULL, network));
}

static void held_set(struct link_networks *n, const char *network, uint64_t digest) {
    struct held_view *held = held_find(n, network);
    if (!held) {
        size_t len = strlen(network);
        held = malloc(sizeof *held + len + 1);
        CHECK(held);
        memcpy(held->network, network, len + 1);
        queue_push(&n->held, &held->in_link);
        map_put(&n->index, hash64_of(network, len), (uintptr_t)held);
    }
    held->digest = digest;
}

static void held_drop(struct link_networks *n, struct held_view *held) {
    CHECK(map_drop(&n->index, hash64_of(held->network, strlen(held->network)), (uintptr_t)held));
    queue_remove(&held->in_link);
    free(held);
}

void agents_networks_reset(struct agent_link *l) {
    struct link_networks *n = &l->networks;
    while (!queue_empty(&n->held))
        held_drop(n, QUEUE_ENTRY(n->held.next, struct held_view, in_link));
    map_done(&n->index);
    queue_remove(&n->in_review);
    n->reported = false;
    n->key = (struct link_key){0};
    n->proxy = (struct link_proxy_file){0};
    n->receipts = (struct link_route_receipts){0};
}

void agents_networks_review(struct agents *a, struct agent_link *l) {
    if (queue_empty(&l->networks.in_review)) queue_push(&a->networks.reviews, &l->networks.in_review);
}

/* ---- the agent's blocks ---- */

static void blocks_proposed(void *ctx, int status, const struct outcome *outcome) {
    struct agent_link *l = ctx;
    CHECK_MAGIC(l, AGENT_LINK_MAGIC);
    l->uses--;
    l->networks.proposing = false;
    /* Its key may have changed meanwhile. After a failure the next ping looks again. */
    if (status == 0 && outcome->code == OUTCOME_OK) agents_link_due(l->owner, l, DUE_NETWORKS);
    agents_link_drop(l);
}

static bool may_publish(const struct state *state, const struct agent_link *l) {
    struct state_counts counts;
    if (state_config(state)->encryption && !(l->capabilities & CAPABILITY_ENCRYPTS)) return false;
    /* An older agent would answer at all of its addresses. */
    if (!(l->capabilities & CAPABILITY_KNOWS_ENCRYPTION) &&
        network_settings_of(state_config(state)).public_address_count)
        return false;
    state_counts(state, &counts);
    return l->networks.ingress || counts.agents_active + counts.agents_unreachable <= PUBLISHERS_ALL_MAX;
}

void agents_networks_serve(struct agents *a, struct agent_link *l) {
    const struct state *state = a->lead->state;
    const struct link_networks *n = &l->networks;
    bool has_sides = l->replicas.count && state_tunnels_replicas(state);
    if (!n->reported || !n->host || n->proposing || !a->networks.distributor ||
        !(state_has_networks(state) || has_sides))
        return;
    const struct agent *agent = state_agent(state, l->agent);
    if (!agent) return;
    const struct address_block *block = agent_block_after(state, agent, NULL);
    bool publishes =
        ((block && block->publishes) || distributor_has_public(a->networks.distributor)) && may_publish(state, l);
    bool keyed = tunnel_key_is_set(n->key.bytes) && state_config(state)->level >= ENCRYPTION_LEVEL;
    const struct command *command =
        COMMAND(agent_network, .agent = l->agent, .host = n->host, .publishes = publishes, .has_key = keyed,
                .key = {keyed ? sizeof n->key.bytes : 0, l->networks.key.bytes});
    bool needs_one = publishes || (!block && has_sides && agent_has_sides(state, agent));
    if (block ? block_matches(block, command->message->agent_network) : !needs_one || !copy_address_left(state, agent))
        return;
    l->networks.proposing = leader_propose(a->lead, NULL, command, blocks_proposed, l) == 0;
    l->uses += l->networks.proposing;
}

/* A second report on one link is older than the views that are on their way. */
void agents_networks_take(struct agents *a, struct agent_link *l, const uint8_t *payload, size_t len,
                          struct arena *arena) {
    ProtobufCMessage *message = NULL;
    if (l->networks.reported) return;
    int rc = protobuf_parse(&conclave__networks__holdings__descriptor, payload, len, 0, arena, &message, NULL);
    const Conclave__Networks__Holdings *holdings = (Conclave__Networks__Holdings *)message;
    if (rc || holdings->n_held > HELD_MAX) {
        agents_refuse(a, l, "invalid network list", false);
        return;
    }
    for (size_t i = 0; i < holdings->n_held; i++)
        held_set(&l->networks, holdings->held[i]->network, holdings->held[i]->digest);
    l->networks.reported = true;
    l->networks.host = holdings->host;
    l->networks.ingress = holdings->ingress;
    if (holdings->n_held || state_has_networks(a->lead->state) || state_tunnels_replicas(a->lead->state))
        agents_networks_review(a, l);
    agents_networks_serve(a, l);
}

/* ---- views ---- */

static void frame_send(struct agents *a, struct agent_link *l, const struct buf *frame) {
    a->networks.budget -= SEND_UNITS + (int64_t)(frame->len / UNIT_BYTES);
    a->networks.bytes_sent += frame->len;
    if (link_send(l->link, LINK_BULK, FRAME(NETWORK_UPDATE), frame->data, frame->len, NULL, 0) == ERR_BUSY)
        link_close_overflow(l->link); /* as agents_send */
}

/* Brings one network up to date. Returns false if that has to wait. */
static bool view_offer(struct agents *a, struct agent_link *l, const char *network) {
    struct cached_view *cached = distributor_view_for(a->networks.distributor, network, l->agent);
    struct held_view *held = held_find(&l->networks, network);
    /* An older agent would take an encrypted view for a plain one. */
    if (state_config(a->lead->state)->encryption && !(l->capabilities & CAPABILITY_KNOWS_ENCRYPTION)) cached = NULL;
    if (cached ? held && held->digest == cached_view_digest(cached) : !held) return true;
    if (a->networks.budget <= 0 || link_backlog(l->link) > BACKLOG_MAX) return false;
    if (cached) {
        const struct buf *frame = distributor_frame(a->networks.distributor, cached, held ? &held->digest : NULL);
        if (frame) frame_send(a, l, frame);
        if (frame) held_set(&l->networks, network, cached_view_digest(cached));
        return true;
    }
    buf_clear(&a->out);
    if (netview_print(network, NULL, NULL, &a->out) == 0) frame_send(a, l, &a->out);
    held_drop(&l->networks, held);
    return true;
}

static void on_tell(void *ctx, const char *network, uint32_t agent) {
    struct agents *a = ctx;
    struct agent_link *l = agents_link_of(a, agent);
    if (l && l->link && l->networks.reported && !view_offer(a, l, network)) agents_networks_review(a, l);
}

static bool copy_review(struct agents *a, struct agent_link *l, const struct task *task) {
    struct arena arena;
    bool done = true;
    arena_init(&arena, AGENTS_ARENA_MAX);
    const Conclave__Networks__Attachment *attachment = attachment_of(a->lead->state, task, &arena);
    for (size_t i = 0; done && attachment && i < attachment->n_networks; i++)
        done = view_offer(a, l, attachment->networks[i]);
    arena_done(&arena);
    return done;
}

/* Brings all of an agent's networks up to date. Returns false if some have to wait. */
static bool link_review(struct agents *a, struct agent_link *l) {
    const struct agent *agent = state_agent(a->lead->state, l->agent);
    if (!agent || agents_link_of(a, l->agent) != l) return true;
    bool done = view_offer(a, l, NETWORK_PUBLIC) && view_offer(a, l, NETWORK_REPLICAS);
    for (struct queue *q = l->networks.held.next, *next; done && q != &l->networks.held; q = next) {
        next = q->next;
        done = view_offer(a, l, QUEUE_ENTRY(q, struct held_view, in_link)->network);
    }
    for (const struct task *task = agent_task_first(agent); done && task; task = agent_task_after(agent, task))
        done = copy_review(a, l, task);
    a->networks.budget -= SEND_UNITS + (int64_t)agent->task_count;
    if (done) agents_route_query_send(a, l);
    return done;
}

static bool has_work(const struct agents *a) {
    const struct distributor *distributor = a->networks.distributor;
    return distributor &&
           (distributor_busy(distributor) || (distributor_complete(distributor) && !queue_empty(&a->networks.reviews)));
}

/* Rounds and reviews take turns in going first. */
bool agents_networks_turn(struct agents *a) {
    struct agents_networks *n = &a->networks;
    if (!has_work(a)) return false;
    if (clock_mono_ms() < n->worked_ms + PAUSE_MS) return true;
    n->budget = PIECE_UNITS;
    n->reviews_first = !n->reviews_first;
    if (!n->reviews_first) distributor_work(n->distributor, &n->budget, on_tell, a);
    while (n->budget > 0 && distributor_complete(n->distributor) && !queue_empty(&n->reviews)) {
        struct agent_link *l = QUEUE_ENTRY(n->reviews.next, struct agent_link, networks.in_review);
        queue_remove(&l->networks.in_review);
        if (!link_review(a, l)) agents_networks_review(a, l);
    }
    if (n->reviews_first) distributor_work(n->distributor, &n->budget, on_tell, a);
    n->worked_ms = clock_mono_ms();
    return has_work(a);
}

void agents_networks_tick(struct agents *a, uint64_t now_ms) {
    struct agents_networks *n = &a->networks;
    if (n->distributor && now_ms >= n->gathered_ms + GATHER_MS && distributor_gather(n->distributor))
        n->gathered_ms = now_ms;
    if (has_work(a)) agents_turn_plan(a);
}

bool agents_networks_follow(struct agents *a, const struct effects *effects) {
    struct distributor *distributor = a->networks.distributor;
    if (!distributor) return false;
    const struct config_record *config = state_config(a->lead->state);
    bool had_public = distributor_has_public(distributor),
         rekeys = config->key_generation != a->networks.key_generation;
    a->networks.key_generation = config->key_generation;
    distributor_follow(distributor, effects);
    return rekeys || (!had_public && distributor_has_public(distributor));
}

void agents_networks_restart(struct agents *a, bool current) {
    distributor_free(a->networks.distributor);
    a->networks.distributor = current ? distributor_new(a->lead->state) : NULL;
    while (!queue_empty(&a->networks.reviews))
        queue_remove(a->networks.reviews.next);
}

/* Such an agent refuses all copies, and so has networks, and an alarm of its own, only for moments. */
static void overlap_alarm(const struct state *state, struct alarms *ret) {
    for (const struct address_block *b = NULL; (b = state_block_next(state, b ? b->number : 0));) {
        bool in_first = state_block_at(state, b->host) != NULL;
        if (!in_first && !state_lease_at(state, b->host)) continue;
        const struct agent *agent = state_agent(state, b->agent);
        char host[64];
        if (agent_given_up(agent)) continue;
        printable_copy(host, sizeof host, agent->hostname);
        alarms_add(ret, ALARM_NETWORK_OVERLAP, 0,
                   "take the stacks down, assign an unused range to the pool with conclave config set, and bring the "
                   "stacks back up",
                   "%s cannot run stacks because its host address " IPV4_FORMAT " is inside %s", host,
                   IPV4_PARTS(b->host), in_first ? "network_pool" : "service_pool");
        return;
    }
}

void agents_networks_alarms(const struct agents *a, const struct agents_census *census, struct alarms *ret) {
    const char *oversized = a->networks.distributor ? distributor_oversized(a->networks.distributor) : NULL;
    if (oversized)
        alarms_add(ret, ALARM_NETWORK_TOO_LARGE, 0, "split the services across several networks",
                   "the configuration of network %.100s exceeds 2 MB, so no more machines can join it", oversized);
    agents_key_alarms(a, census, ret);
    if (!state_has_networks(a->lead->state)) return;
    overlap_alarm(a->lead->state, ret);
    const struct network_counts counts = state_network_counts(a->lead->state);
    if (counts.blocks >= counts.blocks_max)
        alarms_add(ret, ALARM_NETWORK_POOL_FULL, 0,
                   "check conclave agent ls for permanently retired machines and free their blocks with conclave agent "
                   "forget, which stops their tasks and makes their volumes unavailable. Otherwise, enlarge "
                   "network_pool, which requires taking all stacks down",
                   "all %llu blocks in network_pool are allocated, so additional machines cannot run stacks or publish "
                   "their ports",
                   (unsigned long long)counts.blocks_max);
}

uint64_t agents_network_bytes_sent(const struct agents *a) {
    return a->networks.bytes_sent;
}
