/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/sites/checks.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/alarm_table/table.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/ipv4.h"
#include "base/log.h"
#include "scheduler/agents/agents.h"
#include "scheduler/sites/probes.h"
#include "scheduler/state/incidents/history.h"
#include "scheduler/state/networks.h"
#include "scheduler/state/operations/cluster_ops.h"
#include "services/spec/spec_networks.h"
#include "wire/overlay/netview.h"
#include "wire/overlay/proxy_file.h"

#define BATCH_GAP_MS    1000
#define HEALTHY_MS      30000 /* between two checks of a site that works */
#define PER_SITE_MS     100   /* which grows with their number, to bound the load */
#define UNHEALTHY_MS    15000
#define CONFIRMATION_MS 3000 /* after a first failure */
#define PROXY_MS        10000
#define DELIVERY_MS     10000 /* in which a new certificate reaches the proxies */
#define TEAM_CHECKS     4     /* in a batch, before other teams have had theirs */

typedef Conclave__SiteWork__Check Check;
typedef Conclave__SiteWork__Check__Twin Twin;
typedef Conclave__SiteWork__Finding Finding;

/* ---- the proxy's machines ---- */

static bool publishes(const Conclave__Services__Spec *spec, uint16_t number, uint32_t address) {
    for (size_t i = 0; i < spec_public_port_count(spec); i++) {
        const struct public_port port = spec_public_port(spec, i);
        if (port.port == number && !port.udp && (!port.address || port.address == address)) return true;
    }
    return false;
}

static uint32_t machine_address(const struct state *state, const struct agent *agent) {
    const struct address_block *block = agent ? agent_block_after(state, agent, NULL) : NULL;
    return block ? block->host : 0;
}

static uint32_t reachable_address(const struct state *state, const struct task *copy) {
    const struct network_settings settings = network_settings_of(state_config(state));
    const Conclave__Services__Spec *spec = copy_version(state, copy)->parsed;
    const uint32_t address = machine_address(state, state_agent(state, copy->agent));
    bool is_public = settings.public_address_count == 0;
    for (uint32_t i = 0; i < settings.public_address_count; i++)
        is_public |= ipv4_range_has(settings.public_addresses[i], address);
    return is_public && publishes(spec, 80, address) && publishes(spec, 443, address) ? address : 0;
}

static struct proxy_host *host_find(struct proxy_host *hosts, size_t count, uint32_t agent) {
    for (size_t i = 0; i < count; i++)
        if (hosts[i].agent == agent) return &hosts[i];
    return NULL;
}

void proxy_hosts_refresh(struct site_context *c) {
    const struct state *state = c->lead->state;
    const struct service *proxy = context_proxy(c);
    struct proxy_host *hosts = NULL;
    size_t count = 0;
    for (const struct slot *slot = NULL; proxy && !proxy->stopped && (slot = service_slot_after(proxy, slot));) {
        const struct task *copy = slot_endpoint(state, slot);
        if (!copy || host_find(hosts, count, copy->agent) ||
            spec_proxy_delivery(copy_version(state, copy)->parsed) != c->delivery)
            continue;
        const struct proxy_host *known = host_find(c->hosts, c->host_count, copy->agent);
        hosts = array_grow(hosts, count, sizeof *hosts);
        hosts[count] = known ? *known : (struct proxy_host){.agent = copy->agent};
        hosts[count++].address = reachable_address(state, copy);
    }
    for (size_t i = 0; i < c->host_count; i++)
        if (!host_find(hosts, count, c->hosts[i].agent)) router_table_forget(&c->routers, c->hosts[i].agent);
    free(c->hosts);
    c->hosts = hosts;
    c->host_count = count;
}

/* The usual pause still separates two checks, because only then does a repeated failure confirm the first. */
void proxy_hosts_check_soon(struct site_context *c) {
    const uint64_t due_ms = clock_mono_ms() + CONFIRMATION_MS;
    for (struct proxy_host *h = c->hosts; h < c->hosts + c->host_count; h++)
        if (h->check_due_ms > due_ms) h->check_due_ms = due_ms;
}

/* ---- requests ---- */

struct draft {
    struct site_context *context;
    struct check_batch *batch;
    struct arena arena;
    Check *checks[CHECKS_PER_BATCH];
    uint64_t teams[CHECKS_PER_BATCH];
};

static Check *check_add(struct draft *d, const struct proxy_host *host, const char *name) {
    Check *check = ARENA_MESSAGE(&d->arena, Check, CONCLAVE__SITE_WORK__CHECK__INIT);
    char *address = arena_alloc(&d->arena, IPV4_TEXT_BYTES);
    const size_t place = d->batch->count++;
    CHECK(check && address);
    *address = '\0';
    if (host) (void)snprintf(address, IPV4_TEXT_BYTES, IPV4_FORMAT, IPV4_PARTS(host->address));
    check->proxy = address;
    d->batch->items[place].agent = host ? host->agent : 0;
    (void)snprintf(d->batch->items[place].name, sizeof d->batch->items[place].name, "%s", name);
    return d->checks[place] = check;
}

static void proxy_add(struct draft *d, struct proxy_host *host, uint64_t now_ms) {
    const struct site_table *sites = &d->context->table;
    const PlannedRouter *routers[ROUTERS_PER_CHECK];
    Check *check = check_add(d, host, "");
    const size_t first = d->context->routers.marker ? 2 : 1; /* after the ID 0 and the marker */
    check->n_twins =
        first + router_table_choose(&d->context->routers, host->agent, &host->router_turns, now_ms, routers);
    check->twins = arena_alloc(&d->arena, check->n_twins * sizeof(Twin *));
    CHECK(check->twins);
    for (size_t i = 0; i < check->n_twins; i++) {
        check->twins[i] = ARENA_MESSAGE(&d->arena, Twin, CONCLAVE__SITE_WORK__CHECK__TWIN__INIT);
        CHECK(check->twins[i]);
        if (i) check->twins[i]->id = i < first ? d->context->routers.marker : routers[i - first]->id;
        check->twins[i]->tcp = i >= first && routers[i - first]->tcp;
    }
    for (size_t i = 0; i < sites->count && !check->server_name; i++) {
        const struct site_findings *f = &sites->entries[i]->findings;
        if (f->status && f->served.expires_wall_ms) check->server_name = sites->entries[i]->name;
    }
    host->is_checking = true;
}

static bool can_check_sites(const struct proxy_host *host) {
    return host && host->address && !host->failed_checks;
}

/* A failing site stays with its proxy, because another one would hide a fault of only that machine. */
static const struct proxy_host *host_choose(struct site_checks *checks, const struct site_context *c,
                                            const struct site_findings *f) {
    const struct proxy_host *last = host_find(c->hosts, c->host_count, f->proxy_agent);
    if ((f->failed_requests || f->failed_certificates) && can_check_sites(last)) return last;
    for (size_t i = 0; i < c->host_count; i++) {
        const struct proxy_host *host = &c->hosts[checks->rotation++ % c->host_count];
        if (can_check_sites(host)) return host;
    }
    return NULL;
}

static void site_add(struct site_checks *checks, struct draft *d, struct site_entry *site) {
    const PlannedRoute *route = site->checked;
    d->teams[d->batch->count] = site->team;
    Check *check = check_add(d, route ? host_choose(checks, d->context, &site->findings) : NULL, site->name);
    check->name = site->name;
    check->has_secure = check->secure = route && route->needs_certificate;
    const struct certificate *record = state_certificate_numbered(d->context->lead->state, site->certificate);
    check->has_verifies_chain = check->verifies_chain = record && record->source == CERTIFICATE_SUPPLIED;
    if (route && !strncmp(route->url, "http", strlen("http"))) check->url = route->url;
    site->is_checking = true;
}

static size_t team_checks(const struct draft *d, uint64_t team) {
    size_t count = 0;
    for (size_t i = 0; i < d->batch->count; i++)
        count += d->teams[i] == team;
    return count;
}

/* A user who has supplied a certificate learns soon whether it works. */
static bool is_due(const struct site_context *c, const struct site_entry *site, uint64_t now_ms, uint64_t wall_ms) {
    if (now_ms >= site->check_due_ms) return true;
    const struct certificate *record = state_certificate_numbered(c->lead->state, site->certificate);
    const uint64_t served_wall_ms = record ? record->stored_wall_ms + CONFIRMATION_MS : 0;
    return record && record->source == CERTIFICATE_SUPPLIED && site->findings.checked_wall_ms < served_wall_ms &&
           wall_ms >= served_wall_ms;
}

static void sites_add(struct site_checks *checks, struct draft *d, size_t team_max, uint64_t now_ms) {
    const struct site_table *t = &d->context->table;
    const uint64_t wall_ms = clock_wall_ms();
    for (size_t i = 0; i < t->count && d->batch->count < CHECKS_PER_BATCH; i++) {
        struct site_entry *site = t->entries[(checks->cursor + i) % t->count];
        if (site->route_count && !site->is_checking && is_due(d->context, site, now_ms, wall_ms) &&
            team_checks(d, site->team) < team_max)
            site_add(checks, d, site);
    }
}

static void own_addresses_add(const struct site_context *c, Conclave__SiteWork__Request *request) {
    const struct floating_ips *ips = &agents_census(c->parts->agents)->floating_ips;
    const struct state *state = c->lead->state;
    for (const struct address_block *b = NULL; (b = state_block_next(state, b ? b->number : 0));) {
        if (!b->publishes) continue;
        request->own_addresses = array_grow(request->own_addresses, request->n_own_addresses, sizeof(uint32_t));
        request->own_addresses[request->n_own_addresses++] = b->host;
    }
    for (size_t i = 0; i < ips->count; i++) {
        request->own_addresses = array_grow(request->own_addresses, request->n_own_addresses, sizeof(uint32_t));
        request->own_addresses[request->n_own_addresses++] = ips->items[i].address;
    }
}

/* ---- findings ---- */

static void proxy_finding_take(struct site_context *c, struct proxy_host *host, const Finding *finding,
                               uint64_t now_ms) {
    host->is_checking = false;
    host->check_due_ms = now_ms + (router_table_has_new(&c->routers) ? CONFIRMATION_MS : PROXY_MS);
    if (!finding->has_connected) return;
    host->is_checked = true;
    host->has_responded |= finding->status != 0;
    host->failed_checks = finding->status ? 0 : host->failed_checks + 1;
    if (finding->has_lacks_routes) host->routeless_checks = finding->lacks_routes ? host->routeless_checks + 1 : 0;
    if (finding->has_lacks_routes) host->blocked_checks = finding->hides_twins ? host->blocked_checks + 1 : 0;
    host->answers_twins = finding->has_lacks_routes && !finding->lacks_routes;
    const bool is_unconfirmed = host->routeless_checks && host->routeless_checks < ROUTER_FAILED_CHECKS;
    if (router_table_take(&c->routers, host->agent, finding, now_ms) || host->failed_checks || is_unconfirmed)
        host->check_due_ms = now_ms + CONFIRMATION_MS;
}

static void certificate_take(const struct site_context *c, struct site_entry *site, const Finding *finding) {
    const Conclave__SiteWork__ServedCertificate *served = finding->certificate;
    const struct certificate *record = state_certificate_numbered(c->lead->state, site->certificate);
    const bool fits = served && names_cover(served->names, site->name);
    struct site_findings *f = &site->findings;
    f->served.is_known = true;
    f->served.lacks_issuer = fits && served->lacks_issuer;
    f->served.begins_wall_ms = fits ? served->begins_wall_ms : 0;
    f->served.expires_wall_ms = fits ? served->expires_wall_ms : 0;
    (void)snprintf(f->served.issuer, sizeof f->served.issuer, "%s", fits ? served->issuer : "");
    bool is_expected = c->delivery == PROXY_GETS_CERTIFICATES && record &&
                       f->checked_wall_ms < record->expires_wall_ms &&
                       f->checked_wall_ms > record->stored_wall_ms + DELIVERY_MS;
    f->failed_certificates =
        is_expected && f->served.expires_wall_ms <= f->checked_wall_ms ? f->failed_certificates + 1 : 0;
}

static bool status_is_failure(uint32_t status) {
    return status == 500 || (status >= 502 && status <= 504);
}

static void response_take(struct site_entry *site, const Finding *finding) {
    struct site_findings *f = &site->findings;
    f->is_unrouted = finding->unrouted && site->checked && site->checked->matches_check;
    const bool failed = finding->error || f->is_unrouted || status_is_failure(finding->status);
    const bool is_relapse = status_is_failure(finding->status) && f->status && !status_is_failure(f->status) &&
                            site->checked && site->checked->serving;
    f->relapses = f->relapses << 1 | is_relapse;
    if (is_relapse) f->relapse_status = finding->status;
    f->status = finding->status;
    (void)snprintf(f->error, sizeof f->error, "%s", finding->error ? finding->error : "");
    f->failed_requests = failed && site->checked && site->checked->serving ? f->failed_requests + 1 : 0;
}

static bool has_address(const struct site_findings *f, const char *address) {
    for (size_t i = 0; i < f->address_count; i++)
        if (!strcmp(f->addresses[i], address)) return true;
    return false;
}

/* An absent machine has an alert of its own, unless a roll has taken it out of service. */
static bool silence_is_explained(const struct state *state, const char *text) {
    const struct cluster_op *op = state_op_running(state);
    uint32_t address;
    if ((op && op_agent_count(op)) || !ipv4_parse(text, strlen(text), &address)) return true;
    for (const struct agent *a = NULL; (a = state_agent_next(state, a ? a->number : 0));)
        if (!agent_given_up(a) && (a->status != AGENT_ACTIVE || a->silent) && machine_address(state, a) == address)
            return true;
    return false;
}

/* An open alert shows that the name has led to the cluster under an earlier leader. */
static bool has_dns_alert(const struct state *state, const struct site_entry *site) {
    char own[24], team[24];
    (void)snprintf(own, sizeof own, "%" PRIu64, site_alarm_subject(site));
    (void)snprintf(team, sizeof team, "%" PRIu64, site->team | 1);
    for (const struct incident_entry *e = NULL; (e = incident_entry_after(state, e));)
        if (e->active && e->kind == INCIDENT_ALARM && !strcmp(e->name, ALARM_SITE_DNS_CHANGED) &&
            (!strcmp(e->subject, own) || !strcmp(e->subject, team)))
            return true;
    return false;
}

/* Because of NAT, silence counts only at one of the cluster's own addresses, or at one that has answered before. */
static void silent_take(const struct state *state, struct site_findings *f, const Finding *finding, bool has_alert) {
    const char *address = finding->silent ? finding->silent : "";
    const bool has_answered = f->dns == SITE_DNS(CLUSTER) && has_address(f, address) && !*f->silent;
    const bool counts =
        finding->silent_is_own || has_answered || has_alert || (f->silent_checks && !strcmp(f->silent, address));
    f->silent_checks = *address && counts && !silence_is_explained(state, address) ? f->silent_checks + 1 : 0;
    (void)snprintf(f->silent, sizeof f->silent, "%s", address);
}

static void dns_take(struct site_findings *f, const Finding *finding) {
    const Conclave__SiteWork__Finding__Dns dns = finding->has_dns ? finding->dns : SITE_DNS(UNKNOWN);
    /* A lookup that has timed out says nothing about the record. */
    if (f->dns && dns == SITE_DNS(UNKNOWN) && !finding->n_addresses) return;
    for (size_t i = 0; f->dns && dns != SITE_DNS(ELSEWHERE) && i < finding->n_addresses; i++)
        f->has_moved |= !has_address(f, finding->addresses[i]);
    for (f->address_count = 0; f->address_count < finding->n_addresses && f->address_count < SITE_ADDRESSES_MAX;
         f->address_count++)
        (void)snprintf(f->addresses[f->address_count], SITE_ADDRESS_BYTES, "%s", finding->addresses[f->address_count]);
    f->dns = dns;
    f->has_reached |= dns == SITE_DNS(CLUSTER);
    bool has_failed = dns == SITE_DNS(UNKNOWN) ? f->has_reached : dns != SITE_DNS(CLUSTER);
    f->failed_lookups = has_failed ? f->failed_lookups + 1 : 0;
}

static uint64_t check_interval(const struct site_context *c, const struct site_entry *site) {
    const struct site_findings *f = &site->findings;
    const uint64_t loaded_ms = c->table.count * PER_SITE_MS;
    const bool lacks_certificate = site->needs_certificate && f->served.expires_wall_ms <= f->checked_wall_ms;
    const bool is_young = f->checked_wall_ms < site->since_wall_ms + HEALTHY_MS;
    if (findings_await_confirmation(f) || __builtin_popcount(f->relapses) > 1) return CONFIRMATION_MS;
    if (site->checked && (lacks_certificate || f->failed_requests || !f->status || f->status >= 502))
        return is_young ? CONFIRMATION_MS : UNHEALTHY_MS;
    return loaded_ms > HEALTHY_MS ? loaded_ms : HEALTHY_MS;
}

static void site_finding_take(const struct site_context *c, struct site_entry *site, uint32_t agent,
                              const Finding *finding, uint64_t now_ms) {
    site->is_checking = false;
    site->findings.checked_wall_ms = clock_wall_ms();
    if (finding->connected) {
        site->findings.proxy_agent = agent;
        response_take(site, finding);
        if (site->needs_certificate) certificate_take(c, site, finding);
    } else {
        site->findings.status = site->findings.failed_requests = site->findings.failed_certificates = 0;
        (void)snprintf(site->findings.error, sizeof site->findings.error, "%s",
                       site->checked ? "the leader cannot reach a proxy" : "");
    }
    const bool is_first_silence = !site->findings.dns && (finding->silent || finding->dns != SITE_DNS(CLUSTER));
    const bool has_alert = is_first_silence && has_dns_alert(c->lead->state, site);
    site->findings.has_reached |= has_alert;
    silent_take(c->lead->state, &site->findings, finding, has_alert);
    dns_take(&site->findings, finding);
    site->check_due_ms = now_ms + check_interval(c, site);
}

static void batch_finish(struct check_batch *batch, struct site_context *c, const Conclave__SiteWork__Result *result,
                         uint64_t now_ms) {
    static const Finding nothing = CONCLAVE__SITE_WORK__FINDING__INIT;
    bool has_routers = false;
    for (size_t i = 0; i < batch->count; i++) {
        const Finding *finding = result && i < result->n_findings ? result->findings[i] : &nothing;
        struct site_entry *site = site_table_find(&c->table, batch->items[i].name);
        struct proxy_host *host = host_find(c->hosts, c->host_count, batch->items[i].agent);
        if (site) site_finding_take(c, site, batch->items[i].agent, finding, now_ms);
        if (host && !*batch->items[i].name) proxy_finding_take(c, host, finding, now_ms);
        has_routers |= finding->n_rejected_routers || finding->n_other_routers;
    }
    if (has_routers) router_table_mark_sites(&c->routers, c->plan, &c->table);
    batch->count = 0;
}

/* ---- batches ---- */

static void batch_start(struct site_checks *checks, struct check_batch *batch, struct site_context *c,
                        uint64_t now_ms) {
    const struct acme_account *account = state_acme_account(c->lead->state);
    Conclave__SiteWork__Request request = CONCLAVE__SITE_WORK__REQUEST__INIT;
    struct draft d = {.context = c, .batch = batch};
    struct err err;
    arena_init(&d.arena, SITES_ARENA_BYTES);
    for (struct proxy_host *h = c->hosts; h < c->hosts + c->host_count && batch->count < CHECKS_PER_BATCH / 2; h++) {
        if (!h->address || h->is_checking || now_ms < h->check_due_ms) continue;
        proxy_add(&d, h, now_ms);
    }
    sites_add(checks, &d, TEAM_CHECKS, now_ms);
    sites_add(checks, &d, CHECKS_PER_BATCH, now_ms);
    checks->cursor += CHECKS_PER_BATCH;
    request.checks = d.checks;
    request.n_checks = batch->count;
    if (c->delivery == PROXY_GETS_CERTIFICATES && account && *account->thumbprint)
        request.thumbprint = account->thumbprint;
    if (batch->count) own_addresses_add(c, &request);
    if (batch->count && site_worker_start(&batch->worker, &request, now_ms + 2 * PROBES_MS, &err)) {
        log_event(LOG_WARN, "site_check_failed", "%s", err.text);
        batch_finish(batch, c, NULL, now_ms);
    }
    free(request.own_addresses);
    arena_done(&d.arena);
}

void site_checks_tick(struct site_checks *checks, struct site_context *c, uint64_t now_ms) {
    struct check_batch *idle = NULL;
    for (struct check_batch *batch = checks->batches; batch < checks->batches + CHECK_BATCHES; batch++) {
        const Conclave__SiteWork__Result *result = NULL;
        struct arena arena;
        arena_init(&arena, SITES_ARENA_BYTES);
        if (batch->worker.pid && site_worker_finish(&batch->worker, now_ms, &arena, &result))
            batch_finish(batch, c, result, now_ms);
        arena_done(&arena);
        if (!batch->worker.pid) idle = batch;
    }
    /* Without a proxy, every name would seem to point elsewhere. */
    if (!idle || now_ms < checks->due_ms || !c->host_count) return;
    checks->due_ms = now_ms + BATCH_GAP_MS;
    batch_start(checks, idle, c, now_ms);
}

void site_checks_clear(struct site_checks *checks) {
    for (size_t i = 0; i < CHECK_BATCHES; i++)
        site_worker_kill(&checks->batches[i].worker);
    memset(checks, 0, sizeof *checks);
}
