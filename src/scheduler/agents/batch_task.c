/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/agents/batch_task.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/number.h"
#include "services/spec/spec_task.h"
#include "wire/canonical.h"
#include "wire/task_labels.h"

#define OWN_VARIABLES    9 /* that the template has besides those of the specification */
#define BYTES_MAX        (16u << 20)
#define INDEX_VARIABLE   "CONCLAVE_INDEX"
#define ATTEMPT_VARIABLE "CONCLAVE_ATTEMPT"
#define LINE_VARIABLE    "CONCLAVE_LINE"

/* Keys of mesos.v1: TaskInfo, its two ids, CommandInfo, Environment and Variable. */
enum {
    KEY_TASK_ID = 2 << 3 | 2,
    KEY_AGENT_ID = 3 << 3 | 2,
    KEY_COMMAND = 7 << 3 | 2,
    KEY_ID_VALUE = 1 << 3 | 2,
    KEY_ENVIRONMENT = 2 << 3 | 2,
    KEY_VARIABLE = 1 << 3 | 2,
    KEY_NAME = 1 << 3 | 2,
    KEY_VALUE = 2 << 3 | 2
};

struct split { /* a packed message around one of its fields */
    struct bytes before, content, after;
};

struct batch_template {
    uint64_t batch; /* 0: it serves no further task */
    uint64_t time_limit_ms;
    struct resources taken;
    struct arena arena;
    struct bytes before_ids;
    struct split command;     /* of what follows the ids */
    struct split environment; /* of the command */
    struct buf made;
};

/* ---- what the tasks have in common ---- */

static void *checked(void *made) {
    CHECK(made);
    return made;
}

/* Returns a copy of a list of pointers, with space for more. */
static void *list_widen(struct arena *arena, const void *list, size_t count, size_t more) {
    void *ret = checked(arena_alloc(arena, (count + more) * sizeof(void *)));
    return count ? memcpy(ret, list, count * sizeof(void *)) : ret;
}

static char *number_text(struct arena *arena, uint64_t number) {
    char digits[NUMBER_DIGITS_MAX];
    return checked(arena_strndup(arena, digits, number_print(number, digits)));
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

static void variable_drop(Mesos__V1__Environment *from, const char *name) {
    size_t kept = 0;
    for (size_t i = 0; i < from->n_variables; i++)
        if (strcmp(from->variables[i]->name, name) != 0) from->variables[kept++] = from->variables[i];
    from->n_variables = kept;
}

/* Sets the host names of the members, by rank. They are omitted if a member has already been forgotten. */
static void hosts_variable_set(struct arena *arena, Mesos__V1__Environment *to, const struct state *state,
                               const struct batch *batch) {
    struct buf names;
    uint32_t place = 0;
    buf_init(&names, BYTES_MAX);
    for (; place < batch->count; place++) {
        const struct task *member = batch_task_at(state, batch, place);
        const struct agent *agent = member ? state_agent(state, member->agent) : NULL;
        if (!agent) break;
        CHECK(buf_printf(&names, "%s%s", place ? "," : "", agent->hostname) == 0);
    }
    if (place == batch->count)
        variable_set(arena, to, "CONCLAVE_HOSTS", checked(arena_strndup(arena, (char *)names.data, names.len)));
    buf_done(&names);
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
    if (!command->environment)
        command->environment = checked(ARENA_MESSAGE(arena, Mesos__V1__Environment, MESOS__V1__ENVIRONMENT__INIT));
    Mesos__V1__Environment *to = command->environment;
    to->variables = list_widen(arena, to->variables, to->n_variables, OWN_VARIABLES);
    variable_set(arena, to, "CONCLAVE_BATCH", number_text(arena, of->batch->number));
    variable_set(arena, to, "CONCLAVE_COUNT", number_text(arena, of->batch->count));
    variable_drop(to, INDEX_VARIABLE);
    variable_drop(to, ATTEMPT_VARIABLE);
    if (of->batch->parsed->lines) variable_drop(to, LINE_VARIABLE);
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

static struct bytes common_pack(const struct state *state, const struct task *task, const struct resources *taken,
                                struct arena *arena) {
    const struct batch_attempt of = batch_attempt_of(state, task);
    const Conclave__Batches__Terms *terms = of.batch->parsed;
    const struct task_recipe recipe = {.spec = terms->spec,
                                       .policy = &of.batch->policy,
                                       .name = task->name,
                                       .task_id = "",
                                       .agent_id = "",
                                       .taken = taken,
                                       .allocation_role = batch_role(state, of.batch)};
    Mesos__V1__TaskInfo *info = spec_task(&recipe, arena);
    variables_set(arena, info->command, &of);
    if (terms->gang) hosts_variable_set(arena, info->command->environment, state, of.batch);
    label_add(arena, info, of.batch);
    info->kill_policy = checked(ARENA_MESSAGE(arena, Mesos__V1__KillPolicy, MESOS__V1__KILL_POLICY__INIT));
    info->kill_policy->grace_period = duration_of(arena, of.batch->policy.stop_grace_ms);
    if (batch_time_limit_ms(of.batch)) info->max_completion_time = duration_of(arena, batch_time_limit_ms(of.batch));
    uint8_t *data = checked(arena_alloc(arena, mesos__v1__task_info__get_packed_size(info)));
    return (struct bytes){data, mesos__v1__task_info__pack(info, data)};
}

/* The message has the field, and only texts and messages before it. */
static struct split split_at(struct bytes message, uint8_t key) {
    struct canonical c = {.p = message.data, .end = message.data + message.len};
    size_t len;
    while (!canonical_next(&c, key)) {
        CHECK(!c.bad && c.p < c.end && (*c.p & 7) == 2);
        (void)canonical_bytes(&c, *c.p, &len);
    }
    size_t begin = (size_t)(c.p - message.data);
    (void)canonical_bytes(&c, key, &len);
    size_t end = (size_t)(c.p - message.data);
    return (struct split){.before = {message.data, begin},
                          .content = {message.data + end - len, len},
                          .after = {message.data + end, message.len - end}};
}

/* Only the time limit of a batch changes, and its number is not used again. A member of a gang has more of its own. */
static void template_fit(struct batch_template *cached, const struct state *state, const struct batch *batch,
                         const struct task *task) {
    struct resources taken = task_resources(task);
    if (cached->batch != batch->number || cached->time_limit_ms != batch_time_limit_ms(batch) ||
        !resources_equal(&cached->taken, &taken)) {
        arena_done(&cached->arena);
        const struct split id = split_at(common_pack(state, task, &taken, &cached->arena), KEY_TASK_ID);
        cached->before_ids = id.before;
        cached->command = split_at(split_at(id.after, KEY_AGENT_ID).after, KEY_COMMAND);
        cached->environment = split_at(cached->command.content, KEY_ENVIRONMENT);
        cached->batch = batch->parsed->gang ? 0 : batch->number;
        cached->time_limit_ms = batch_time_limit_ms(batch);
        resources_copy(&cached->taken, &taken);
    }
    resources_done(&taken);
}

struct batch_template *batch_template_new(void) {
    struct batch_template *cached = checked(calloc(1, sizeof *cached));
    arena_init(&cached->arena, BYTES_MAX);
    buf_init(&cached->made, BYTES_MAX);
    return cached;
}

void batch_template_free(struct batch_template *cached) {
    resources_done(&cached->taken);
    arena_done(&cached->arena);
    buf_done(&cached->made);
    free(cached);
}

/* ---- one task ---- */

struct variable {
    const char *name;
    const void *value;
    size_t len;
};

static size_t variable_size(const struct variable *v) {
    return canonical_field_size(strlen(v->name)) + canonical_field_size(v->len);
}

static uint8_t *variable_put(uint8_t *p, const struct variable *v) {
    p = canonical_put_number(p, KEY_VARIABLE, variable_size(v));
    p = canonical_put_bytes(p, KEY_NAME, v->name, strlen(v->name));
    return canonical_put_bytes(p, KEY_VALUE, v->value, v->len);
}

static size_t id_size(const char *id) {
    return canonical_field_size(strlen(id));
}

static uint8_t *id_put(uint8_t *p, uint8_t key, const char *id) {
    return canonical_put_bytes(canonical_put_number(p, key, id_size(id)), KEY_ID_VALUE, id, strlen(id));
}

static uint8_t *piece_put(uint8_t *p, struct bytes piece) {
    return (uint8_t *)memcpy(p, piece.data, piece.len) + piece.len;
}

/* Of the message, if its field had `content` bytes. */
static size_t split_size(const struct split *split, size_t content) {
    return split->before.len + canonical_field_size(content) + split->after.len;
}

static struct bytes template_fill(struct batch_template *cached, const char *task_id, const char *agent_id,
                                  const struct variable *variables, size_t count) {
    size_t environment = cached->environment.content.len;
    for (size_t i = 0; i < count; i++)
        environment += canonical_field_size(variable_size(&variables[i]));
    size_t command = split_size(&cached->environment, environment);
    size_t ids = canonical_field_size(id_size(task_id)) + canonical_field_size(id_size(agent_id));
    size_t len = cached->before_ids.len + ids + split_size(&cached->command, command);
    uint8_t *begin = checked(buf_reserve(&cached->made, len)), *p = piece_put(begin, cached->before_ids);
    p = id_put(p, KEY_TASK_ID, task_id);
    p = id_put(p, KEY_AGENT_ID, agent_id);
    p = canonical_put_number(piece_put(p, cached->command.before), KEY_COMMAND, command);
    p = canonical_put_number(piece_put(p, cached->environment.before), KEY_ENVIRONMENT, environment);
    p = piece_put(p, cached->environment.content);
    for (size_t i = 0; i < count; i++)
        p = variable_put(p, &variables[i]);
    p = piece_put(p, cached->environment.after);
    p = piece_put(p, cached->command.after);
    CHECK(p == begin + len);
    return (struct bytes){begin, len};
}

struct bytes batch_task_info(struct batch_template *cached, const struct state *state, const struct task *task) {
    const struct batch_attempt of = batch_attempt_of(state, task);
    const struct bytes line = batch_line(of.batch, of.place);
    char index[NUMBER_DIGITS_MAX], attempt[NUMBER_DIGITS_MAX];
    const struct variable variables[] = {{INDEX_VARIABLE, index, number_print(batch_index(of.batch, of.place), index)},
                                         {ATTEMPT_VARIABLE, attempt, number_print(of.attempt, attempt)},
                                         {LINE_VARIABLE, line.data, line.len}};
    template_fit(cached, state, of.batch, task);
    return template_fill(cached, task->id, state_agent(state, task->agent)->id, variables, line.data ? 3 : 2);
}
