/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/services/deployment_query.h"

#include <string.h>

#include "base/name_set.h"
#include "scheduler/api/run_rights.h"
#include "scheduler/state/services/stacks.h"
#include "wire/utf8.h"

/* Copies an argument as valid UTF-8, or sets *ret to NULL if it was not given. Returns false if the arena is full. */
static bool text_copy(struct arena *arena, bool given, const char *text, char **ret) {
    *ret = given ? arena_strndup(arena, text, strlen(text)) : NULL;
    if (*ret) (void)utf8_repair(*ret);
    return *ret || !given;
}

static int replaced_add(const struct call *call, char *name, Conclave__Log__Deployment *d, struct err *err) {
    const struct service *service = state_service_by_name(call->lead->state, name);
    if (!service || service->removed) return 0;
    if (run_rights_service(call->caller, call->lead->state, service, false, err)) return err->code;
    d->replaces[d->n_replaces++] = name;
    return 0;
}

static int replaces_read(const struct call *call, struct arena *arena, char *names, Conclave__Log__Deployment *d,
                         struct err *err) {
    const struct call_step *step = call->step;
    char *rest = NULL;
    size_t count = step ? step->replace_count : strlen(names) / 2 + 1;
    d->removes = d->replaces = arena_alloc(arena, count * sizeof *d->replaces);
    if (!d->replaces) return err_set(err, ERR_LIMIT, "The request is too large");
    for (size_t i = 0; step && i < count; i++) {
        if (replaced_add(call, step->replaces[i], d, err)) return err->code;
        if (i < step->remove_count) d->n_removes = d->n_replaces;
    }
    for (char *name = step ? NULL : strtok_r(names, ",", &rest); name; name = strtok_r(NULL, ",", &rest))
        if (replaced_add(call, name, d, err)) return err->code;
    return 0;
}

int deployment_query_read(const struct call *call, struct arena *arena, Conclave__Log__Deployment **ret,
                          struct err *err) {
    const struct api_args *args = call->args;
    Conclave__Log__Deployment d = CONCLAVE__LOG__DEPLOYMENT__INIT;
    char *names = NULL;
    *ret = NULL;
    if (!text_copy(arena, args->has_message, args->message, &d.message) ||
        !text_copy(arena, args->has_commit, args->commit, &d.commit) ||
        !text_copy(arena, args->has_repository, args->repository, &d.repository) ||
        !text_copy(arena, args->has_directory, args->directory, &d.directory) ||
        !text_copy(arena, args->has_replaces, args->replaces, &names))
        return err_set(err, ERR_LIMIT, "The request is too large");
    if (!(args->has_ticket || args->has_atomic || args->has_more || args->has_claim || d.message || d.commit ||
          d.repository || d.directory || names))
        return 0;
    d.ticket = args->ticket;
    d.has_atomic = d.atomic = args->atomic;
    d.has_more = d.more = args->more;
    d.has_claim = d.claim = args->claim;
    if (!d.ticket)
        return err_set(
            err, ERR_INVALID,
            "ticket: this parameter is required for a deployment; get one with POST /conclave/v1/deployments");
    if ((names || call->step) && replaces_read(call, arena, names, &d, err)) return err->code;
    *ret = arena_message(arena, sizeof d, &d);
    return *ret ? 0 : err_set(err, ERR_LIMIT, "The request is too large");
}

/* A put keeps waiting for other puts of the request, unless a service outside the request would block it. */
static bool skips_dependencies(const struct state *state, const struct map *names,
                               const Conclave__Services__Spec *spec) {
    bool awaits_put = false;
    for (size_t i = 0; i < spec->n_depends_on; i++) {
        const struct service *other = state_service_by_name(state, spec->depends_on[i]->service);
        if (name_set_find(names, spec->depends_on[i]->service))
            awaits_put = true;
        else if (!other || other->stopped)
            return true;
    }
    return spec->n_depends_on && !awaits_put;
}

static void start_options_attach(const struct call *call, Conclave__Log__ServicePut *const *puts, size_t count) {
    bool no_deps = call->args->no_deps;
    struct map names = {0};
    for (size_t i = 0; no_deps && i < count; i++)
        (void)name_set_add(&names, puts[i]->name);
    for (size_t i = 0; i < count; i++) {
        puts[i]->has_no_fallback = puts[i]->no_fallback = call->args->no_fallback;
        puts[i]->has_no_start = puts[i]->no_start =
            call->args->no_start || (call->step && call->step->no_start && call->step->no_start[i]);
        puts[i]->has_no_deps = puts[i]->no_deps =
            no_deps && skips_dependencies(call->lead->state, &names, puts[i]->spec);
    }
    map_done(&names);
}

int deployment_query_attach(const struct call *call, struct arena *arena, Conclave__Log__ServicePut *const *puts,
                            size_t count, struct err *err) {
    Conclave__Log__Deployment *whole = NULL;
    int rc = deployment_query_read(call, arena, &whole, err);
    if (rc == 0) start_options_attach(call, puts, count);
    if (rc || !whole) return rc;
    Conclave__Log__Deployment brief = CONCLAVE__LOG__DEPLOYMENT__INIT;
    brief.ticket = whole->ticket;
    for (size_t i = 0; i < count; i++) {
        const char *stack = puts[i]->spec->stack;
        if (whole->atomic && !(stack && puts[i]->source && !strcmp(stack, puts[i]->source)))
            return err_set(err, ERR_INVALID, "atomic: every service must belong to the stack that source= names");
        puts[i]->deployment = i ? arena_message(arena, sizeof brief, &brief) : whole;
        if (!puts[i]->deployment) return err_set(err, ERR_LIMIT, "The request is too large");
    }
    return 0;
}
