/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/events/replica_news.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

__attribute__((format(printf, 3, 4))) static bool news(struct replica_news *ret, enum cluster_event_type type,
                                                       const char *fmt, ...) {
    va_list ap;
    va_start(ap, fmt);
    (void)vsnprintf(ret->more, sizeof ret->more, fmt, ap);
    va_end(ap);
    ret->type = type;
    return true;
}

bool task_awaits_conversion(const struct state *state, const struct task *task, uint64_t number) {
    const struct version *version = state_version(state, number);
    const char *role = service_role(state, state_service(state, version->service));
    for (uint32_t i = 0; i < version->policy.mount_count; i++) {
        const struct volume *v =
            state_volume_at(state, role, version->policy.mounts[i].name, state_agent(state, task->agent)->uuid);
        if (v && task->number < v->turned) return true;
    }
    return false;
}

bool replica_has_arrived(const struct volume *v, struct volume_before before) {
    return volume_replicated(v) && before.phase == VOLUME_MOVING && v->phase == VOLUME_KEPT && v->generation == v->move;
}

bool replica_step_ends_comparison(const struct state *state, const Conclave__Log__ReplicaStep *step) {
    const struct volume *v = state_volume(state, step->volume);
    return v && v->verify != v->verified && step->what == REPLICA_STEP(PROGRESS) && step->verified == v->verify;
}

static bool stage_news(const struct volume *v, const Conclave__Log__ReplicaStep *step, struct replica_news *ret) {
    if (step && step->what == STEP_CONVERSION_FAILED)
        return news(ret, EVENT_volume_conversion_failed, " stays %s: %s", volume_replicated(v) ? "replicated" : "local",
                    step->why ? step->why : "its files could not be copied");
    if (v->stage == STAGE_FILLING || v->stage == STAGE_EMPTYING)
        return news(ret, EVENT_volume_converting, " is being converted to a %s volume",
                    v->stage == STAGE_FILLING ? "replicated" : "local");
    return news(ret, volume_replicated(v) ? EVENT_volume_replicated : EVENT_volume_plain, "%s", "");
}

bool replica_news_find(const struct state *state, const struct volume *v, struct volume_before before,
                       const Conclave__Log__Command *c, bool compared, struct replica_news *ret) {
    const Conclave__Log__ReplicaStep *step = c->replica_step;
    if (replica_has_arrived(v, before)) return news(ret, EVENT_volume_moved, "%s", "");
    if (v->stage != before.stage && !c->agent_inventory) return stage_news(v, step, ret);
    if (!step || !volume_replicated(v)) return false;
    const struct agent *agent = volume_secondary(state, v);
    const char *secondary = agent ? agent->hostname : "a forgotten machine";
    const char *colon = step->why ? ": " : "", *why = step->why ? step->why : "";
    if (replica_step_fails_back(state, step))
        return news(ret, EVENT_volume_failing_back, " is moving back from %.40s to %.40s%s%s", v->machine, secondary,
                    colon, why);
    if (step->what == REPLICA_STEP(SWAP))
        return news(ret, EVENT_volume_failed_over, " failed over from %.40s to %.40s%s%s", secondary, v->machine, colon,
                    why);
    if (step->volume != v->number) return false;
    const struct agent *restored = state_agent(state, step->rolled_back);
    if (restored)
        return news(ret, EVENT_volume_rolled_back, " has a disk on %.40s that was rolled back to an earlier state",
                    restored->hostname);
    if (step->has_repaired)
        return step->why ? news(ret, EVENT_volume_repair_failed, " was not repaired: %s", why)
                         : news(ret, EVENT_volume_repaired, "%s", "");
    if (step->what == REPLICA_STEP(SECONDARY))
        return agent ? news(ret, EVENT_volume_secondary_changed, " was assigned a new secondary on %.40s%s%s",
                            secondary, colon, why)
                     : news(ret, EVENT_volume_secondary_changed, " no longer has a secondary%s%s", colon, why);
    if (step->what == REPLICA_STEP(WAIT))
        return news(ret, EVENT_volume_waiting, " is waiting for its secondary on %.40s, which may have newer writes",
                    secondary);
    if (before.secondary_current && !v->secondary_current && !compared)
        return news(ret, EVENT_volume_stale, " is continuing without its secondary on %.40s%s%s", secondary, colon,
                    why);
    if (!before.secondary_current && v->secondary_current)
        return news(ret, EVENT_volume_current, " has an up-to-date secondary on %.40s", secondary);
    if (!compared || v->verified != step->verified) return false;
    return v->differing ? news(ret, EVENT_volume_differs, " has replicas that differ by %" PRIu64 " KB",
                               (v->differing + 1023) / 1024)
                        : news(ret, EVENT_volume_verified, "%s", "");
}
