/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/agents/batch_task.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "services/spec_task.h"
#include "wire/task_labels.h"

#define OWN_VARIABLES 11

static void *checked(void *made) {
    CHECK(made);
    return made;
}

/* Returns a copy of a list of pointers, with room for more. */
static void *list_widen(struct arena *arena, const void *list, size_t count, size_t more) {
    void *ret = checked(arena_alloc(arena, (count + more) * sizeof(void *)));
    return count ? memcpy(ret, list, count * sizeof(void *)) : ret;
}

static char *number_text(struct arena *arena, uint64_t number) {
    char *text = checked(arena_alloc(arena, 21));
    (void)snprintf(text, 21, "%" PRIu64, number);
    return text;
}

/* Our own names replace those of the specification, which may be copied from a task of another batch. Others yield. */
static void variable_set(struct arena *arena, Mesos__V1__Environment *to, const char *name, char *value) {
    size_t at = 0;
    while (at < to->n_variables && strcmp(to->variables[at]->name, name) != 0)
        at++;
    if (at < to->n_variables && strncmp(name, "CONCLAVE_", strlen("CONCLAVE_")) != 0) return;
    to->n_variables += at == to->n_variables;
    to->variables[at] =
        checked(ARENA_MESSAGE(arena, Mesos__V1__Environment__Variable, MESOS__V1__ENVIRONMENT__VARIABLE__INIT));
    to->variables[at]->name = (char *)name;
    to->variables[at]->value = value;
}

/* The last four are those by which torch.distributed finds its peers. */
static void gang_variables_set(struct arena *arena, Mesos__V1__Environment *to, const struct batch_attempt *of) {
    char *first = checked(arena_strndup(arena, of->batch->peers, strcspn(of->batch->peers, ","))),
         *colon = strrchr(first, ':');
    variable_set(arena, to, "CONCLAVE_RANK", number_text(arena, of->place));
    variable_set(arena, to, "CONCLAVE_PEERS", of->batch->peers);
    variable_set(arena, to, "RANK", number_text(arena, of->place));
    variable_set(arena, to, "WORLD_SIZE", number_text(arena, of->batch->count));
    if (!colon) return;
    bool bracketed = *first == '[';
    *(colon - bracketed) = '\0';
    variable_set(arena, to, "MASTER_ADDR", first + bracketed);
    variable_set(arena, to, "MASTER_PORT", colon + 1);
}

static void variables_set(struct arena *arena, Mesos__V1__CommandInfo *command, const struct batch_attempt *of) {
    const struct bytes line = batch_line(of->batch, of->place);
    if (!command->environment)
        command->environment = checked(ARENA_MESSAGE(arena, Mesos__V1__Environment, MESOS__V1__ENVIRONMENT__INIT));
    Mesos__V1__Environment *to = command->environment;
    to->variables = list_widen(arena, to->variables, to->n_variables, OWN_VARIABLES);
    variable_set(arena, to, "CONCLAVE_BATCH", number_text(arena, of->batch->number));
    variable_set(arena, to, "CONCLAVE_INDEX", number_text(arena, batch_index(of->batch, of->place)));
    variable_set(arena, to, "CONCLAVE_ATTEMPT", number_text(arena, of->attempt));
    variable_set(arena, to, "CONCLAVE_COUNT", number_text(arena, of->batch->count));
    if (line.data) variable_set(arena, to, "CONCLAVE_LINE", checked(arena_strndup(arena, (char *)line.data, line.len)));
    if (of->batch->parsed->gang) gang_variables_set(arena, to, of);
}

static void label_add(struct arena *arena, Mesos__V1__TaskInfo *to, const struct batch *batch) {
    Mesos__V1__Label *label = checked(ARENA_MESSAGE(arena, Mesos__V1__Label, MESOS__V1__LABEL__INIT));
    label->key = (char *)LABEL_BATCH;
    label->value = number_text(arena, batch->number);
    if (!to->labels) to->labels = checked(ARENA_MESSAGE(arena, Mesos__V1__Labels, MESOS__V1__LABELS__INIT));
    to->labels->labels = list_widen(arena, to->labels->labels, to->labels->n_labels, 1);
    to->labels->labels[to->labels->n_labels++] = label;
}

static Mesos__V1__DurationInfo *duration_of(struct arena *arena, uint64_t ms) {
    Mesos__V1__DurationInfo *ret =
        checked(ARENA_MESSAGE(arena, Mesos__V1__DurationInfo, MESOS__V1__DURATION_INFO__INIT));
    ret->nanoseconds = (int64_t)ms * 1000000;
    return ret;
}

struct bytes batch_task_info(const struct state *state, const struct task *task, struct arena *arena) {
    const struct batch_attempt of = batch_attempt_of(state, task);
    const Conclave__Batches__Terms *terms = of.batch->parsed;
    struct resources taken = task_resources(task);
    const struct task_recipe recipe = {.spec = terms->spec,
                                       .policy = &of.batch->policy,
                                       .name = task->name,
                                       .task_id = task->id,
                                       .agent_id = state_agent(state, task->agent)->id,
                                       .taken = &taken,
                                       .allocation_role = batch_role(state, of.batch)};
    Mesos__V1__TaskInfo *info = spec_task(&recipe, arena);
    variables_set(arena, info->command, &of);
    label_add(arena, info, of.batch);
    info->kill_policy = checked(ARENA_MESSAGE(arena, Mesos__V1__KillPolicy, MESOS__V1__KILL_POLICY__INIT));
    info->kill_policy->grace_period = duration_of(arena, of.batch->policy.stop_grace_ms);
    if (terms->has_time_limit_ms) info->max_completion_time = duration_of(arena, terms->time_limit_ms);
    uint8_t *data = checked(arena_alloc(arena, mesos__v1__task_info__get_packed_size(info)));
    size_t len = mesos__v1__task_info__pack(info, data);
    resources_done(&taken);
    return (struct bytes){data, len};
}
