/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/operations/certs/cert_rotation.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/rng.h"
#include "scheduler/operations/certs/ca_files.h"
#include "scheduler/operations/certs/ca_users.h"
#include "scheduler/operations/operations.h"
#include "scheduler/state/backups/backups.h"
#include "scheduler/state/join_tokens.h"
#include "wire/protobuf.h"

#define PHASE(name) CONCLAVE__ROTATION__CERT_PROGRESS__PHASE__##name
#define ORDER_MARK  38 /* no protobuf message starts with either byte */
#define STATUS_MARK 39
#define NOTE_BYTES  (TLS_PEM_MAX + TLS_KEY_MAX + 64)
#define ORDER_MS    250
#define CA_BYTES    1024  /* more than a new CA adds to the bundle */
#define UNDO_MS     15000 /* for which a cancellation waits for a master that does not follow */

typedef Conclave__Rotation__CertProgress Progress;
typedef Conclave__Rotation__CaOrder Order;
typedef Conclave__Rotation__CaStatus Status;

struct master_report {
    uint64_t id;
    bool is_done;
    char error[256];
};

struct cert_run {
    struct rotation_proposal proposal;
    uint64_t step; /* that the reports refer to */
    uint64_t order_ms;
    struct master_report reports[REPLICA_MEMBERS_MAX];
    size_t report_count;
};

/* ---- notes ---- */

static void note_send(const struct leader *lead, uint64_t master, uint8_t mark, const ProtobufCMessage *message) {
    uint8_t note[NOTE_BYTES] = {mark};
    CHECK(protobuf_c_message_get_packed_size(message) < sizeof note);
    replica_note(lead->replica, master, note, 1 + protobuf_c_message_pack(message, note + 1));
    explicit_bzero(note, sizeof note);
}

static struct master_report *report_of(struct cert_run *own, uint64_t id) {
    for (size_t i = 0; i < own->report_count; i++)
        if (own->reports[i].id == id) return &own->reports[i];
    if (own->report_count == ARRAY_SIZE(own->reports)) own->report_count = 0; /* The members have changed. */
    own->reports[own->report_count] = (struct master_report){.id = id};
    return &own->reports[own->report_count++];
}

static void status_take(struct master_parts *parts, uint64_t master, const Status *status) {
    const struct op_run *run = operations_run(parts->operations, OP_CERT_ROTATE);
    const struct cluster_op *op = state_op_running(parts->lead->state);
    struct cert_run *own = run ? run->own : NULL;
    if (!own || !op || status->operation != op->number || status->step != own->step) return;
    struct master_report *report = report_of(own, master);
    report->is_done = status->done;
    (void)snprintf(report->error, sizeof report->error, "%s", status->error ? status->error : "");
}

/* A master follows only the order of the step that it has applied, so a delayed order cannot undo a later one. */
static void order_take(struct master_parts *parts, uint64_t master, const Order *order) {
    const struct cluster_op *op = state_op_running(parts->lead->state);
    Status status = CONCLAVE__ROTATION__CA_STATUS__INIT;
    struct err err;
    if (master != parts->lead->leader_id || !op || op->kind != OP_CERT_ROTATE) return;
    if (op->number != order->operation || op->step != order->step) return;
    const int rc = ca_files_follow(parts, order, &err);
    status.operation = order->operation;
    status.step = order->step;
    status.done = rc == 0;
    status.error = rc && rc != ERR_BUSY ? err.text : NULL;
    if (master == parts->lead->config->replica.node_id)
        status_take(parts, master, &status);
    else
        note_send(parts->lead, master, STATUS_MARK, &status.base);
}

bool cert_rotation_note_take(struct master_parts *parts, uint64_t master, const uint8_t *data, size_t len) {
    struct arena arena;
    if (len == 0 || (data[0] != ORDER_MARK && data[0] != STATUS_MARK)) return false;
    arena_init(&arena, 16 * NOTE_BYTES);
    if (data[0] == ORDER_MARK) {
        const Order *order = protobuf_load(&conclave__rotation__ca_order__descriptor, data + 1, len - 1, &arena);
        if (order) order_take(parts, master, order);
        if (order && order->key) explicit_bzero(order->key, strlen(order->key));
    } else {
        const Status *status = protobuf_load(&conclave__rotation__ca_status__descriptor, data + 1, len - 1, &arena);
        if (status) status_take(parts, master, status);
    }
    arena_done(&arena);
    return true;
}

/* ---- the masters ---- */

/* Until a certificate of the new CA may exist, a cancellation removes that CA. */
static bool is_undone(const Progress *p) {
    return p->canceled && p->phase < PHASE(REISSUE);
}

static char *bundle_of(const Progress *p, struct arena *arena) {
    if (p->phase == PHASE(CREATE) || is_undone(p)) return p->old_bundle;
    if (p->phase >= PHASE(DROP)) return p->new_ca;
    const size_t len = strlen(p->old_bundle), size = len + strlen(p->new_ca) + 2;
    char *both = builder_alloc(arena, size);
    (void)snprintf(both, size, "%s%s%s", p->old_bundle, len && p->old_bundle[len - 1] == '\n' ? "" : "\n", p->new_ca);
    return both;
}

/* Returns false if the leader lacks the new key. */
static bool orders_send(struct op_run *run, const Progress *p, const struct replica_status *status) {
    Order order = CONCLAVE__ROTATION__CA_ORDER__INIT;
    char key[TLS_KEY_MAX];
    if (!is_undone(p) && !ca_files_key(run->parts, p->new_ca, key)) return false;
    order.operation = run->op->number;
    order.step = run->op->step;
    order.bundle = bundle_of(p, &run->scratch);
    order.key = is_undone(p) ? NULL : key;
    order.has_signs = order.signs = p->phase >= PHASE(REISSUE);
    order_take(run->parts, status->node_id, &order);
    for (const struct replica_peer_status *peer = status->peers; peer < status->peers + status->peer_count; peer++)
        if (peer->id != status->node_id) note_send(run->lead, peer->id, ORDER_MARK, &order.base);
    explicit_bzero(key, sizeof key);
    return true;
}

static void key_missing(struct op_run *run, Progress *p) {
    if (p->canceled) {
        op_end(run, OP_CANCELED, "canceled; run conclave cert rotate again to remove the old CA");
    } else if (p->phase >= PHASE(REISSUE)) {
        op_halt(run, "the leader does not have the key of the new CA: move the leadership to another master, or "
                     "cancel the operation and start again");
    } else {
        FIELD_SET(p, phase, PHASE(CREATE));
        p->new_ca = NULL;
        p->has_asked = false;
        op_step(run, "creating another CA, because the previous leader has not passed on the first one");
    }
}

/* Returns true if every voter and every connected standby uses the files of this phase. It may commit a step. */
static bool masters_follow(struct op_run *run, struct cert_run *own, Progress *p) {
    struct replica_status status;
    replica_status(run->lead->replica, &status);
    if (own->step != run->op->step) own->report_count = own->order_ms = 0;
    own->step = run->op->step;
    if (clock_mono_ms() >= own->order_ms) {
        own->order_ms = clock_mono_ms() + ORDER_MS;
        if (!orders_send(run, p, &status)) {
            key_missing(run, p);
            return false;
        }
    }
    for (const struct replica_peer_status *peer = status.peers; peer < status.peers + status.peer_count; peer++) {
        const struct master_report *report = report_of(own, peer->id);
        const bool is_off = !peer->connected && peer->id != status.node_id;
        if (p->canceled && (is_off || op_step_age_ms(run) >= UNDO_MS)) continue;
        if (report->is_done || (is_off && !peer->voter)) continue;
        if (*report->error && !p->canceled)
            op_halt(run, "master %" PRIu64 " cannot change its CA files: %s", peer->id, report->error);
        else if (is_off)
            op_wait(run, "master %" PRIu64 " (%s) is off: start it, or remove it", peer->id, peer->address);
        else
            op_wait(run, "master %" PRIu64 " has not changed its CA files", peer->id);
        return false;
    }
    return true;
}

/* ---- everything else that uses the CA ---- */

static bool agents_follow(struct op_run *run) {
    const char *behind = ca_agents_behind(run->parts, &run->scratch);
    if (behind) op_wait(run, "these agents have not renewed their certificates: %s", behind);
    return !behind;
}

/* The next phase locks out each host that is off, so the operator must know about it. */
static bool users_are_ready(struct op_run *run, Progress *p) {
    const char *accepted = p->off_hosts ? p->off_hosts : ((const RotationPlan *)run->plan)->off_hosts;
    if (!agents_follow(run)) return false;
    const char *proxies = ca_proxies_behind(run->parts, p->new_ca, &run->scratch);
    if (proxies) {
        op_wait(run, "these proxies do not trust the new CA: %s. Run conclave cert trust, then conclave proxy up",
                proxies);
        return false;
    }
    char *off = ca_hosts_off(run->parts, &run->scratch);
    if (!off || (accepted && !strcmp(off, accepted))) return true;
    p->off_hosts = off;
    op_halt(run, "these hosts are off: %s. Start them before you resume, or they will have to join again", off);
    return false;
}

static bool backup_has_files(struct op_run *run, const Progress *p) {
    const struct state *state = run->lead->state;
    const struct backup_repository *cluster = state_backup_repository(state, CLUSTER_REPOSITORY);
    uint64_t lease;
    if (!state_backup_target(state)) return true;
    for (const struct cluster_backup *b = NULL; (b = cluster_backup_after(state, b));)
        if (b->incarnation == backups_incarnation(state) && b->index > p->backup_index) return true;
    if (backups_suspension(state)) {
        op_halt(run, "cannot back up the new CA: %s", backups_suspension(state));
        return false;
    }
    if (cluster->failures)
        op_wait(run, "the backup of the state has failed, and is repeated: %s", cluster->error);
    else
        op_wait(run, "the backup of the state is running");
    if (cluster->lease || leader_cluster_ms(run->lead) < cluster->retry_ms) return false;
    random_bytes(&lease, sizeof lease);
    rotation_propose(
        run, COMMAND(backup_begin, .lease = lease | 1, .work = BACKUP_WORK(WRITE), .role = (char *)CLUSTER_REPOSITORY));
    return false;
}

/* ---- the phases ---- */

static void ca_create(struct op_run *run, Progress *p) {
    const struct tls_authority *ca = run->parts->issuer.ca;
    char certificate[TLS_PEM_MAX];
    struct err err;
    if (!p->old_bundle) p->old_bundle = (char *)ca->bundle;
    if (strlen(p->old_bundle) + CA_BYTES >= TLS_PEM_MAX) {
        op_end(run, OP_FAILED, "ca.pem has no space for another CA: remove the unused ones on every master");
    } else if (ca_files_create(run->parts, certificate, &err)) {
        op_halt(run, "the leader cannot create a CA: %s", err.text);
    } else {
        p->new_ca = certificate;
        run->needs_cleanup = true;
        op_step(run, "sending the key of the new CA to the masters");
    }
}

static void phase_begin(struct op_run *run, Progress *p, Conclave__Rotation__CertProgress__Phase phase,
                        const char *message) {
    FIELD_SET(p, phase, phase);
    FIELD_SET(p, backup_index, state_applied_index(run->lead->state));
    op_step(run, "%s", message);
}

/* Clients that trust only the old CA fail as soon as the masters have new certificates, so the question comes first. */
static void trust_finish(struct op_run *run, Progress *p) {
    if (!users_are_ready(run, p)) return;
    if (p->asked || ((const RotationPlan *)run->plan)->clients_ready) {
        phase_begin(run, p, PHASE(REISSUE), "issuing certificates of the new CA");
        return;
    }
    FIELD_SET(p, asked, true);
    op_ask(run, "Do all clients outside the cluster trust the new CA? conclave cert trust updates a saved login, and "
                "conclave cert bundle prints both CAs for frameworks, Prometheus and browsers.");
}

static void drop_finish(struct op_run *run, Progress *p) {
    for (const struct join_token *t = NULL; (t = state_join_token_next(run->lead->state, t ? t->number : 0));)
        FIELD_SET(p, last_join_token, t->number);
    phase_begin(run, p, PHASE(FINISH), "finishing");
}

static void rotation_finish(struct op_run *run, const Progress *p) {
    const struct join_token *token = state_join_token_next(run->lead->state, 0);
    if (token && token->number <= p->last_join_token) {
        rotation_propose(run, COMMAND(join_token_revoke, .id = token->number));
        return;
    }
    if (!agents_follow(run) || !backup_has_files(run, p)) return;
    const char *off = ca_hosts_off(run->parts, &run->scratch);
    op_end(run, OP_SUCCEEDED, "the CA was replaced, and the old one is no longer trusted%s%s",
           off ? ". These hosts are off, and may have to join again: " : "", off ? off : "");
}

static void rotation_cancel(struct op_run *run, const Progress *p) {
    if (is_undone(p))
        op_end(run, OP_CANCELED, "canceled; the cluster keeps its CA");
    else if (p->phase < PHASE(DROP))
        op_end(run, OP_CANCELED,
               "canceled; the new CA signs, but the old one is still trusted. Run conclave cert rotate to remove it");
    else
        op_end(run, OP_CANCELED, "canceled after the CA was replaced; run conclave backup run if you use backups");
}

static void phase_continue(struct op_run *run, Progress *p) {
    switch (p->phase) {
    case PHASE(CREATE):
        phase_begin(run, p, PHASE(TRUST), "making all hosts trust both CAs");
        break;
    case PHASE(TRUST):
        trust_finish(run, p);
        break;
    case PHASE(REISSUE):
        if (agents_follow(run)) phase_begin(run, p, PHASE(BACK_UP), "checking that nothing needs the old CA");
        break;
    case PHASE(BACK_UP):
        if (backup_has_files(run, p) && users_are_ready(run, p))
            phase_begin(run, p, PHASE(DROP), "removing the old CA");
        break;
    case PHASE(DROP):
        drop_finish(run, p);
        break;
    default:
        rotation_finish(run, p);
    }
}

static void tick(struct op_run *run) {
    if (!run->own) run->own = calloc(1, sizeof(struct cert_run));
    Progress *p = run->progress;
    CHECK(run->own);
    if (rotation_is_proposing(run)) return;
    if (run->op->canceling && (!p->new_ca || !run->parts->issuer.ca)) {
        op_end(run, OP_CANCELED, "canceled");
    } else if (run->op->canceling && !p->canceled) {
        FIELD_SET(p, canceled, true);
        op_step(run, "canceling");
    } else if (!run->parts->issuer.ca) {
        op_halt(run, "the leader does not have the CA key: copy ca.pem and ca.key from another master");
    } else if (!p->new_ca) {
        ca_create(run, p);
    } else if (masters_follow(run, run->own, p)) {
        if (p->canceled)
            rotation_cancel(run, p);
        else
            phase_continue(run, p);
    }
}

static void stop(struct op_run *run) {
    free(run->own);
}

static void describe(const struct op_view *view, OpReport *ret) {
    const RotationPlan *plan = view->plan;
    const char *const phases[] = {
        [PHASE(CREATE)] = "create a new CA, and send its key to the masters",
        [PHASE(TRUST)] = plan->clients_ready ? "trust both CAs" : "trust both CAs, and confirm that other clients do",
        [PHASE(REISSUE)] = "issue new certificates to all masters and agents",
        [PHASE(BACK_UP)] = plan->has_backups ? "back up the new CA" : NULL,
        [PHASE(DROP)] = "remove the old CA, and close its connections",
        [PHASE(FINISH)] = plan->has_backups ? "revoke the join tokens, and back up again" : "revoke the join tokens"};
    rotation_describe(view, phases, ARRAY_SIZE(phases), ((const Progress *)view->progress)->phase, ret);
}

const struct op_driver cert_rotation_driver = {.plan = &conclave__rotation__plan__descriptor,
                                               .progress = &conclave__rotation__cert_progress__descriptor,
                                               .tick = tick,
                                               .stop = stop,
                                               .describe = describe};
