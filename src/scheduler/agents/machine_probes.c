/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/agents/machine_probes.h"

#include <stdlib.h>

#include "net/probe.h"
#include "scheduler/agents/private.h"
#include "scheduler/state/silence.h"
#include "services/spec/spec_failover.h"
#include "wire/protobuf.h"

#define OVERDUE_MS  250 /* of a ping; a needless probe costs only one connection */
#define INTERVAL_MS 1000
#define TIMEOUT_MS  900
#define COPIES_MS   2000 /* between two searches for copies with x-failover on a silent agent */
#define ARENA_BYTES 4096

/* On the leader, it lasts while the agent is silent. On a follower, it lasts for one probe. */
struct watch {
    struct agents *agents;
    struct queue in_all;
    uint32_t agent;
    uint64_t requester;  /* the leader that has asked this follower; 0: this master leads */
    struct probe *probe; /* NULL between two */
    bool answered;       /* the last probe of this master was */
    uint64_t next_ms;    /* listening time, as the next */
    uint64_t since_ms;   /* when the first probe without an answer began; 0: the next one will be that */
};

static bool address_of(const struct agent *agent, struct address *ret) {
    return address_parse(agent->http, 0, ADDRESS_NUMERIC, ret, NULL) == 0 && !address_is_loopback(ret);
}

bool machine_can_be_probed(const struct agent *agent) {
    struct address unused;
    return address_of(agent, &unused);
}

/* ---- watches ---- */

static struct watch *watch_find(const struct agents *a, uint32_t agent) {
    const struct queue *all = &a->machine_probes.watches;
    for (struct queue *q = all->next; q != all; q = q->next) {
        struct watch *w = QUEUE_ENTRY(q, struct watch, in_all);
        if (w->agent == agent) return w;
    }
    return NULL;
}

static struct watch *watch_new(struct agents *a, uint32_t agent, uint64_t requester) {
    struct watch *w = a->machine_probes.count < MACHINES_PROBED ? malloc(sizeof *w) : NULL;
    if (!w) return NULL;
    *w = (struct watch){.agents = a, .agent = agent, .requester = requester};
    queue_push(&a->machine_probes.watches, &w->in_all);
    a->machine_probes.count++;
    return w;
}

static void watch_free(struct watch *w) {
    if (w->probe) probe_stop(w->probe);
    queue_remove(&w->in_all);
    w->agents->machine_probes.count--;
    free(w);
}

void machine_probes_init(struct agents *a) {
    queue_init(&a->machine_probes.watches);
}

void machine_probes_clear(struct agents *a) {
    struct queue *all = &a->machine_probes.watches;
    for (struct queue *q = all->next, *next; q != all; q = next) {
        next = q->next;
        watch_free(QUEUE_ENTRY(q, struct watch, in_all));
    }
}

/* ---- probes ---- */

static void note_send(struct agents *a, uint64_t master, uint32_t agent, bool answered) {
    Conclave__Link__MachineProbe note = CONCLAVE__LINK__MACHINE_PROBE__INIT;
    note.agent = agent;
    note.has_answered = note.answered = answered;
    buf_clear(&a->out);
    if (buf_append_byte(&a->out, MACHINE_PROBE_MARK) == 0 && protobuf_print(&note.base, &a->out) == 0)
        replica_note(a->lead->replica, master, a->out.data, a->out.len);
}

/* A probe that this master could not send says nothing against the machine, so it counts as answered. */
static void probe_finish(struct watch *w, bool answered) {
    w->probe = NULL;
    w->answered = answered;
    if (answered) w->since_ms = 0;
    if (!w->requester) return;
    if (answered) note_send(w->agents, w->requester, w->agent, true);
    watch_free(w);
}

static void on_probed(void *ctx, const struct probe_answer *answer) {
    probe_finish(ctx, answer->code == 0 || answer->refused || answer->code == ERR_BUSY);
}

static void probe_begin(struct watch *w) {
    const struct agent *agent = state_agent(w->agents->lead->state, w->agent);
    struct address address;
    if (agent && address_of(agent, &address)) {
        const struct probe_target target = {.ip = address.host, .port = address.port, .timeout_ms = TIMEOUT_MS};
        w->probe = probe_start(w->agents->net, &target, on_probed, w);
    }
    if (!w->probe) probe_finish(w, true);
}

static void followers_ask(struct agents *a, uint32_t agent) {
    struct replica_status status;
    replica_status(a->lead->replica, &status);
    for (unsigned i = 0; i < status.peer_count; i++)
        if (status.peers[i].id != status.node_id) note_send(a, status.peers[i].id, agent, false);
}

void machine_probes_note_take(struct agents *a, uint64_t master, const uint8_t *data, size_t len) {
    struct arena arena;
    arena_init(&arena, ARENA_BYTES);
    const Conclave__Link__MachineProbe *note =
        protobuf_load(&conclave__link__machine_probe__descriptor, data, len, &arena);
    if (note && note->answered) {
        machine_probes_restart(a, note->agent);
    } else if (note && master == a->lead->leader_id && !watch_find(a, note->agent)) {
        struct watch *w = watch_new(a, note->agent, master);
        if (w) probe_begin(w);
    }
    arena_done(&arena);
}

/* ---- the leader ---- */

static bool is_silent(const struct agents *a, uint32_t agent) {
    const struct agent_link *l = agents_link_here(a, agent);
    if (!l) return true;
    return l->pings.unanswered && l->pings.awaited_ms && a->listening.ticked_ms >= l->pings.awaited_ms + OVERDUE_MS;
}

static bool has_copy_to_fail_over(const struct state *state, const struct agent *agent) {
    for (const struct task *task = agent_task_first(agent); task; task = agent_task_after(agent, task))
        if (copy_fails_over(state, task)) return true;
    return false;
}

void machine_probes_follow(struct agents *a, const struct agent *agent) {
    const struct state *state = a->lead->state;
    struct agent_soft *soft = agents_soft(a, agent->number);
    if (state_config(state)->level < FAILOVER_LEVEL || state_service_count(state) == 0) return;
    if (!is_silent(a, agent->number)) {
        soft->probing_due_ms = 0;
        return;
    }
    if (a->listening.now_ms < soft->probing_due_ms) return;
    soft->probing_due_ms = a->listening.now_ms + COPIES_MS;
    struct watch *w = watch_find(a, agent->number);
    bool wanted = has_copy_to_fail_over(state, agent) && machine_can_be_probed(agent);
    if (wanted && !w) (void)watch_new(a, agent->number, 0);
    if (!wanted && w) watch_free(w);
}

void machine_probes_tick(struct agents *a) {
    struct queue *all = &a->machine_probes.watches;
    const uint64_t now_ms = a->listening.now_ms;
    for (struct queue *q = all->next, *next; q != all; q = next) {
        struct watch *w = QUEUE_ENTRY(q, struct watch, in_all);
        const struct agent *agent = state_agent(a->lead->state, w->agent);
        next = q->next;
        if (w->requester || !agent || agent->status != AGENT_ACTIVE || !is_silent(a, w->agent)) {
            if (agent) agents_soft(a, w->agent)->probing_due_ms = 0;
            watch_free(w);
        } else if (!w->probe && now_ms >= w->next_ms) {
            w->next_ms = now_ms + INTERVAL_MS;
            if (!w->since_ms) w->since_ms = now_ms;
            if (!w->answered) followers_ask(a, w->agent);
            probe_begin(w);
        }
    }
}

void machine_probes_restart(struct agents *a, uint32_t agent) {
    struct watch *w = watch_find(a, agent);
    if (w) w->since_ms = 0;
}

static bool is_unanswered_for(const struct agents *a, uint32_t agent, uint64_t ms) {
    const struct watch *w = agents_link_here(a, agent) ? NULL : watch_find(a, agent);
    return w && w->since_ms && a->listening.now_ms >= w->since_ms + ms;
}

bool machine_is_down(const struct agents *a, uint32_t agent) {
    return is_unanswered_for(a, agent, MACHINE_DOWN_MS);
}

bool machine_is_suspect(const struct agents *a, uint32_t agent) {
    return is_unanswered_for(a, agent, MACHINE_SUSPECT_MS);
}
