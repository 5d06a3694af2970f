/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/service/notes/down_notes.h"

#include "cli/service/secret_client.h"
#include "cli/service/stack_client.h"
#include "services/spec/spec_secrets.h"

struct removal {
    struct service_client *client;
    ServiceView *const *services;
    size_t count;
};

static bool is_removed(const struct removal *r, const char *name) {
    for (size_t i = 0; i < r->count; i++)
        if (r->services[i] && !strcmp(r->services[i]->services[0]->name, name)) return true;
    return false;
}

static void dependents_note(const struct removal *r, const ServiceRow *removed, const ServiceView *stack) {
    for (size_t i = 0; i < stack->n_services; i++) {
        const ServiceRow *s = stack->services[i];
        for (size_t k = 0; s->running && k < s->n_depends_on; k++)
            if (!strcmp(s->depends_on[k]->service, removed->name) && !is_removed(r, s->name))
                stack_report("note: %s depends on %s, and keeps running without it", s->name, removed->name);
    }
}

/* Each secret is reported with the first of its services. */
static void secrets_note(const struct removal *r, const ServiceRow *removed) {
    Conclave__Secrets__Secrets *all = NULL;
    if (secrets_get(r->client, removed->role, NULL, &all)) return;
    for (size_t i = 0; i < all->n_secrets; i++) {
        const SecretRow *s = all->secrets[i];
        bool deleted = s->of_file && !s->n_batches && s->n_services && !strcmp(s->services[0], removed->name);
        for (size_t k = 1; deleted && k < s->n_services; k++)
            deleted = is_removed(r, s->services[k]);
        if (deleted && !strcmp(s->kind, SECRET_KIND_SECRET))
            stack_report("note: secret %s is deleted with its last service; keep its file to deploy again", s->name);
    }
}

void down_notes_print(struct service_client *c, ServiceView *const *services, size_t count) {
    const struct removal r = {c, services, count};
    ServiceView *stack = NULL;
    const char *listed = "";
    for (size_t i = 0; i < count; i++) {
        const ServiceRow *s = services[i] ? services[i]->services[0] : NULL;
        if (!s || !s->stack) continue;
        if (strcmp(listed, s->stack) != 0 && services_of_source(c, s->stack, &stack)) stack = NULL;
        listed = s->stack;
        if (stack && !s->job) dependents_note(&r, s, stack);
        if (s->job && s->running)
            stack_report("note: this interrupts the running job %s, which may leave its work incomplete", s->name);
        if (service_wanted(services[i]).spec->n_secrets) secrets_note(&r, s);
    }
}
