/* SPDX-License-Identifier: Apache-2.0
 * Keeps the desired states of services (desired.h), whichever command has changed them. */
#include <inttypes.h>
#include <stdio.h>

#include "scheduler/apply/services/apply_services.h"
#include "scheduler/state/services/desired.h"

static void desired_add(const struct apply *a, struct service *service) {
    const struct service_before *before = &service->before;
    const struct version *wanted = state_version(a->state, service->version);
    const struct version *left = state_version(a->state, before->version);
    struct desired_state all[DESIRED_STATES_MAX + 1] = {0};
    char text[DESIRED_TEXT_BYTES + 1];
    size_t count = 1, len = 0;
    bool anew = before->removed && !service->removed;
    if (*service->wishes && !anew)
        count += service_desired_states(a->state, service, all + 1);
    else if (left && !anew) /* it is older than feature level 2 */
        all[count++] = (struct desired_state){left->created_wall_ms, left->number, before->stopped ? 0 : before->count};
    uint64_t wall_ms = count > 1 && a->wall_ms <= all[1].wall_ms ? all[1].wall_ms + 1 : a->wall_ms;
    all[0] = (struct desired_state){wall_ms, service->version, service->stopped ? 0 : service->count};
    for (size_t i = 0; i < count && i < (wanted->parsed->app ? DESIRED_STATES_MAX : 2); i++)
        len += (size_t)snprintf(text + len, sizeof text - len, "%s%" PRIu64 ":%" PRIu64 ":%" PRIu32, i ? " " : "",
                                all[i].wall_ms, all[i].version, all[i].count);
    text_set(&service->wishes, text);
    service->wish = deployment_number(a->index, a->n);
    service->pending = true;
}

void deployment_settle(struct state *state, const struct service *service) {
    if (service->pending && service_fulfilled(state, service)) service_change(state, service->number)->pending = false;
}

static bool is_desired_anew(const struct service *s) {
    const struct service_before *b = &s->before;
    return !s->job &&
           (b->version != s->version || b->count != s->count || b->stopped != s->stopped || b->removed != s->removed);
}

/* A service that deployment_settle touches has not changed otherwise, so the first pass has seen all desired states. */
void deployments_follow(struct apply *a) {
    struct state *state = a->state;
    if (state_config(state)->level < 2) return;
    for (size_t i = 0; i < state->touched_count; i++)
        if (state->touched[i].kind == RECORD_SERVICE && is_desired_anew(state->touched[i].record))
            desired_add(a, state->touched[i].record);
    for (size_t i = 0, count = state->touched_count; i < count; i++) {
        const struct touched_record t = state->touched[i];
        if (t.kind == RECORD_SERVICE) deployment_settle(state, t.record);
        if (t.kind == RECORD_SLOT) deployment_settle(state, state_service(state, ((struct slot *)t.record)->service));
        if (t.kind == RECORD_VERSION)
            deployment_settle(state, state_service(state, ((struct version *)t.record)->service));
    }
}
