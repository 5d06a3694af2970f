/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/node/issuer.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/log.h"
#include "net/ports.h"
#include "net/tls_cert.h"

#define LOOK_MS 2000

static void hosts_write(const struct master_config *c, const char *http_names, char ret[TLS_HOSTS_MAX]) {
    struct address own = {.host = "localhost"}, machine;
    struct sockaddr_storage numeric;
    char name[ADDRESS_HOST_MAX + 1] = "";
    (void)address_parse(c->http_advertise, 0, 0, &own, NULL);
    /* An IPv6 address gets the spelling in which tls_cert_describe returns it. */
    if (address_to_sockaddr(&own, &numeric, NULL) == 0) address_from_sockaddr((struct sockaddr *)&numeric, &own);
    (void)gethostname(name, sizeof name - 1);
    bool named = address_parse(name, 1, 0, &machine, NULL) == 0;
    (void)snprintf(ret, TLS_HOSTS_MAX, "%s,localhost,127.0.0.1," MASTERS_NAME "%s%s%s%s", own.host, named ? "," : "",
                   named ? machine.host : "", *http_names ? "," : "", http_names);
}

/* A clock that no majority has confirmed may be far ahead. A certificate that is made by it keeps the start of the
 * previous one, so that the other masters accept it in any case. Its age is then measured from its end. Once the clock
 * is confirmed, a certificate that ends too late is replaced. */
static bool is_due(const struct issuer *issuer, struct tls_cert_info have, int64_t lifetime_s) {
    const int64_t made_s = have.ends_wall_s - lifetime_s;
    if (issuer->clock_agreed) return tls_cert_due(&have) || made_s > (int64_t)(clock_wall_ms() / 1000) + TLS_BACKDATE_S;
    if (made_s <= (int64_t)(clock_wall_ms() / 1000))
        have.begins_wall_s = MAX(have.begins_wall_s, made_s - TLS_BACKDATE_S);
    return tls_cert_due(&have);
}

static bool certificate_serves(const struct issuer *issuer, const struct tls_cert_info *have,
                               const struct tls_subject *wanted, bool hosts_known) {
    char identity[TLS_URI_MAX];
    return !is_due(issuer, *have, wanted->validity.seconds) &&
           tls_trust(issuer->ca->bundle, have->issuer) == issuer->ca->trust &&
           !strcmp(have->identity, tls_identity_format(&wanted->identity, identity)) &&
           (!hosts_known || !strcmp(have->hosts, wanted->hosts));
}

static int ca_read(struct issuer *issuer, const struct master_config *c, bool *ret_changed, struct err *err) {
    struct tls_authority *ca;
    int rc = tls_authority_open(c->tls.ca, c->ca_key, &ca, err);
    if (rc) return rc;
    *ret_changed = issuer->ca && issuer->ca->trust != ca->trust;
    tls_authority_close(issuer->ca);
    issuer->ca = ca;
    return 0;
}

static int look(struct issuer *issuer, const struct master_config *c, const char *http_names, bool now,
                bool *ret_changed, struct err *err) {
    char hosts[TLS_HOSTS_MAX];
    struct tls_subject self = {.identity = {.role = TLS_MASTER, .node = c->replica.node_id},
                               .hosts = hosts,
                               .validity.seconds = c->certificate_s};
    memcpy(self.identity.cluster_id, c->replica.cluster_id, sizeof self.identity.cluster_id);
    hosts_write(c, http_names ? http_names : "", hosts);
    int rc = ca_read(issuer, c, ret_changed, err);
    struct tls_cert_info have;
    const bool exists = tls_cert_info(c->tls.cert, &have, NULL) == 0;
    if (rc || (!now && exists && certificate_serves(issuer, &have, &self, http_names != NULL))) return rc;
    if (exists && !issuer->clock_agreed) self.validity.begins_wall_s = have.begins_wall_s;
    rc = tls_cert_issue(issuer->ca, &self, c->tls.cert, err);
    if (rc) return rc;
    log_event(LOG_INFO, "certificate_renewed", "file=%s hosts=%s", c->tls.cert, hosts);
    *ret_changed = true;
    return 0;
}

int issuer_open(struct issuer *issuer, const struct master_config *config, struct err *err) {
    bool changed;
    struct err failure;
    if (!config->ca_key || look(issuer, config, NULL, false, &changed, &failure) == 0) return 0;
    /* A full disk or a lost key must not keep a master from starting with the certificate that it has. */
    return access(config->tls.cert, F_OK) == 0 ? 0 : err_set(err, failure.code, "%s", failure.text);
}

void issuer_done(struct issuer *issuer) {
    tls_authority_close(issuer->ca);
    issuer->ca = NULL;
}

bool issuer_tick(struct issuer *issuer, const struct master_config *config, const char *http_names, uint64_t now_ms,
                 bool now) {
    struct err err = {0};
    bool changed = false;
    if (!config->ca_key || (!now && now_ms < issuer->looked_ms + LOOK_MS)) return false;
    issuer->looked_ms = now_ms;
    if (look(issuer, config, http_names, now, &changed, &err) && strcmp(err.text, issuer->failure.text) != 0)
        log_event(LOG_ERROR, "certificate_not_renewed", "%s", err.text);
    issuer->failure = err;
    return changed;
}

void issuer_files_changed(struct issuer *issuer) {
    issuer->looked_ms = 0;
}

void issuer_alarms(const struct issuer *issuer, struct alarms *ret) {
    if (issuer->failure.code)
        alarms_add(ret, ALARM_RENEWAL_FAILS, 0, "fix the CA files, or copy ca.pem and ca.key from another master",
                   "cannot renew the master's certificate: %.180s", issuer->failure.text);
}
