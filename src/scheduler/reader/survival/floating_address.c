/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/survival/floating_address.h"

#include "scheduler/state/services/floating_ip.h"

#define VRRP_EVERY_HOST_MS 3000
#define VRRP_MS            4000
#define HOOK_MS            5000

enum { HOST_PEER = 1, HOST_PROXY = 2, HOST_ADDRESS_COPY = 4, HOST_CANDIDATE = 8 };

static const struct service *address_service(const struct state *state, struct floating_ip_settings *ret) {
    for (const struct service *s = NULL; (s = state_service_next(state, s ? s->number : 0));)
        if (floating_ip_settings_read(state_version(state, s->version)->parsed, ret) && service_is_serving(state, s))
            return s;
    return NULL;
}

static unsigned host_flags(const struct floating_address *f, const struct agent *agent) {
    const unsigned *flags = slab_get(&f->hosts, agent->number);
    return flags ? *flags : 0;
}

static void host_mark(struct floating_address *f, uint32_t agent, unsigned flag) {
    unsigned *flags = slab_get(&f->hosts, agent);
    if (!flags) flags = slab_put(&f->hosts, agent);
    *flags |= flag;
}

static void copies_mark(struct floating_address *f, const struct state *state, const struct service *s, unsigned flag) {
    for (const struct slot *slot = NULL; (slot = service_slot_after(s, slot));) {
        const struct task *copy = slot_endpoint(state, slot);
        if (copy) host_mark(f, copy->agent, flag);
    }
}

/* Returns the length of the list, or 0 if it names no agent. It then has the addresses of another interface. */
static size_t peers_mark(struct floating_address *f, const struct state *state, const char *list) {
    size_t count = 0;
    bool names_agent = false;
    for (const struct agent *a = NULL; (a = state_agent_next(state, a ? a->number : 0));) {
        const uint32_t own = floating_ip_peer_of(a);
        const char *rest = list;
        count = 0;
        for (uint32_t peer; (peer = floating_ip_peer_next(&rest)); count++) {
            if (peer != own) continue;
            host_mark(f, a->number, HOST_PEER);
            names_agent = true;
        }
    }
    return names_agent ? count : 0;
}

static void hosts_count(struct floating_address *f, const struct view *view, unsigned required) {
    for (const struct agent *a = NULL; (a = state_agent_next(view->state, a ? a->number : 0));) {
        const unsigned flags = host_flags(f, a);
        const bool in_zone = rooms_in_lost_zone(f->rooms, a);
        if (a->status != AGENT_ACTIVE || view_agent_silent(view, a->number)) continue;
        if (flags & HOST_PEER) {
            f->voters_up++;
            f->voters_in_zone += in_zone;
        }
        if ((flags & required) != required) continue;
        host_mark(f, a->number, HOST_CANDIDATE);
        f->candidates++;
        f->candidates_in_zone += in_zone;
        f->candidates_with_proxy += (flags & HOST_PROXY) != 0;
    }
}

void floating_address_init(struct floating_address *f, const struct view *view, const struct rooms *rooms,
                           struct entrances *entrances) {
    const struct state *state = view->state;
    struct floating_ip_settings settings;
    const struct service *service = address_service(state, &settings);
    *f = (struct floating_address){.rooms = rooms};
    slab_init(&f->hosts, sizeof(unsigned));
    if (!service) return;
    const struct entrance entrance = entrance_of(entrances, service, ENTRANCE_HTTP);
    const bool uses_hook = settings.uses_hook, every_host = settings.every_host;
    if (!entrance.proxy) return;
    copies_mark(f, state, service, HOST_ADDRESS_COPY);
    copies_mark(f, state, entrance.proxy, HOST_PROXY);
    /* A hook for a single proxy follows it to any host. */
    const size_t peers = uses_hook && !every_host ? 0 : peers_mark(f, state, settings.peers);
    /* Only a global proxy stays where it is. Any other is replaced on a host that may then take the address. */
    const bool needs_proxy = entrance.port.local && state_version(state, entrance.proxy->version)->parsed->global;
    hosts_count(f, view, HOST_ADDRESS_COPY | (peers ? HOST_PEER : 0) | (needs_proxy ? HOST_PROXY : 0));
    f->proxy = entrance.proxy;
    f->voters = uses_hook ? peers : 0;
    f->move_ms = every_host ? VRRP_EVERY_HOST_MS : VRRP_MS;
    if (uses_hook) f->move_ms = HOOK_MS;
}

void floating_address_done(struct floating_address *f) {
    slab_done(&f->hosts);
}

struct outage floating_address_lose(const struct floating_address *f, const struct agent *agent) {
    const unsigned flags = host_flags(f, agent);
    const bool in_zone = rooms_in_lost_zone(f->rooms, agent);
    if (!(flags & HOST_CANDIDATE) || (f->candidates_with_proxy && !(flags & HOST_PROXY))) return (struct outage){0};
    if (f->candidates == (in_zone ? f->candidates_in_zone : 1))
        return (struct outage){.ms = OUTAGE_ENDLESS, .cause = CAUSE_ADDRESS_STRANDED};
    if (f->voters && 2 * (f->voters_up - (in_zone ? f->voters_in_zone : 1)) < f->voters)
        return (struct outage){.ms = OUTAGE_ENDLESS, .cause = CAUSE_ADDRESS_MINORITY};
    return (struct outage){.ms = f->move_ms, .cause = CAUSE_ADDRESS_MOVE};
}
