/* SPDX-License-Identifier: Apache-2.0 */
#include "batch_random.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "mesos/v1/mesos.pb-c.h"
#include "scheduler/state/batches/identity.h"
#include "scheduler/state/command.h"

#define MAKE(...) make_packed(COMMAND(__VA_ARGS__)->message)

static Conclave__Log__Resources *with_port(const struct batch *batch, uint32_t port) {
    struct resources taken;
    char text[48];
    (void)snprintf(text, sizeof text, "ports:[%u-%u]", port, port);
    CHECK(resources_parse_text(text, &taken, NULL) == 0 && resources_add(&taken, &batch->policy.need.amounts) == 0);
    Conclave__Log__Resources *ret = resources_to_log(&taken, NULL);
    resources_done(&taken);
    return ret;
}

struct made make_batch_launch(const struct batch *batch, const struct make_start *starts, size_t count) {
    static Conclave__Log__BatchStart items[OUTCOME_TASKS_MAX], *list[OUTCOME_TASKS_MAX];
    for (size_t i = 0; i < count; i++) {
        conclave__log__batch_start__init(list[i] = &items[i]);
        items[i].place = starts[i].place;
        items[i].attempt = starts[i].attempt;
        items[i].agent = starts[i].agent;
        items[i].resources = starts[i].port ? with_port(batch, starts[i].port) : NULL;
    }
    struct made made = MAKE(batch_launch, .batch = batch->number, .n_starts = count, .starts = list);
    for (size_t i = 0; i < count; i++)
        conclave__log__resources__free_unpacked(items[i].resources, NULL);
    return made;
}

struct made make_batch_end(const struct state *state, const struct task *task, uint32_t end, int code, int reason) {
    Conclave__Batches__TaskEnd told = CONCLAVE__BATCHES__TASK_END__INIT;
    Mesos__V1__TaskStatus status = MESOS__V1__TASK_STATUS__INIT;
    Mesos__V1__TaskID id = MESOS__V1__TASK_ID__INIT;
    Conclave__Log__LaunchId launch = CONCLAVE__LOG__LAUNCH_ID__INIT;
    uint8_t data[64], packed[512], uuid[16] = {0xe0};
    told.has_exit_status = code >= 0, told.exit_status = (uint32_t)code;
    told.has_signal = code < 0, told.signal = (uint32_t)-code;
    told.has_run_ms = told.has_peak_bytes = told.has_output = true;
    told.has_requeue = told.requeue = code == MAKE_REQUEUE;
    told.run_ms = 10, told.peak_bytes = 2u << 20;
    told.output = (ProtobufCBinaryData){strlen("last words"), (uint8_t *)"last words"};
    id.value = task->id;
    status.task_id = &id;
    status.state = (Mesos__V1__TaskState)end;
    status.message = (char *)"It has ended";
    status.has_timestamp = status.has_data = true;
    status.data = (ProtobufCBinaryData){conclave__batches__task_end__pack(&told, data), data};
    status.has_reason = reason >= 0, status.reason = (Mesos__V1__TaskStatus__Reason)reason;
    launch.index = task->launch.index, launch.n = task->launch.n, launch.k = task->launch.k;
    return MAKE(task_report, .agent = task->agent, .framework_id = state_framework(state, task->framework)->id,
                .task_id = task->id, .launch = &launch, .state = end, .latest_state = end, .uuid = {16, uuid},
                .status = {mesos__v1__task_status__pack(&status, packed), packed});
}

/* ---- at random ---- */

static uint32_t below(struct draw *draw, uint64_t n) {
    return n ? draw->below(draw->ctx, (uint32_t)n) : 0;
}

static const struct batch *draw_batch(struct draw *draw, const struct state *state) {
    const struct batch *batch = state_batch_next(state, 0);
    for (uint32_t n = below(draw, state_batch_count(state)); n > 0; n--)
        batch = state_batch_next(state, batch->number);
    return batch;
}

static uint32_t draw_agent(struct draw *draw, const struct state *state) {
    uint32_t found = 0, seen = 0;
    for (const struct agent *a = NULL; (a = state_agent_next(state, a ? a->number : 0));)
        if ((a->status == AGENT_ACTIVE || !seen) && below(draw, ++seen) == 0) found = a->number;
    return found;
}

static struct made random_put(struct draw *draw, const struct state *state, const struct batch *other) {
    Conclave__Services__Spec spec = CONCLAVE__SERVICES__SPEC__INIT;
    Conclave__Batches__Terms terms = CONCLAVE__BATCHES__TERMS__INIT;
    Conclave__Batches__Indices range = CONCLAVE__BATCHES__INDICES__INIT, *ranges[] = {&range};
    Conclave__Batches__After after = CONCLAVE__BATCHES__AFTER__INIT, *afters[] = {&after};
    char *port_names[] = {(char *)"gang"};
    uint32_t kind = below(draw, 8);
    spec.command = (char *)"true";
    spec.resources = (char *)"cpus:0.25;mem:8";
    spec.port_names = port_names, spec.n_port_names = kind < 2;
    terms.spec = &spec;
    terms.has_gang = kind < 2, terms.gang = 1 + below(draw, 3);
    terms.has_lines = kind == 2, terms.lines = 4;
    terms.array = ranges, terms.n_array = kind > 3;
    range.first = 1, range.last = kind == 7 ? 2100 : 4;
    terms.has_retries = terms.has_max_running = true;
    terms.retries = below(draw, 2), terms.max_running = 3 * below(draw, 2);
    terms.after = afters, terms.n_after = other && below(draw, 2);
    after.batch = other ? other->number : 0;
    after.condition = (Conclave__Batches__After__Condition)(1 + below(draw, 3));
    terms.has_no_requeue = terms.no_requeue = state_config(state)->level >= 5 && !terms.retries && terms.max_running;
    terms.has_elastic = terms.elastic = state_config(state)->level >= 6 && kind % 2;
    uint8_t sealed[60] = {1};
    const bool has_identity = state_config(state)->level >= JOB_IDENTITY_LEVEL && kind % 2;
    const struct task *job = has_identity && other ? state_task(state, bits_next(&other->tasks, 0)) : NULL;
    return MAKE(
        batch_put, .terms = &terms, .role = (char *)(below(draw, 4) ? "*" : "a/b"), .name = (char *)"work",
        .has_environment = state_config(state)->level >= 3 && kind % 2, .environment = {sizeof sealed, sealed},
        .key = (char *)(below(draw, 4) ? "" : "key"), .owner = (char *)(has_identity ? "local:root" : "somebody"),
        .identity = has_identity ? (char *)(kind == 1 ? "job" : "submit") : NULL, .by_job = job ? job->id : NULL,
        .has_held = below(draw, 8) == 0, .held = true, .has_root_right = true, .root_right = true);
}

static struct made random_launch(struct draw *draw, const struct state *state, const struct batch *batch) {
    struct make_start starts[3];
    uint32_t gang = batch->parsed->gang, count = gang && below(draw, 8) ? gang : 1 + below(draw, 3);
    for (uint32_t i = 0; i < count; i++) {
        uint32_t place = gang ? i % gang : below(draw, batch->count);
        starts[i] = (struct make_start){place, batch_cell(batch, place).attempts + (below(draw, 16) > 0), 0, 0};
        starts[i].agent = draw_agent(draw, state);
        starts[i].port = gang ? 31000 + below(draw, 4) : 0;
    }
    return make_batch_launch(batch, starts, count);
}

static struct made random_fate(struct draw *draw, const struct state *state, const struct batch *batch) {
    static const uint32_t ends[] = {TASK_FINISHED, TASK_FINISHED, TASK_FINISHED, TASK_FAILED,
                                    TASK_FAILED,   TASK_KILLED,   TASK_DROPPED,  TASK_GONE};
    uint64_t number = 0;
    for (uint32_t n = 1 + below(draw, batch->running); n > 0; n--)
        number = bits_next(&batch->tasks, number);
    if (below(draw, 6) == 0) return MAKE(task_evict, .n_tasks = 1, .tasks = &number);
    uint32_t end = ends[below(draw, 8)];
    int code = (int)below(draw, 4) - 1;
    bool requeues = code == 2 && state_config(state)->level >= 3;
    return make_batch_end(state, state_task(state, number), end, requeues ? MAKE_REQUEUE : code, -1);
}

struct made batch_random(struct draw *draw, const struct state *state) {
    static const char *const changes[] = {"hold", "release", "release", "cancel", "retry", "retry", "remove", "remove"};
    uint32_t kind = state_leader(state)->index ? below(draw, 64) : UINT32_MAX;
    if (kind >= 48) return command_random(draw, state);
    const struct batch *batch = draw_batch(draw, state);
    if (!batch || (kind < 2 && state_batch_count(state) < 6)) return random_put(draw, state, batch);
    if (kind == 47 && state_config(state)->level >= 3)
        return MAKE(batch_change, .batch = batch->number, .what = (char *)"cancel", .n_indices = 2,
                    .indices = (uint32_t[]){1, 1 + below(draw, 5)});
    if (kind == 46 && state_config(state)->level >= 6)
        return MAKE(batch_change, .batch = batch->number, .what = (char *)"update", .has_time_limit_ms = true,
                    .time_limit_ms = UINT64_C(1000) * below(draw, 3), .has_max_running = true,
                    .max_running = batch->running / 2, .has_may_extend = true, .may_extend = batch->revision % 2);
    if (kind < 8) return MAKE(batch_change, .batch = batch->number, .what = (char *)changes[below(draw, 8)]);
    if (kind < 14) return MAKE(batch_sweep, .batch = batch->number);
    if (kind < 16 || batch_phase(batch) == BATCH_RECEIVING)
        return MAKE(batch_input, .batch = batch->number, .first = below(draw, 4), .lines = {5, (uint8_t *)"a b\n\n"});
    return kind < 30 || !batch->running ? random_launch(draw, state, batch) : random_fate(draw, state, batch);
}
