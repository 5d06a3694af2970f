/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/notify/gap_observer.h"

#include "scheduler/agents/leaderless.h"
#include "scheduler/state/silence.h"

#define SENDS             3
#define RESEND_MS         500
#define SILENCE_NOTICE_MS 2000 /* a master that is missed this soon was missing from the start */

/* What was already missing when this master began to observe may have been missing for the whole gap. */
static int64_t start_of(uint64_t from_ms, uint64_t observing_ms) {
    return from_ms <= observing_ms + SILENCE_NOTICE_MS ? -GAP_LONG_AGO_MS : (int64_t)from_ms;
}

/* Returns the mean of the agents' longest silences, as a percentage of the period. */
static uint64_t agents_add(struct gap_view *view, const struct master_parts *parts, struct agent_silence period,
                           unsigned absent_masters) {
    const uint64_t patience_ms = agents_leaderless_patience_ms(parts->agents, absent_masters);
    uint64_t listed = 0, silent_ms = 0, possible_ms = 0;
    for (const struct agent *a = NULL; (a = state_agent_next(parts->lead->state, a ? a->number : 0));) {
        if (!agent_heard(a)) continue;
        const struct agent_silence silence = agents_leaderless_silence(parts->agents, a->number, period);
        silent_ms += silence.until_ms - silence.from_ms;
        possible_ms += period.until_ms - period.from_ms;
        if (silence.until_ms - silence.from_ms < patience_ms || listed++ >= GAP_VIEW_AGENTS) continue;
        view->rows[view->count++] =
            (struct gap_row){GAP_AGENT, MASTER_FAULT_NONE, a->number, start_of(silence.from_ms, period.from_ms),
                             (int64_t)silence.until_ms};
    }
    return possible_ms ? 100 * silent_ms / possible_ms : 0;
}

static void view_make(struct gap_view *view, const struct master_parts *parts) {
    const struct ended_gap *gap = &parts->gap.ended;
    const struct agent_silence period = {gap->running_ms, gap->ended_ms};
    *view = (struct gap_view){.term = gap->term};
    if (gap->was_stopped)
        view->rows[view->count++] =
            (struct gap_row){GAP_STOPPED, MASTER_FAULT_DOWN, parts->lead->config->replica.node_id,
                             gap->paused_ms ? (int64_t)gap->paused_ms : -GAP_LONG_AGO_MS, (int64_t)gap->running_ms};
    for (const struct absent_voter *v = gap->absent; v < gap->absent + REPLICA_MEMBERS_MAX; v++)
        if (v->ms && v->ms >= (period.until_ms - period.from_ms) / 4)
            view->rows[view->count++] = (struct gap_row){GAP_MASTER, v->fault, v->id,
                                                         start_of(v->from_ms, period.from_ms), (int64_t)v->until_ms};
    const uint64_t silent = agents_add(view, parts, period, (unsigned)view->count);
    view->rows[view->count++] =
        (struct gap_row){GAP_OBSERVED, MASTER_FAULT_NONE, silent, (int64_t)period.from_ms, (int64_t)period.until_ms};
}

static void view_send(const struct leader *lead, uint64_t master, const struct gap_view *view, uint64_t now_ms) {
    uint8_t note[GAP_NOTE_BYTES];
    replica_note(lead->replica, master, note, gap_view_encode(view, now_ms, note));
}

const struct gap_view *gap_observer_tick(struct gap_observer *o, const struct master_parts *parts, uint64_t now_ms) {
    const struct leader *lead = parts->lead;
    if (o->ended_ms != parts->gap.ended.ended_ms) {
        o->ended_ms = parts->gap.ended.ended_ms;
        o->sends_left = SENDS;
        view_make(&o->view, parts);
    }
    if (o->sends_left == 0 || now_ms < o->due_ms || o->view.term != lead->term) return NULL;
    if (lead->current) {
        o->sends_left = 0;
        return &o->view;
    }
    o->sends_left--;
    o->due_ms = now_ms + RESEND_MS;
    if (lead->leader_id && lead->role != REPLICA_LEADER) view_send(lead, lead->leader_id, &o->view, now_ms);
    return NULL;
}

/* Any of the others may be the leader that records the absence. */
void gap_observer_announce_stop(const struct leader *lead, uint64_t now_ms) {
    struct replica_status status;
    struct gap_view view = {.count = 1};
    replica_status(lead->replica, &status);
    view.rows[0] = (struct gap_row){GAP_STOPPING, MASTER_FAULT_NONE, status.node_id, (int64_t)now_ms, (int64_t)now_ms};
    for (unsigned i = 0; i < status.peer_count; i++)
        if (status.peers[i].id != status.node_id) view_send(lead, status.peers[i].id, &view, now_ms);
}
