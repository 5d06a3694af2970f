/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/offsite/test_stack.h"

#include <string.h>

#include "base/check.h"
#include "cli/image/words.h"
#include "cli/service/stack_client.h"
#include "services/spec/spec_networks.h"
#include "services/spec/spec_storage.h"

#define RESTARTS 2 /* a service may exit once or twice while another one starts */

typedef Conclave__Services__Spec Spec;

static struct test_service *service_find(const struct test_stack *stack, const char *name) {
    for (size_t i = 0; i < stack->count; i++)
        if (!strcmp(stack->services[i].original->name, name)) return &stack->services[i];
    return NULL;
}

void test_stack_need(struct test_stack *stack, const char *service) {
    struct test_service *found = service_find(stack, service);
    if (!found || found->is_needed) return;
    const Spec *spec = found->put.spec;
    found->is_needed = true;
    for (size_t i = 0; i < spec->n_depends_on; i++)
        test_stack_need(stack, spec->depends_on[i]->service);
    if (spec->network_of) test_stack_need(stack, spec->network_of);
}

/* Replacing the prefix gives the volumes for an image's VOLUMEs the names that the masters derive for the new stack. */
char *test_stack_volume(const struct test_stack *stack, const char *volume) {
    size_t len = strlen(stack->original);
    if (!strncmp(volume, stack->original, len) && volume[len] == '_')
        return word_format(stack->arena, "%s%s", stack->name, volume + len);
    return word_format(stack->arena, "%s.%s", stack->name, volume);
}

static char **list_new(const struct test_stack *stack, size_t count) {
    char **list = arena_alloc(stack->arena, (count + 1) * sizeof *list);
    CHECK(list);
    return list;
}

/* Shared storage and caches become ordinary empty volumes, which are removed with the others. */
static void mounts_isolate(const struct test_stack *stack, const char *service, Spec *spec) {
    size_t kept = 0;
    for (size_t i = 0; i < spec->n_volumes; i++) {
        const char *mount = spec->volumes[i];
        if (*mount == '/' || spec_storage(spec, mount))
            stack_report("note: %s is tested without the files of %.*s", service, (int)strcspn(mount, ":"), mount);
        if (*mount != '/') spec->volumes[kept++] = test_stack_volume(stack, mount);
    }
    spec->n_volumes = kept;
    for (size_t i = 0; i < spec->n_no_copy; i++)
        spec->no_copy[i] = test_stack_volume(stack, spec->no_copy[i]);
    spec->n_storage = spec->n_caches = spec->n_per_copy = spec->n_beside = spec->n_replicated = 0;
    spec->n_shared_paths = spec->n_existing_paths = 0;
    spec->failover = NULL;
}

static bool reaches_host(const Conclave__Services__Pair *option) {
    return !strcmp(option->key, "privileged") || !strcmp(option->key, "device");
}

static void options_isolate(Spec *spec) {
    size_t kept = 0;
    for (size_t i = 0; i < spec->n_options; i++)
        if (!reaches_host(spec->options[i])) spec->options[kept++] = spec->options[i];
    spec->n_options = kept;
    spec->n_parameters = spec->n_socket_families = 0;
}

/* A health check may use the first port, so that one stays exposed. Labels go, because they define proxy routes. */
static void ports_isolate(const struct test_stack *stack, Spec *spec) {
    uint16_t first = spec_first_inside_port(spec);
    spec->n_public_ports = spec->n_port_names = spec->n_expose = spec->n_labels = spec->n_deploy_labels = 0;
    spec->has_ports_local = spec->ports_local = spec->has_all_networks = spec->all_networks = false;
    spec->proxy = NULL;
    spec->expose = list_new(stack, 1);
    if (first) spec->expose[spec->n_expose++] = word_format(stack->arena, "%u", first);
}

static void network_isolate(const struct test_stack *stack, Spec *spec) {
    const struct test_service *host = spec->network_of ? service_find(stack, spec->network_of) : NULL;
    char *network = word_format(stack->arena, "%s_default", stack->name);
    spec->network_of = host ? (char *)host->put.name : NULL;
    if (host) return;
    spec->network_mode = NULL;
    spec->networks = list_new(stack, 1);
    spec->networks[0] = network;
    spec->n_networks = 1;
    spec->has_isolated = spec->isolated = true;
    for (size_t i = 0; i < spec->n_aliases; i++)
        spec->aliases[i] = word_format(stack->arena, "%s%s", network, strchr(spec->aliases[i], ':'));
}

static void scheduling_isolate(const struct test_stack *stack, Spec *spec) {
    size_t kept = 0;
    for (size_t i = 0; i < spec->n_depends_on; i++) {
        const struct test_service *other = service_find(stack, spec->depends_on[i]->service);
        if (!other) continue;
        spec->depends_on[i]->service = (char *)other->put.name;
        spec->depends_on[kept++] = spec->depends_on[i];
    }
    spec->n_depends_on = kept;
    spec->n_constraints = spec->n_rules = 0;
    spec->has_global = spec->global = spec->has_exclusive = spec->exclusive = spec->has_lease_ms = false;
    spec->update = spec->rollback = NULL;
    spec->restart = ARENA_MESSAGE(stack->arena, Conclave__Services__Restart, CONCLAVE__SERVICES__RESTART__INIT);
    CHECK(spec->restart);
    spec->restart->condition = (char *)"on-failure";
    spec->restart->has_max_attempts = true;
    spec->restart->max_attempts = RESTARTS;
    /* The data is discarded, so there is no reason to wait for a clean shutdown. */
    spec->has_drain_ms = spec->has_stop_grace_ms = true;
    spec->drain_ms = spec->stop_grace_ms = 0;
}

/* The leader fails the test if a service that is always to be restarted exits, even with status 0. */
static void verdict_prepare(const struct test_stack *stack, const struct test_service *service) {
    Spec *spec = service->put.spec;
    if (strcmp(service->original->status, "finished") != 0) spec->restart->condition = (char *)"any";
    spec->update = ARENA_MESSAGE(stack->arena, Conclave__Services__Rollout, CONCLAVE__SERVICES__ROLLOUT__INIT);
    CHECK(spec->update);
    spec->update->has_deadline_ms = true;
    spec->update->deadline_ms = stack->wait_ms;
}

int test_stack_isolate(struct test_stack *stack, struct err *err) {
    size_t kept = 0;
    for (size_t i = 0; i < stack->count; i++) {
        struct test_service service = stack->services[i];
        if (!service.is_needed || service.original->job) continue;
        if (!service.put.spec->image || !service.put.spec->stack)
            return err_set(err, ERR_EXISTS, "cannot isolate %s, because it is not a container in a stack",
                           service.original->name);
        service.put.name = word_format(stack->arena, "%s-%.35s-%zu", stack->name, service.original->name, kept + 1);
        service.put.count = 1;
        stack->services[kept++] = service;
    }
    stack->count = kept;
    for (size_t i = 0; i < stack->count; i++) {
        Spec *spec = stack->services[i].put.spec;
        spec->stack = (char *)stack->name;
        mounts_isolate(stack, stack->services[i].original->name, spec);
        options_isolate(spec);
        ports_isolate(stack, spec);
        network_isolate(stack, spec);
        scheduling_isolate(stack, spec);
        if (stack->leader_judges) verdict_prepare(stack, &stack->services[i]);
    }
    return 0;
}
