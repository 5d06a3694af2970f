/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/deployments/deployer.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/hash.h"
#include "base/slab.h"
#include "scheduler/api/deployments/run.h"

#define SLICE_MS 5  /* of the state thread, for all deployments together */
#define POLL_MS  20 /* between two turns of a deployment that waits */

struct deployer {
    struct call base;
    uv_timer_t timer;
    struct slab_table runs; /* struct run, by the number of its deployment */
    uint64_t known;         /* no deployment up to this number lacks its run */
    uint64_t cursor;        /* the run that had the last turn */
    bool is_closed;
};

static void on_timer(uv_timer_t *timer);

static void turns_within(struct deployer *d, uint64_t ms) {
    if (d->is_closed) return;
    if (!uv_is_active((uv_handle_t *)&d->timer) || uv_timer_get_due_in(&d->timer) > ms)
        CHECK(uv_timer_start(&d->timer, on_timer, ms, 0) == 0);
}

static void on_result(struct deployer *d) {
    turns_within(d, 1); /* A timeout of 0 could keep the loop from polling. */
}

/* Returns why the intent cannot be carried out, or NULL. */
static const char *intent_load(struct run *r) {
    static const Intent empty = CONCLAVE__DEPLOYMENTS__INTENT__INIT;
    const struct bytes packed = r->record->intent;
    bool replaces = false;
    r->intent = conclave__deployments__intent__unpack(&r->arena.allocator, packed.len, packed.data);
    if (!r->intent || r->intent->n_services != deployment_size(r->record)) {
        r->intent = &empty;
        return "the leader cannot read the deployment";
    }
    for (uint32_t i = 0; i < r->intent->n_services; i++) {
        const IntentService *service = r->intent->services[i];
        if (run_entry_find(r, service->name) != NO_ENTRY) return "a service is listed twice";
        map_put(&r->entries, hash64_of(service->name, strlen(service->name)), i + 1);
        r->has_definitions |= intent_defines(service);
        replaces |= service->replace;
    }
    return replaces && !r->has_definitions ? "replace: this requires a service with a definition" : NULL;
}

static void phase_enter(struct run *r, enum deployment_phase phase) {
    r->phase = phase;
    r->position = 0;
    r->since_ms = 0;
}

static void run_turn(struct run *r) {
    if (r->record->phase > r->phase) phase_enter(r, r->record->phase);
    const char *fault = r->intent || r->phase == DEPLOY_STAGING ? NULL : intent_load(r);
    if (fault && r->phase < DEPLOY_RELEASING) run_fail(r, 400, NULL, "%s", fault);
    run_response_take(r);
    if (run_has_stepped(r) || clock_mono_ms() < r->due_ms) return;
    r->has_waited = false;
    while (r->phase < DEPLOY_DONE && phase_advance(r))
        phase_enter(r, r->phase == DEPLOY_DEPLOYING ? DEPLOY_DONE : r->phase + 1);
    if (run_has_stepped(r)) return;
    run_step_drop(r); /* It has only served as memory. */
    if (r->phase > r->record->phase)
        run_report(r, NULL, false);
    else if (r->has_waited)
        run_delay(r, POLL_MS);
}

static void run_drop(struct deployer *d, uint64_t number) {
    struct run *r = slab_get(&d->runs, number);
    run_step_drop(r);
    map_done(&r->entries);
    arena_done(&r->arena);
    slab_drop(&d->runs, number);
}

static void runs_add(struct deployer *d, const struct state *state) {
    for (const struct deployment_record *record; (record = state_deployment_next(state, d->known));) {
        d->known = record->number;
        if (!deployment_is_active(record)) continue;
        struct run *r = slab_put(&d->runs, record->number);
        r->deployer = d;
        r->base = &d->base;
        r->wake = on_result;
        arena_init(&r->arena, CALL_ANSWER_MAX);
    }
}

static bool leads(const struct deployer *d) {
    return d->base.lead->current && !replica_handing_over(d->base.lead->replica);
}

static void on_timer(uv_timer_t *timer) {
    struct deployer *d = timer->data;
    const struct leader *lead = d->base.lead;
    if (!leads(d)) return;
    runs_add(d, lead->state);
    uint64_t end_ms = clock_mono_ms() + SLICE_MS, left = slab_count(&d->runs);
    for (; left > 0 && clock_mono_ms() < end_ms; left--) {
        struct run *r = slab_next(&d->runs, d->cursor + 1, &d->cursor);
        if (!r) r = slab_next(&d->runs, 0, &d->cursor);
        r->state = lead->state;
        r->record = state_deployment(lead->state, d->cursor);
        r->now_ms = leader_cluster_ms(lead);
        if (!r->record || !deployment_is_active(r->record))
            run_drop(d, d->cursor);
        else if (!run_awaits_response(r))
            run_turn(r);
    }
    if (slab_count(&d->runs)) turns_within(d, left ? 1 : POLL_MS);
}

void deployer_wake(struct deployer *d) {
    if (!leads(d)) return;
    if (state_deployment_next(d->base.lead->state, d->known))
        turns_within(d, 1);
    else if (slab_count(&d->runs))
        turns_within(d, POLL_MS);
}

void deployer_reset(struct deployer *d) {
    for (uint64_t number; slab_next(&d->runs, 0, &number);)
        run_drop(d, number);
    d->known = d->cursor = 0;
}

struct deployer *deployer_new(const struct call *base) {
    struct deployer *d = calloc(1, sizeof *d);
    CHECK(d && uv_timer_init(base->parts->loop, &d->timer) == 0);
    d->base = *base;
    d->timer.data = d;
    uv_unref((uv_handle_t *)&d->timer);
    slab_init(&d->runs, sizeof(struct run));
    return d;
}

void deployer_close(struct deployer *d) {
    d->is_closed = true;
    deployer_reset(d);
    uv_close((uv_handle_t *)&d->timer, NULL);
}

void deployer_free(struct deployer *d) {
    if (d) slab_done(&d->runs);
    free(d);
}
