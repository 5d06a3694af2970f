/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/services/app_labels.h"

#include <string.h>

#include "base/check.h"
#include "scheduler/state/state_private.h"
#include "wire/app_names.h"

struct search {
    const char *label;
    const struct service **oldest;
};

/* It never says yes, so that it sees each version of the hash. */
static bool candidate_note(const void *state, const void *key, uint64_t value) {
    const struct search *search = key;
    const struct version *version = state_version(state, value);
    const struct service *service = state_service(state, version->service);
    char label[APP_LABEL_BYTES];
    if (service->version == value && !service->removed &&
        (!*search->oldest || service->number < (*search->oldest)->number) &&
        !strcmp(app_label(version->parsed->app->id, label), search->label))
        *search->oldest = service;
    return false;
}

const struct service *state_app_by_label(const struct state *state, const char *label) {
    const struct service *oldest = NULL;
    (void)map_get(&state->app_labels, hash64_of(label, strlen(label)), candidate_note, state,
                  &(struct search){label, &oldest});
    return oldest;
}

void app_labels_count(struct state *state, const struct version *version, int by) {
    char label[APP_LABEL_BYTES];
    if (!version->parsed->app) return;
    (void)app_label(version->parsed->app->id, label);
    if (by > 0)
        map_put(&state->app_labels, hash64_of(label, strlen(label)), version->number);
    else
        CHECK(map_drop(&state->app_labels, hash64_of(label, strlen(label)), version->number));
}
