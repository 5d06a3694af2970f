/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/drills/plan.h"

#include <inttypes.h>
#include <string.h>

#include "base/ipv4.h"
#include "scheduler/frameworks/events.h"
#include "scheduler/reader/proxy/routing.h"
#include "scheduler/reader/survival/entrances.h"
#include "scheduler/reader/survival/successor.h"
#include "scheduler/reader/survival/survival.h"
#include "scheduler/state/drills.h"
#include "scheduler/state/networks.h"
#include "services/proxy/urls.h"
#include "wire/overlay/netview.h"

#define ENTRY_HOSTS_MAX 3
#define WHY_BYTES       16384

struct entry_hosts { /* the addresses of machines outside the target that accept connections to a port */
    uint32_t items[ENTRY_HOSTS_MAX];
    size_t count;
};

struct plan_builder {
    const struct question *q;
    const struct view *view;
    struct arena *arena;
    Conclave__Drill__Survey *survey;
    DrillReport *plan;
    struct entry_hosts publishers; /* of the ports that every machine forwards */
    size_t probe_count;
    struct entrances entrances;
};

bool drill_loses_tasks(const struct state *state, uint64_t duration_ms) {
    return duration_ms + DRILL_RECONNECT_MS >= LINK_END_MS + state_config(state)->agent_timeout_ms;
}

/* ---- checks ---- */

static DrillCheck *check_find(const DrillReport *plan, const char *name) {
    for (size_t i = 0; i < plan->n_checks; i++)
        if (!strcmp(plan->checks[i]->name, name)) return plan->checks[i];
    return NULL;
}

/* Returns NULL if the plan is full. */
static DrillCheck *check_use(struct plan_builder *p, const char *kind, const char *name,
                             const struct service *service) {
    DrillCheck *check = check_find(p->plan, name);
    if (check || p->plan->n_checks == DRILL_CHECKS_MAX) return check;
    check = builder_message(p->arena, &conclave__drill_api__check__descriptor);
    check->kind = (char *)kind;
    check->name = builder_text(p->arena, "%s", name);
    check->service = service->job ? NULL : service->name;
    FIELD_SET(check, predicted_ms, 0);
    FIELD_APPEND(p->arena, p->plan, checks, check);
    return check;
}

static char *outage_text(const struct plan_builder *p, const struct outage *o, const struct quorum *quorum) {
    struct buf why;
    buf_init(&why, WHY_BYTES);
    outage_append(&why, p->view->state, o, quorum);
    char *text = builder_text(p->arena, "%.*s", (int)why.len, (const char *)why.data);
    buf_done(&why);
    return text;
}

static void check_predict(const struct plan_builder *p, DrillCheck *check, const struct outage *o,
                          const struct quorum *quorum) {
    if (!check || o->ms <= check->predicted_ms) return;
    check->predicted_ms = o->ms;
    check->why = outage_text(p, o, quorum);
}

/* The longest outages come first, so a full plan still shows whether the drill needs --force. */
static void on_outage(void *ctx, const char *machine, const struct outage *o, const struct quorum *quorum) {
    struct plan_builder *p = ctx;
    (void)machine;
    if (!o->service) {
        p->plan->refusal = builder_text(p->arena, "%s. %s",
                                        quorum->breaks ? "the quorum would be lost" : "agents would lose the masters",
                                        outage_text(p, o, quorum));
    } else if (outage_is_of_site(o)) {
        struct proxy_urls urls = {0};
        site_urls_add(routing_site(p->view->routing, o->service), &urls);
        for (size_t i = 0; i < urls.count; i++)
            check_predict(p, check_use(p, "site", urls.items[i], o->service), o, quorum);
    } else {
        check_predict(p, check_use(p, o->service->job ? "job" : "service", o->service->name, o->service), o, quorum);
    }
}

static bool is_target(const struct plan_builder *p, const struct agent *agent) {
    if (p->q->by_agent) return match_agent(agent, p->q->agent) >= MATCH_HOST;
    return *p->q->zone && !strcmp(agent->zone, p->q->zone);
}

static void entry_host_add(struct entry_hosts *hosts, const struct address_block *block) {
    if (block && block->host && hosts->count < ENTRY_HOSTS_MAX) hosts->items[hosts->count++] = block->host;
}

/* A port with `mode: host` is open only on the machines of the service's copies. */
static struct entry_hosts entry_hosts_of(const struct plan_builder *p, const struct service *service,
                                         struct public_port port) {
    const struct state *state = p->view->state;
    struct entry_hosts hosts = {0};
    if (!port.local) return p->publishers;
    /* The replacement of any other copy starts on a machine that is not known yet. */
    if (!state_version(state, service->version)->parsed->global) return hosts;
    for (const struct slot *slot = NULL; hosts.count < ENTRY_HOSTS_MAX && (slot = service_slot_after(service, slot));) {
        const struct task *copy = slot_endpoint(state, slot);
        const struct agent *agent = copy ? state_agent(state, copy->agent) : NULL;
        if (agent && !is_target(p, agent)) entry_host_add(&hosts, agent_block_after(state, agent, NULL));
    }
    return hosts;
}

static void probe_add(struct plan_builder *p, DrillCheck *check, char *url, struct entry_hosts hosts, uint16_t port) {
    if (!hosts.count || check->probe_url || p->probe_count == DRILL_PROBES_MAX) return;
    p->probe_count++;
    check->probe_url = url;
    for (size_t i = 0; i < hosts.count; i++)
        FIELD_APPEND(p->arena, check, probe_addresses,
                     builder_text(p->arena, IPV4_FORMAT ":%u", IPV4_PARTS(hosts.items[i]), port));
}

/* A request is sent only to the usual HTTP ports, because another server might store it as data. SSH and MySQL block
 * clients that disconnect repeatedly, so they get no probes at all. */
static void port_probe_add(struct plan_builder *p, DrillCheck *check, const struct service *service) {
    const Conclave__Services__Spec *spec = state_version(p->view->state, service->version)->parsed;
    for (size_t i = 0; i < spec_public_port_count(spec) && !check->probe_url; i++) {
        const struct public_port port = spec_public_port(spec, i);
        bool http = port.inside == 80 || port.inside == 3000 || port.inside == 5000 || port.inside / 100 == 80;
        if (port.udp || port.address || port.inside == 22 || port.inside == 3306) continue;
        const struct entry_hosts hosts = entry_hosts_of(p, service, port);
        char *url = builder_text(p->arena, "%s://" IPV4_FORMAT ":%u/", http ? "http" : "tcp",
                                 IPV4_PARTS(hosts.items[0]), port.port);
        probe_add(p, check, url, hosts, port.port);
    }
}

static void prediction_inherit(DrillCheck *check, const DrillCheck *from) {
    if (!from || from->predicted_ms <= check->predicted_ms) return;
    check->predicted_ms = from->predicted_ms;
    check->why = from->why;
}

static void sites_add(struct plan_builder *p, const struct service *service) {
    struct proxy_urls urls = {0};
    site_urls_add(routing_site(p->view->routing, service), &urls);
    for (size_t i = 0; i < urls.count; i++) {
        const bool is_https = !strncmp(urls.items[i], "https", strlen("https"));
        const struct entrance e = entrance_of(&p->entrances, service, is_https ? ENTRANCE_HTTPS : ENTRANCE_HTTP);
        DrillCheck *check = check_use(p, "site", urls.items[i], service);
        p->plan->checks_left_out += !check;
        if (!check) continue;
        prediction_inherit(check, check_find(p->plan, service->name));
        if (!e.is_serving) continue;
        check->proxy = e.proxy->name;
        if (e.port.port) probe_add(p, check, check->name, entry_hosts_of(p, e.proxy, e.port), e.port.port);
    }
}

/* A worker that exits and is restarted by design has gaps that are not outages. */
static void services_add(struct plan_builder *p, bool public) {
    const struct state *state = p->view->state;
    for (const struct service *s = NULL; (s = state_service_next(state, s ? s->number : 0));) {
        const struct version *version = state_version(state, s->version);
        if (ingress_is_public(&version->ingress) != public || s->cycles || !service_is_serving(state, s)) continue;
        DrillCheck *check = check_use(p, "service", s->name, s);
        p->plan->checks_left_out += !check;
        if (!check) continue;
        if (spec_is_proxied(version->parsed)) sites_add(p, s);
        port_probe_add(p, check, s);
    }
}

/* ---- the target ---- */

static bool host_is_cut(const struct plan_builder *p, const char *endpoint) {
    char host[256];
    (void)address_split(endpoint, host);
    for (size_t i = 0; i < p->survey->n_agents; i++)
        if (match_agent(state_agent(p->view->state, p->survey->agents[i]), host) == MATCH_HOST) return true;
    return false;
}

static void agents_collect(struct plan_builder *p) {
    const struct state *state = p->view->state;
    p->survey->agents = builder_alloc(p->arena, DRILL_AGENTS_MAX * sizeof(uint32_t));
    for (const struct agent *a = NULL; (a = state_agent_next(state, a ? a->number : 0));) {
        const struct address_block *block = agent_block_after(state, a, NULL);
        if (a->status != AGENT_ACTIVE) continue;
        if (!is_target(p, a)) {
            if (block && block->publishes) entry_host_add(&p->publishers, block);
        } else if (p->survey->n_agents < DRILL_AGENTS_MAX) {
            p->survey->agents[p->survey->n_agents++] = a->number;
            FIELD_APPEND(p->arena, p->plan, machines, a->hostname);
        } else {
            p->plan->refusal = builder_text(p->arena, "the target has more than %d agents", DRILL_AGENTS_MAX);
            return;
        }
    }
}

/* A cut affects whole hosts, so the prediction is only valid if those run exactly the target's agents and masters. */
static char *cut_mismatch(const struct plan_builder *p, const struct survival_target *target) {
    const struct soft *soft = p->view->soft;
    if (target->matches > 1) return builder_text(p->arena, "several agents match '%s'", p->q->agent);
    for (unsigned i = 0; i < soft->member_count; i++) {
        bool is_cut = host_is_cut(p, soft->members[i].http);
        if (is_cut == (target->masters >> i & 1)) continue;
        return builder_text(p->arena, "master %" PRIu64 " %s", soft->members[i].id,
                            is_cut ? "shares a host with the target, but is in another zone"
                                   : "cannot be cut off, because no agent of the target runs on its host");
    }
    for (const struct agent *a = NULL; (a = state_agent_next(p->view->state, a ? a->number : 0));)
        if (a->status == AGENT_ACTIVE && !is_target(p, a) && host_is_cut(p, a->http))
            return builder_text(p->arena, "agent %s shares a host with the target, but is not part of it", a->hostname);
    return NULL;
}

bool drill_plan_make(const struct question *q, const struct view *view, struct arena *arena,
                     Conclave__Drill__Survey *ret) {
    DrillReport *plan = builder_message(arena, &conclave__drill_api__drill__descriptor);
    struct plan_builder p = {.q = q, .view = view, .arena = arena, .survey = ret, .plan = plan};
    struct survival_target target;
    if (!survival_target_visit(view, q, on_outage, &p, &target)) return false;
    if (!target.matches) return true;
    ret->plan = plan;
    plan->kind = (char *)drill_kind_name(q->drill_kind);
    plan->target = q->drill_kind == DRILL_LEADER ? builder_text(arena, "master %" PRIu64, view->soft->leader)
                                                 : builder_text(arena, "%s", target.name);
    plan->masters = builder_alloc(arena, REPLICA_MEMBERS_MAX * sizeof *plan->masters);
    for (unsigned i = 0; i < view->soft->member_count; i++)
        if (target.masters >> i & 1) plan->masters[plan->n_masters++] = view->soft->members[i].id;
    agents_collect(&p);
    if (!plan->refusal && q->drill_kind != DRILL_LEADER) plan->refusal = cut_mismatch(&p, &target);
    entrances_init(&p.entrances, view->state);
    services_add(&p, true);
    services_add(&p, false);
    entrances_done(&p.entrances);
    plan->has_checks_left_out = plan->checks_left_out > 0;
    return true;
}
