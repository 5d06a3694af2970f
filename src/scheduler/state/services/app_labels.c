/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/services/app_labels.h"

#include <string.h>

#include "base/check.h"
#include "scheduler/state/state_private.h"
#include "services/spec/spec_app.h"
#include "wire/app_names.h"

struct search {
    const char *label;
    const struct service **best;
};

/* Any service can be given any app ID later, but its name is fixed and unique. */
static bool is_named_after_app(const struct state *state, const struct service *service) {
    char name[SERVICE_NAME_MAX + 1];
    return !strcmp(app_service_name(state_version(state, service->version)->parsed->app->id, name), service->name);
}

static bool takes_precedence(const struct state *state, const struct service *a, const struct service *b) {
    bool is_app = is_named_after_app(state, a);
    return is_app == is_named_after_app(state, b) ? a->number < b->number : is_app;
}

/* It never says yes, so that it sees each version of the hash. */
static bool candidate_note(const void *state, const void *key, uint64_t value) {
    const struct search *search = key;
    const struct version *version = state_version(state, value);
    const struct service *service = state_service(state, version->service);
    char label[APP_LABEL_BYTES];
    if (service->version != value || service->removed) return false;
    if (strcmp(app_label(version->parsed->app->id, label), search->label) != 0) return false;
    if (!*search->best || takes_precedence(state, service, *search->best)) *search->best = service;
    return false;
}

const struct service *state_app_by_label(const struct state *state, const char *label) {
    const struct service *best = NULL;
    (void)map_get(&state->app_labels, hash64_of(label, strlen(label)), candidate_note, state,
                  &(struct search){label, &best});
    return best;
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
