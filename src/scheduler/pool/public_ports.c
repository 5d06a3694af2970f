/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/pool/public_ports.h"

#include "scheduler/pool/private.h"

#define WORDS (sizeof(struct port_set) / sizeof(uint64_t))

struct port_user {
    uint64_t versions[2]; /* the wanted one, and that to which an update may return; 0: it has no such ports */
};

static uint64_t version_with_ports(const struct state *state, uint64_t number) {
    const struct version *v = state_version(state, number);
    return v && (v->ingress.port_count || resources_range_count(&v->policy.need.amounts)) ? number : 0;
}

void public_ports_init(struct pool *pool) {
    slab_init(&pool->public_ports.port_users, sizeof(struct port_user));
}

void public_ports_forget(struct pool *pool) {
    struct public_ports *all = &pool->public_ports;
    slab_done(&all->port_users);
    all->users_known = all->withheld_current = false;
}

void public_ports_follow(struct pool *pool, const struct service *service) {
    struct public_ports *all = &pool->public_ports;
    struct port_user now = {0}, *known = slab_get(&all->port_users, service->number);
    if (!service->removed)
        now = (struct port_user){{version_with_ports(pool->view.state, service->version),
                                  version_with_ports(pool->view.state, service->previous)}};
    bool uses = now.versions[0] || now.versions[1];
    if (known ? known->versions[0] == now.versions[0] && known->versions[1] == now.versions[1] : !uses) return;
    all->withheld_current = false;
    if (uses) *(known ? known : (struct port_user *)slab_put(&all->port_users, service->number)) = now;
    if (!uses) slab_drop(&all->port_users, service->number);
}

static void withheld_derive(const struct pool *pool, struct port_set *ret) {
    struct port_set fixed = {0};
    const struct port_user *user;
    for (uint64_t number = 0; (user = slab_next(&pool->public_ports.port_users, number, &number)); number++)
        for (size_t i = 0; i < 2; i++) {
            const struct version *v = state_version(pool->view.state, user->versions[i]);
            for (uint32_t k = 0; v && k < v->ingress.port_count; k++)
                port_set_add(ret, (uint16_t)(v->ingress.keys[k] >> 1));
            if (v) resources_ports_list(&v->policy.need.amounts, &fixed);
        }
    for (size_t i = 0; i < WORDS; i++)
        ret->words[i] &= ~fixed.words[i];
}

void public_ports_refresh(struct pool *pool) {
    struct public_ports *all = &pool->public_ports;
    const struct state *state = pool->view.state;
    if (all->withheld_current) return;
    for (const struct service *s = NULL; !all->users_known && (s = state_service_next(state, s ? s->number : 0));)
        public_ports_follow(pool, s);
    struct port_set now = {0}, changed;
    bool any_changed = false;
    withheld_derive(pool, &now);
    all->any_withheld = false;
    for (size_t i = 0; i < WORDS; i++) {
        changed.words[i] = now.words[i] ^ all->withheld.words[i];
        any_changed |= changed.words[i] != 0;
        all->any_withheld |= now.words[i] != 0;
    }
    all->withheld = now;
    all->users_known = all->withheld_current = true;
    for (struct machine *m = NULL; any_changed && (m = machine_from(pool, m ? (uint64_t)m->number + 1 : 0));) {
        const struct agent *agent = machine_agent(pool, m);
        if (agent && resources_port_among(&agent->total, &changed)) machine_invalidate(pool, m);
    }
}
