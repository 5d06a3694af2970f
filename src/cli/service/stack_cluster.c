/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/service/stack_cluster.h"

#include <string.h>

#include "base/check.h"
#include "cli/service/put.h"
#include "cli/service/stack_roles.h"
#include "cli/service/volume_find.h"
#include "services/spec/spec_subpaths.h"

struct known_volume {
    struct known_volume *next;
    const char *name;
    bool exists;
};

struct inquiry {
    struct service_client *client;
    ServiceView *services; /* of the stack */
    ServiceView **details; /* of each of them, once it has been needed */
    struct known_volume *volumes;
    int rc; /* of the first request that failed */
};

static bool volume_exists(struct inquiry *q, const char *name) {
    struct service_client *c = q->client;
    VolumeList *list = NULL;
    for (const struct known_volume *v = q->volumes; v; v = v->next)
        if (!strcmp(v->name, name)) return v->exists;
    if (q->rc == 0) q->rc = volumes_get(c, &(struct volume_query){.name = name}, &c->arena, &list);
    if (q->rc) return false;
    struct known_volume *v = arena_alloc(&c->arena, sizeof *v);
    CHECK(v);
    *v = (struct known_volume){.next = q->volumes, .name = name};
    for (size_t i = 0; i < list->n_volumes; i++)
        v->exists |= strcmp(list->volumes[i]->state, "removing") != 0 && strcmp(list->volumes[i]->state, "moved") != 0;
    q->volumes = v;
    return v->exists;
}

/* Returns NULL if the service is gone or a request has failed. */
static const Conclave__Services__Spec *spec_get(struct inquiry *q, size_t index) {
    if (!q->details[index] && q->rc == 0)
        q->rc = service_look(q->client, q->services->services[index]->name, &q->client->arena, &q->details[index]);
    return q->rc || !q->details[index] ? NULL : service_wanted(q->details[index]).spec;
}

/* Only services with volumes have the labels that the reader asks for. */
static const char *cluster_label(void *arg, const char *key) {
    struct inquiry *q = arg;
    for (size_t i = 0; i < q->services->n_services; i++) {
        const Conclave__Services__Spec *spec = q->services->services[i]->n_volumes ? spec_get(q, i) : NULL;
        for (size_t k = 0; spec && k < spec->n_deploy_labels; k++)
            if (!strcmp(spec->deploy_labels[k]->key, key)) return spec->deploy_labels[k]->value;
    }
    return NULL;
}

static bool service_uses(struct inquiry *q, size_t index, const char *name, enum stack_use use) {
    const ServiceRow *row = q->services->services[index];
    bool has_volume = false;
    for (size_t i = 0; i < row->n_volumes; i++)
        has_volume |= !strcmp(row->volumes[i], name);
    if (use == STACK_USE_DATA) return has_volume;
    if ((use == STACK_USE_OLDER && row->has_created_level) || (use == STACK_USE_NESTED && !has_volume)) return false;
    const Conclave__Services__Spec *spec = spec_get(q, index);
    if (!spec) return false;
    if (use != STACK_USE_NESTED) {
        for (size_t i = 0; i < spec->n_configs; i++)
            if (!strcmp(spec->configs[i]->name, name)) return true;
        return use == STACK_USE_OLDER && has_volume;
    }
    size_t len = strlen(name);
    for (size_t i = 0; i < spec->n_volumes; i++)
        if (!strncmp(spec->volumes[i], name, len) && spec->volumes[i][len] == ':' &&
            spec_subpath(spec, spec->volumes[i]))
            return true;
    return false;
}

static bool cluster_uses(void *arg, const char *name, enum stack_use use) {
    struct inquiry *q = arg;
    for (size_t i = 0; i < q->services->n_services; i++)
        if (service_uses(q, i, name, use)) return true;
    return use == STACK_USE_DATA && volume_exists(q, name);
}

/* Leaves q->services NULL below feature level 4. */
static int inquiry_begin(struct inquiry *q, const struct stack *stack) {
    struct service_client *c = q->client;
    VolumeList *list = NULL;
    int rc = volumes_get(c, &(struct volume_query){.name = stack->name}, &c->arena, &list);
    if (rc || !list->subpaths) return rc == ERR_INCOMPATIBLE ? 0 : rc;
    rc = stack_roles_of_file(c, &stack->file);
    if (rc == 0) rc = services_of_source(c, stack->name, &q->services);
    if (rc) return rc;
    size_t size = (q->services->n_services + 1) * sizeof(ServiceView *);
    q->details = arena_alloc(&c->arena, size);
    CHECK(q->details);
    memset(q->details, 0, size);
    return 0;
}

static void uncorrected_link(const struct compose_file *file, const struct compose_file *uncorrected) {
    for (struct compose_service *s = file->services; s < file->services + file->count; s++)
        for (struct compose_service *old = uncorrected->services; old < uncorrected->services + uncorrected->count;
             old++)
            if (!strcmp(s->name, old->name) && specs_differ(s->spec, old->spec)) s->uncorrected = old;
}

int stack_read_for_cluster(struct service_client *c, struct stack_request request, const struct stack_host *host,
                           struct stack *stack, struct stack *ret_uncorrected) {
    struct inquiry q = {.client = c};
    const struct stack_cluster cluster = {&q, cluster_uses, cluster_label};
    int rc = 0;
    if (stack->needs_cluster) q.rc = inquiry_begin(&q, stack);
    if (q.rc == 0 && q.services) {
        request.cluster = &cluster;
        stack_done(stack);
        rc = stack_read(&request, host, stack);
    }
    if (rc == 0 && stack->corrected) {
        request.uncorrected = true;
        stack_done(ret_uncorrected);
        if (stack_read(&request, host, ret_uncorrected) == 0) uncorrected_link(&stack->file, &ret_uncorrected->file);
    }
    if (q.rc == 0) return rc;
    stack->notes = stack->mistakes = (struct stack_remarks){0};
    stack->has_unset_mount = false;
    stack->err = c->err;
    return q.rc;
}
