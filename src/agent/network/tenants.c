/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/network/tenants.h"

#include <stdlib.h>
#include <string.h>

#include "agent/task/tenancy.h"
#include "base/check.h"
#include "wire/resources_ports.h"

static bool role_is_used(void *ctx, const char *role) {
    const struct tenants *t = ctx;
    for (const struct queue *q = t->all.next; q != &t->all; q = q->next) {
        const char *own = QUEUE_ENTRY(q, struct tenant, in_all)->task->role;
        if (own && !strcmp(own, role)) return true;
    }
    for (size_t i = 0; i < t->topology->network_count; i++) {
        const struct netview *view = &t->topology->networks[i]->view;
        for (size_t k = 0; k < view->service_count; k++)
            if (view->services[k]->parsed->role && !strcmp(view->services[k]->parsed->role, role)) return true;
    }
    return false;
}

void tenants_init(struct tenants *t, struct topology *topology, bool marked) {
    *t = (struct tenants){
        .marks = {.path = ROLE_MARKS_FILE, .is_used = role_is_used, .ctx = t}, .topology = topology, .marked = marked};
    queue_init(&t->all);
    topology->marks = marked ? &t->marks : NULL;
}

/* The tasks may have been freed already. */
void tenants_done(struct tenants *t) {
    for (struct queue *q = t->all.next, *next; q != &t->all; q = next) {
        next = q->next;
        free(QUEUE_ENTRY(q, struct tenant, in_all));
    }
    role_marks_done(&t->marks);
}

const struct tenant *tenants_add(struct tenants *t, struct instance *task, const struct launch_task *launched) {
    struct container_request request;
    struct tenant *tenant = calloc(1, sizeof *tenant);
    CHECK(tenant);
    bool valid = container_request_read(launched->info->container, &request, NULL) == 0;
    *tenant = (struct tenant){.owner = t, .task = task};
    tenant->guarded = valid && task->path && tenancy_needs_guard(launched, &request);
    tenant->bridged = valid && request.network && !strcmp(request.network, NETWORK_BRIDGE);
    t->bridged += tenant->bridged;
    queue_push(&t->all, &tenant->in_all);
    task->tenant = tenant;
    if (!t->marked) return tenant;
    uint64_t version = t->marks.version;
    task->mark = launched->all_networks || (valid && tenancy_is_host_root(launched, &request)) ? MARK_OF_ALL
                 : task->role ? role_mark(&t->marks, task->role)
                              : MARK_OF_NO_ROLE;
    t->topology->stale_all |= t->marks.version != version; /* The rules may have found no mark for that role. */
    return tenant;
}

struct tenant *tenant_of(const struct instance *task) {
    return task->tenant;
}

struct tenant *tenants_next(const struct tenants *t, const struct tenant *after) {
    struct queue *next = after ? after->in_all.next : t->all.next;
    return next == &t->all ? NULL : QUEUE_ENTRY(next, struct tenant, in_all);
}

struct tenants *tenants_remove(struct instance *task) {
    struct tenant *tenant = task->tenant;
    if (!tenant) return NULL;
    struct tenants *owner = tenant->owner;
    owner->bridged -= tenant->bridged;
    queue_remove(&tenant->in_all);
    free(tenant);
    task->tenant = NULL;
    return owner;
}

bool tenants_have_port(const struct tenants *t, uint16_t port) {
    for (const struct queue *q = t->all.next; q != &t->all; q = q->next)
        if (resources_have_port(&QUEUE_ENTRY(q, struct tenant, in_all)->task->resources, port)) return true;
    return false;
}
