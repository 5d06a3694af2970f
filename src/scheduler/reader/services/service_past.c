/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/services/service_past.h"

#include <string.h>

#include "scheduler/reader/view.h"
#include "scheduler/state/principals.h"
#include "services/spec/service_history.h"

static bool makes_versions(const char *action) {
    return !strcmp(action, "service_put") || !strcmp(action, "service_put_all") || !strcmp(action, "service_restart") ||
           !strcmp(action, "secret_set");
}

/* A version from below feature level 3 has no author, but the audit may still have its command, with the same time. */
static const char *audited_user(const struct state *state, const struct version *version) {
    const char *user = NULL;
    for (const struct audit *a = NULL; (a = state_audit_after(state, a));) {
        if (a->wall_ms != version->created_wall_ms || !makes_versions(a->action)) continue;
        if (user && strcmp(user, a->principal) != 0) return NULL;
        user = a->principal;
    }
    return user;
}

void version_user_write(struct json_writer *w, const struct state *state, const struct version *version) {
    const char *user = *version->author ? version->author : audited_user(state, version);
    if (user) member_string(w, "user", user);
}

void service_changes_write(struct json_writer *w, const struct service *service) {
    struct past_change change;
    member_array(w, "changes");
    for (const char *at = service->changes; past_change_read(&at, &change);) {
        json_begin_object(w);
        member_u64(w, "wall_ms", change.wall_ms);
        member_string(w, "action", service_action_name(change.action));
        member_u64(w, "version", change.ordinal);
        member_u64(w, "count", change.count);
        if (*change.user) member_string(w, "user", change.user);
        json_end_object(w);
    }
    json_end_array(w);
}
