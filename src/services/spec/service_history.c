/* SPDX-License-Identifier: Apache-2.0 */
#include "services/spec/service_history.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/number.h"

const char *command_user(const Conclave__Log__Command *c) {
    if (!c->principal || *c->principal) return c->principal;
    bool of_framework =
        c->accept || c->task_acknowledge || c->operation_acknowledge || c->framework_subscribe || c->framework_suppress;
    return of_framework ? NULL : USER_ANONYMOUS;
}

const char *service_action_name(enum service_action action) {
    static const char *const names[SERVICE_ACTIONS] = {"create", "update", "restart", "rollback",
                                                       "scale",  "stop",   "start",   "remove"};
    return names[action];
}

static bool number_read(const char **at, uint64_t max, uint64_t *ret) {
    size_t len = strcspn(*at, ":");
    if (!(*at)[len] || !number_parse(*at, len, max, ret)) return false;
    *at += len + 1;
    return true;
}

bool past_change_read(const char **at, struct past_change *ret) {
    const char *next = *at;
    uint64_t action, count;
    if (!number_read(&next, UINT64_MAX, &ret->wall_ms) || !number_read(&next, SERVICE_ACTIONS - 1, &action) ||
        !number_read(&next, UINT64_MAX, &ret->ordinal) || !number_read(&next, UINT32_MAX, &count))
        return false;
    size_t len = strcspn(next, " ");
    if (len >= USER_BYTES) return false;
    ret->action = (enum service_action)action;
    ret->count = (uint32_t)count;
    memcpy(ret->user, next, len);
    ret->user[len] = '\0';
    *at = next + len + (next[len] == ' ');
    return true;
}

void past_changes_write(const struct past_change *newest, const char *earlier,
                        char ret[SERVICE_CHANGES_KEPT * SERVICE_CHANGE_BYTES]) {
    struct past_change c = *newest;
    size_t len = 0, count = 0;
    do {
        len += (size_t)snprintf(ret + len, SERVICE_CHANGE_BYTES, "%s%" PRIu64 ":%d:%" PRIu64 ":%" PRIu32 ":%s",
                                len ? " " : "", c.wall_ms, (int)c.action, c.ordinal, c.count, c.user);
    } while (++count < SERVICE_CHANGES_KEPT && past_change_read(&earlier, &c));
}
