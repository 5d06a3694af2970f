/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/agents/route_receipts.h"

#include "base/clock.h"
#include "base/log.h"
#include "conclave/route_link.pb-c.h"
#include "scheduler/agents/private.h"
#include "scheduler/networks/distributor.h"
#include "scheduler/planner/waits/drain_wait.h"
#include "wire/protobuf.h"

uint64_t agents_route_mark(const struct agents *a) {
    return a->networks.distributor ? distributor_mark(a->networks.distributor) : 0;
}

void agents_route_query_send(struct agents *a, struct agent_link *l) {
    struct link_route_receipts *r = &l->networks.receipts;
    Conclave__RouteLink__Mark query = CONCLAVE__ROUTE_LINK__MARK__INIT;
    if (!r->is_wanted || !l->link) return;
    r->is_wanted = false;
    r->asked = query.mark = distributor_drafted_mark(a->networks.distributor);
    r->asked_ms = clock_mono_ms();
    (void)agents_send(a, l->link, LINK_BULK, CONCLAVE__ROUTE_LINK__FRAME_TYPE__QUERY, &query.base);
}

void link_route_receipt_take(struct link_route_receipts *r, const uint8_t *payload, size_t len, struct arena *arena) {
    const Conclave__RouteLink__Mark *receipt =
        protobuf_load(&conclave__route_link__mark__descriptor, payload, len, arena);
    if (!receipt || receipt->mark != r->asked) return;
    r->answers = true;
    r->is_overdue = false;
    r->confirmed = r->asked;
}

/* The packet rules of a machine outlive its agent, so an agent without a link counts until it is marked unreachable. */
static bool is_awaited(struct agents *a, uint32_t number, uint64_t mark) {
    const struct agent *agent = state_agent(a->lead->state, number);
    struct agent_link *l = agents_link_of(a, number);
    if (!agent || agent->status != AGENT_ACTIVE || agent->shutdown_wall_ms) return false;
    if (!l || !l->link || !l->networks.reported) return true;
    struct link_route_receipts *r = &l->networks.receipts;
    if (!r->answers || r->is_overdue || r->confirmed >= mark) return false;
    if (r->asked == r->confirmed) {
        r->is_wanted = true;
        agents_networks_review(a, l);
    } else if (clock_mono_ms() - r->asked_ms >= DRAIN_WAIT_MS) {
        r->is_overdue = true;
        log_event(LOG_WARN, "routes_not_applied",
                  "agent=%s host=%s its packet rules or its proxy are over %d s behind, so draining copies no longer "
                  "wait for it",
                  agent->id, agent->hostname, DRAIN_WAIT_MS / 1000);
    }
    return !r->is_overdue;
}

static size_t awaited_count(struct agents *a, const char *network, uint64_t mark) {
    const struct number_set *holders = distributor_agents(a->networks.distributor, network);
    size_t count = 0;
    for (size_t i = 0; holders && i < holders->count; i++)
        count += is_awaited(a, (uint32_t)holders->items[i], mark);
    return count;
}

bool agents_routes_applied(struct agents *a, const struct version *version, uint64_t mark) {
    const struct state *state = a->lead->state;
    if (!a->networks.distributor || distributor_drafted_mark(a->networks.distributor) < mark) return false;
    size_t awaited = version_is_public(version) ? awaited_count(a, NETWORK_PUBLIC, mark) : 0;
    for (size_t i = 0; i < version->parsed->n_networks; i++) {
        char key[NETWORK_KEY_BYTES];
        network_key(state, state_service(state, version->service), version->parsed->networks[i], key);
        awaited += awaited_count(a, key, mark);
    }
    return awaited == 0;
}
