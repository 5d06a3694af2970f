/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/services/pull_reasons.h"

#include "scheduler/planner/waits/push_wait.h"

bool prepull_say(const struct view *view, const struct service *service, enum prepull_state state, struct buf *ret) {
    size_t count;
    const struct prepull *pulls = soft_prepulls(view->soft, service->number, &count);
    for (size_t i = 0; i < count; i++) {
        const struct agent *agent = state_agent(view->state, pulls[i].agent);
        if (pulls[i].state != state || !agent) continue;
        (void)buf_append_str(ret, "The old copy ");
        if (prepull_is_check(&pulls[i]))
            (void)buf_printf(ret, "keeps running because its replacement cannot start on %.64s", agent->hostname);
        else if (state == PREPULL_PULLING)
            (void)buf_printf(ret, "keeps running until %.64s has pulled the image", agent->hostname);
        else if (state == PREPULL_FAILED)
            (void)buf_printf(ret, "keeps running while %.64s retries a failed image pull", agent->hostname);
        else
            (void)buf_printf(ret, "stops before %.64s pulls the image", agent->hostname);
        if (*pulls[i].message) (void)buf_printf(ret, " (%s)", pulls[i].message);
        return true;
    }
    return false;
}

bool prepull_blocks(const struct view *view, const struct service *service) {
    size_t count;
    const struct prepull *pulls = soft_prepulls(view->soft, service->number, &count);
    for (size_t i = 0; i < count; i++)
        if (pulls[i].blocking) return true;
    return false;
}

void prepulls_write(struct json_writer *w, const struct view *view, const struct service *service) {
    static const char *const names[] = {[PREPULL_PULLING] = "pulling",
                                        [PREPULL_READY] = "ready",
                                        [PREPULL_FAILED] = "failed",
                                        [PREPULL_SKIPPED] = "skipped"};
    size_t count;
    const struct prepull *pulls = soft_prepulls(view->soft, service->number, &count);
    member_array(w, "prepulls");
    for (size_t i = 0; i < count; i++) {
        const struct agent *agent = state_agent(view->state, pulls[i].agent);
        const struct version *version = state_version(view->state, prepull_version(&pulls[i]));
        if (!agent || !version) continue;
        json_begin_object(w);
        member_string(w, "host", agent->hostname);
        member_u64(w, "version", version->ordinal);
        member_string(w, "state", names[pulls[i].state]);
        member_string(w, "message", pulls[i].message);
        json_end_object(w);
    }
    json_end_array(w);
}

bool late_push_say(const struct view *view, const struct service *service, struct buf *ret) {
    bool starts = service->job ? service->open > 0 : service->count > 0;
    if (!starts || push_wait_of(view->state, service, view->soft->wall_ms) != PUSH_LATE) return false;
    (void)buf_printf(ret, "Waiting for %.200s: image not found in role %.60s; fix the name, or run conclave image push",
                     state_version(view->state, service->version)->parsed->image, service_role(view->state, service));
    return true;
}
