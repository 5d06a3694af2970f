/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/node/leader_gap.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/clock.h"

#define PROBE_MS           250
#define NO_MAJORITY_MS     2000 /* a gap this long is a quorum loss if no majority was reachable */
#define NO_LEADER_MS       5000 /* and this long in any case, in addition to the election timeouts below */
#define NO_LEADER_TIMEOUTS 2

/* A process that was paused has an outdated view for a moment. */
static bool knows_leader(const struct leader_gap *gap, const struct leader *lead, uint64_t now_ms) {
    if (now_ms > gap->ticked_ms + LEADER_GAP_MS || now_ms < gap->resumed_ms + LEADER_GAP_MS) return false;
    return lead->current || leader_known(lead, NULL, NULL);
}

static void absence_note(struct absent_voter *voter, enum master_fault fault, uint64_t now_ms) {
    if (voter->ms == 0) voter->from_ms = now_ms;
    /* A master that is starting cannot vote for a moment, which is not why it was missing. */
    if (voter->ms == 0 || (fault > MASTER_FAULT_NOT_VOTING && fault < voter->fault)) voter->fault = fault;
    voter->until_ms = now_ms;
    voter->ms += PROBE_MS;
}

static void gap_end(struct leader_gap *gap, const struct leader *lead, uint64_t now_ms) {
    const bool was_paused = gap->pause_ms >= leader_gap_limit_ms(lead); /* A slow disk stalls it at each vote. */
    if (gap->seen_ms && now_ms < gap->seen_ms + NO_MAJORITY_MS) return;
    gap->ended = (struct ended_gap){.term = lead->term,
                                    .was_stopped = was_paused || !gap->seen_ms,
                                    .paused_ms = was_paused && gap->seen_ms ? gap->paused_ms : 0,
                                    .running_ms = gap->seen_ms ? gap->seen_ms : gap->started_ms,
                                    .ended_ms = now_ms};
    if (was_paused) gap->ended.running_ms = gap->paused_ms + gap->pause_ms;
    memcpy(gap->ended.absent, gap->absent, sizeof gap->absent);
}

static void voters_probe(struct leader_gap *gap, const struct leader *lead, uint64_t now_ms) {
    struct replica_status status;
    replica_status(lead->replica, &status);
    gap->lacked_majority |= !masters_health_has_quorum(&status.health, 0, MASTER_FAULT_LAGGING);
    for (unsigned i = 0; i < status.health.count; i++) {
        const struct master_health *master = &status.health.masters[i];
        if (gap->absent[i].id != master->id) gap->absent[i] = (struct absent_voter){.id = master->id};
        if (master->voter && master->fault > MASTER_FAULT_LAGGING) absence_note(&gap->absent[i], master->fault, now_ms);
    }
}

void leader_gap_tick(struct leader_gap *gap, const struct leader *lead, uint64_t now_ms) {
    if (!gap->ticked_ms) {
        gap->started_ms = now_ms;
    } else if (now_ms > gap->ticked_ms + NO_MAJORITY_MS) {
        gap->resumed_ms = now_ms;
        if (now_ms - gap->ticked_ms > gap->pause_ms) {
            gap->paused_ms = gap->ticked_ms;
            gap->pause_ms = now_ms - gap->ticked_ms;
        }
    }
    gap->ticked_ms = now_ms;
    if (knows_leader(gap, lead, now_ms)) {
        gap_end(gap, lead, now_ms);
        gap->seen_ms = gap->probed_ms = now_ms;
        gap->lacked_majority = false;
        gap->pause_ms = 0;
        memset(gap->absent, 0, sizeof gap->absent);
        replica_set_leader_seen(lead->replica, clock_wall_ms());
    } else if (now_ms >= gap->probed_ms + PROBE_MS) {
        gap->probed_ms = now_ms;
        voters_probe(gap, lead, now_ms);
    }
}

/* A follower believes in a silent leader until its election timer expires, so the gap has already begun. */
void leader_gap_role_changes(struct leader_gap *gap, const struct leader *lead) {
    struct replica_status status;
    uint64_t now_ms = clock_mono_ms();
    if (!lead->replica || !knows_leader(gap, lead, now_ms)) return;
    replica_status(lead->replica, &status);
    for (const struct replica_peer_status *p = status.peers; p < status.peers + status.peer_count; p++)
        if (p->id == lead->leader_id && !lead->current && p->contact_ms >= 0 &&
            now_ms - (uint64_t)p->contact_ms < gap->seen_ms)
            gap->seen_ms = now_ms - (uint64_t)p->contact_ms;
}

void leader_gap_command(struct leader_gap *gap, const struct state *state, const struct command *command) {
    if (command->type != COMMAND_leader_started) {
        gap->command_wall_ms = command->message->wall_ms;
        return;
    }
    const struct leader_record *last = state_leader(state);
    gap->previous_leader = last->index && last->incarnation == state_incarnation(state) ? last->node : 0;
    if (gap->command_wall_ms == 0) gap->command_wall_ms = last->wall_ms;
}

/* A short gap is measured only with the monotonic clock, because the masters' wall clocks may differ. */
static uint64_t duration_ms(const struct leader_gap *gap, const struct leader *lead) {
    uint64_t wall_ms = clock_wall_ms(), since_wall_ms = gap->command_wall_ms;
    uint64_t own_ms = gap->seen_ms ? clock_mono_ms() - gap->seen_ms : UINT64_MAX;
    if (own_ms < NO_MAJORITY_MS || (gap->seen_ms && lead->election.cause == ELECTION_QUORUM_LOST)) return own_ms;
    if (!gap->seen_ms && replica_leader_seen(lead->replica) > since_wall_ms)
        since_wall_ms = replica_leader_seen(lead->replica);
    uint64_t logged_ms = wall_ms > since_wall_ms ? wall_ms - since_wall_ms : 0;
    return logged_ms < own_ms ? logged_ms : own_ms;
}

static void quorum_loss_describe(const struct leader_gap *gap, uint64_t self, struct gap_report *ret) {
    char ids[REPLICA_MEMBERS_MAX * 24] = "";
    unsigned count = 0;
    size_t len = 0;
    for (const struct absent_voter *v = gap->absent; v < gap->absent + REPLICA_MEMBERS_MAX; v++)
        if (v->ms >= ret->duration_ms / 4)
            len += (size_t)snprintf(ids + len, sizeof ids - len, "%s%" PRIu64, count++ ? ", " : "", v->id);
    if (count > 0) {
        ret->quorum_cause = "masters-unavailable";
        (void)snprintf(ret->quorum_text, sizeof ret->quorum_text, "%s %s %s unavailable, as seen from master %" PRIu64,
                       count == 1 ? "master" : "masters", ids, count == 1 ? "was" : "were", self);
    } else if (!gap->seen_ms || gap->resumed_ms > gap->seen_ms) {
        ret->quorum_cause = "masters-stopped";
        (void)snprintf(ret->quorum_text, sizeof ret->quorum_text,
                       "too few masters were running; master %" PRIu64 " was %s", self,
                       gap->seen_ms ? "paused" : "stopped or without power");
    } else {
        ret->quorum_cause = "no-leader";
        (void)snprintf(ret->quorum_text, sizeof ret->quorum_text, "the masters could not elect a leader");
    }
}

uint64_t leader_gap_limit_ms(const struct leader *lead) {
    return NO_LEADER_MS + (uint64_t)NO_LEADER_TIMEOUTS * replica_election_ms(lead->replica);
}

void leader_gap_report(const struct leader_gap *gap, const struct leader *lead, struct gap_report *ret) {
    *ret = (struct gap_report){.previous_leader = gap->previous_leader, .duration_ms = duration_ms(gap, lead)};
    if (ret->duration_ms >= (gap->lacked_majority ? NO_MAJORITY_MS : leader_gap_limit_ms(lead)))
        quorum_loss_describe(gap, lead->config->replica.node_id, ret);
}
