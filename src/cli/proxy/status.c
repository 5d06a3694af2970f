/* SPDX-License-Identifier: Apache-2.0
 * conclave proxy status shows the proxy, the holders of floating addresses, and how each site responds. */
#include <string.h>
#include <strings.h>

#include "base/alarm_table/table.h"
#include "base/check.h"
#include "cli/cluster/survey.h"
#include "cli/proxy/proxy.h"
#include "cli/term/list.h"
#include "conclave/sites.pb-c.h"
#include "services/spec/authority.h"
#include "services/spec/spec_failover.h"

#define OUTAGES_MAX 20
#define RESPONSE_MS 2000

static bool copy_serves(const CopyRow *copy) {
    return copy->ready && !copy->silent;
}

/* Returns NULL if no copy is known to serve. */
static const char *proxy_host(const ServiceView *proxy) {
    for (size_t i = 0; i < proxy->n_copies; i++)
        if (copy_serves(proxy->copies[i])) return proxy->copies[i]->host;
    return NULL;
}

static bool is_on_every_host(const ServiceView *proxy) {
    const Spec *spec = service_wanted(proxy).spec;
    return spec && spec_proxy_delivery(spec) == PROXY_GETS_CERTIFICATES;
}

static bool is_on_host(const CopyRow *copy, const char *host) {
    return copy->host && !strcmp(copy->host, host);
}

/* Returns the host of the i-th copy, or NULL if an earlier copy has the same host, as during an update. */
static const char *distinct_host(const ServiceView *proxy, size_t i) {
    const char *host = proxy->copies[i]->host;
    for (size_t k = 0; host && k < i; k++)
        if (is_on_host(proxy->copies[k], host)) return NULL;
    return host;
}

static bool host_serves(const ServiceView *proxy, const char *host) {
    for (size_t i = 0; i < proxy->n_copies; i++)
        if (is_on_host(proxy->copies[i], host) && copy_serves(proxy->copies[i])) return true;
    return false;
}

/* DNS records may list every host, so one that does not serve is a problem. */
static bool all_hosts_serve(const ServiceView *proxy) {
    for (size_t i = 0; i < proxy->n_copies; i++)
        if (distinct_host(proxy, i) && !host_serves(proxy, proxy->copies[i]->host)) return false;
    return true;
}

/* As in conclave doctor, an unknown issuer is acceptable, because the site's clients may trust a private CA. */
static bool site_works(const struct site_response *r) {
    return r->status && !site_has_gateway_error(r) &&
           (r->certificate == SITE_CERT_OK || r->certificate == SITE_CERT_UNTRUSTED);
}

static const char *certificate_name(const struct site_response *r) {
    static const char *const names[] = {[SITE_CERT_OK] = "valid",
                                        [SITE_CERT_UNTRUSTED] = "untrusted",
                                        [SITE_CERT_EXPIRED] = "expired",
                                        [SITE_CERT_WRONG_NAME] = "wrong-name"};
    return r->expires_wall_ms ? names[r->certificate] : NULL;
}

struct report {
    ServiceView *proxy, *address;
    struct survey survey;
    const Conclave__Sites__Site *outages[OUTAGES_MAX]; /* that the leader has found, and the survey cannot */
    size_t outage_count;
};

static bool is_surveyed(const struct survey *s, const char *name) {
    for (size_t i = 0; i < s->site_count; i++) {
        const char *host = strstr(s->sites[i].url, "://") + strlen("://");
        if (!strncasecmp(host, name, strlen(name)) && host[strlen(name)] == '/') return true;
    }
    return false;
}

/* The survey omits some sites, and takes the 404 of a rejected router for that of an application. Masters that do not
 * check sites, or have no leader, add nothing. */
static void outages_read(struct service_client *c, struct report *r) {
    const Conclave__Sites__Sites *list = NULL;
    struct err err;
    if (api_read(&c->o, API(list_sites, &list, .problems = true), RESPONSE_MS, &c->arena, &err)) return;
    for (size_t i = 0; i < list->n_sites && r->outage_count < OUTAGES_MAX; i++) {
        const Conclave__Sites__Site *site = list->sites[i];
        if (!site->problem || !site->problem->outage || !site->problem->alerts) continue;
        if (!strcmp(site->problem->code, ALARM_SITE_NO_ROUTE) || !is_surveyed(&r->survey, site->name))
            r->outages[r->outage_count++] = site;
    }
}

/* Any user can take the service's name, but only a privileged service can hold an address. */
static bool address_is_unreported(const struct report *r) {
    return r->address && spec_is_privileged(service_wanted(r->address).spec) && !r->address->services[0]->stopped &&
           !r->survey.status->n_floating_ips;
}

static bool is_healthy(const struct report *r) {
    const struct survey *s = &r->survey;
    for (size_t i = 0; i < s->status->n_floating_ips; i++)
        if (s->status->floating_ips[i]->n_holders != 1 || s->status->floating_ips[i]->problem) return false;
    for (size_t i = 0; i < s->site_count; i++)
        if (!site_works(&s->sites[i].response)) return false;
    if (is_on_every_host(r->proxy) && !all_hosts_serve(r->proxy)) return false;
    return proxy_host(r->proxy) && !address_is_unreported(r) && !r->outage_count;
}

/* ---- JSON ---- */

static void site_write(struct json_writer *w, const struct surveyed_site *site) {
    json_begin_object(w);
    member_string(w, "url", site->url);
    member_string(w, "service", site->service->name);
    if (site->response.status)
        member_u64(w, "status", (uint64_t)site->response.status);
    else
        member_string(w, "error", site->response.error);
    if (site->response.expires_wall_ms) {
        member_string(w, "certificate", certificate_name(&site->response));
        member_u64(w, "expires_wall_ms", site->response.expires_wall_ms);
    }
    json_end_object(w);
}

static void hosts_write(struct json_writer *w, const ServiceView *proxy) {
    member_array(w, "hosts");
    for (size_t i = 0; i < proxy->n_copies; i++) {
        const char *host = distinct_host(proxy, i);
        if (!host) continue;
        json_begin_object(w);
        member_string(w, "host", host);
        member_bool(w, "serving", host_serves(proxy, host));
        json_end_object(w);
    }
    json_end_array(w);
}

static void report_print_json(const struct report *r) {
    const struct survey *s = &r->survey;
    struct json_writer w;
    struct buf line;
    buf_init(&line, CLIENT_ANSWER_MAX);
    json_writer_init(&w, &line);
    json_begin_object(&w);
    member_bool(&w, "healthy", is_healthy(r));
    member_string(&w, "status", r->proxy->services[0]->status);
    if (proxy_host(r->proxy)) member_string(&w, "host", proxy_host(r->proxy));
    member_bool(&w, "failover", spec_has_failover(service_wanted(r->proxy).spec));
    member_string(&w, "kind", is_on_every_host(r->proxy) ? "every-host" : "single");
    hosts_write(&w, r->proxy);
    member_array(&w, "floating_ips");
    for (size_t i = 0; i < s->status->n_floating_ips; i++)
        json_message(&w, &s->status->floating_ips[i]->base, 0);
    json_end_array(&w);
    member_array(&w, "sites");
    for (size_t i = 0; i < s->site_count; i++)
        site_write(&w, &s->sites[i]);
    json_end_array(&w);
    member_array(&w, "site_problems");
    for (size_t i = 0; i < r->outage_count; i++)
        json_message(&w, &r->outages[i]->problem->base, 0);
    json_end_array(&w);
    member_u64(&w, "sites_unchecked", s->sites_without_proxy + s->sites_left_out);
    json_end_object(&w);
    CHECK(json_writer_finish(&w) == 0);
    printf("%.*s\n", (int)line.len, (const char *)line.data);
    buf_done(&line);
}

/* ---- text ---- */

static const char *url_cell(const void *row, char ret[CELL_BYTES]) {
    return cell_printf(ret, "%s", ((const struct surveyed_site *)row)->url);
}

static const char *response_cell(const void *row, char ret[CELL_BYTES]) {
    const struct site_response *r = &((const struct surveyed_site *)row)->response;
    return r->status ? cell_printf(ret, "%d", r->status) : r->error;
}

static const char *certificate_cell(const void *row, char ret[CELL_BYTES]) {
    const struct site_response *r = &((const struct surveyed_site *)row)->response;
    char date[32];
    if (!r->expires_wall_ms || !site_works(r)) return certificate_name(r);
    return cell_printf(ret, "%s, expires %.10s", certificate_name(r), wall_text(r->expires_wall_ms, date));
}

static const char *service_cell(const void *row, char ret[CELL_BYTES]) {
    return cell_printf(ret, "%s", ((const struct surveyed_site *)row)->service->name);
}

static void sites_print(const struct service_client *c, const struct survey *s) {
    static const struct column columns[] = {{"SITE", .cell = url_cell},
                                            {"RESPONSE", .cell = response_cell},
                                            {"CERTIFICATE", .cell = certificate_cell},
                                            {"SERVICE", .cell = service_cell},
                                            {0}};
    const struct surveyed_site *rows[SURVEY_SITES_MAX] = {0};
    size_t unchecked = s->sites_without_proxy + s->sites_left_out;
    bool all_work = true;
    for (size_t i = 0; i < s->site_count; i++) {
        rows[i] = &s->sites[i];
        all_work &= site_works(&s->sites[i].response);
    }
    if (unchecked) service_say(c, "Sites:    %zu could not be checked", unchecked);
    if (!unchecked && !s->site_count) service_say(c, "Sites:    none; add Traefik labels to a service");
    if (!s->site_count) return;
    putchar('\n');
    list_print(OUTPUT_TABLE, columns, rows, s->site_count, NULL);
    if (!all_work) service_say(c, "To find the cause, run conclave site ls and conclave logs " PROXY_SERVICE);
}

static void advice_print(const struct service_client *c, Conclave__Admin__Alarm *const *alarms, size_t count) {
    for (size_t i = 0; i < count; i++)
        if (!strncmp(alarms[i]->code, "FLOATING_IP_", strlen("FLOATING_IP_")))
            service_say(c, "Problem:  %s; %s", alarms[i]->text, alarms[i]->next);
}

static void hosts_print(const struct service_client *c, const ServiceView *proxy) {
    for (size_t i = 0; i < proxy->n_copies; i++) {
        const char *host = distinct_host(proxy, i);
        if (host && host_serves(proxy, host))
            service_say(c, "Proxy:    running on %s", host);
        else if (host)
            service_say(c, "Proxy:    not serving on %s; see conclave why " PROXY_SERVICE, host);
    }
}

static void report_print(const struct service_client *c, const struct report *r) {
    const Conclave__Admin__Status *status = r->survey.status;
    const char *host = proxy_host(r->proxy);
    if (host && is_on_every_host(r->proxy))
        hosts_print(c, r->proxy);
    else if (host)
        service_say(c, "Proxy:    running on %s, %s failover", host,
                    spec_has_failover(service_wanted(r->proxy).spec) ? "with" : "without");
    else
        service_say(c, "Proxy:    not serving; see conclave why " PROXY_SERVICE);
    for (size_t i = 0; i < status->n_floating_ips; i++) {
        const Conclave__Admin__FloatingIp *ip = status->floating_ips[i];
        if (!ip->n_holders) service_say(c, "Address:  %s is not held by any connected host", ip->address);
        for (size_t k = 0; k < ip->n_holders; k++)
            service_say(c, "Address:  %s is held by %s", ip->address, ip->holders[k]);
    }
    if (address_is_unreported(r)) service_say(c, "Address:  no host reports it; see conclave why " ADDRESS_SERVICE);
    if (r->address && r->address->services[0]->stopped && spec_is_privileged(service_wanted(r->address).spec))
        service_say(c, "Address:  stopped; if sites point to it, run conclave start " ADDRESS_SERVICE);
    advice_print(c, status->alarms, status->n_alarms);
    advice_print(c, status->warnings, status->n_warnings);
    for (size_t i = 0; i < r->outage_count; i++)
        service_say(c, "Problem:  %s; %s", r->outages[i]->problem->text, r->outages[i]->problem->next);
    sites_print(c, &r->survey);
}

CLI_COMMAND("proxy", "status", proxy_status_main,
            .help = "show who holds the floating IP, and each site's response and certificate",
            .about = "Exits with status 2 if the proxy, the address or a site has a problem.");
int proxy_status_main(int argc, char **argv) {
    static struct service_client c = {.shows_only = true};
    static struct report r;
    static struct owner_check owner = {.client = &c};
    const struct flag table[] = {OPTION_FLAGS(c.o), ADOPT_FLAG(owner.adopts), {0}};
    int rest, code;
    if (service_client_begin(&c, table, argc, argv, &rest, &code)) return code;
    int rc = survey_sites(&c.o, &r.survey, &c.err);
    if (rc == 0) rc = service_look(&c, PROXY_SERVICE, &c.arena, &r.proxy);
    if (rc == 0) rc = service_look(&c, ADDRESS_SERVICE, &c.arena, &r.address);
    if (rc == 0 && r.proxy) rc = owner_check_service(&owner, r.proxy);
    if (rc == 0 && !r.proxy) {
        rc = err_set(&c.err, ERR_NOT_FOUND, "the proxy is not deployed; run conclave proxy up --every-host");
    } else if (rc == 0) {
        outages_read(&c, &r);
        if (c.o.output == OUTPUT_TABLE)
            report_print(&c, &r);
        else
            report_print_json(&r);
        conversion_warn_if_unfinished(service_wanted(r.proxy).spec);
        rc = is_healthy(&r) ? 0 : EXIT_DEGRADED;
    }
    survey_done(&r.survey);
    return service_client_end(&c, rc);
}
