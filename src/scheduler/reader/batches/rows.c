/* SPDX-License-Identifier: Apache-2.0
 * The list of batches, and one batch. */
#include <stdlib.h>

#include "scheduler/state/quota.h"
#include "services/body/batch.h"
#include "services/body/conceal.h"
#include "scheduler/reader/batches/tasks.h"
#include "scheduler/reader/services/copy_rows.h"

#define RESOURCES_BYTES (64u << 10)

static bool is_in_sight(const struct state *state, const struct caller *caller, const struct batch *batch) {
    return !batch->removed && caller_sees_batch(caller, state, batch);
}

const struct batch *batch_in_sight(const struct state *state, const struct caller *caller, uint64_t number) {
    const struct batch *batch = state_batch(state, number);
    return batch && is_in_sight(state, caller, batch) ? batch : NULL;
}

static void times_write(struct json_writer *w, const struct batch *b, uint64_t wall_ms) {
    uint64_t until_ms = b->ended_wall_ms ? b->ended_wall_ms : wall_ms;
    uint64_t elapsed_ms = until_ms > b->started_wall_ms ? until_ms - b->started_wall_ms : 0;
    member_u64(w, "created_wall_ms", b->created_wall_ms);
    if (b->ended_wall_ms) member_u64(w, "ended_wall_ms", b->ended_wall_ms);
    if (!b->started_wall_ms) return;
    member_u64(w, "started_wall_ms", b->started_wall_ms);
    member_u64(w, "elapsed_ms", elapsed_ms);
    if (elapsed_ms) json_key(w, "rate"), json_double(w, (b->succeeded + b->failed) * 1000.0 / (double)elapsed_ms);
}

static void attempts_write(struct json_writer *w, const struct batch *b) {
    member_object(w, "attempts");
    member_u64(w, "started", b->launches);
    member_u64(w, "failed", b->failures);
    member_u64(w, "evicted", b->evictions);
    member_u64(w, "lost", b->losses);
    json_end_object(w);
    if (!b->measured) return;
    member_object(w, "usage");
    member_u64(w, "measured", b->measured);
    member_u64(w, "mean_ms", b->run_ms_sum / b->measured);
    member_u64(w, "longest_ms", b->run_ms_most);
    member_u64(w, "mean_peak_bytes", b->peak_kib_sum / b->measured * 1024);
    member_u64(w, "highest_peak_bytes", b->peak_kib_most * 1024);
    json_end_object(w);
}

void batch_brief_write(struct json_writer *w, const struct state *state, const struct batch *batch, uint64_t wall_ms) {
    const Conclave__Batches__Terms *terms = batch->parsed;
    member_u64(w, "number", batch->number);
    member_string(w, "name", batch->name);
    member_string(w, "owner", batch->owner);
    member_string(w, "role", batch_role(state, batch));
    if (terms->spec->user) member_string(w, "user", terms->spec->user);
    member_string(w, "state", batch_phase_name(batch_phase(batch)));
    member_bool(w, "ended", batch_has_ended(batch));
    member_string(w, "kind", terms->n_array ? "array" : terms->lines ? "lines" : terms->gang ? "gang" : "single");
    member_u64(w, "count", batch->count);
    member_u64(w, "waiting", batch_waiting(batch));
    member_u64(w, "running", batch->running);
    member_u64(w, "succeeded", batch->succeeded);
    member_u64(w, "failed", batch->failed);
    spec_command_write(w, terms->spec);
    json_key(w, "priority"), json_i64(w, terms->priority);
    if (terms->no_requeue) member_bool(w, "no_requeue", true);
    if (batch->elastic) member_bool(w, "elastic", true);
    if (batch->count == 1 && batch->running) batch_notice_write(w, state, batch_task_at(state, batch, 0));
    if (state_config(state)->level >= CPU_BINDING_LEVEL)
        member_bool(w, "cpu_binding", role_binds_cpus(state, batch_role(state, batch)));
    if (batch->identity) member_string(w, "identity", job_identity_name(batch->identity));
    if (batch->parent) member_u64(w, "parent", batch->parent);
    member_u64(w, "revision", batch->revision);
    if (batch_phase(batch) == BATCH_RECEIVING) member_u64(w, "received", batch->received);
    if (batch->broken_by) member_u64(w, "broken_by", batch->broken_by);
    times_write(w, batch, wall_ms);
    attempts_write(w, batch);
}

static bool is_asked(const struct question *q, const struct view *view, const struct batch *b) {
    if (q->batch.state != BATCHES_ALL && batch_has_ended(b) != (q->batch.state == BATCHES_ENDED)) return false;
    if (*q->batch.name && strcmp(q->batch.name, b->name) != 0) return false;
    if (*q->role && strcmp(q->role, batch_role(view->state, b)) != 0) return false;
    return (question_finds(q, b->name) || question_finds(q, b->owner)) && is_in_sight(view->state, view->caller, b);
}

void batches_write(struct json_writer *w, const struct question *q, const struct view *view) {
    const struct batch **asked = malloc((state_batch_count(view->state) + 1) * sizeof *asked);
    struct page page = question_page(q);
    size_t count = 0;
    if (!asked) view_fail(w);
    for (const struct batch *b = NULL; asked && (b = state_batch_next(view->state, b ? b->number : 0));)
        if (is_asked(q, view, b)) asked[count++] = b;
    member_array(w, "batches");
    for (; count > 0 && view_goes_on(view, w); count--) {
        if (!page_takes(&page)) continue;
        json_begin_object(w);
        batch_brief_write(w, view->state, asked[count - 1], view->soft->wall_ms);
        json_end_object(w);
    }
    json_end_array(w);
    member_u64(w, "left_out", page.left_out);
    free(asked);
}

static void terms_write(struct json_writer *w, const struct view *view, const struct batch *batch) {
    Conclave__Services__Spec spec = *batch->parsed->spec;
    Conclave__Services__App app;
    struct buf text;
    Conclave__Batches__Terms terms = *batch->parsed;
    terms.time_limit_ms = batch_time_limit_ms(batch);
    terms.max_running = batch_max_running(batch);
    if (batch->has_new_time_limit) terms.has_time_limit_ms = terms.time_limit_ms != 0;
    if (batch->has_new_max_running) terms.has_max_running = terms.max_running != 0;
    compose_terms_print(w, &terms);
    buf_init(&text, RESOURCES_BYTES);
    if (resources_print_text(&batch->policy.need.amounts, &text)) view_fail(w);
    member_text(w, "resources", &text);
    buf_done(&text);
    if (!caller_owns_batch(view->caller, view->state, batch)) (void)spec_hide_variables(&spec, &app);
    member_message(w, "spec", &spec.base);
}

static void failing_write(struct json_writer *w, const struct state *state, const struct batch_question *q) {
    if (!q->failing[0].agent) return;
    member_array(w, "failing_machines");
    for (size_t i = 0; i < FAILING_MACHINES_MAX; i++) {
        const struct agent *agent = state_agent(state, q->failing[i].agent);
        if (!agent) continue;
        json_begin_object(w);
        member_string(w, "machine", agent->hostname);
        member_u64(w, "failures", q->failing[i].failures);
        json_end_object(w);
    }
    json_end_array(w);
}

void batch_write(struct json_writer *w, const struct question *q, const struct view *view) {
    const struct batch *batch = batch_in_sight(view->state, view->caller, q->batch.number);
    if (!batch) return;
    batch_brief_write(w, view->state, batch, view->soft->wall_ms);
    if (q->batch.brief) return;
    terms_write(w, view, batch);
    if (*batch->peers) member_string(w, "peers", batch->peers);
    batch_failures_write(w, view, batch);
    batch_losses_write(w, view, batch);
    failing_write(w, view->state, &q->batch);
}
