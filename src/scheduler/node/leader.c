/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/node/leader.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/map.h"
#include "base/number.h"
#include "base/log.h"
#include "base/rng.h"
#include "base/version.h"
#include "scheduler/node/election_text.h"
#include "scheduler/node/replacements.h"
#include "scheduler/node/state_share.h"
#include "scheduler/node/write_window.h"
#include "scheduler/state/bounds.h"
#include "scheduler/state/level.h"
#include "scheduler/state/services/service_steps.h"
#include "scheduler/state/silence.h"

#define SPARE_TICKETS_MAX 4096  /* kept for re-use */
#define RENEWAL_MS        60000 /* between renewals of the allowances in replacements.h */

struct ticket {
    proposal_done done;
    void *ctx;
    struct ticket *next; /* while it is spare */
    /* The remaining members are 0 unless a client caused the command. */
    uint64_t cost, backlog; /* of the command, and of all unapplied client commands up to and including it */
    uint64_t proposed_ms;
    struct state_growth growth;
    bool has_key; /* it is in `keyed` */
    uint8_t key_id[16];
};

struct leader_private {
    uint64_t elected_mono_ms;               /* when this term's leadership began */
    uint64_t cluster_base_ms, mono_base_ms; /* cluster time and monotonic time when this master became current */
    uint64_t awake_base_ms;                 /* and its awake time */
    uint64_t ticked_ms;                     /* monotonic: the last tick */
    uint64_t paused_ms;                     /* of all pauses before the last tick */
    uint64_t noted_term, noted_cluster_ms;  /* see leader_note_cluster_ms */
    uint64_t request_ids;
    uint64_t first_id;  /* request_id of the first command that was packed last: random, not 0 */
    struct buf scratch; /* packed commands */
    struct ticket *spare_tickets;
    unsigned spare_count;
    uint64_t backlog; /* cost of the client commands that are not applied yet */
    struct write_window window;
    struct state_share share;
    struct replacements replacements;
    uint64_t renewal_ms; /* monotonic: when the allowances may be renewed next */
    struct map keyed;    /* the tickets of unapplied commands, by the ID of their idempotency key */
};

int leader_init(struct leader *lead, const struct master_config *config) {
    *lead = (struct leader){.config = config, .first_commit_ms = -1, .own = calloc(1, sizeof *lead->own)};
    if (!lead->own) return ERR_NOMEM;
    launches_init(&lead->launches);
    buf_init(&lead->own->scratch, REPLICA_COMMAND_MAX);
    return 0;
}

void leader_done(struct leader *lead) {
    struct leader_private *own = lead->own;
    while (own->spare_tickets) {
        struct ticket *ticket = own->spare_tickets;
        own->spare_tickets = ticket->next;
        free(ticket);
    }
    map_done(&own->keyed);
    buf_done(&own->scratch);
    free(own);
    lead->own = NULL;
}

/* ---- proposing ---- */

static struct ticket *ticket_new(struct leader *lead, proposal_done done, void *ctx) {
    struct ticket *ticket = lead->own->spare_tickets;
    if (ticket) {
        lead->own->spare_tickets = ticket->next;
        lead->own->spare_count--;
    } else {
        ticket = malloc(sizeof *ticket);
    }
    if (ticket) *ticket = (struct ticket){.done = done, .ctx = ctx};
    return ticket;
}

static void ticket_free(struct leader *lead, struct ticket *ticket) {
    if (!ticket || lead->own->spare_count == SPARE_TICKETS_MAX) {
        free(ticket);
        return;
    }
    ticket->next = lead->own->spare_tickets;
    lead->own->spare_tickets = ticket;
    lead->own->spare_count++;
}

static void envelope_fill(struct leader *lead, const struct command *command, const char *principal,
                          uint64_t cluster_ms) {
    Conclave__Log__Command *envelope = command->message;
    envelope->cluster_ms = cluster_ms;
    envelope->wall_ms = clock_wall_ms();
    envelope->principal = (char *)principal;
    envelope->has_request_id = 1;
    envelope->request_id = ++lead->own->request_ids;
}

/* Whether the command makes the state, and so the snapshots, grow. All other commands must pass when disks or memory
 * are short, because they are needed to end tasks. */
static bool command_grows(const struct state *state, const struct command *command) {
    const Conclave__Log__FrameworkSubscribe *c = command->message->framework_subscribe;
    const Conclave__Log__ServiceStep *steps = command->message->service_step;
    if (command->message->deployment_submit) return command->message->deployment_submit->definitions.len > 0;
    if (steps) return steps->n_steps == 1 && strcmp(steps->steps[0]->what, step_name(STEP_grow)) == 0;
    if (!c)
        return command->type == COMMAND_accept || command->type == COMMAND_service_put ||
               (command->type == COMMAND_service_put_all && command->message->service_put_all->n_puts > 0) ||
               command->type == COMMAND_service_restart || command->type == COMMAND_secret_set ||
               command->type == COMMAND_batch_put || command->type == COMMAND_batch_input ||
               command->type == COMMAND_batch_launch || command->type == COMMAND_job_run ||
               command->type == COMMAND_job_trigger || command->type == COMMAND_image_put ||
               (command->type == COMMAND_certificate_set && !command->message->certificate_set->has_ordered);
    return growth_of_subscribe(c->framework_id ? state_framework_by_id(state, c->framework_id) : NULL, c) > 0;
}

/* A master loads a state while it has another. Two states, each at BOUNDS_MEMORY times its bytes, may take six eighths
 * of the memory (shares.h). */
#define MEMORY_PER_STATE_BYTE (2 * BOUNDS_MEMORY * 8 / 6)

static uint64_t memory_needed(const struct leader *lead) {
    struct state_counts counts;
    state_counts(lead->state, &counts);
    return MEMORY_PER_STATE_BYTE * counts.bytes;
}

static int growth_check(const struct leader *lead, const struct command *command) {
    if (!replica_may_grow(lead->replica) &&
        !replacements_admit(&lead->own->replacements, lead->state, command, lead->config->replica.segment_bytes))
        return ERR_FULL;
    return memory_needed(lead) > replica_memory(lead->replica) ? ERR_MEMORY : 0;
}

static bool any_log_uses_reserve(const struct leader *lead) {
    struct replica_status status;
    replica_status(lead->replica, &status);
    for (unsigned i = 0; i < status.peer_count; i++)
        if (status.peers[i].voter && status.health.masters[i].fault == MASTER_FAULT_DISK_FULL) return true;
    return status.space >= REPLICA_SPACE_HARD;
}

/* A log that cannot allocate space never gets back what was spent, so its allowances last until the disk has room. */
static void allowances_renew(struct leader *lead, uint64_t now_ms) {
    struct leader_private *own = lead->own;
    if (own->replacements.total == 0) return;
    if (!replica_may_grow(lead->replica)) {
        if (now_ms < own->renewal_ms) return;
        own->renewal_ms = now_ms + RENEWAL_MS;
        if (any_log_uses_reserve(lead)) return;
    }
    own->replacements = (struct replacements){0};
}

void leader_alarms(const struct leader *lead, struct alarms *ret) {
    uint64_t needed = memory_needed(lead), memory = replica_memory(lead->replica);
    if (lead->current && needed > memory)
        alarms_add(ret, ALARM_MEMORY_SHORT, 0,
                   "give each master more memory, and restart them one at a time; or remove frameworks that you no "
                   "longer need, which kills their tasks",
                   "the cluster state requires %" PRIu64 " MiB of memory per master, but only %" PRIu64
                   " MiB is available on a majority of the masters: new frameworks and tasks are rejected",
                   needed >> 20, memory >> 20);
    struct state_counts counts;
    state_counts(lead->state, &counts);
    uint64_t bound = state_config(lead->state)->state_bytes;
    if (lead->current && counts.bytes > bound / 10 * 9)
        alarms_add(ret, ALARM_STATE_FULL, 0,
                   "raise the limit with conclave config set state_bytes; or remove frameworks that you no longer "
                   "need, which kills their tasks",
                   "the cluster state uses %" PRIu64 " of %" PRIu64
                   " MiB; new frameworks and tasks are rejected when the limit is reached",
                   counts.bytes >> 20, bound >> 20);
}

/* Whether the cluster's feature level allows it; if not, lead->refusal says why. */
static int level_check(struct leader *lead, const struct command *command) {
    if (command->type == COMMAND_task_report || command->type == COMMAND_task_acknowledge) return 0; /* level.c */
    struct level_need need;
    struct err err = {0};
    uint32_t level = state_config(lead->state)->level;
    if (level_of(command->message, &need, &err)) { /* above what this program itself knows */
        (void)snprintf(lead->refusal, sizeof lead->refusal, "%.199s", err.text);
        return ERR_LEVEL;
    }
    if (need.level <= level) return 0;
    level_refusal(&need, level, lead->refusal, sizeof lead->refusal);
    return ERR_LEVEL;
}

int leader_would_propose(struct leader *lead, const struct command *command) {
    if (!lead->current) return ERR_NOT_LEADER;
    int rc = command_grows(lead->state, command) ? growth_check(lead, command) : 0;
    return rc ? rc : level_check(lead, command);
}

struct write_window *leader_write_window(const struct leader *lead) {
    return &lead->own->window;
}

/* Checks the command that is encoded in the scratch buffer against the user's share of the state. */
static int share_check(struct leader *lead, const char *user, const struct command *command, struct state_growth *ret) {
    struct leader_private *own = lead->own;
    if (!user || !*user) return 0;
    if (!command_grows(lead->state, command) && command->type != COMMAND_framework_subscribe) return 0;
    *ret = state_growth_of(lead->state, command, own->scratch.len);
    own->share.memory_limit = replica_memory(lead->replica) / MEMORY_PER_STATE_BYTE;
    const char *table = state_share_exceeded(&own->share, lead->state, user, ret, clock_mono_ms());
    if (!table) return 0;
    (void)snprintf(lead->refusal, sizeof lead->refusal,
                   "The cluster is close to its limit on %s, and the rest is reserved for other users: remove stacks, "
                   "secrets, batches or frameworks that you no longer need",
                   table);
    return ERR_SHARE;
}

static void client_command_begin(struct leader_private *own, struct ticket *ticket, const struct state_growth *growth) {
    ticket->cost = write_cost(own->scratch.len);
    own->backlog += ticket->cost;
    ticket->backlog = own->backlog;
    ticket->proposed_ms = clock_mono_ms();
    ticket->growth = *growth;
    write_window_enter(&own->window, ticket->cost);
    state_share_reserve(&own->share, growth);
}

static void client_command_end(struct leader_private *own, const struct ticket *ticket, bool applied) {
    own->backlog -= ticket->cost;
    write_window_leave(&own->window, ticket->cost);
    state_share_release(&own->share, &ticket->growth);
    if (applied) write_window_measure(&own->window, ticket->backlog, clock_mono_ms() - ticket->proposed_ms);
}

static bool has_key_id(const void *ctx, const void *id, uint64_t ticket) {
    (void)ctx;
    return !memcmp(((const struct ticket *)(uintptr_t)ticket)->key_id, id, 16);
}

bool leader_is_proposing(const struct leader *lead, const uint8_t key_id[16]) {
    return map_get(&lead->own->keyed, hash64_of(key_id, 16), has_key_id, NULL, key_id) != 0;
}

static void key_track(struct leader *lead, struct ticket *ticket, const Conclave__Log__Idempotency *key) {
    if (!key || leader_is_proposing(lead, key->id.data)) return;
    ticket->has_key = true;
    memcpy(ticket->key_id, key->id.data, sizeof ticket->key_id);
    map_put(&lead->own->keyed, hash64_of(ticket->key_id, sizeof ticket->key_id), (uintptr_t)ticket);
}

int leader_propose(struct leader *lead, const char *principal, const struct command *command, proposal_done done,
                   void *ctx) {
    int rc = leader_would_propose(lead, command);
    if (rc) return rc;
    envelope_fill(lead, command, principal, leader_cluster_ms(lead));
    buf_clear(&lead->own->scratch);
    rc = command_encode(command, &lead->own->scratch);
    struct state_growth growth = {0};
    if (rc == 0) rc = share_check(lead, principal, command, &growth);
    if (rc) return rc;
    struct ticket *ticket = NULL;
    if (done || principal) {
        ticket = ticket_new(lead, done, ctx);
        if (!ticket) return ERR_BUSY;
    }
    rc = replica_propose(lead->replica, lead->own->scratch.data, lead->own->scratch.len, ticket);
    if (rc) {
        ticket_free(lead, ticket);
        return rc;
    }
    lead->proposals++;
    if (command_grows(lead->state, command) && !replica_may_grow(lead->replica))
        replacements_charge(&lead->own->replacements, lead->state, command);
    if (principal) client_command_begin(lead->own, ticket, &growth);
    if (principal) key_track(lead, ticket, command->message->idempotency);
    return 0;
}

void leader_proposed(struct leader *lead, struct ticket *ticket, int status, const struct outcome *outcome) {
    if (status) lead->proposals_dropped++;
    if (ticket->cost) client_command_end(lead->own, ticket, status == 0);
    if (ticket->has_key)
        CHECK(map_drop(&lead->own->keyed, hash64_of(ticket->key_id, sizeof ticket->key_id), (uintptr_t)ticket));
    if (ticket->done) ticket->done(ticket->ctx, status, outcome);
    ticket_free(lead, ticket);
}

void leader_note_cluster_ms(struct leader *lead, uint64_t term, uint64_t cluster_ms) {
    lead->own->noted_term = term;
    lead->own->noted_cluster_ms = cluster_ms;
}

/* Only the time of the directly preceding term is safe. A leader in between may have started from an earlier time, and
 * a jump would shorten the waits that began in its term. */
static uint64_t first_cluster_ms(const struct leader *lead, uint64_t term) {
    uint64_t noted_ms = lead->own->noted_term + 1 == term ? lead->own->noted_cluster_ms : 0;
    return noted_ms > state_cluster_ms(lead->state) ? noted_ms : state_cluster_ms(lead->state);
}

void leader_first_command(struct leader *lead, uint64_t term, struct buf *ret) {
    const struct master_config *c = lead->config;
    Conclave__Log__Config seed = CONCLAVE__LOG__CONFIG__INIT;
    seed.has_framework_reregister_timeout_ms = seed.has_agent_timeout_ms = seed.has_history_tasks = seed.has_level = 1;
    seed.level = c->level ? (uint32_t)c->level : level_max();
    seed.framework_reregister_timeout_ms = c->framework_reregister_timeout_ms;
    seed.agent_timeout_ms = c->agent_timeout_ms ? c->agent_timeout_ms : AGENT_TIMEOUT_USUAL_MS;
    seed.history_tasks = (uint32_t)c->history_tasks;
    seed.has_history_bytes = lead->history_bytes != 0;
    seed.history_bytes = lead->history_bytes;
    seed.has_open = c->open;
    seed.open = c->open;
    char cause[ELECTION_TEXT_BYTES];
    if (lead->replica) lead->election = replica_election_reason(lead->replica);
    const struct command *command = COMMAND(
        leader_started, .term = term, .node = c->replica.node_id, .http = (char *)c->http_advertise,
        .link = (char *)c->link_advertise, .version = (char *)conclave_version,
        .cause = lead->election.cause == ELECTION_START ? NULL : (char *)election_reason_text(&lead->election, cause),
        .cluster_id = {sizeof c->replica.cluster_id, (uint8_t *)c->replica.cluster_id},
        .seed = state_config(lead->state)->set ? NULL : &seed);
    /* apply takes the larger of this time and the state's */
    envelope_fill(lead, command, NULL, first_cluster_ms(lead, term));
    random_bytes(&lead->own->first_id, sizeof lead->own->first_id);
    lead->own->first_id |= 1;
    command->message->request_id = lead->own->first_id;
    CHECK(command_encode(command, ret) == 0);
}

bool leader_is_first_command(const struct leader *lead, const struct command *command) {
    return command->type == COMMAND_leader_started && command->message->request_id == lead->own->first_id;
}

/* ---- the time in which this process ran ---- */

/* What is read from a socket after a pause may be handled before the next tick, so that pause counts already. */
static uint64_t pause_before(const struct leader_private *own, uint64_t now_ms) {
    return own->ticked_ms && now_ms > own->ticked_ms + LEADER_GAP_MS ? now_ms - own->ticked_ms - LEADER_GAP_MS : 0;
}

void leader_tick(struct leader *lead, uint64_t now_ms) {
    lead->own->paused_ms += pause_before(lead->own, now_ms);
    lead->own->ticked_ms = now_ms;
    allowances_renew(lead, now_ms);
}

uint64_t leader_awake_ms(const struct leader *lead, uint64_t now_ms) {
    return now_ms - lead->own->paused_ms - pause_before(lead->own, now_ms);
}

/* ---- who leads, and since when ---- */

bool leader_step_down(struct leader *lead) {
    if (!lead->current) return false;
    lead->current = false;
    return true;
}

bool leader_role_changed(struct leader *lead, enum replica_role role, uint64_t term, uint64_t leader_id) {
    bool led = lead->role == REPLICA_LEADER && lead->term == term;
    bool lost = (role != REPLICA_LEADER || lead->term != term) && leader_step_down(lead);
    lead->role = role;
    lead->term = term;
    lead->leader_id = leader_id;
    if (role == REPLICA_LEADER && !led) {
        lead->own->elected_mono_ms = clock_mono_ms();
        lead->first_commit_ms = -1;
    }
    return lost;
}

void leader_become_current(struct leader *lead) {
    lead->current = true;
    lead->own->cluster_base_ms = state_cluster_ms(lead->state);
    lead->own->mono_base_ms = clock_mono_ms();
    lead->own->awake_base_ms = leader_awake_ms(lead, lead->own->mono_base_ms);
    lead->first_commit_ms = (int64_t)(lead->own->mono_base_ms - lead->own->elected_mono_ms);
}

uint64_t leader_current_for_ms(const struct leader *lead) {
    return clock_mono_ms() - lead->own->mono_base_ms;
}

uint64_t leader_cluster_ms(const struct leader *lead) {
    uint64_t led_ms = leader_awake_ms(lead, clock_mono_ms()) - lead->own->awake_base_ms;
    uint64_t now = lead->own->cluster_base_ms + led_ms, state = state_cluster_ms(lead->state);
    return now > state ? now : state;
}

bool leader_known(const struct leader *lead, const char **ret_http, const char **ret_link) {
    const struct leader_record *leader = state_leader(lead->state);
    if (lead->leader_id == 0 || leader->index == 0 || leader->node != lead->leader_id || leader->term != lead->term)
        return false;
    if (lead->leader_id == lead->config->replica.node_id && !lead->current) return false;
    if (ret_http) *ret_http = leader->http;
    if (ret_link) *ret_link = leader->link;
    return true;
}

/* It is asked for each id of an offer in a call, and printf would take ten times as long. */
void leader_master_id(const struct leader *lead, char *ret, size_t size) {
    const char *name = state_cluster_name(lead->state);
    CHECK(strlen(name) + sizeof "-4294967295-18446744073709551615" <= size);
    char *at = stpcpy(stpcpy(ret, name), "-");
    at = stpcpy(at + number_print(state_incarnation(lead->state), at), "-");
    at[number_print(lead->term, at)] = '\0';
}
