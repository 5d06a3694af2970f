/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/cluster/proxy_drain.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "cli/client/api.h"
#include "cli/client/lookup.h"
#include "cli/cluster/status.h"
#include "cli/service/client.h"
#include "services/spec/authority.h"

#define STATUS_TIMEOUT_MS 3000
#define LOOK_MS           500

/* Sets `*ret` to whether a connected one of these agents has a copy of a global proxy. */
static int proxy_runs(const struct options *o, char *const *agents, size_t count, bool *ret, struct err *err) {
    ServiceView *view = NULL;
    struct arena arena;
    arena_init(&arena, CLIENT_ANSWER_MAX);
    *ret = false;
    int rc = api_read_leader(o, API(get_service, &view, .name = PROXY_STACK "-traefik", .limit = SERVICE_ROWS_MAX),
                             &arena, err);
    for (size_t i = 0; rc == 0 && view->n_services == 1 && view->services[0]->global && i < view->n_copies; i++) {
        const Conclave__Catalog__Copy *copy = view->copies[i];
        if (!copy->agent || !copy->state || task_state_ended(copy->state) || copy->silent) continue;
        for (size_t k = 0; k < count; k++)
            *ret |= !strcmp(copy->agent, agents[k]) && strcmp(copy->status, "unreachable") != 0;
    }
    arena_done(&arena);
    return rc;
}

static int agent_drain(struct proxy_drain *d, size_t index, struct err *err) {
    Conclave__Log__AgentDrain body = CONCLAVE__LOG__AGENT_DRAIN__INIT;
    ProtobufCMessage *row = NULL;
    struct answer answer;
    body.agent_id = d->agents[index];
    int rc = lookup(d->o, "agent", body.agent_id, NULL, d->arena, &row, err);
    const Conclave__Admin__Agent *agent = (const Conclave__Admin__Agent *)row;
    if (rc) return rc;
    fprintf(stderr, "conclave: %s: draining its proxy first, to keep connections to the floating IP\n",
            agent->hostname);
    rc = api_change(d->o, API_BODY(drain_agent, &body, &answer), NULL, err);
    if (rc == 0) answer_done(&answer);
    d->is_drained[index] = rc == 0 && !agent->drained;
    return rc;
}

int proxy_drain_begin(struct proxy_drain *d, struct err *err) {
    bool runs = false;
    /* The proxy may not exist, or be hidden from this user. Neither may prevent maintenance. */
    if (proxy_runs(d->o, d->agents, d->agent_count, &runs, &(struct err){0}) || !runs) return 0;
    const Conclave__Admin__Status *status = status_gather(d->o, STATUS_TIMEOUT_MS, d->arena, &(struct err){0});
    if (!status || !status->n_floating_ips) return 0;
    d->is_drained = arena_alloc(d->arena, d->agent_count * sizeof *d->is_drained);
    CHECK(d->is_drained);
    memset(d->is_drained, 0, d->agent_count * sizeof *d->is_drained);
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < d->agent_count; i++) {
        rc = proxy_runs(d->o, &d->agents[i], 1, &runs, err);
        if (rc == 0 && runs) rc = agent_drain(d, i, err);
    }
    for (runs = true; rc == 0 && runs; rc = proxy_runs(d->o, d->agents, d->agent_count, &runs, err))
        (void)usleep(LOOK_MS * 1000);
    return rc;
}

void proxy_drain_end(const struct proxy_drain *d) {
    for (size_t i = 0; d->is_drained && i < d->agent_count; i++) {
        Conclave__Log__AgentUndrain body = CONCLAVE__LOG__AGENT_UNDRAIN__INIT;
        struct answer answer;
        struct err err = {0};
        if (!d->is_drained[i]) continue;
        body.agent_id = d->agents[i];
        if (api_change(d->o, API_BODY(undrain_agent, &body, &answer), NULL, &err) == 0)
            answer_done(&answer);
        else
            fprintf(stderr, "conclave: warning: %s; run conclave agent undrain %s\n", err.text, body.agent_id);
    }
}
