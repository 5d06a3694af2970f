/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/sites/verdict.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/alarm_table/table.h"

#define ISSUANCE_MS  90000 /* a new site may be without a certificate for so long */
#define RELAPSES_MIN 4     /* in the last 32 checks */

#define SAY(field, ...) (void)snprintf(field, sizeof(field), __VA_ARGS__)
#define NAME            "%.100s"

struct judgement {
    const struct site_entry *site;
    const struct site_circumstances *circumstances;
    struct site_certificate certificate;
    bool is_managed; /* the cluster provides the certificates */
    struct site_verdict *verdict;
};

/* ---- the certificate ---- */

static enum certificate_state state_of(uint64_t begins_wall_ms, uint64_t expires_wall_ms, uint64_t now_wall_ms) {
    if (!expires_wall_ms) return CERTIFICATE_MISSING;
    if (now_wall_ms >= expires_wall_ms) return CERTIFICATE_EXPIRED;
    return expires_wall_ms - now_wall_ms <= (expires_wall_ms - begins_wall_ms) / 4 ? CERTIFICATE_EXPIRING
                                                                                   : CERTIFICATE_VALID;
}

/* The error of a wildcard may quote its hook, so only the wildcard's own entry shows it. */
static const char *order_error(const struct site_entry *site, const struct site_circumstances *c) {
    const struct certificate *own = state_certificate(c->state, site->name);
    if (site->is_covered || (own && own->source == CERTIFICATE_SUPPLIED && !site->is_withheld)) return NULL;
    if (c->authority_error) return c->authority_error;
    if (site->order_hold) return site->order_hold;
    return own && *own->error ? own->error : NULL;
}

struct site_certificate site_certificate_of(const struct site_entry *site, const struct site_circumstances *c) {
    struct site_certificate ret = {0};
    if (site->route_count && !site->needs_certificate) return ret;
    if (c->delivery == PROXY_GETS_CERTIFICATES || !site->route_count) {
        ret.record = state_certificate_numbered(c->state, site->certificate);
        ret.issuer = ret.record ? ret.record->issuer : NULL;
        ret.begins_wall_ms = ret.record ? ret.record->begins_wall_ms : 0;
        ret.expires_wall_ms = ret.record ? ret.record->expires_wall_ms : 0;
    } else if (site->findings.served.is_known) {
        ret.issuer = site->findings.served.expires_wall_ms ? site->findings.served.issuer : NULL;
        ret.begins_wall_ms = site->findings.served.begins_wall_ms;
        ret.expires_wall_ms = site->findings.served.expires_wall_ms;
    } else {
        return ret;
    }
    ret.state = state_of(ret.begins_wall_ms, ret.expires_wall_ms, c->now_wall_ms);
    if (c->delivery == PROXY_GETS_CERTIFICATES) ret.error = order_error(site, c);
    return ret;
}

static bool points_away(const struct site_findings *f) {
    return f->dns == SITE_DNS(ELSEWHERE) || f->dns == SITE_DNS(UNRESOLVED);
}

static void dns_describe(const struct site_entry *site, char *ret, size_t size) {
    if (site->findings.dns == SITE_DNS(UNRESOLVED))
        (void)snprintf(ret, size, NAME " has no DNS record", site->name);
    else
        (void)snprintf(ret, size, NAME " points to %s, which does not lead to this cluster", site->name,
                       site->findings.addresses[0]);
}

static void own_proxy_advise(const struct judgement *j) {
    const char *proxy = j->circumstances->proxy;
    if (j->site->needs_update)
        SAY(j->verdict->next, "its labels are written for another Traefik: run conclave proxy up --update");
    else if (points_away(&j->site->findings) && j->circumstances->delivery == PROXY_GETS_ROUTES)
        SAY(j->verdict->next, "point the DNS record to the cluster; the certificate is then requested automatically");
    else if (points_away(&j->site->findings))
        SAY(j->verdict->next, "point the DNS record to the cluster, then run conclave restart %s", proxy);
    else
        SAY(j->verdict->next,
            "find the cause with conclave logs %s, and check that port 80 is open; then run conclave restart %s", proxy,
            proxy);
}

static void certificate_advise(const struct judgement *j) {
    const struct certificate *record = j->certificate.record;
    const char *name = j->site->name, *error = j->certificate.error;
    struct site_verdict *v = j->verdict;
    if (!j->is_managed)
        own_proxy_advise(j);
    else if (!record && j->site->is_locked)
        SAY(v->next,
            "the encryption key of its supplied certificate is missing: append the saved key to secrets.key in a "
            "master's data directory, or run conclave site set-cert or rm-cert for '%.253s'",
            name);
    else if (record && record->source == CERTIFICATE_SUPPLIED && (j->site->is_covered || !j->site->route_count))
        SAY(v->next, "supply a new one with conclave site set-cert '%.253s' --cert FILE --key FILE", record->name);
    else if (record && record->source == CERTIFICATE_WILDCARD && j->site->is_covered)
        SAY(v->next, "an administrator can find the cause with conclave site show '%.253s'", record->name);
    else if (j->site->defers_order)
        SAY(v->next, "its order waits for the other names in its certificate: see conclave site ls");
    else if (points_away(&j->site->findings))
        SAY(v->next, "point the DNS record to the cluster; the certificate is then ordered automatically");
    else if (error)
        SAY(v->next, "%.300s. The order is retried automatically; after a fix, run conclave site renew '%.253s'", error,
            name);
    else
        SAY(v->next,
            "see conclave site show '%.253s'; a name that no authority can validate needs conclave site set-cert",
            name);
}

static void problem_set(const struct judgement *j, const char *code, bool breaks_site) {
    j->verdict->code = code;
    j->verdict->outage = breaks_site && j->site->findings.dns == SITE_DNS(CLUSTER);
    j->verdict->alerts = true;
}

static bool missing_judge(const struct judgement *j) {
    const struct site_entry *site = j->site;
    const uint64_t now_wall_ms = j->circumstances->now_wall_ms;
    const bool is_new = now_wall_ms >= site->since_wall_ms && now_wall_ms < site->since_wall_ms + ISSUANCE_MS;
    char cause[200];
    if (j->certificate.state != CERTIFICATE_MISSING) return false;
    const bool is_blocked = j->certificate.error || points_away(&site->findings) || site->needs_update;
    if (is_new && !is_blocked && !(j->is_managed && site->is_locked)) {
        SAY(j->verdict->note, "its certificate is being ordered");
        return false;
    }
    const bool is_kept = j->is_managed && site->kept && site->findings.served.expires_wall_ms > now_wall_ms;
    problem_set(j, ALARM_SITE_NO_CERTIFICATE, !is_new && !is_kept);
    dns_describe(site, cause, sizeof cause);
    if (is_kept)
        SAY(j->verdict->text, "the masters cannot decrypt the certificate of " NAME ", so only running proxies have it",
            site->name);
    else if (points_away(&site->findings))
        SAY(j->verdict->text, "%.190s, so it has no certificate", cause);
    else
        SAY(j->verdict->text, NAME " has no certificate", site->name);
    certificate_advise(j);
    return true;
}

static void duration_write(uint64_t ms, char ret[32]) {
    static const struct {
        uint64_t ms;
        const char *name;
    } units[] = {{86400000, "days"}, {3600000, "hours"}, {60000, "minutes"}, {1000, "seconds"}};
    size_t i = 0;
    while (i < 3 && ms < 2 * units[i].ms)
        i++;
    (void)snprintf(ret, 32, "%" PRIu64 " %s", ms / units[i].ms, units[i].name);
}

static bool expiry_judge(const struct judgement *j, enum certificate_state state) {
    char left[32];
    if (j->certificate.state != state) return false;
    if (state == CERTIFICATE_EXPIRED) {
        problem_set(j, ALARM_SITE_CERTIFICATE_EXPIRED, true);
        SAY(j->verdict->text, "the certificate of " NAME " has expired", j->site->name);
    } else {
        problem_set(j, ALARM_SITE_CERTIFICATE_EXPIRING, false);
        duration_write(j->certificate.expires_wall_ms - j->circumstances->now_wall_ms, left);
        SAY(j->verdict->text, "the certificate of " NAME " has not been renewed, and expires in %s", j->site->name,
            left);
    }
    certificate_advise(j);
    return true;
}

static const char *checked_machine(const struct judgement *j) {
    const struct agent *agent = state_agent(j->circumstances->state, j->site->findings.proxy_agent);
    return agent ? agent->hostname : "a removed machine";
}

static bool delivery_judge(const struct judgement *j) {
    if (!j->is_managed || !j->certificate.record || j->site->findings.failed_certificates < SITE_FAILED_CHECKS)
        return false;
    problem_set(j, ALARM_SITE_NO_CERTIFICATE, true);
    SAY(j->verdict->text, "the proxy on %.60s does not serve the certificate of " NAME, checked_machine(j),
        j->site->name);
    SAY(j->verdict->next, "check that machine with conclave status, and see conclave logs %s", j->circumstances->proxy);
    return true;
}

/* Some browsers fetch a missing certificate by themselves, so it is not known that visitors are affected. */
static bool chain_judge(const struct judgement *j) {
    const struct certificate *record = j->certificate.record;
    const struct site_findings *f = &j->site->findings;
    if (!j->is_managed || !record || record->source != CERTIFICATE_SUPPLIED || !f->served.lacks_issuer ||
        f->served.expires_wall_ms != record->expires_wall_ms)
        return false;
    problem_set(j, ALARM_SITE_CERTIFICATE_INCOMPLETE, false);
    SAY(j->verdict->text, "the certificate of " NAME " lacks that of its issuer, so many clients reject it",
        j->site->name);
    SAY(j->verdict->next,
        "append the intermediate certificates, or that of your private CA, and run conclave site set-cert '%.253s' "
        "again",
        record->name);
    return true;
}

/* ---- routes, responses and DNS ---- */

static bool route_judge(const struct judgement *j) {
    const PlannedRoute *route = j->site->defective;
    if (!route) return false;
    problem_set(j, ALARM_SITE_NO_ROUTE, false);
    SAY(j->verdict->text, "%.70s is not served: %.130s", route->url, route->defect);
    SAY(j->verdict->next, "set its entrypoints label to websecure%s",
        route->needs_update ? ", or run conclave proxy up --update" : "");
    return true;
}

static bool rejection_judge(const struct judgement *j) {
    const PlannedRoute *route = j->site->rejected;
    if (!route || !j->circumstances->proxy_serves) return false;
    problem_set(j, ALARM_SITE_NO_ROUTE, true);
    SAY(j->verdict->text, "%.70s is not served, because the proxy has rejected router %.30s of %.63s", route->url,
        j->site->rejected_router, route->service);
    SAY(j->verdict->next, SITE_REJECTION_ADVICE, j->circumstances->proxy, route->service);
    return true;
}

static bool response_judge(const struct judgement *j) {
    const struct site_findings *f = &j->site->findings;
    const PlannedRoute *route = j->site->checked;
    if (!route || !route->serving || !j->circumstances->proxy_serves || f->failed_requests < SITE_FAILED_CHECKS)
        return false;
    if (f->is_unrouted) {
        problem_set(j, ALARM_SITE_NO_ROUTE, true);
        SAY(j->verdict->text, "%.90s returns 404, because the proxy on %.40s has no valid router for it", route->url,
            checked_machine(j));
        SAY(j->verdict->next, SITE_REJECTION_ADVICE, j->circumstances->proxy, route->service);
        return true;
    }
    /* An application may return 500 for this path alone. */
    problem_set(j, ALARM_SITE_NOT_RESPONDING, f->status != 500);
    if (f->status)
        SAY(j->verdict->text, "%.120s returns %u through the proxy on %.60s", route->url, f->status,
            checked_machine(j));
    else
        SAY(j->verdict->text, "%.70s does not respond through the proxy on %.40s: %.70s", route->url,
            checked_machine(j), f->error);
    SAY(j->verdict->next, "see conclave why %s and conclave logs %s", route->service,
        f->status ? route->service : j->circumstances->proxy);
    return true;
}

/* If only some copies fail, the check that would confirm a failure usually reaches another one. */
static bool relapse_judge(const struct judgement *j) {
    const struct site_findings *f = &j->site->findings;
    const PlannedRoute *route = j->site->checked;
    if (!route || !route->serving || __builtin_popcount(f->relapses) < RELAPSES_MIN) return false;
    problem_set(j, ALARM_SITE_NOT_RESPONDING, false);
    SAY(j->verdict->text, "%.120s returns %u for some requests", route->url, f->relapse_status);
    SAY(j->verdict->next, "look for a failing copy with conclave logs %s, and let its health check detect that",
        route->service);
    return true;
}

/* Returns the site's service or the proxy if it has no healthy copy, or else NULL. */
static const char *down_service(const struct judgement *j) {
    const PlannedRoute *route = j->site->checked;
    if (!route || (route->serving && j->circumstances->proxy_serves)) return NULL;
    return route->serving ? j->circumstances->proxy : route->service;
}

/* The service that is down has an alert of its own, unless it was stopped on purpose. */
static bool service_judge(const struct judgement *j) {
    const char *service = down_service(j);
    if (!service) return false;
    problem_set(j, ALARM_SITE_NOT_RESPONDING, true);
    j->verdict->alerts = false;
    SAY(j->verdict->text, NAME " is down, because %s has no healthy copy", j->site->name, service);
    SAY(j->verdict->next, "see conclave why %s", service);
    return true;
}

/* A name that has never led here may be waiting for a migration, or be behind a CDN. */
static bool dns_judge(const struct judgement *j) {
    const struct site_findings *f = &j->site->findings;
    const struct certificate *record = j->certificate.record;
    if (!points_away(f)) return false;
    dns_describe(j->site, j->verdict->note, sizeof j->verdict->note);
    bool has_reached = f->has_reached || (record && record->source == CERTIFICATE_ACME && record->ordered_wall_ms &&
                                          (!record->blind || record->failures));
    if (!has_reached || f->failed_lookups < SITE_FAILED_CHECKS) return false;
    problem_set(j, ALARM_SITE_DNS_CHANGED, false);
    dns_describe(j->site, j->verdict->text, sizeof j->verdict->text);
    SAY(j->verdict->next, "restore the DNS record, or remove the name from the labels of %s",
        j->site->routes[0]->service);
    *j->verdict->note = '\0';
    return true;
}

/* Silence alone proves nothing, because of NAT. It counts only where a leader has had answers before. */
static bool silence_judge(const struct judgement *j) {
    const struct site_findings *f = &j->site->findings;
    if (f->dns != SITE_DNS(UNKNOWN) || f->failed_lookups < SITE_FAILED_CHECKS || !j->circumstances->proxy_serves)
        return false;
    problem_set(j, ALARM_SITE_DNS_CHANGED, false);
    SAY(j->verdict->text, NAME " points to %s, where the proxy no longer answers", j->site->name, f->addresses[0]);
    SAY(j->verdict->next, "check the DNS record, and which hosts have the proxy with conclave proxy status");
    return true;
}

static bool address_judge(const struct judgement *j) {
    const struct site_findings *f = &j->site->findings;
    if (f->silent_checks < SITE_FAILED_CHECKS) return false;
    problem_set(j, ALARM_SITE_DNS_CHANGED, false);
    SAY(j->verdict->text, NAME " also points to %s, where no proxy answers", j->site->name, f->silent);
    SAY(j->verdict->next, "remove that DNS record, or check which hosts have the proxy with conclave proxy status");
    return true;
}

/* A rule such as HostRegexp may use a supplied certificate without naming it. */
static void unnamed_judge(const struct judgement *j, const struct certificate *record) {
    if (record && record->source == CERTIFICATE_SUPPLIED && !record->retired)
        (void)(expiry_judge(j, CERTIFICATE_EXPIRED) || expiry_judge(j, CERTIFICATE_EXPIRING));
    if (!name_is_wildcard(j->site->name))
        SAY(j->verdict->note, "no rule has this name; if nothing uses it, remove it with conclave site rm-cert");
}

static void unused_judge(const struct judgement *j) {
    const struct certificate *record = state_certificate(j->circumstances->state, j->site->name);
    if (!j->is_managed)
        SAY(j->verdict->note, "only the proxy on every host serves it: run conclave proxy up --every-host");
    else if (record && record->source == CERTIFICATE_WILDCARD)
        (void)(expiry_judge(j, CERTIFICATE_EXPIRED) || missing_judge(j) || expiry_judge(j, CERTIFICATE_EXPIRING));
    else
        unnamed_judge(j, record);
}

void site_judge(const struct site_entry *site, const struct site_circumstances *c, struct site_verdict *ret) {
    *ret = (struct site_verdict){0};
    const struct judgement j = {site, c, site_certificate_of(site, c), c->delivery == PROXY_GETS_CERTIFICATES, ret};
    if (!site->route_count)
        unused_judge(&j);
    else
        (void)(expiry_judge(&j, CERTIFICATE_EXPIRED) || missing_judge(&j) || delivery_judge(&j) ||
               rejection_judge(&j) || response_judge(&j) || expiry_judge(&j, CERTIFICATE_EXPIRING) || route_judge(&j) ||
               chain_judge(&j) || dns_judge(&j) || silence_judge(&j) || address_judge(&j) || relapse_judge(&j) ||
               service_judge(&j));
    if (j.certificate.record && j.certificate.record->retired)
        SAY(ret->note, "its removed certificate is served until %s",
            site->defers_order ? "all names in it have new ones" : "a new one has been issued");
    if (ret->alerts && down_service(&j)) {
        ret->outage = site->findings.dns == SITE_DNS(CLUSTER);
        SAY(ret->note, "it is also down, because %.63s has no healthy copy", down_service(&j));
    }
    if (site->is_withheld)
        SAY(ret->note, "its supplied certificate is not served, because it also has a name of another role");
}
