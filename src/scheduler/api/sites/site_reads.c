/* SPDX-License-Identifier: Apache-2.0
 * GET /conclave/v1/sites, and the answers to ACME challenges. */
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "conclave/sites.pb-c.h"
#include "scheduler/api/handlers.h"
#include "scheduler/api/sites/site_calls.h"
#include "scheduler/reader/proxy/twins.h"
#include "scheduler/sites/order_policy.h"
#include "scheduler/state/sight.h"

#define ROWS_MAX        2000
#define ROUTERS_SHOWN   100
#define NAMES_SHOWN     100
#define TOKEN_BYTES_MAX 128

typedef Conclave__Sites__Site Row;

struct listing {
    const struct call *call;
    const struct site_context *context;
    struct site_circumstances circumstances;
};

static void *memory(const struct listing *l, size_t size) {
    void *ret = arena_alloc(l->call->arena, size + 1);
    CHECK(ret); /* ROWS_MAX rows are far below CALL_ANSWER_MAX. */
    return ret;
}

static char *text_keep(const struct listing *l, const char *text) {
    return text && *text ? memcpy(memory(l, strlen(text)), text, strlen(text) + 1) : NULL;
}

static void *message_new(const struct listing *l, const ProtobufCMessageDescriptor *type) {
    void *message = memory(l, type->sizeof_message);
    protobuf_c_message_init(type, message);
    return message;
}
#define NEW(l, name) message_new((l), &conclave__sites__##name##__descriptor)

static const char *source_name(const struct listing *l, const struct site_entry *site,
                               const struct certificate *record) {
    static const char *const names[] = {
        [CERTIFICATE_ACME] = "acme", [CERTIFICATE_SUPPLIED] = "supplied", [CERTIFICATE_WILDCARD] = "wildcard"};
    if (!record && !site->route_count) record = state_certificate(l->circumstances.state, site->name);
    if (record && record->retired) return "removed";
    if (record) return names[record->source];
    return l->circumstances.delivery == PROXY_GETS_CERTIFICATES ? "acme" : "proxy";
}

static const char *order_state(const struct listing *l, const struct site_entry *site, struct order_wish wish) {
    if (site->is_ordering) return "running";
    if (wish.at_wall_ms > l->circumstances.now_wall_ms) return "scheduled";
    if (!l->context->host_count) return "no-proxy";
    if (l->circumstances.authority_error) return "unavailable";
    return site->order_hold ? "limited" : "due";
}

static Conclave__Sites__Certificate *certificate_row(const struct listing *l, const struct site_entry *site) {
    static const char *const states[] = {[CERTIFICATE_MISSING] = "missing",
                                         [CERTIFICATE_VALID] = "valid",
                                         [CERTIFICATE_EXPIRING] = "expiring",
                                         [CERTIFICATE_EXPIRED] = "expired"};
    const struct site_circumstances *c = &l->circumstances;
    const struct site_certificate found = site_certificate_of(site, c);
    char name[CERTIFICATE_NAME_MAX + 1];
    if (found.state == CERTIFICATE_UNKNOWN) return NULL;
    Conclave__Sites__Certificate *row = NEW(l, certificate);
    row->source = (char *)source_name(l, site, found.record);
    row->state = (char *)states[found.state];
    row->issuer = text_keep(l, found.issuer);
    row->has_begins_wall_ms = row->has_expires_wall_ms = found.state != CERTIFICATE_MISSING;
    row->begins_wall_ms = found.begins_wall_ms;
    row->expires_wall_ms = found.expires_wall_ms;
    row->error = text_keep(l, found.error);
    row->names = memory(l, NAMES_SHOWN * sizeof *row->names);
    for (const char *names = found.record ? found.record->names : "";
         row->n_names < NAMES_SHOWN && names_next(&names, name);)
        if (name[1]) row->names[row->n_names++] = text_keep(l, name);
    const struct order_wish wish = order_wish_of(site, c->state, c->now_wall_ms);
    row->has_next_order_wall_ms = c->delivery == PROXY_GETS_CERTIFICATES && wish.wanted;
    row->next_order_wall_ms = wish.at_wall_ms > c->now_wall_ms ? wish.at_wall_ms : c->now_wall_ms;
    if (row->has_next_order_wall_ms) row->order = (char *)order_state(l, site, wish);
    const struct certificate *own = state_certificate(c->state, site->name);
    row->has_stored_wall_ms = found.record != NULL;
    row->stored_wall_ms = found.record ? found.record->stored_wall_ms : 0;
    row->has_failed_wall_ms = own && own->failed_wall_ms;
    row->failed_wall_ms = own ? own->failed_wall_ms : 0;
    return row;
}

static void findings_fill(const struct listing *l, const struct site_findings *f, Row *row) {
    static const char *const dns[] = {[SITE_DNS(UNKNOWN)] = "unknown",
                                      [SITE_DNS(CLUSTER)] = "cluster",
                                      [SITE_DNS(ELSEWHERE)] = "elsewhere",
                                      [SITE_DNS(UNRESOLVED)] = "unresolved"};
    row->has_status = f->status != 0 && l->circumstances.proxy_serves; /* No check runs while the proxy is down. */
    row->status = f->status;
    row->error = text_keep(l, f->error);
    row->has_checked_wall_ms = f->checked_wall_ms != 0;
    row->checked_wall_ms = f->checked_wall_ms;
    row->dns = (char *)dns[f->dns];
    row->addresses = memory(l, f->address_count * sizeof *row->addresses);
    for (; row->n_addresses < f->address_count; row->n_addresses++)
        row->addresses[row->n_addresses] = text_keep(l, f->addresses[row->n_addresses]);
}

static Row *site_row(const struct listing *l, const struct site_entry *site) {
    Row *row = NEW(l, site);
    struct site_verdict verdict;
    row->name = text_keep(l, site->name);
    row->role = text_keep(l, site_role(site, l->circumstances.state));
    row->routes = memory(l, site->route_count * sizeof(Conclave__Sites__Route *));
    for (; row->n_routes < site->route_count; row->n_routes++) {
        Conclave__Sites__Route *route = row->routes[row->n_routes] = NEW(l, route);
        route->url = site->routes[row->n_routes]->url;
        route->service = site->routes[row->n_routes]->service;
    }
    findings_fill(l, &site->findings, row);
    row->certificate = certificate_row(l, site);
    site_judge(site, &l->circumstances, &verdict);
    row->note = text_keep(l, verdict.note);
    if (!verdict.code) return row;
    row->problem = NEW(l, problem);
    row->problem->code = (char *)verdict.code;
    row->problem->text = text_keep(l, verdict.text);
    row->problem->next = text_keep(l, verdict.next);
    row->problem->outage = verdict.outage;
    row->problem->has_alerts = true;
    row->problem->alerts = verdict.alerts;
    return row;
}

static Conclave__Sites__Proxy *proxy_row(const struct listing *l) {
    const struct site_context *c = l->context;
    const struct service *service = context_proxy(c);
    if (!service) return NULL;
    Conclave__Sites__Proxy *row = NEW(l, proxy);
    row->service = service->name;
    row->kind = (char *)(c->delivery == PROXY_GETS_CERTIFICATES ? "every-host" : "single");
    row->current = c->delivery != PROXY_POLLS;
    row->hosts = memory(l, c->host_count * sizeof(Conclave__Sites__ProxyHost *));
    for (size_t i = 0; i < c->host_count && caller_may(l->call->caller, RIGHT_VIEW); i++) {
        const struct agent *agent = state_agent(c->lead->state, c->hosts[i].agent);
        if (!agent) continue;
        Conclave__Sites__ProxyHost *host = row->hosts[row->n_hosts++] = NEW(l, proxy_host);
        host->machine = agent->hostname;
        host->has_responds = c->hosts[i].is_checked;
        host->responds = c->hosts[i].failed_checks < SITE_FAILED_CHECKS;
    }
    return row;
}

static bool is_asked_for(const struct listing *l, const struct site_entry *site, const char *name) {
    const struct api_args *a = l->call->args;
    const char *role = site_role(site, l->circumstances.state);
    bool has_service = !*a->service || (site->rejected && !strcmp(site->rejected->service, a->service));
    for (size_t i = 0; i < site->route_count; i++)
        has_service |= !strcmp(site->routes[i]->service, a->service);
    if (!has_service || (*name && strcmp(site->name, name) != 0) || (*a->role && strcmp(role, a->role) != 0))
        return false;
    if (*role ? !caller_sees_role(l->call->caller, role) : !caller_may(l->call->caller, RIGHT_VIEW)) return false;
    if (!a->problems) return true;
    struct site_verdict verdict;
    site_judge(site, &l->circumstances, &verdict);
    return verdict.code != NULL;
}

/* `router` is NULL if the leader has not planned its check yet. */
static void router_check_add(const struct listing *l, Conclave__Sites__Sites *out, const char *name,
                             const struct router_entry *router, bool is_planned) {
    if (out->n_router_checks == ROUTERS_SHOWN || (router && router->was_loaded && !router->rejected_ms)) return;
    Conclave__Sites__RouterCheck *row = out->router_checks[out->n_router_checks++] = NEW(l, router_check);
    row->name = (char *)name;
    row->has_planned = row->planned = is_planned;
    row->has_rejected_ms_ago = router && router->rejected_ms;
    if (router && router->rejected_ms) row->rejected_ms_ago = clock_mono_ms() - router->rejected_ms;
}

/* Nothing is listed if no result can be expected, so that clients do not wait for one. */
static void router_checks_fill(const struct listing *l, Conclave__Sites__Sites *out) {
    const struct site_context *c = l->context;
    const struct sites *sites = l->call->parts->sites;
    const struct reference_trials *trials = sites_trials(sites);
    const struct service *service = state_service_by_name(c->lead->state, l->call->args->service);
    bool can_check = false;
    for (const struct proxy_host *h = c->hosts; h && h < c->hosts + c->host_count; h++)
        can_check |= h->address && (!h->is_checked || h->answers_twins);
    if (!can_check || !service || !service->counts.ready ||
        !caller_sees_role(l->call->caller, service_role(c->lead->state, service)))
        return;
    out->router_checks = memory(l, ROUTERS_SHOWN * sizeof(Conclave__Sites__RouterCheck *));
    for (const struct reference_trial *t = trials->items; t < trials->items + trials->count; t++)
        if (!strcmp(t->service, service->name))
            router_check_add(l, out, t->name, router_table_find(&c->routers, trial_id(t)), true);
    if (!sites_have_read(sites, service)) {
        router_check_add(l, out, "", NULL, false);
        return;
    }
    for (const struct router_entry *r = c->routers.entries; r && r < c->routers.entries + c->routers.count; r++)
        if (!r->planned->rejected && !strcmp(r->planned->service, service->name))
            router_check_add(l, out, r->planned->name, r, false);
}

static void note_append(const struct listing *l, Row *row, const char *text) {
    char *note = memory(l, (row->note ? strlen(row->note) + strlen("; ") : 0) + strlen(text));
    (void)stpcpy(row->note ? stpcpy(stpcpy(note, row->note), "; ") : note, text);
    row->note = note;
}

void serve_list_sites(struct call *call) {
    const struct api_args *a = call->args;
    Conclave__Sites__Sites out = CONCLAVE__SITES__SITES__INIT;
    char name[CERTIFICATE_NAME_MAX + 1] = "";
    if (*a->name && !call_site_name(call, name)) return;
    const struct site_context *context = call_sites(call);
    if (!context) return;
    const struct listing l = {call, context, sites_circumstances(call->parts->sites)};
    const uint64_t limit = a->limit && a->limit < ROWS_MAX ? a->limit : ROWS_MAX;
    uint64_t skip = a->offset;
    out.sites = memory(&l, limit * sizeof(Row *));
    for (size_t i = 0; i < context->table.count; i++) {
        if (!is_asked_for(&l, context->table.entries[i], name)) continue;
        if (skip)
            skip--;
        else if (out.n_sites < limit)
            out.sites[out.n_sites++] = site_row(&l, context->table.entries[i]);
        else
            out.left_out++;
    }
    out.has_left_out = out.left_out > 0;
    out.proxy = proxy_row(&l);
    if (*a->service) router_checks_fill(&l, &out);
    char outdated[OUTDATED_HOSTS_BYTES];
    if (sites_outdated_hosts(call->parts->sites, caller_may(call->caller, RIGHT_VIEW), outdated))
        out.outdated = outdated;
    if (*name && out.outdated && out.n_sites) note_append(&l, out.sites[0], outdated);
    if (*name && out.outdated && !out.n_sites)
        call_reply_format(call, 404, "Site %.50s not found, but %s", name, outdated);
    else if (*name && !out.n_sites)
        call_reply_format(call, 404, "Site %s not found: see conclave site ls", name);
    else
        reply_message(call->x, &out.base);
}

/* The answer is of use only to the holder of the account's key, so every master gives it for every token. */
void api_acme_challenge(struct call *call) {
    const struct acme_account *account = state_acme_account(call->lead->state);
    const char *token = strrchr(call->request->path, '/') + 1;
    const size_t len = strspn(token, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_");
    struct buf body;
    if (!account || !*account->thumbprint || !len || len > TOKEN_BYTES_MAX || token[len]) {
        call_reply_text(call, 404, "Challenge not found");
        return;
    }
    buf_init(&body, TOKEN_BYTES_MAX + CERTIFICATE_TEXT_MAX + 2);
    (void)buf_printf(&body, "%s.%s", token, account->thumbprint);
    call_reply_body(call, "application/octet-stream", &body);
    buf_done(&body);
}
