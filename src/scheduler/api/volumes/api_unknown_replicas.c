/* SPDX-License-Identifier: Apache-2.0
 * /conclave/v1/unknown-replicas: lists and deletes the replicas that the log does not account for. The ID of a replica
 * is the number of its agent, a hyphen, and the mark of its volume. */
#include <inttypes.h>
#include <stdio.h>

#include "base/hex.h"
#include "base/log.h"
#include "base/number.h"
#include "conclave/catalog.pb-c.h"
#include "scheduler/agents/unknown_replicas.h"
#include "scheduler/api/answer.h"
#include "scheduler/api/handlers.h"

#define LISTED_MAX 2000

struct row {
    Conclave__Catalog__UnknownReplica message;
    char id[48];
};

static void row_make(const struct agent *agent, const struct unknown_replica *replica, struct row *ret) {
    Conclave__Catalog__UnknownReplica *m = &ret->message;
    char mark[33];
    hex16_text(replica->view->mark, mark);
    (void)snprintf(ret->id, sizeof ret->id, "%" PRIu32 "-%s", agent->number, mark);
    conclave__catalog__unknown_replica__init(m);
    m->id = ret->id;
    m->name = (char *)replica->view->name;
    m->role = (char *)replica->view->role;
    m->machine = agent->hostname;
    m->agent_id = agent->id;
    m->size = replica->view->size;
    m->primary = uuid_same(replica->view->primary, agent->uuid);
    m->removing = replica->removing;
}

void serve_list_unknown_replicas(struct call *call) {
    Conclave__Catalog__UnknownReplicas out = CONCLAVE__CATALOG__UNKNOWN_REPLICAS__INIT;
    Conclave__Catalog__UnknownReplica *rows[LISTED_MAX];
    struct unknown_replica replicas[REPLICA_PORTS];
    out.replicas = rows;
    for (const struct agent *agent = NULL; (agent = state_agent_next(call->lead->state, agent ? agent->number : 0));) {
        uint32_t count = agents_unknown_replicas(call->parts->agents, agent, replicas);
        for (uint32_t i = 0; i < count && out.n_replicas < LISTED_MAX; i++) {
            if (!caller_sees_role(call->caller, replicas[i].view->role)) continue;
            struct row *row = arena_alloc(call->arena, sizeof *row);
            if (!row) {
                call_reply_text(call, 503, "The master is out of memory: try again");
                return;
            }
            row_make(agent, &replicas[i], row);
            rows[out.n_replicas++] = &row->message;
        }
    }
    reply_message(call->x, &out.base);
}

static void replica_remove(const struct call *call, const struct agent *agent, const struct unknown_replica *replica) {
    const struct replica_view *view = replica->view;
    struct row row;
    if (!caller_may(call->caller, RIGHT_ADMIN) && !caller_runs(call->caller, view->role, NULL)) {
        call_reply_format(call, 403, "%.64s cannot delete this replica: the 'run %s' permission is required",
                          call->principal, view->role);
    } else if (!agents_unknown_replica_remove(call->parts->agents, agent, view)) {
        call_reply_format(call, 409, "%.64s is still deleting another replica: try again shortly", agent->hostname);
    } else {
        if (!replica->removing)
            log_event(LOG_WARN, "unknown_replica_removed", "volume=%s role=%s host=%s user=%s", view->name, view->role,
                      agent->hostname, call->principal ? call->principal : "");
        row_make(agent, replica, &row);
        row.message.removing = true;
        reply_message(call->x, &row.message.base);
    }
}

/* Returns the agent that the ID names, or NULL. */
static const struct agent *id_resolve(const struct state *state, const char *id, uint8_t ret_mark[16]) {
    size_t len = strcspn(id, "-");
    uint64_t number = 0;
    if (!id[len] || !number_parse(id, len, UINT32_MAX, &number) || !hex16_parse(id + len + 1, ret_mark)) return NULL;
    return state_agent(state, (uint32_t)number);
}

/* Clients repeat the request until it fails with 404, so that status must mean that the data is gone. */
void serve_delete_unknown_replica(struct call *call) {
    struct unknown_replica replicas[REPLICA_PORTS];
    uint8_t mark[16];
    const struct agent *agent = id_resolve(call->lead->state, call->args->replica, mark);
    if (!agent || agents_replica_is_gone(call->parts->agents, agent, mark)) {
        call_reply_text(call, 404, "Replica not found: list replicas with conclave volume ls --unknown");
        return;
    }
    for (uint32_t i = 0, count = agents_unknown_replicas(call->parts->agents, agent, replicas); i < count; i++) {
        if (!uuid_same(replicas[i].view->mark, mark) || !caller_sees_role(call->caller, replicas[i].view->role))
            continue;
        replica_remove(call, agent, &replicas[i]);
        return;
    }
    call_reply_text(call, 409,
                    "Cannot delete the replica, because its agent is disconnected or a volume now uses it: "
                    "see conclave volume ls");
}
