/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/planner/start_checks.h"

#include <string.h>

#include "scheduler/state/services/order.h"
#include "services/spec/spec_options.h"

#define CHECK_TIMEOUT_MS  15000
#define SETUP_MS          30000 /* A service may still be setting up its host for this long after it has started. */
#define SERVICES_PER_WORK 16

bool start_check_applies(const struct version *version) {
    const Conclave__Services__Spec *spec = version->parsed;
    return spec->image || spec->n_arguments || spec->working_dir || spec->network_mode || spec->cpu_limit ||
           spec->memory_limit || spec->n_volumes || (spec->user && strcmp(spec->user, "root") != 0);
}

static bool is_related(const Conclave__Services__Spec *spec, const struct service *other, const char *stack) {
    for (size_t i = 0; i < spec->n_depends_on; i++)
        if (!strcmp(spec->depends_on[i]->service, other->name)) return true;
    return spec->stack && stack && !strcmp(spec->stack, stack);
}

static bool may_change_host(const struct planner *p, const struct service *s, const struct version *wanted) {
    if (!spec_may_change_host(wanted->parsed)) return false;
    if (s->stopped || version_held(wanted)) return false;
    if (s->job) return s->open > 0;
    if (s->phase == SERVICE_UPDATING || s->slot_count < s->count) return true;
    const struct slot *slot = service_slot_before(s, NULL);
    if (!slot || !s->open) return false;
    const struct task *copy = state_task(p->view.state, slot->task);
    if (!copy || !copy->started_wall_ms) return !slot->failures;
    return p->now.wall_s * 1000 < copy->started_wall_ms + SETUP_MS;
}

/* A dependency that only has to start, or any other service of the stack, may be about to create a device or a path. */
static bool setup_is_pending(struct planner *p, const struct version *version) {
    const struct state *state = p->view.state;
    if (version_held(version)) return true;
    if (!version->parsed->stack && !version->parsed->n_depends_on) return false;
    uint32_t framework = state_service(state, version->service)->framework;
    p->work -= (int64_t)state_service_count(state) / SERVICES_PER_WORK;
    for (const struct service *s = NULL; (s = state_service_next(state, s ? s->number : 0));) {
        const struct version *wanted = state_version(state, s->version);
        const char *stack = s->framework == framework ? wanted->parsed->stack : NULL;
        if (s->number != version->service && is_related(version->parsed, s, stack) && may_change_host(p, s, wanted))
            return true;
    }
    return false;
}

enum start_verdict start_check(struct planner *p, const struct version *version, uint32_t agent, struct prepull **ret) {
    struct prepull *check = *ret = prepulls_check(p->view.prepulls, version, agent, p->now.mono_ms);
    if (!check) return START_POSSIBLE;
    check->blocking = check->state == PREPULL_FAILED;
    if (check->state == PREPULL_READY || check->state == PREPULL_SKIPPED) return START_POSSIBLE;
    if (check->state == PREPULL_FAILED && !check->machine_specific) return START_INVALID;
    bool pending = setup_is_pending(p, version);
    check->provisional |= pending;
    if (check->state == PREPULL_PULLING)
        return p->now.mono_ms < check->created_ms + CHECK_TIMEOUT_MS ? START_CHECKING : START_POSSIBLE;
    if (pending) return START_AWAITS_SETUP;
    if (!check->provisional) return START_UNFIT;
    check->canceled = true; /* Only a check that begins after the setup has ended is conclusive. */
    return START_CHECKING;
}
