/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/planner/placement.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "mesos/v1/mesos.pb-c.h"
#include "scheduler/state/drain.h"
#include "scheduler/state/model.h"
#include "wire/protobuf.h"

#define INFO_ARENA_BYTES (4u << 20)

/* An agent tells an attribute that looks like a number as a scalar, so "3" equals "3.0". */
static bool attribute_is(const Mesos__V1__AgentInfo *info, const char *key, const char *value) {
    for (size_t i = 0; info && i < info->n_attributes; i++) {
        const Mesos__V1__Attribute *attribute = info->attributes[i];
        char *end;
        if (strcmp(attribute->name, key) != 0) continue;
        if (attribute->text && strcmp(attribute->text->value, value) == 0) return true;
        if (attribute->scalar && strtod(value, &end) == attribute->scalar->value && !*end) return true;
    }
    return false;
}

/* Returns the first constraint that the agent does not meet, or NULL. */
static const char *constraint_broken(const Conclave__Services__Spec *spec, const struct agent *agent) {
    struct arena arena;
    ProtobufCMessage *info = NULL;
    const char *broken = NULL;
    arena_init(&arena, INFO_ARENA_BYTES);
    for (size_t i = 0; i < spec->n_constraints && !broken; i++) {
        struct constraint c;
        CHECK(constraint_read(spec->constraints[i], &c, NULL) == 0); /* spec_read has seen it */
        if (c.subject == CONSTRAINT_ATTRIBUTE && !info && agent->info.len > 0)
            (void)protobuf_parse(&mesos__v1__agent_info__descriptor, agent->info.data, agent->info.len, 0, &arena,
                                 &info, NULL);
        bool equal = c.subject == CONSTRAINT_ATTRIBUTE
                         ? attribute_is((const Mesos__V1__AgentInfo *)info, c.key, c.value)
                         : strcmp(c.subject == CONSTRAINT_ID ? agent->id : agent->hostname, c.value) == 0;
        if (equal != c.equal) broken = spec->constraints[i];
    }
    arena_done(&arena);
    return broken;
}

static const char *free_short(const struct resources_need *need, const struct agent *agent,
                              const struct task *leaving) {
    struct resources free_now = {0};
    agent_free_resources(agent, &free_now);
    if (leaving && leaving->holds && !agent_overcommitted(agent)) {
        struct resources freed = task_resources(leaving);
        (void)resources_add(&free_now, &freed);
        resources_done(&freed);
    }
    const char *missing = resources_need_short(need, &free_now);
    resources_done(&free_now);
    return missing;
}

struct placement placement_judge(const struct state *state, const struct version *version, const struct agent *agent,
                                 bool ready, const struct task *leaving) {
    uint32_t most = version->parsed->max_per_machine;
    const char *what;
    if (agent->status != AGENT_ACTIVE) return (struct placement){MISFIT_UNREACHABLE, NULL};
    if ((what = constraint_broken(version->parsed, agent))) return (struct placement){MISFIT_CONSTRAINT, what};
    if ((what = resources_need_short(&version->policy.need, &agent->total)))
        return (struct placement){MISFIT_TOO_SMALL, what};
    if (agent_drains(agent)) return (struct placement){MISFIT_DRAINED, NULL};
    if (most && service_copies_on(state_service(state, version->service), agent->number) - (leaving != NULL) >= most)
        return (struct placement){MISFIT_PER_MACHINE, NULL};
    if ((what = free_short(&version->policy.need, agent, leaving))) return (struct placement){MISFIT_FULL, what};
    return (struct placement){ready ? MISFIT_NONE : MISFIT_NOT_READY, NULL};
}

bool placement_awaits_return(const struct state *state, const struct task *unreachable, const struct agent *agent,
                             uint64_t cluster_ms) {
    uint64_t back_ms = agent->back_cluster_ms;
    return back_ms && back_ms >= state_agent(state, unreachable->agent)->away_cluster_ms &&
           cluster_ms < time_add(back_ms, state_config(state)->agent_timeout_ms);
}
