/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/sites/alarms.h"

#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "net/ports.h"
#include "scheduler/reader/proxy/twins.h"
#include "scheduler/sites/acme_client.h"
#include "scheduler/state/authors.h"
#include "services/spec/proxy_labels.h"

#define GROUP_SITES_MAX   5  /* that get an alarm of their own; one more alarm counts the others */
#define SITE_ALARMS_MAX   40 /* leaves room for the other alarms of the cluster */
#define PROXY_ALARMS_MAX  5
#define ROUTER_ALARMS_MAX 8
#define FIRST_CHECKS_MS   300000
#define CONVERSION_MS     30000 /* in which a running conversion usually makes its next update */

struct group { /* the sites of one team with the same problem */
    uint64_t team;
    const char *code;
    const struct site_entry *sites[GROUP_SITES_MAX + 1];
    size_t count;
    bool degrades; /* any of them makes the cluster unhealthy */
};

struct groups {
    struct group items[SITE_ALARMS_MAX];
    size_t count;
};

/* A user without privileges must not be able to make the cluster unhealthy. */
static bool degrades_cluster(const struct site_entry *site, const struct site_verdict *verdict,
                             const struct state *state) {
    const struct service *service = site->route_count ? state_service(state, site->routes[0]->service_number) : NULL;
    return verdict->outage && service && service_is_trusted(state, service);
}

static void group_add(struct groups *groups, const struct site_entry *site, const struct site_verdict *verdict,
                      const struct state *state) {
    struct group *g = groups->items;
    while (g < groups->items + groups->count && (g->team != site->team || strcmp(g->code, verdict->code) != 0))
        g++;
    if (g == groups->items + SITE_ALARMS_MAX) return;
    if (g == groups->items + groups->count)
        groups->items[groups->count++] = (struct group){site->team, verdict->code, {0}, 0, false};
    g->degrades |= degrades_cluster(site, verdict, state);
    /* The oldest sites keep their places, so that a new one does not end the alert of another. */
    size_t place = g->count < GROUP_SITES_MAX + 1 ? g->count : GROUP_SITES_MAX + 1;
    for (; place > 0 && g->sites[place - 1]->since_wall_ms > site->since_wall_ms; place--)
        if (place <= GROUP_SITES_MAX) g->sites[place] = g->sites[place - 1];
    if (place <= GROUP_SITES_MAX) g->sites[place] = site;
    g->count++;
}

static void group_alarms_add(const struct group *g, size_t room, const struct site_circumstances *circumstances,
                             struct alarms *ret) {
    const size_t named = g->count <= room ? g->count : room - 1;
    struct site_verdict v;
    for (size_t i = 0; i < named; i++) {
        site_judge(g->sites[i], circumstances, &v);
        alarms_add(ret, v.code, 0, v.next, "%s", v.text);
        alarms_last_about(ret, site_alarm_subject(g->sites[i]));
        if (!degrades_cluster(g->sites[i], &v, circumstances->state)) alarms_last_only_warns(ret);
    }
    if (named == g->count) return;
    site_judge(g->sites[named], circumstances, &v);
    alarms_add(ret, v.code, 0, "list them with conclave site ls", "%.170s; %zu more sites have this problem", v.text,
               g->count - named - 1);
    alarms_last_about(ret, g->team | 1);
    if (!g->degrades) alarms_last_only_warns(ret);
}

static bool is_new_leader(const struct site_context *c) {
    return leader_current_for_ms(c->lead) < FIRST_CHECKS_MS;
}

static void proxy_alarms_add(const struct site_context *c, const struct service *proxy, struct alarms *ret) {
    size_t failing = 0, listed = 0;
    char next[300];
    if (proxy->stopped && c->table.count) {
        (void)snprintf(next, sizeof next, "run conclave start %s", proxy->name);
        alarms_add(ret, ALARM_PROXY_NOT_RESPONDING, 0, next, "the proxy is stopped, so no site is served");
        alarms_last_only_warns(ret);
    }
    for (size_t i = 0; i < c->host_count; i++)
        failing += c->hosts[i].failed_checks >= SITE_FAILED_CHECKS;
    for (const struct proxy_host *h = c->hosts; h < c->hosts + c->host_count && listed < PROXY_ALARMS_MAX; h++) {
        const struct agent *agent = state_agent(c->lead->state, h->agent);
        ret->sites_unknown |= is_new_leader(c) && h->address && (!h->is_checked || h->failed_checks == 1);
        if (!agent || h->failed_checks < SITE_FAILED_CHECKS) continue;
        (void)snprintf(
            next, sizeof next,
            "see conclave logs %s, and check that the machine is up and admits the masters to ports 80 and 443",
            proxy->name);
        alarms_add(ret, ALARM_PROXY_NOT_RESPONDING, 0, next, "the proxy on %.100s does not respond to the leader",
                   agent->hostname);
        alarms_last_about(ret, h->agent);
        alarms_last_on_agent(ret, h->agent);
        /* A proxy that has never responded may only be behind a firewall. */
        if (failing < c->host_count || !h->has_responded) alarms_last_only_warns(ret);
        listed++;
    }
}

/* A polling proxy gets twins only at this address, and only from masters that have feature level 6. */
static bool expects_twins(const struct site_context *c, const Conclave__Services__Spec *proxy) {
    struct proxy_profile profile;
    proxy_profile_read(proxy, &profile);
    if (!profile_has_twins(&profile) || c->delivery != PROXY_POLLS) return profile_has_twins(&profile);
    bool asks_masters = false, has_own_token = false;
    for (size_t i = 0; i < proxy->n_environment; i++)
        asks_masters |= strstr(proxy->environment[i]->value, "//" MASTERS_NAME ":") != NULL;
    for (size_t i = 0; i < proxy->n_secrets; i++)
        has_own_token |= !strcmp(proxy->secrets[i]->name, PROXY_TOKEN_SECRET);
    return asks_masters && has_own_token && state_config(c->lead->state)->level >= CERTIFICATES_LEVEL;
}

/* Such a proxy returns 404 for every site, which a site's own check takes for the application's response. */
static void routeless_alarm_add(const struct site_context *c, const struct service *proxy, struct alarms *ret) {
    char next[300];
    if (!c->plan || !c->plan->n_routes || !expects_twins(c, state_version(c->lead->state, proxy->version)->parsed))
        return;
    for (const struct proxy_host *h = c->hosts; h < c->hosts + c->host_count; h++) {
        const struct agent *agent = state_agent(c->lead->state, h->agent);
        ret->sites_unknown |= is_new_leader(c) && h->routeless_checks && h->routeless_checks < ROUTER_FAILED_CHECKS;
        if (!agent || h->routeless_checks < ROUTER_FAILED_CHECKS) continue;
        (void)snprintf(next, sizeof next, "find the cause with conclave logs %s%s", proxy->name,
                       c->delivery == PROXY_POLLS ? ", or run conclave proxy up --update" : "");
        alarms_add(ret, ALARM_SITE_NO_ROUTE, 0, next,
                   "the proxy on %.100s has not loaded any routes, so sites return 404", agent->hostname);
        alarms_last_about(ret, h->agent);
        alarms_last_only_warns(ret);
        return;
    }
}

static void blocked_alarm_add(const struct site_context *c, const struct service *proxy, struct alarms *ret) {
    if (!c->routers.marker || !expects_twins(c, state_version(c->lead->state, proxy->version)->parsed)) return;
    for (const struct proxy_host *h = c->hosts; h < c->hosts + c->host_count; h++) {
        ret->sites_unknown |= is_new_leader(c) && h->blocked_checks && h->blocked_checks < ROUTER_FAILED_CHECKS;
        if (h->blocked_checks < ROUTER_FAILED_CHECKS) continue;
        alarms_add(ret, ALARM_PROXY_NOT_RESPONDING, 0,
                   "let the masters' addresses pass the middlewares of the entry point " ENTRY_POINT_HTTPS,
                   "the proxy blocks the leader's checks, so a rejected router raises no alert");
        alarms_last_only_warns(ret);
        return;
    }
}

/* An interrupted conversion leaves working sites, so nothing else would reveal it. */
static void conversion_alarm_add(const struct site_context *c, const struct service *proxy, struct alarms *ret) {
    const struct version *version = state_version(c->lead->state, proxy->version);
    if (!spec_proxy_is_partly_converted(version->parsed) || clock_wall_ms() < version->created_wall_ms + CONVERSION_MS)
        return;
    alarms_add(ret, ALARM_PROXY_PARTLY_CONVERTED, 0, "run conclave proxy up --every-host",
               "the conversion of the proxy is unfinished, so its hosts do not serve their own ports yet");
}

/* Reports the routers that belong to no site, such as those with only HostRegexp. Each team gets one alarm. */
static void router_alarms_add(const struct site_context *c, const struct site_circumstances *circumstances,
                              struct alarms *ret) {
    uint64_t teams[ROUTER_ALARMS_MAX];
    size_t count = 0;
    char next[300];
    for (const struct router_entry *r = c->routers.entries; r < c->routers.entries + c->routers.count; r++) {
        ret->sites_unknown |= c->host_count && c->hosts[0].address && router_is_undecided(r) && is_new_leader(c);
        if (r->planned->has_site || !router_is_rejected(r) || !circumstances->proxy_serves) continue;
        const uint64_t team = role_team(r->planned->role);
        size_t known = 0;
        while (known < count && teams[known] != team)
            known++;
        if (known < count || count == ROUTER_ALARMS_MAX) continue;
        teams[count++] = team;
        (void)snprintf(next, sizeof next, SITE_REJECTION_ADVICE, circumstances->proxy, r->planned->service);
        alarms_add(ret, ALARM_SITE_NO_ROUTE, 0, next, "the proxy has rejected router %s of %s", r->planned->name,
                   r->planned->service);
        alarms_last_about(ret, r->planned->id);
        alarms_last_only_warns(ret);
    }
}

/* A new leader needs two checks to confirm what its predecessor had found. */
static bool is_unconfirmed(const struct site_entry *site) {
    const struct site_findings *f = &site->findings;
    return site->route_count && (!f->checked_wall_ms || findings_await_confirmation(f));
}

/* Only the proxy on every host has an account, and any other Traefik may have taken its place. */
static void removal_alarm_add(const struct state *state, struct alarms *ret) {
    bool has_sites = false;
    if (!state_acme_account(state) || !certificate_after(state, NULL)) return;
    for (const struct service *s = NULL; (s = state_service_next(state, s ? s->number : 0));) {
        const Conclave__Services__Spec *spec = state_version(state, s->version)->parsed;
        if (s->removed || s->stopped) continue;
        if (spec_runs_proxy(spec)) return;
        has_sites = has_sites || spec_is_proxied(spec);
    }
    if (!has_sites) return;
    alarms_add(ret, ALARM_PROXY_NOT_RESPONDING, 0, "run conclave proxy up --every-host",
               "the proxy was removed, so no site is served");
    alarms_last_only_warns(ret);
}

void site_alarms_add(const struct site_context *c, const struct site_circumstances *circumstances, struct alarms *ret) {
    const struct service *proxy = context_proxy(c);
    struct groups groups = {.count = 0};
    if (!proxy) {
        removal_alarm_add(c->lead->state, ret);
        return;
    }
    proxy_alarms_add(c, proxy, ret);
    routeless_alarm_add(c, proxy, ret);
    blocked_alarm_add(c, proxy, ret);
    conversion_alarm_add(c, proxy, ret);
    router_alarms_add(c, circumstances, ret);
    if (c->role_over_limit) {
        alarms_add(ret, ALARM_SITE_LIMIT, 0,
                   "remove names from its rules, or use HostRegexp with a wildcard certificate",
                   "role %.100s has too many sites, so its newest get no checks or certificates", c->role_over_limit);
    }
    for (size_t i = 0; i < c->table.count; i++) {
        struct site_verdict verdict;
        site_judge(c->table.entries[i], circumstances, &verdict);
        if (verdict.alerts) group_add(&groups, c->table.entries[i], &verdict, circumstances->state);
        ret->sites_unknown |= is_new_leader(c) && is_unconfirmed(c->table.entries[i]);
    }
    const size_t share = groups.count ? SITE_ALARMS_MAX / groups.count : 0;
    for (size_t i = 0; i < groups.count; i++)
        group_alarms_add(&groups.items[i], share > GROUP_SITES_MAX ? GROUP_SITES_MAX + 1 : share, circumstances, ret);
}

void acme_client_alarms_add(const struct state *state, struct alarms *ret) {
    const struct service *proxy = state_acme_account(state) ? state_cluster_proxy(state) : NULL;
    if (!proxy || spec_proxy_delivery(state_version(state, proxy->version)->parsed) != PROXY_GETS_CERTIFICATES ||
        acme_client_is_installed())
        return;
    alarms_add(ret, ALARM_ACME_CLIENT_MISSING, 0, "install the package " ACME_PROGRAM " on that host",
               ACME_PROGRAM " is not installed, so this master cannot order or renew certificates while it leads");
}
