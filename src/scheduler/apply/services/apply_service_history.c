/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/apply/services/apply_service_history.h"

#include "services/spec/service_history.h"

/* Returns SERVICE_ACTIONS if nothing that people want of the service has changed. */
static enum service_action action_of(const struct service *s, const Conclave__Log__Command *c, bool new_version) {
    const struct service_before *before = &s->before;
    if (!before->version || (before->removed && !s->removed)) return ACTION_CREATE;
    if (s->removed != before->removed) return ACTION_REMOVE;
    if (s->stopped && !before->stopped) return ACTION_STOP;
    if (new_version) return c->service_restart ? ACTION_RESTART : ACTION_UPDATE;
    if (s->version != before->version) return ACTION_ROLLBACK;
    if (s->count != before->count && c->principal) return ACTION_SCALE; /* a global service follows the machines */
    return s->stopped != before->stopped ? ACTION_START : SERVICE_ACTIONS;
}

/* A master may act for any name, and the record separates its changes by spaces. */
static void user_copy(const char *user, char ret[USER_BYTES]) {
    size_t len = 0;
    for (; user && user[len] && len < USER_BYTES - 1; len++)
        ret[len] = (char)(user[len] > ' ' && user[len] < 0x7f ? user[len] : '?');
    ret[len] = '\0';
}

static void change_note(struct apply *a, struct service *service, const Conclave__Log__Command *c, bool new_version) {
    const struct version *wanted = state_version(a->state, service->version);
    struct past_change change = {a->wall_ms, action_of(service, c, new_version), wanted->ordinal, service->count, ""};
    char text[SERVICE_CHANGES_KEPT * SERVICE_CHANGE_BYTES];
    if (change.action == SERVICE_ACTIONS) return;
    /* A restart that has found no new build ends without anything to roll back. */
    const struct version *left = state_version(a->state, service->before.version);
    if (change.action == ACTION_ROLLBACK && !c->principal && left && left->same_build) return;
    user_copy(command_user(c), change.user);
    past_changes_write(&change, change.action == ACTION_CREATE ? "" : service->changes, text);
    text_set(&service->changes, text);
    if (new_version) text_set(&version_change(a->state, wanted->number)->author, change.user);
}

void service_history_follow(struct apply *a, const Conclave__Log__Command *command, uint64_t version_last) {
    struct state *state = a->state;
    if (state_config(state)->level < SERVICE_HISTORY_LEVEL) return;
    for (size_t i = 0; i < state->touched_count; i++) {
        if (state->touched[i].kind != RECORD_SERVICE) continue;
        struct service *service = state->touched[i].record;
        change_note(a, service, command, service->version > version_last);
    }
}
