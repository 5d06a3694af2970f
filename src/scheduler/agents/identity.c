/* SPDX-License-Identifier: Apache-2.0
 * The certificates of agents: for which record each may speak, and their renewal on the link (agent/link/renewal.h). */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "base/clock.h"
#include "base/hash.h"
#include "base/log.h"
#include "scheduler/agents/agent_condition.h"
#include "scheduler/agents/private.h"
#include "scheduler/state/agent_identity.h"
#include "scheduler/state/networks.h"
#include "wire/protobuf.h"

#define SIGN_EVERY_MS 20 /* on average, so that a new CA for all agents leaves the thread time for other work */
#define SIGN_BURST_MS 80
#define LINK_EVERY_MS 500   /* between two certificates for one link */
#define IMPOSTOR_MS   90000 /* a refused agent retries within 30 s, so after this time it has gone */

bool agents_identity_fits(struct agents *a, struct agent_link *l, const struct agent *agent) {
    const struct tls_identity *identity = agents_link_identity(l);
    char certificate[TLS_URI_MAX];
    if (!identity) return true;
    (void)tls_identity_format(identity, certificate);
    if (agent && !agent_identity_fits(agent, certificate)) {
        a->impostor = (struct impostor){.agent = agent->number, .last_ms = clock_mono_ms()};
        memcpy(a->impostor.name, identity->name, sizeof identity->name);
        (void)snprintf(a->impostor.from, sizeof a->impostor.from, "%.47s", agents_link_peer(l)->host);
        agents_refuse(a, l, AGENT_IDENTITY_OTHER, false);
        return false;
    }
    if (agent && agent->number == a->impostor.agent && !strcmp(a->impostor.from, agents_link_peer(l)->host))
        a->impostor.last_ms = 0; /* the refused host has the right certificate again */
    if (!agent_identity_revoked(a->lead->state, agent, certificate)) return true;
    agents_refuse(a, l, AGENT_IDENTITY_REVOKED, true);
    return false;
}

static bool may_sign(struct agents *a, struct agent_link *l) {
    uint64_t now_ms = clock_mono_ms();
    if (a->signing_paid_ms < now_ms) a->signing_paid_ms = now_ms;
    if (a->signing_paid_ms > now_ms + SIGN_BURST_MS || now_ms < l->signed_ms + LINK_EVERY_MS) return false;
    a->signing_paid_ms += SIGN_EVERY_MS;
    l->signed_ms = now_ms;
    return true;
}

/* The new certificate has exactly the names of the old one, so an agent cannot gain any. */
static int renew(const struct agents *a, const struct tls_identity *identity,
                 const Conclave__Link__CertificateHeld *held, char ret[TLS_PEM_MAX], struct err *err) {
    struct tls_cert_info old;
    char uri[TLS_URI_MAX];
    if (!held->certificate || strlen(held->certificate) >= TLS_PEM_MAX ||
        !tls_authority_signed(a->issuer->ca, held->certificate) || tls_cert_describe(held->certificate, &old) ||
        strcmp(old.identity, tls_identity_format(identity, uri)) != 0)
        return err_set(err, ERR_FORBIDDEN,
                       "the agent's certificate was issued by another CA or to another agent: run conclave join on the "
                       "host again");
    const struct tls_subject subject = {
        .identity = *identity, .hosts = old.hosts, .validity.seconds = a->lead->config->certificate_s};
    return tls_authority_sign(a->issuer->ca, &subject, held->public_key, ret, err);
}

void agents_certificate_take(struct agents *a, struct agent_link *l, const uint8_t *payload, size_t len,
                             struct arena *arena) {
    const struct tls_identity *identity = agents_link_identity(l);
    ProtobufCMessage *message = NULL;
    char certificate[TLS_PEM_MAX];
    struct err err;
    if (!identity || !*identity->name || !a->issuer ||
        protobuf_parse(&conclave__link__certificate_held__descriptor, payload, len, 0, arena, &message, NULL))
        return;
    const Conclave__Link__CertificateHeld *held = (const Conclave__Link__CertificateHeld *)message;
    l->trust = held->trust;
    if (!held->public_key || !a->issuer->ca || !may_sign(a, l)) return; /* it asks again */
    if (renew(a, identity, held, certificate, &err)) {
        agents_refuse(a, l, err.text, false);
        return;
    }
    Conclave__Link__CertificateNew answer = CONCLAVE__LINK__CERTIFICATE_NEW__INIT;
    answer.certificate = certificate;
    answer.bundle = a->issuer->ca->bundle;
    answer.public_key = held->public_key;
    log_event(LOG_INFO, "certificate_signed", "name=%s", identity->name);
    (void)agents_send(a, l->link, LINK_BULK, FRAME(CERTIFICATE_NEW), &answer.base);
}

bool agents_certificate_behind(const struct agents *a, const struct agent_link *l) {
    return l->state == LINK_WELCOME && l->trust && a->issuer->ca && l->trust != a->issuer->ca->trust;
}

enum agent_trust agents_trust(const struct agents *a, uint32_t agent) {
    const struct agent_link *l = agents_link_here(a, agent);
    if (!l || !l->trust || !a->issuer || !a->issuer->ca) return AGENT_TRUST_UNKNOWN;
    return l->trust == a->issuer->ca->trust ? AGENT_TRUST_CURRENT : AGENT_TRUST_BEHIND;
}

void agents_certificate_remind(struct agents *a, struct agent_link *l) {
    Conclave__Link__CertificateNew reminder = CONCLAVE__LINK__CERTIFICATE_NEW__INIT;
    if (agents_certificate_behind(a, l))
        (void)agents_send(a, l->link, LINK_BULK, FRAME(CERTIFICATE_NEW), &reminder.base);
}

/* The agent may have no record, because an unreachable agent is forgotten long before its certificate expires. */
static void expired_alarm(const struct agents *a, const struct tls_expired *expired, struct alarms *ret) {
    struct tls_identity identity;
    const struct agent *agent = NULL;
    const time_t ended = (time_t)expired->ended_wall_s;
    struct tm utc;
    char host[TLS_NAME_MAX + 1], date[32] = "", next[400];
    if (!expired->seen_ms || clock_mono_ms() > expired->seen_ms + IMPOSTOR_MS) return;
    if (tls_identity_parse(expired->identity, strlen(expired->identity), &identity) || !*identity.name) return;
    if (memcmp(identity.cluster_id, a->lead->config->replica.cluster_id, sizeof identity.cluster_id) != 0) return;
    for (const struct agent *one = NULL; (one = state_agent_next(a->lead->state, one ? one->number : 0));)
        if (!strcmp(one->certificate, expired->identity)) agent = one;
    if (agent && (agent_given_up(agent) || agents_link_here(a, agent->number))) return;
    printable_copy(host, sizeof host, agent ? agent->hostname : identity.name);
    if (gmtime_r(&ended, &utc)) (void)strftime(date, sizeof date, "%Y-%m-%d %H:%M UTC", &utc);
    (void)snprintf(next, sizeof next,
                   "run conclave join-token create --agent on a master, then conclave join %s TOKEN --agent on that "
                   "host. The agent keeps its volumes, and renews the new certificate automatically",
                   a->lead->config->http_advertise);
    alarms_add(ret, ALARM_AGENT_CERTIFICATE_EXPIRED, 0,
               a->issuer && a->issuer->ca ? next : "issue a new certificate with the same name (conclave cert agent)",
               "agent %s cannot connect: its certificate %s expired on %s", host, identity.name, date);
    alarms_last_about(ret, hash64_of(identity.name, strlen(identity.name)));
}

void agents_identity_alarms(const struct agents *a, const struct agents_census *census, struct alarms *ret) {
    const struct impostor *other = &a->impostor;
    const struct agent *agent = other->last_ms ? state_agent(a->lead->state, other->agent) : NULL;
    if (agent && clock_mono_ms() < other->last_ms + IMPOSTOR_MS)
        alarms_add(
            ret, ALARM_AGENT_IMPOSTOR, 0,
            "check the rejected host. If it is the original agent, restore its old certificate and key and restart the "
            "agent. If those files are lost, run conclave clone reset --force to join as a new machine without the "
            "existing volumes. If the key that the host presented was stolen, run conclave agent revoke on the agent "
            "that owns the key. Revoking kills that agent's tasks and makes its volumes unavailable",
            "%s was rejected: it claims to be agent %.50s but has the certificate of %s", other->from, agent->id,
            *other->name ? other->name : "all agents");
    for (size_t i = 0; a->tls && i < TLS_EXPIRED_MAX; i++)
        expired_alarm(a, &tls_expired_peers(a->tls)[i], ret);
    if (census->behind_the_ca)
        alarms_add(ret, ALARM_CA_CHANGING, 0,
                   "wait before continuing the CA rotation; to find agents that cannot renew their certificates, "
                   "search the agent logs for certificate_not_renewed",
                   "%" PRIu32 " agents have not picked up the CA change yet", census->behind_the_ca);
}
