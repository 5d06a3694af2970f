/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/volume/unknown.h"

#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "cli/term/interrupt.h"
#include "cli/term/list.h"

#define POLL_MS    200
#define REMOVAL_MS 30000

typedef Conclave__Catalog__UnknownReplica Replica;
typedef Conclave__Catalog__UnknownReplicas ReplicaList;

static bool is_selected(struct service_client *c, const struct volume_query *q, const Replica *r) {
    if (q->name && strcmp(q->name, r->name) != 0) return false;
    if (q->role ? strcmp(q->role, r->role) != 0 : !service_role_meant(c, r->role)) return false;
    return !q->machine || volume_machine_matches(c, q->machine, r->agent_id, r->machine);
}

static int replicas_get(struct service_client *c, const struct volume_query *q, ReplicaList **ret) {
    ReplicaList *list = NULL;
    int rc = service_get(c, API(list_unknown_replicas, &list));
    if (rc == ERR_NOT_FOUND)
        return err_set(&c->err, ERR_INCOMPATIBLE,
                       "--unknown requires master version 0.5.0 or later; see conclave upgrade check");
    if (rc) return rc;
    size_t kept = 0;
    for (size_t i = 0; i < list->n_replicas; i++)
        if (is_selected(c, q, list->replicas[i])) list->replicas[kept++] = list->replicas[i];
    list->n_replicas = kept;
    *ret = list;
    return 0;
}

static const char *side_cell(const void *row, char ret[CELL_BYTES]) {
    const Replica *r = row;
    return cell_printf(ret, "%s%s", r->primary ? "primary" : "secondary", r->removing ? ", removing" : "");
}

static const char *size_cell(const void *row, char ret[CELL_BYTES]) {
    return size_text(((const Replica *)row)->size, ret);
}

int unknown_replicas_print(struct service_client *c, const struct volume_query *q) {
    static const struct column columns[] = {
        {"VOLUME", .field = "name"}, {"MACHINE", .field = "machine"}, {"REPLICA", .cell = side_cell},
        {"SIZE", .cell = size_cell}, {"ROLE", .field = "role"},       {0},
    };
    ReplicaList *list = NULL;
    if (q->service) return err_set(&c->err, ERR_INVALID, "unknown replicas belong to no service; omit --service");
    int rc = replicas_get(c, q, &list);
    if (rc == 0) list_print(c->o.output, columns, list->replicas, list->n_replicas, &list->base);
    return rc;
}

/* A removal does not survive a leader change, so the request is repeated until the agent no longer has the replica. */
static int removal_await(struct service_client *c, const Replica *r) {
    for (uint64_t end_ms = clock_mono_ms() + REMOVAL_MS; clock_mono_ms() < end_ms; interrupt_sleep_ms(POLL_MS)) {
        int rc = service_post(c, API(delete_unknown_replica, NULL, .replica = r->id), NULL);
        if (rc) return rc == ERR_NOT_FOUND ? 0 : rc;
        c->sent = true;
    }
    return err_set(&c->err, ERR_TIMEOUT, "%.60s has not deleted its replica of %.60s yet; check the agent's log",
                   r->machine, r->name);
}

int unknown_replica_remove(struct service_client *c, const struct volume_query *q) {
    ReplicaList *list = NULL;
    int rc = replicas_get(c, q, &list);
    if (rc) return rc;
    if (list->n_replicas == 0)
        return err_set(&c->err, ERR_NOT_FOUND, "no unknown replica of %.60s found; see conclave volume ls --unknown",
                       q->name);
    const Replica *r = list->replicas[0];
    if (list->n_replicas > 1)
        return err_set(&c->err, ERR_EXISTS,
                       "%.60s has unknown replicas on %.40s and %.40s; select one with --machine and --role", r->name,
                       r->machine, list->replicas[1]->machine);
    rc = removal_await(c, r);
    if (rc) return rc;
    if (c->o.output != OUTPUT_TABLE) print_row(&r->base);
    service_say(c, "%s on %s: deleted", r->name, r->machine);
    return 0;
}
