/* SPDX-License-Identifier: Apache-2.0
 * Defers corrections of the stack reader until a service changes for another reason (stack_cluster.h). */
#include <string.h>

#include "base/check.h"
#include "cli/service/notes/note_filter.h"
#include "cli/service/put.h"
#include "cli/service/stack_cluster.h"
#include "services/spec/spec_secrets.h"

typedef Conclave__Services__Spec Spec;
typedef Conclave__Services__SecretUse SecretUse;

/* Since the files were read, the command has chosen the image and the versions of secrets and configs. It may also have
 * appended the seeds of directories that have become empty. */
static Spec uncorrected_spec(struct service_client *c, const struct compose_service *service) {
    const Spec *planned = service->spec;
    Spec spec = *service->uncorrected->spec;
    spec.image = planned->image;
    for (size_t i = 0; spec_secret(&spec, i); i++) {
        SecretUse *use = spec_secret(&spec, i);
        for (size_t k = 0; spec_secret(planned, k); k++) {
            if (strcmp(spec_secret(planned, k)->name, use->name) != 0) continue;
            use->has_version = spec_secret(planned, k)->has_version;
            use->version = spec_secret(planned, k)->version;
        }
    }
    if (planned->n_configs <= spec.n_configs) return spec;
    SecretUse **all = arena_alloc(&c->arena, planned->n_configs * sizeof(SecretUse *));
    CHECK(all);
    for (size_t i = 0; i < planned->n_configs; i++)
        all[i] = i < spec.n_configs ? spec.configs[i] : planned->configs[i];
    spec.configs = all;
    spec.n_configs = planned->n_configs;
    return spec;
}

/* The number of copies is not part of a version, so it is ignored. */
static bool is_stored(struct service_client *c, struct compose_service service, Spec spec, const ServiceView *before) {
    struct note_filter muted = {.is_muted = true}, *notes = c->notes;
    struct buf lines;
    service.spec = &spec;
    service.uncorrected = NULL;
    buf_init(&lines, COMPOSE_FILE_MAX);
    c->notes = &muted;
    if (!before->services[0]->job) service.has_count = false;
    bool differs = service_compare(c, &service, before, &lines);
    c->notes = notes;
    buf_done(&lines);
    return !differs;
}

static void deferral_note(const struct service_client *c, const struct compose_service *old,
                          const struct compose_service *service) {
    struct buf lines;
    buf_init(&lines, COMPOSE_FILE_MAX);
    (void)compose_diff(old, service, false, &lines);
    for (size_t i = 0; i < lines.len; i++)
        if (lines.data[i] == '\n') lines.data[i] = ';';
    if (lines.len)
        service_note(c, "%s: these settings take effect when the service is next changed or created: %.*s",
                     service->name, (int)lines.len - 1, (const char *)lines.data);
    buf_done(&lines);
}

void corrections_defer(struct service_client *c, struct compose_service *service, const ServiceView *before) {
    if (!before || !service->uncorrected) return;
    struct compose_service old = *service;
    Spec spec = before->services[0]->has_created_level ? *service->spec : uncorrected_spec(c, service);
    /* A database is not replaced only because a new service depends on it, whichever release has stored it. */
    old.restart_implied = service->uncorrected->restart_implied;
    if (service->restart_implied && !old.restart_implied) spec.restart = NULL;
    if (!is_stored(c, old, spec, before) || is_stored(c, *service, *service->spec, before)) return;
    old.spec = &spec;
    deferral_note(c, &old, service);
    *service->spec = spec;
    service->restart_implied = old.restart_implied;
}
