/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/marathon/planned.h"

#include <stdio.h>

#include "base/check.h"

/* Returns the normalised definition, or NULL after a fault. */
static json_t *definition_of(const struct planned *p, const struct compose_service *stored, struct report *report) {
    const struct given_app *given = &p->given;
    if (given->how == GIVEN_NEW) return app_normalise(given->value, "/", "*", report);
    if (given->how == GIVEN_MEMBER) return group_app(given->value, stored ? stored->role : NULL, report);
    json_auto_t *before = given->how == GIVEN_WHOLE ? NULL : app_of_service(stored);
    json_auto_t *whole = before ? app_updated(before, given->value) : json_copy(given->value);
    if (given->how == GIVEN_NOTHING) return json_incref(whole);
    value_set(whole, "id", value_text(given->id));
    return app_normalise(whole, "/", stored ? stored->role : "*", report);
}

static void define(struct deploy *d, struct planned *p, struct arena *scratch) {
    struct compose_service copy = p->stored, *stored = p->known ? &copy : NULL;
    if (stored) copy.spec = conclave__services__spec__unpack(&scratch->allocator, p->packed.len, p->packed.data);
    CHECK(!stored || copy.spec);
    json_auto_t *definition = definition_of(p, stored, &d->report);
    if (!definition) return;
    p->brief = json_pack("{sOsOsO*}", "id", value_at(definition, "id"), "role", value_at(definition, "role"),
                         "dependencies", value_at(definition, "dependencies"));
    CHECK(p->brief);
    if (!app_to_service(definition, stored, d->call->arena, &p->service, &p->same, &d->report)) {
        p->service.spec = NULL;
        return;
    }
    p->count = p->service.count;
    Conclave__Services__App *app = p->service.spec->app;
    if (app && d->group && group_dependencies_set(d->group, app, d->call->arena)) p->same = false;
}

void planned_define(struct deploy *d) {
    struct arena scratch;
    for (struct planned *p = d->planned; p < d->planned + d->count && !deploy_is_refused(d); p++) {
        if (p->kind != PLANNED_DEFINITION) continue;
        (void)snprintf(d->report.within, sizeof d->report.within, "%s", p->within);
        arena_init(&scratch, COMPOSE_BODY_ARENA);
        define(d, p, &scratch);
        arena_done(&scratch);
    }
    *d->report.within = '\0';
}

/* An app that stays as it is keeps its order, because a new one would restart it. */
static bool needs_order(const struct planned *p) {
    return p->kind == PLANNED_DEFINITION && !p->same && p->service.spec->app;
}

bool planned_have_dependencies(const struct deploy *d) {
    for (const struct planned *p = d->planned; p < d->planned + d->count; p++)
        if (needs_order(p) && (value_at(p->brief, "dependencies") || p->service.spec->app->n_group_dependencies))
            return true;
    return false;
}

void planned_order(struct deploy *d, json_t *ids) {
    for (struct planned *p = d->planned; p < d->planned + d->count && !deploy_is_refused(d); p++)
        if (needs_order(p))
            app_order_set(p->service.spec, value_at(p->brief, "dependencies"), ids, d->call->arena, &d->report);
}
