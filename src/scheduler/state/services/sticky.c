/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/services/sticky.h"

#include "services/spec/proxy_labels.h"

#define STICKY_DRAIN_MS (PROXY_POLL_S * UINT64_C(1000))

/* A single copy needs no affinity, and its virtual address follows a replacement without waiting for a poll. */
bool version_is_sticky(const struct state *state, const struct version *version) {
    if (!version->policy.sticky || state_config(state)->level < STICKY_LEVEL) return false;
    const struct service *service = state_service(state, version->service);
    /* slot_count excludes a slot while apply changes it. */
    return !service->job && service_slot_after(service, NULL) != service_slot_last(service);
}

/* The proxy may have the copy's address both during an update that adds the labels and during one that removes them. */
uint64_t version_drain_ms(const struct state *state, const struct version *version) {
    const struct version *wanted = state_version(state, state_service(state, version->service)->version);
    bool sticky = version_is_sticky(state, version) || version_is_sticky(state, wanted);
    return sticky && version->policy.drain_ms < STICKY_DRAIN_MS ? STICKY_DRAIN_MS : version->policy.drain_ms;
}
