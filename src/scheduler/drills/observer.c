/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/drills/observer.h"

#include "base/clock.h"
#include "scheduler/drills/prober.h"
#include "scheduler/drills/report.h"
#include "scheduler/state/services/services.h"
#include "wire/protobuf.h"

#define NOTE_MARK      15 /* no protobuf message starts with this byte */
#define SEND_MS        500
#define LIVE_MS        500 /* a master that replays the log passes the first phase faster than this */
#define ELAPSED_MAX_MS (INT64_C(1) << 40)

int64_t observer_elapsed_ms(const struct observer *o) {
    return o->has_origin ? (int64_t)clock_mono_ms() - o->origin_ms : -DRILL_LEAD_MS;
}

static void observer_begin(struct observer *o, const struct drill *drill) {
    *o = (struct observer){
        .lead = o->lead, .observation = CONCLAVE__DRILL__OBSERVATION__INIT, .begun_ms = clock_mono_ms()};
    arena_init(&o->arena, DRILL_ARENA_BYTES);
    o->plan = drill_plan_load(drill, &o->arena);
    o->observation.drill = drill->number;
    o->observation.elapsed_ms = -DRILL_LEAD_MS;
    for (size_t i = 0; i < o->plan->n_checks; i++)
        FIELD_APPEND(&o->arena, &o->observation, checks,
                     builder_message(&o->arena, &conclave__drill__availability__descriptor));
    o->prober = prober_start(o->plan);
}

static void observer_end(struct observer *o, bool wait) {
    if (o->plan) arena_done(&o->arena);
    o->plan = NULL;
    if (o->prober && prober_stop(o->prober, wait)) o->prober = NULL;
}

void observer_done(struct observer *o) {
    observer_end(o, true);
}

/* Only a master that has missed the start depends on its wall clock. */
static void origin_find(struct observer *o, const struct drill *drill) {
    uint64_t wall_ms = clock_wall_ms() + DRILL_LEAD_MS;
    bool is_live = drill->phase == DRILL_STARTING && clock_mono_ms() - o->begun_ms >= LIVE_MS;
    o->has_origin = true;
    o->origin_ms = (int64_t)clock_mono_ms() + DRILL_LEAD_MS;
    if (is_live) return;
    if (wall_ms > drill->fault_wall_ms) o->origin_ms -= (int64_t)(wall_ms - drill->fault_wall_ms);
    o->observation.unobserved_ms = 1; /* it lacks the responses from before the fault */
}

static bool service_is_up(const struct state *state, const char *name, const struct drill *cut) {
    const struct service *service = name ? state_service_by_name(state, name) : NULL;
    if (!service || service->stopped || !service->count) return true; /* a user has turned it off */
    for (const struct slot *slot = NULL; (slot = service_slot_after(service, slot));) {
        const struct task *copy = slot_endpoint(state, slot);
        if (slot->result == SLOT_FINISHED || slot->rested) return true;
        if (copy && !(cut && drill_cuts_agent(cut, copy->agent))) return true;
    }
    return false;
}

static void checks_sample(struct observer *o, const struct drill *drill, int64_t now_ms) {
    const struct state *state = o->lead->state;
    const struct drill *cut = now_ms < (int64_t)drill->duration_ms ? drill : NULL;
    for (size_t i = 0; i < o->plan->n_checks; i++) {
        const DrillCheck *check = o->plan->checks[i];
        Availability *a = o->observation.checks[i];
        if (o->prober) availability_response(a, now_ms, prober_take(o->prober, i));
        uint32_t failures = o->prober ? prober_take_failures(o->prober, i) : 0;
        if (now_ms > 0) a->failed_probes += failures;
        bool is_ready = service_is_up(state, check->service, cut) && service_is_up(state, check->proxy, cut);
        if (is_ready && !a->probed) availability_up(a, now_ms);
        if (!is_ready && now_ms > 0) a->unready_ms += (uint64_t)(now_ms - o->observation.elapsed_ms);
    }
    o->observation.elapsed_ms = now_ms;
}

static void checks_skip(struct observer *o, int64_t now_ms) {
    for (size_t i = 0; o->prober && i < o->plan->n_checks; i++) {
        (void)prober_take(o->prober, i);
        (void)prober_take_failures(o->prober, i);
    }
    observation_skip(&o->observation, now_ms);
}

/* What a master sees from inside the cut says nothing about clients, so it only adopts the others' observations. */
static bool is_blind(const struct observer *o, const struct drill *drill, int64_t now_ms) {
    if (now_ms < 0 || drill->kind == DRILL_LEADER || !drill_plan_has_master(o->plan, o->lead->config->replica.node_id))
        return false;
    return !o->lead->current || now_ms < (int64_t)drill->duration_ms;
}

/* The holder of a floating address reaches it even while nobody else does, so a URL gets the worst measurement. */
static void urls_compare(struct observer *o, const Observation *other) {
    if (other->n_checks != o->plan->n_checks || other->elapsed_ms < o->observation.elapsed_ms - BLIND_MIN_MS) return;
    for (size_t i = 0; i < other->n_checks; i++) {
        if (o->plan->checks[i]->service || !other->checks[i]->probed) continue;
        availability_take_worse(o->observation.checks[i], other->checks[i]);
        if (!availability_is_down(other->checks[i], other->elapsed_ms)) continue;
        o->down_elsewhere = o->plan->checks[i]->name;
        o->down_elsewhere_ms = other->elapsed_ms;
    }
}

const char *observer_down_check(const struct observer *o) {
    const int64_t now_ms = o->observation.elapsed_ms;
    for (size_t i = 0; i < o->plan->n_checks; i++)
        if (!o->plan->checks[i]->ignored && availability_is_down(o->observation.checks[i], now_ms))
            return o->plan->checks[i]->name;
    return now_ms - o->down_elsewhere_ms <= BLIND_MIN_MS ? o->down_elsewhere : NULL;
}

/* A master learns of the start late, but never early. So the furthest clock of a complete observation is the best. */
static void observation_take(struct observer *o, const Observation *other) {
    if (!other || other->drill != o->observation.drill || other->elapsed_ms > ELAPSED_MAX_MS) return;
    if (!other->unobserved_ms && other->elapsed_ms > observer_elapsed_ms(o))
        o->origin_ms = (int64_t)clock_mono_ms() - other->elapsed_ms;
    observation_adopt(&o->observation, other);
    urls_compare(o, other);
}

static void observation_share(struct observer *o, const struct drill *drill) {
    struct replica_status status;
    struct arena arena;
    struct buf note;
    arena_init(&arena, DRILL_ARENA_BYTES);
    observation_take(o, drill_progress_load(drill, &arena)->observation);
    arena_done(&arena);
    buf_init(&note, DRILL_BYTES_MAX);
    (void)buf_append_byte(&note, NOTE_MARK);
    (void)protobuf_print(&o->observation.base, &note);
    replica_status(o->lead->replica, &status);
    for (unsigned i = 0; i < status.peer_count && !note.failed; i++)
        if (status.peers[i].id != status.node_id)
            replica_note(o->lead->replica, status.peers[i].id, note.data, note.len);
    buf_done(&note);
}

void observer_tick(struct observer *o) {
    const struct drill *drill = state_drill_active(o->lead->state);
    if (!drill || !o->plan || drill->number != o->observation.drill) {
        observer_end(o, false);
        if (!drill || o->prober) return;
        observer_begin(o, drill);
    }
    if (!o->has_origin && drill->phase != DRILL_PREPARING) origin_find(o, drill);
    int64_t now_ms = observer_elapsed_ms(o);
    if (is_blind(o, drill, now_ms) || now_ms - o->observation.elapsed_ms > BLIND_MIN_MS)
        checks_skip(o, now_ms);
    else
        checks_sample(o, drill, now_ms);
    if (!o->has_origin || clock_mono_ms() < o->send_ms) return;
    o->send_ms = clock_mono_ms() + SEND_MS;
    observation_share(o, drill);
}

bool observer_note_take(struct observer *o, const uint8_t *data, size_t len) {
    struct arena arena;
    if (len == 0 || data[0] != NOTE_MARK) return false;
    if (!o->plan || !o->has_origin) return true;
    arena_init(&arena, DRILL_ARENA_BYTES);
    observation_take(o, protobuf_load(&conclave__drill__observation__descriptor, data + 1, len - 1, &arena));
    arena_done(&arena);
    return true;
}
