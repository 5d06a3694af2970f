/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/service/derived_keys.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "cli/service/notes/note_filter.h"
#include "services/compose/stack.h"
#include "services/spec/spec_order.h"

typedef Conclave__Services__Spec Spec;
typedef Conclave__Services__Dependency Dependency;

/* ---- mounts ---- */

static bool is_guest_volume(const char *volume) {
    const char *target = strchr(volume, ':');
    return target && (!strcmp(target, ":" STACK_HOME_PATH) || !strcmp(target, ":" STACK_HOME_PATH ":ro"));
}

/* Whether the two differ at most in the volumes of guests. */
static bool own_mounts_equal(const Spec *a, const Spec *b) {
    for (size_t i = 0, k = 0;; i++, k++) {
        while (i < a->n_volumes && is_guest_volume(a->volumes[i]))
            i++;
        while (k < b->n_volumes && is_guest_volume(b->volumes[k]))
            k++;
        if (i == a->n_volumes || k == b->n_volumes) return i == a->n_volumes && k == b->n_volumes;
        if (strcmp(a->volumes[i], b->volumes[k]) != 0) return false;
    }
}

static bool has_guest_volume(const Spec *spec) {
    for (size_t i = 0; i < spec->n_volumes; i++)
        if (is_guest_volume(spec->volumes[i])) return true;
    return false;
}

/* ---- dependencies ---- */

static bool is_optional(const Dependency *need) {
    return need->has_required && !need->required;
}

static const Dependency *need_find(const Spec *spec, const char *name) {
    for (size_t i = 0; i < spec->n_depends_on; i++)
        if (!strcmp(spec->depends_on[i]->service, name)) return spec->depends_on[i];
    return NULL;
}

static bool is_enabled(const struct compose_file *file, const char *name) {
    for (size_t i = 0; i < file->count; i++)
        if (!strcmp(file->services[i].name, name)) return true;
    return false;
}

/* One that the author has taken out must go, or it could close a cycle. */
static bool needs_may_stay(const struct compose_file *file, const Spec *spec, const Spec *stored) {
    for (size_t i = 0; i < spec->n_depends_on; i++) {
        const Dependency *need = spec->depends_on[i], *old = need_find(stored, need->service);
        if (old ? is_optional(old) != is_optional(need) || dependency_condition(old) != dependency_condition(need)
                : !is_optional(need))
            return false;
    }
    for (size_t i = 0; i < stored->n_depends_on; i++) {
        const Dependency *old = stored->depends_on[i];
        if (!need_find(spec, old->service) && (!is_optional(old) || is_enabled(file, old->service))) return false;
    }
    return true;
}

/* A job stays one when the last service that awaited it goes, unless its file wants it to restart for ever. */
static void job_keep(struct arena *arena, const struct compose_service *service, const Spec *stored, Spec *ret) {
    if (!stored->schedule || spec_is_awaited(ret) == spec_is_awaited(stored)) return;
    if (!ret->schedule && service->has_count && (service->count == 0) != spec_is_off(stored)) return;
    Conclave__Services__Schedule *schedule = arena_alloc(arena, sizeof *schedule);
    CHECK(schedule);
    conclave__services__schedule__init(schedule);
    if (ret->schedule) *schedule = *ret->schedule;
    if (!ret->schedule && service->has_count) schedule->has_off = schedule->off = service->count == 0;
    schedule->has_awaited = stored->schedule->has_awaited;
    schedule->awaited = stored->schedule->awaited;
    ret->schedule = schedule;
    if (service->restart_implied) ret->restart = NULL;
    if (ret->health && ret->health->of_image) ret->health = NULL; /* as compose_finish does for a job */
}

/* A database is not replaced only because the policy that follows from the other services has changed or gone. A policy
 * that was edited after stack_restart_imply derived it is not kept. */
static void restart_keep(Spec *stored, Spec *ret) {
    Conclave__Services__Restart derived = CONCLAVE__SERVICES__RESTART__INIT;
    Spec marked = *stored;
    if (!stored->restart || (ret->restart && !ret->restart->implied)) return;
    derived.condition = stored->restart->condition;
    if (derived.condition && !strcmp(derived.condition, "none")) return;
    derived.has_implied = derived.implied = true;
    marked.restart = &derived;
    if (!specs_differ(&marked, stored)) ret->restart = stored->restart;
}

/* A stored version keeps its meaning, so a setup step that version 0.4.0 deployed keeps restarting. */
static void rerun_note(const struct service_client *c, const struct compose_service *service,
                       const ServiceView *before) {
    const Conclave__Services__Restart *wanted = service->spec->restart, *stored = service_wanted(before).spec->restart;
    if (!wanted || wanted->condition || !stored || !stored->condition || strcmp(stored->condition, "any") != 0) return;
    if (!before->n_copies || !before->copies[0]->n_ends) return;
    if (strcmp(before->copies[0]->ends[0]->state, "TASK_FINISHED") != 0) return;
    service_note(
        c,
        "%s: this version restarts after exit status 0; if the service is a setup step, set restart: on-failure "
        "or make any other change to it",
        service->name);
}

/* ---- all of them ---- */

void derived_keys_keep(struct service_client *c, struct compose_service *service, const ServiceView *before) {
    Spec *spec = service->spec, *stored = service_wanted(before).spec;
    if (!service->stack || !stored->stack) return;
    const ServiceRow *row = before->services[0];
    if (!own_mounts_equal(spec, stored)) return;
    Spec kept = *spec;
    kept.beside = stored->beside, kept.n_beside = stored->n_beside;
    /* So a default that has changed since is still recognized as all that differs. */
    if (row->has_knows_paths || !has_guest_volume(spec) || has_guest_volume(stored)) *spec = kept;
    if (row->has_knows_paths || has_guest_volume(stored))
        kept.volumes = stored->volumes, kept.n_volumes = stored->n_volumes;
    if (!row->knows_paths && !stored->n_existing_paths) kept.n_existing_paths = 0; /* nothing is made for it anyway */
    if (needs_may_stay(service->stack, spec, stored))
        kept.depends_on = stored->depends_on, kept.n_depends_on = stored->n_depends_on;
    restart_keep(stored, &kept);
    job_keep(&c->arena, service, stored, &kept);
    if (specs_differ(&kept, stored)) return;
    rerun_note(c, service, before);
    if (kept.schedule && !spec->schedule) {
        service->has_count = service->restart_implied = false;
        service_note(c,
                     "%s: this job no longer has dependent services, but continues to run as a job until "
                     "you remove it with conclave down NAME",
                     service->name);
    }
    *spec = kept;
}
