/* SPDX-License-Identifier: Apache-2.0
 * The alarms of this master in /conclave/v1/status, collected from all modules. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/alarms.h"
#include "base/clock.h"
#include "base/ipv4.h"
#include "scheduler/api/alarms.h"
#include "scheduler/api/points/point_alarms.h"
#include "scheduler/api/volumes/volume_advice.h"
#include "scheduler/agents/agents.h"
#include "scheduler/frameworks/events.h"
#include "scheduler/node/host_address.h"
#include "scheduler/node/keyring.h"
#include "scheduler/node/scrub.h"
#include "scheduler/node/region.h"
#include "scheduler/node/voters.h"
#include "scheduler/notify/notifier.h"
#include "scheduler/operations/operations.h"
#include "scheduler/reader/backups/backup_alarms.h"
#include "scheduler/reader/backups/backup_rows.h"
#include "scheduler/sites/alarms.h"
#include "scheduler/sites/sites.h"
#include "scheduler/state/drills.h"
#include "scheduler/state/join_tokens.h"
#include "scheduler/state/level.h"
#include "scheduler/state/principals.h"
#include "wire/utf8.h"

#define DAY_S     86400
#define HOUR_MS   3600000
#define NOTES_MAX 8

/* Open links survive the end of a certificate, but new ones cannot be opened. */
static void alarms_of_certificate(const struct master_parts *parts, struct alarms *ret) {
    const char *next =
        parts->issuer.ca
            ? "the certificate is renewed automatically, but the CA is not: see Replace the CA in ACCESS.md"
            : "renew the certificate (conclave cert master --replace); masters reload it without a restart";
    struct tls_stats tls;
    if (!parts->tls) return;
    issuer_alarms(&parts->issuer, ret);
    tls_stats(parts->tls, &tls);
    if (tls.expires_s > (parts->issuer.ca ? parts->lead->config->certificate_s / 3 : TLS_ALARM_S)) return;
    if (tls.expires_s > 0)
        alarms_add(ret, ALARM_CERTIFICATE_ENDS, 0, next, "the certificate or its CA expires in %" PRId64 " days",
                   tls.expires_s / DAY_S);
    else
        alarms_add(ret, ALARM_CERTIFICATE_ENDS, 0, next, "the certificate or its CA has expired");
}

/* Nobody watches a machine that an autoscaler starts, so its failure to join would go unnoticed. */
static void alarms_of_join_tokens(const struct state *state, struct alarms *ret) {
    uint64_t now_ms = clock_wall_ms();
    for (const struct join_token *t = NULL; (t = state_join_token_next(state, t ? t->number : 0));) {
        char next[sizeof ret->items->next], when[48] = "has expired, so new machines cannot join";
        if (!t->warn_wall_ms || now_ms < t->warn_wall_ms) continue;
        (void)snprintf(next, sizeof next,
                       "update the machines' user data (conclave join-token create --cloud-init), then run conclave "
                       "join-token revoke %" PRIu64,
                       t->number);
        if (now_ms < t->expires_wall_ms)
            (void)snprintf(when, sizeof when, "expires within %" PRIu64 " h",
                           (t->expires_wall_ms - now_ms) / HOUR_MS + 1);
        alarms_add(ret, ALARM_JOIN_TOKEN_ENDS, 0, next, "join token %" PRIu64 ", used in cloud-init user data, %s",
                   t->number, when);
        alarms_last_about(ret, t->number);
    }
}

static Conclave__Admin__Alarm *alarm_message(const struct alarm *alarm, struct arena *arena) {
    Conclave__Admin__Alarm *out = ARENA_MESSAGE(arena, Conclave__Admin__Alarm, CONCLAVE__ADMIN__ALARM__INIT);
    if (!out) return NULL;
    out->code = (char *)alarm->code;
    out->since_ms = alarm->since_ms;
    out->text = arena_strndup(arena, alarm->text, strlen(alarm->text));
    out->next = arena_strndup(arena, alarm->next, strlen(alarm->next));
    return out->text && out->next ? out : NULL;
}

/* Warns when one kind of connection has nearly used up its share of the descriptors. */
static void alarm_of_share(const struct shares *shares, const char *whose, unsigned used, unsigned share,
                           struct alarms *ret) {
    if (shares_tight(used, share))
        alarms_add(ret, ALARM_CONNECTIONS, 0, "raise this master's open file limit (ulimit -Hn, LimitNOFILE=)",
                   "%u connections from %s are open, out of a maximum of %u: the open file limit is %" PRIu64, used,
                   whose, share, shares->limit);
}

void api_alarms_collect(const struct call *call, struct alarms *ret) {
    const struct master_parts *parts = call->parts;
    replica_alarms(parts->lead->replica, ret);
    leader_alarms(parts->lead, ret);
    region_alarms(parts->lead, ret);
    host_address_alarms(parts->lead, agents_here_count(parts->agents), ret);
    alarms_of_certificate(parts, ret);
    alarm_of_share(&parts->shares, "agents", agents_links_count(parts->agents), parts->shares.links, ret);
    struct http_stats http;
    http_server_stats(call->server, &http);
    alarm_of_share(&parts->shares, "clients", http.connections - http.idle, parts->shares.http, ret);
    reader_alarms(parts->reader, ret);
    acme_client_alarms_add(parts->lead->state, ret);
    ret->of_cluster = true;
    voters_alarms(parts->lead, ret);
    agents_alarms(parts->agents, ret);
    scrub_alarms(parts->scrub, ret);
    keyring_alarms(parts->lead->keyring, ret);
    planning_alarms(parts->planning, ret);
    if (parts->lead->current) volume_alarms(parts->lead->state, ret);
    if (parts->lead->current) point_alarms(parts->lead->state, clock_wall_ms(), ret);
    if (parts->lead->current) backup_alarms(parts->lead->state, clock_wall_ms(), ret);
    if (parts->lead->current) backup_warnings(parts->lead->state, NULL, NULL, ret);
    if (parts->lead->current) backup_space_warnings(parts->lead->state, agents_snapshot_space, parts->agents, ret);
    if (parts->lead->current) alarms_of_join_tokens(parts->lead->state, ret);
    if (parts->lead->current) sites_alarms(parts->sites, ret);
    if (parts->lead->current) operations_alarms(parts->operations, ret);
    notifier_alarms(parts->notifier, ret);
    if (parts->lead->current && state_principals_unconfirmed(parts->lead->state))
        alarms_add(
            ret, ALARM_PRINCIPALS_RESTORED, 0,
            "review conclave user ls, revoke any unwanted access, then run conclave user ls --confirm",
            "the cluster was restored, so users, permissions and API tokens revoked after the backup are valid again");
    for (struct alarm *alarm = ret->items; alarm < ret->items + ret->n; alarm++) {
        alarm->only_warns |= alarm_only_warns(alarm->code, state_config(parts->lead->state)->level);
        text_plain(alarm->text); /* Alarms quote users' names and messages, and older clients print them as they are. */
        text_plain(alarm->next);
    }
}

static void note_add(struct arena *arena, Conclave__Admin__Status *status, const char *text) {
    if (!status->notes) status->notes = arena_alloc(arena, NOTES_MAX * sizeof *status->notes);
    char *copy = status->notes && status->n_notes < NOTES_MAX ? arena_strndup(arena, text, strlen(text)) : NULL;
    if (copy) status->notes[status->n_notes++] = copy;
}

/* What the newest feature level brings to a cluster that is at `level`. */
static const char *level_gain(uint32_t level) {
    return level < 2 ? "keep each copy with its named volumes, prevent second writers, pin all copies to one image "
                       "build, and resolve the tag again on restart"
                     : "enable this version's new features";
}

static void level_note(const struct call *call, Conclave__Admin__Status *ret) {
    uint32_t level = state_config(call->lead->state)->level;
    char text[256];
    if (level >= level_max() || !state_leader(call->lead->state)->index) return;
    (void)snprintf(text, sizeof text,
                   "feature level %u would %s; once conclave upgrade check passes, run conclave config set level %u",
                   level_max(), level_gain(level), level_max());
    note_add(call->arena, ret, text);
}

static void backup_note(const struct call *call, Conclave__Admin__Status *ret) {
    const struct state *state = call->lead->state;
    if (state_is_rehearsal(state))
        note_add(call->arena, ret, "this cluster is a rehearsal, so it writes no backups and sends no alerts");
    else if (state_keeps_points(state) && !state_backup_target(state))
        note_add(call->arena, ret, BACKUPS_OFF_TEXT);
}

static void notes_collect(const struct call *call, Conclave__Admin__Status *ret) {
    const struct config_record *config = state_config(call->lead->state);
    char text[NETWORKS_BYTES + 100];
    (void)snprintf(text, sizeof text, "the plain_http setting allows frameworks in %s to send credentials unencrypted",
                   config->plain_http);
    if (*config->plain_http) note_add(call->arena, ret, text);
    (void)snprintf(text, sizeof text,
                   "the cluster is open: anyone who can reach port %u has root access to every agent",
                   call->lead->config->http_listen.port);
    if (config->open && !state_access_on(call->lead->state)) note_add(call->arena, ret, text);
    if (call->parts->tls && agents_census(call->parts->agents)->sharing_certificate)
        note_add(call->arena, ret,
                 "agents share a certificate, so they can impersonate each other and cannot be revoked");
    level_note(call, ret);
    backup_note(call, ret);
}

static int floating_ips_describe(const struct call *call, Conclave__Admin__Status *ret) {
    const struct floating_ips *ips = &agents_census(call->parts->agents)->floating_ips;
    ret->floating_ips = arena_alloc(call->arena, (ips->count + 1) * sizeof *ret->floating_ips);
    for (const struct floating_ip *ip = ips->items; ip < ips->items + ips->count; ip++) {
        struct {
            Conclave__Admin__FloatingIp message;
            char address[IPV4_TEXT_BYTES], *holders[FLOATING_HOLDERS_MAX];
        } *row = arena_alloc(call->arena, sizeof *row);
        if (!row || !ret->floating_ips) return ERR_LIMIT;
        conclave__admin__floating_ip__init(&row->message);
        (void)snprintf(row->address, sizeof row->address, IPV4_FORMAT, IPV4_PARTS(ip->address));
        row->message.address = row->address;
        row->message.holders = row->holders;
        for (uint32_t i = 0; i < ip->holder_count; i++) {
            const struct agent *agent = state_agent(call->lead->state, ip->holders[i]);
            if (agent) row->holders[row->message.n_holders++] = (char *)agent->hostname;
        }
        if (ip->problem_agent) row->message.problem = arena_strndup(call->arena, ip->problem, strlen(ip->problem));
        ret->floating_ips[ret->n_floating_ips++] = &row->message;
    }
    return 0;
}

/* Describes the running operation, or else the latest one that waits for an administrator. Its message can quote a
 * command's output, so it requires the view permission. */
static char *cluster_op_describe(const struct call *call) {
    const struct state *state = call->lead->state;
    const struct cluster_op *shown = state_op_running(state);
    char what[400];
    for (const struct cluster_op *op = NULL; !state_op_running(state) && (op = state_op_after(state, op));)
        if (!op_is_finished(op) && op->kind != OP_SCHEDULE) shown = op;
    if (!shown) return NULL;
    if (call->caller && !caller_may(call->caller, RIGHT_VIEW))
        return shown->status == OP_RUNNING
                   ? builder_text(call->arena, "Planned work (%s) is running", op_kind_name(shown->kind))
                   : NULL;
    op_describe(shown, what, sizeof what);
    return builder_text(call->arena, "Operation %s; see conclave operation show %" PRIu64, what, shown->number);
}

/* Every user gets this, because it explains why their services are down. */
static char *operation_describe(const struct call *call) {
    const struct drill *drill = state_drill_active(call->lead->state);
    char what[200], text[400];
    if (!drill) return cluster_op_describe(call);
    drill_describe(drill, what, sizeof what);
    const char *progress = drill->phase < DRILL_FAULT    ? "The fault is about to start"
                           : drill->phase == DRILL_FAULT ? "The fault ends by itself"
                                                         : "The fault has ended, and the cluster is recovering";
    (void)snprintf(text, sizeof text, "Drill %s. %s; see conclave drill show", what, progress);
    return arena_strndup(call->arena, text, strlen(text));
}

int api_alarms(const struct call *call, Conclave__Admin__Status *ret) {
    struct arena *arena = call->arena;
    struct alarms alarms = {0};
    if (!call->caller || caller_may(call->caller, RIGHT_VIEW)) {
        api_alarms_collect(call, &alarms); /* they name anybody's work */
        if (call->lead->current && floating_ips_describe(call, ret)) return ERR_LIMIT;
    }
    notes_collect(call, ret);
    ret->operation = operation_describe(call);
    ret->alarms = arena_alloc(arena, (alarms.n + 1) * sizeof(Conclave__Admin__Alarm *));
    ret->warnings = arena_alloc(arena, (alarms.n + 1) * sizeof(Conclave__Admin__Alarm *));
    if (!ret->alarms || !ret->warnings) return ERR_LIMIT;
    for (unsigned i = 0; i < alarms.n; i++) {
        Conclave__Admin__Alarm *message = alarm_message(&alarms.items[i], arena);
        if (!message) return ERR_LIMIT;
        if (alarms.items[i].only_warns)
            ret->warnings[ret->n_warnings++] = message;
        else
            ret->alarms[ret->n_alarms++] = message;
    }
    return 0;
}
