/* SPDX-License-Identifier: Apache-2.0
 * A host joins the cluster (join.proto). It fetches /conclave/v1/ca, compares it with the hash in its token, and then
 * posts the token to /conclave/v1/join. An agent gets a certificate. A master gets its id and the CA's key.
 *
 * Anybody may ask, so nothing is signed, logged or proposed before the token is accepted. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/hex.h"
#include "base/log.h"
#include "conclave/join.pb-c.h"
#include "net/join_token.h"
#include "scheduler/api/handlers.h"
#include "scheduler/state/join_tokens.h"
#include "scheduler/state/networks.h"
#include "scheduler/api/join_predecessors.h"
#include "wire/json.h"

#define REQUEST_BYTES_MAX 8192

struct joiner { /* whose token was accepted */
    const Conclave__Join__Request *asked;
    const struct join_token *token;
    uint8_t host[16];
    struct tls_identity identity; /* of its agent */
    struct join_origin origin;
};

void serve_get_ca_bundle(struct call *call) {
    const struct http_field type = {"Content-Type", "application/x-pem-file"};
    const struct tls_authority *ca = call->parts->issuer.ca;
    if (ca)
        http_reply(call->x, 200, &type, 1, ca->bundle, strlen(ca->bundle));
    else
        call_reply_text(call, 404, "This master has no CA key configured (--tls-ca-key)");
}

static void answer_send(const struct leader *lead, struct http_exchange *x, const struct join_origin *origin,
                        Conclave__Join__Answer answer) {
    struct join_predecessors predecessors;
    struct member_view views[REPLICA_MEMBERS_MAX];
    char *links[REPLICA_MEMBERS_MAX], cluster[33];
    hex16_text(lead->config->replica.cluster_id, cluster);
    answer.cluster_id = cluster;
    answer.has_tunnel_port = answer.has_encryption = true;
    answer.tunnel_port = network_settings_of(state_config(lead->state)).tunnel_port;
    answer.encryption = state_config(lead->state)->encryption != 0;
    answer.links = links;
    answer.n_links = members_links(lead, views, links);
    answer.n_predecessors = join_predecessors_find(lead->state, origin, &predecessors);
    answer.predecessors = predecessors.list;
    reply_message(x, &answer.base);
}

/* Puts the request into the audit trail, under the token's number. */
static int audit(const struct call *call, const struct joiner *j, struct err *err) {
    char principal[40], verb[200];
    (void)snprintf(principal, sizeof principal, "join-token:%" PRIu64, j->token->number);
    (void)snprintf(verb, sizeof verb, "join %s %s from %.60s", j->token->agent ? "agent" : "master", j->identity.name,
                   call->request->peer);
    int rc = leader_propose(call->lead, principal, COMMAND(member_request, .verb = verb), NULL, NULL);
    return rc ? err_set(err, ERR_BUSY, "%s", err_text(rc)) : 0;
}

/* ---- an agent ---- */

/* The certificate names the address that the request came from, and nothing that the host claims. It never names a
 * master's address, because HTTPS clients would take its holder for that master. */
static const char *agent_host(const struct call *call, struct address *from) {
    struct member_view views[REPLICA_MEMBERS_MAX];
    char *masters[REPLICA_MEMBERS_MAX];
    struct address master;
    const char *host = from->host;
    if (call->request->loopback || address_parse(call->request->peer, 0, ADDRESS_NUMERIC, from, NULL)) return NULL;
    if (!strncmp(host, "::ffff:", 7) && strchr(host, '.')) host += 7;
    for (size_t i = members_https(call->lead, views, masters); i-- > 0;)
        if (address_parse(masters[i], 0, 0, &master, NULL) == 0 && !strcmp(master.host, host)) return NULL;
    return host;
}

static int agent_join(struct call *call, const struct joiner *j, struct err *err) {
    const struct tls_authority *ca = call->parts->issuer.ca;
    struct address from = {0};
    const struct tls_subject subject = {.identity = j->identity,
                                        .hosts = agent_host(call, &from),
                                        .validity.seconds = call->lead->config->certificate_s};
    Conclave__Join__Answer answer = CONCLAVE__JOIN__ANSWER__INIT;
    char certificate[TLS_PEM_MAX];
    int rc =
        ca ? tls_authority_sign(ca, &subject, j->asked->public_key ? j->asked->public_key : "", certificate, err) : 0;
    if (rc == 0) rc = audit(call, j, err);
    if (rc) return rc;
    answer.certificate = ca ? certificate : NULL;
    answer_send(call->lead, call->x, &j->origin, answer);
    return 0;
}

/* ---- a master: the log gives it an id, and then it becomes a learner ---- */

struct joining {
    struct master_parts *parts;
    struct http_exchange *x; /* outlives its connection */
    uint64_t node;
    struct join_origin origin;
    char peer[REPLICA_ADDRESS_MAX];
};

static void master_answer(const struct master_parts *parts, struct http_exchange *x, const struct join_origin *origin,
                          uint64_t node) {
    Conclave__Join__Answer answer = CONCLAVE__JOIN__ANSWER__INIT;
    answer.has_node = 1;
    answer.node = node;
    answer.ca_key = parts->issuer.ca ? parts->issuer.ca->private_key : NULL;
    answer_send(parts->lead, x, origin, answer);
}

static void joining_end(void *ctx, int status, const char *why) {
    struct joining *c = ctx;
    members_change_end(c->parts->members);
    if (status == 0)
        master_answer(c->parts, c->x, &c->origin, c->node);
    else if (status == ERR_EXISTS)
        http_reply_text(c->x, 409, why);
    else
        reply_unavailable(c->x, why); /* the host asks again */
    free(c);
}

static void on_id_given(void *ctx, int status, const struct outcome *outcome) {
    struct joining *c = ctx;
    struct err err;
    if (status) {
        joining_end(c, status, "The leader has changed");
    } else if (outcome->code == OUTCOME_REFUSED) {
        joining_end(c, ERR_EXISTS, outcome->reason);
    } else {
        const struct replica_change add = {.type = REPLICA_ADD, .id = outcome->member, .address = c->peer};
        c->node = add.id;
        if (replica_change(c->parts->lead->replica, &add, joining_end, c, &err)) joining_end(c, err.code, err.text);
    }
}

static int joining_begin(struct call *call, struct joiner *j, struct err *err) {
    Conclave__Log__MemberAdd member = CONCLAVE__LOG__MEMBER_ADD__INIT;
    member.peer = j->asked->peer;
    member.http = j->asked->http;
    member.link = j->asked->link;
    member.highest = replica_highest_id(call->lead->replica);
    const struct replica_change add = {.type = REPLICA_ADD, .id = member.highest + 1, .address = member.peer};
    int rc = replica_change_check(call->lead->replica, &add, err);
    if (rc) return rc == ERR_LIMIT || rc == ERR_FORBIDDEN ? ERR_EXISTS : ERR_BUSY;
    if (audit(call, j, err)) return ERR_BUSY;
    struct joining *c = malloc(sizeof *c);
    if (!c) return err_set(err, ERR_NOMEM, "Out of memory");
    *c = (struct joining){.parts = call->parts, .x = call->x, .origin = j->origin};
    (void)snprintf(c->peer, sizeof c->peer, "%s", member.peer);
    (void)members_change_begin(call->parts->members);
    rc = leader_propose(
        call->lead, NULL,
        COMMAND(member_join, .token = j->token->number, .host = {sizeof j->host, j->host}, .member = &member),
        on_id_given, c);
    if (rc) joining_end(c, rc, err_text(rc));
    return 0;
}

static bool address_valid(const char *text) {
    struct address address;
    return text && strlen(text) < REPLICA_ADDRESS_MAX && address_parse(text, 0, 0, &address, NULL) == 0;
}

static int master_join(struct call *call, struct joiner *j, struct err *err) {
    struct replica_status status;
    if (!address_valid(j->asked->peer) || !address_valid(j->asked->http) || !address_valid(j->asked->link))
        return err_set(err, ERR_INVALID,
                       "The peer, http and link addresses (HOST:PORT) are required to join as a master");
    /* With peers, this master would return to its configured address at the next restart. */
    if (detected_address_changed(&call->lead->config->address))
        return err_set(err, ERR_EXISTS,
                       "The first master's address has changed. Run conclave init on its host to save the new "
                       "address, then join again");
    if (members_changing(call->parts->members))
        return err_set(err, ERR_BUSY, "Another membership change is in progress");
    replica_status(call->lead->replica, &status);
    for (const struct replica_peer_status *peer = status.peers; peer < status.peers + status.peer_count; peer++) {
        if (strcmp(peer->address, j->asked->peer) != 0) continue;
        if (peer->id != j->token->member || peer->voter)
            return err_set(err, ERR_EXISTS,
                           "Master %" PRIu64
                           " already uses address %.60s. If that master is lost, run conclave members remove %" PRIu64
                           " on another master, then join again",
                           peer->id, peer->address, peer->id);
        master_answer(call->parts, call->x, &j->origin, peer->id); /* the first answer was lost */
        return 0;
    }
    return joining_begin(call, j, err);
}

/* ---- the token ---- */

static int token_check(const struct call *call, struct joiner *j, struct err *err) {
    const struct tls_authority *ca = call->parts->issuer.ca;
    struct join_token_parts parts = {0};
    uint8_t hash[16];
    join_hash(j->asked->token, hash);
    join_hash(j->asked->host_secret, j->host);
    j->token = join_token_parse(j->asked->token, &parts) ? state_join_token(call->lead->state, hash) : NULL;
    const char *refusal = join_token_refusal(j->token, j->host, clock_wall_ms());
    if (!refusal && ca) {
        join_hash(ca->bundle, hash);
        if (memcmp(hash, parts.ca_hash, sizeof hash) != 0) refusal = "The CA has changed since the token was created";
    }
    if (!refusal) return 0;
    return err_set(err, ERR_FORBIDDEN, "%s. Create a new token on a master: conclave join-token create%s", refusal,
                   parts.agent ? " --agent" : "");
}

static int joiner_read(const struct call *call, struct joiner *ret, struct err *err) {
    const struct http_request *r = call->request;
    ProtobufCMessage *message = NULL;
    char cluster[33];
    if (r->body_len > REQUEST_BYTES_MAX ||
        json_parse(&conclave__join__request__descriptor, r->body, r->body_len, call->arena, &message, err))
        return err_set(err, ERR_INVALID, "The request body must be a JSON conclave.join.Request (max %d bytes)",
                       REQUEST_BYTES_MAX);
    *ret = (struct joiner){.asked = (const Conclave__Join__Request *)message, .identity.role = TLS_AGENT};
    if (token_check(call, ret, err)) return ERR_FORBIDDEN;
    if (call->parts->tls && !r->secure)
        return err_set(err, ERR_FORBIDDEN, "HTTPS is required because the response may contain a private key");
    if (call->parts->tls && !call->parts->issuer.ca) return err_set(err, ERR_EXISTS, ISSUER_NO_KEY);
    if (!join_secret_name(ret->asked->host_secret, ret->identity.name))
        return err_set(err, ERR_INVALID, "host_secret must be a name followed by a period and 32 hexadecimal digits");
    memcpy(ret->identity.cluster_id, call->lead->config->replica.cluster_id, sizeof ret->identity.cluster_id);
    (void)tls_identity_format(&ret->identity, ret->origin.certificate);
    (void)address_parse(r->peer, 0, ADDRESS_NUMERIC, &ret->origin.address, NULL);
    hex16_text(ret->identity.cluster_id, cluster);
    if (ret->asked->cluster_id && strcmp(ret->asked->cluster_id, cluster) != 0)
        return err_set(
            err, ERR_EXISTS,
            "Cannot join %s: this host belongs to another cluster; see Remove Conclave from a host in INSTALL.md",
            cluster);
    return 0;
}

void serve_join_cluster(struct call *call) {
    struct joiner j;
    struct err err;
    int rc = joiner_read(call, &j, &err);
    if (rc == 0) {
        log_event(LOG_INFO, "join_request", "token=%" PRIu64 " name=%s from=%s", j.token->number, j.identity.name,
                  call->request->peer);
        rc = j.token->agent ? agent_join(call, &j, &err) : master_join(call, &j, &err);
    }
    if (rc) call_reply_text(call, err_http_status(rc), err.text);
}
