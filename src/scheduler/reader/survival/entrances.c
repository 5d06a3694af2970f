/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/survival/entrances.h"

#include <stdlib.h>

#include "wire/overlay/netview.h"
#include "services/spec/authority.h"
#include "services/spec/proxy_labels.h"

bool service_is_serving(const struct state *state, const struct service *service) {
    for (const struct slot *slot = NULL;
         !service->job && !service->stopped && (slot = service_slot_after(service, slot));)
        if (slot_endpoint(state, slot)) return true;
    return false;
}

void entrances_init(struct entrances *e, const struct state *state) {
    *e = (struct entrances){.state = state};
    slab_init(&e->by_framework, ENTRANCE_COUNT * sizeof(struct entrance));
    for (const struct service *s = NULL; (s = state_service_next(state, s ? s->number : 0));) {
        if (s->job || s->removed || !spec_runs_proxy(state_version(state, s->version)->parsed)) continue;
        e->proxies = array_grow(e->proxies, e->proxy_count, sizeof(const struct service *));
        e->proxies[e->proxy_count++] = s;
    }
}

void entrances_done(struct entrances *e) {
    free(e->proxies);
    slab_done(&e->by_framework);
}

/* A proxy that is published at the standard port takes precedence over one that only listens on it. */
static struct entrance entrance_find(const struct entrances *e, const char *role, uint16_t standard, bool is_serving) {
    struct entrance found = {0};
    for (size_t k = 0; k < e->proxy_count; k++) {
        const struct service *s = e->proxies[k];
        const Conclave__Services__Spec *spec = state_version(e->state, s->version)->parsed;
        if (!proxy_serves_role(spec, service_role(e->state, s), role)) continue;
        if (service_is_serving(e->state, s) != is_serving) continue;
        if (!found.proxy) found = (struct entrance){.proxy = s, .is_serving = is_serving};
        for (size_t i = 0; i < spec_public_port_count(spec); i++) {
            const struct public_port port = spec_public_port(spec, i);
            if (port.udp || port.address) continue;
            if (port.port == standard || (port.inside == standard && !found.port.port))
                found = (struct entrance){s, port, is_serving};
        }
    }
    return found;
}

struct entrance entrance_of(struct entrances *e, const struct service *site, unsigned scheme) {
    static const uint16_t standard[ENTRANCE_COUNT] = {80, 443};
    struct entrance *known = slab_get(&e->by_framework, site->framework);
    if (known) return known[scheme];
    known = slab_put(&e->by_framework, site->framework);
    for (unsigned i = 0; i < ENTRANCE_COUNT; i++) {
        known[i] = entrance_find(e, service_role(e->state, site), standard[i], true);
        if (!known[i].proxy) known[i] = entrance_find(e, service_role(e->state, site), standard[i], false);
    }
    return known[scheme];
}
