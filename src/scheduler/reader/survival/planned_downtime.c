/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/survival/planned_downtime.h"

#include <inttypes.h>

#include "conclave/roll.pb-c.h"
#include "scheduler/reader/services/diagnosis.h"
#include "scheduler/reader/survival/room.h"
#include "scheduler/state/batches/batches.h"
#include "scheduler/state/services/service_steps.h"
#include "scheduler/state/volumes/homes.h"
#include "scheduler/state/volumes/replicas.h"
#include "wire/builder/message_builder.h"
#include "wire/protobuf.h"

#define ARENA_BYTES (256u << 20)
#define ROWS_MAX    20000 /* in each list */

struct forecaster {
    const struct state *state;
    struct arena arena;
    struct rooms rooms;
    Conclave__Roll__Forecast forecast;
};

/* Returns a slot with a ready copy if all ready copies are on one machine, and otherwise NULL. */
static const struct slot *only_machine_slot(const struct state *state, const struct service *service) {
    const struct slot *found = NULL;
    for (const struct slot *slot = NULL; (slot = service_slot_after(service, slot));) {
        const struct task *copy = slot_endpoint(state, slot);
        if (copy && found && copy->agent != slot_endpoint(state, found)->agent) return NULL;
        if (copy) found = slot;
    }
    return found;
}

/* A copy that is lost with its host counts as a failure too, but says nothing about the service. */
static bool fails_by_itself(const struct state *state, const struct slot *slot) {
    const struct task *last = slot_end(state, slot, 0);
    return slot->unhealthy || (slot->failures > 1 && last && last->state != TASK_LOST);
}

/* Whether each of several copies has a volume, some serve, and none fails by itself. Any problem then lies with a host.
 * Stopping a further copy is what would break such a service, so the roll must not ignore it. */
static bool is_sound_group(const struct state *state, const struct service *service) {
    bool has_ready = false;
    if (service_single(service) || state_version(state, service->version)->parsed->global) return false;
    for (const struct slot *slot = NULL; (slot = service_slot_after(service, slot));) {
        if (!slot_home(state, slot).volume || fails_by_itself(state, slot)) return false;
        has_ready |= slot_endpoint(state, slot) != NULL;
    }
    return has_ready;
}

static bool is_complete(const struct state *state, const struct service *service) {
    for (const struct slot *slot = NULL; (slot = service_slot_after(service, slot));)
        if (!slot_endpoint(state, slot)) return false;
    return true;
}

/* Returns why the copy cannot run on another machine, or NULL. */
static const char *tie_of(struct forecaster *f, const struct slot *slot, const struct agent *agent, struct home home) {
    const struct version *version = state_version(f->state, slot->version);
    if (home.volume) return builder_text(&f->arena, "volume %s is stored there", home.volume->name);
    if (home.agent) return "it must run beside another service there";
    if (version->parsed->global) return "it runs only there";
    rooms_lose(&f->rooms, agent);
    return room_search(&f->rooms, version, true).result == PLACE_NONE ? "no other host can run it" : NULL;
}

static void service_forecast(struct forecaster *f, const struct service *service) {
    const struct slot *slot = only_machine_slot(f->state, service);
    const struct agent *agent = slot ? state_agent(f->state, slot_endpoint(f->state, slot)->agent) : NULL;
    if (!agent || f->forecast.n_downtimes == ROWS_MAX) return;
    const struct home home = slot_home(f->state, slot);
    const bool switches = home.volume && volume_replicated(home.volume) && volume_secondary(f->state, home.volume);
    const char *tie = switches ? NULL : tie_of(f, slot, agent, home);
    if (!tie && !switches && !(service_single(service) && service_pace(f->state, service).stop_first)) return;
    Conclave__Roll__Downtime *d = builder_message(&f->arena, &conclave__roll__downtime__descriptor);
    d->service = service->name;
    FIELD_SET(d, agent, agent->number);
    FIELD_SET(d, is_down, tie != NULL);
    if (tie)
        d->prediction = builder_text(&f->arena, "down while %s is out of service, because %s", agent->hostname, tie);
    else if (switches)
        d->prediction =
            builder_text(&f->arena, "restarts each time volume %s switches to its secondary", home.volume->name);
    else
        d->prediction = builder_text(&f->arena, "restarts each time it moves, because its update order is stop-first");
    f->forecast.downtimes[f->forecast.n_downtimes++] = d;
}

static void unrepeatable_add(struct forecaster *f, const struct task *task, char *name) {
    if (!task || task_state_terminal(task->latest_state) || f->forecast.n_unrepeatable == ROWS_MAX) return;
    Conclave__Roll__Unrepeatable *u = builder_message(&f->arena, &conclave__roll__unrepeatable__descriptor);
    u->agent = task->agent;
    u->name = name;
    f->forecast.unrepeatable[f->forecast.n_unrepeatable++] = u;
}

static void services_forecast(struct forecaster *f, const struct view *view) {
    int64_t budget = DIAGNOSIS_BUDGET;
    for (const struct service *s = NULL; (s = state_service_next(f->state, s ? s->number : 0));) {
        struct diagnosis d;
        for (const struct slot *slot = NULL; s->job && (slot = service_slot_after(s, slot));)
            if (slot->task)
                unrepeatable_add(f, state_task(f->state, slot->task),
                                 builder_text(&f->arena, "the running job %s", s->name));
        if (s->job || s->stopped) continue;
        if (is_sound_group(f->state, s)) {
            /* The roll waits for a missing copy, so the others predict no downtime. */
            if (is_complete(f->state, s)) service_forecast(f, s);
            continue;
        }
        diagnose(view, s, &budget, &d);
        /* A risk, such as incomplete failover protection, is no reason to treat a working service carelessly. */
        const bool is_broken =
            d.facts.failing || d.facts.unstable || (d.health.trouble && d.health.severity > SEVERITY_WARNING);
        if (is_broken && f->forecast.n_broken < ROWS_MAX) f->forecast.broken[f->forecast.n_broken++] = s->number;
        diagnosis_done(&d);
        service_forecast(f, s);
    }
}

static void batches_forecast(struct forecaster *f) {
    for (const struct batch *b = NULL; (b = state_batch_next(f->state, b ? b->number : 0));) {
        if (!b->parsed->no_requeue) continue;
        char *name = builder_text(&f->arena, "a task of batch %" PRIu64, b->number);
        for (uint64_t number = 0; (number = bits_next(&b->tasks, number));)
            unrepeatable_add(f, state_task(f->state, number), name);
    }
}

void planned_downtime_write(struct json_writer *w, const struct question *q, const struct view *view) {
    struct forecaster f = {.state = view->state, .forecast = CONCLAVE__ROLL__FORECAST__INIT};
    (void)q;
    arena_init(&f.arena, ARENA_BYTES);
    rooms_init(&f.rooms, view, "");
    f.forecast.downtimes = builder_alloc(&f.arena, ROWS_MAX * sizeof *f.forecast.downtimes);
    f.forecast.unrepeatable = builder_alloc(&f.arena, ROWS_MAX * sizeof *f.forecast.unrepeatable);
    f.forecast.broken = builder_alloc(&f.arena, ROWS_MAX * sizeof *f.forecast.broken);
    services_forecast(&f, view);
    batches_forecast(&f);
    (void)protobuf_print(&f.forecast.base, w->out);
    rooms_done(&f.rooms);
    arena_done(&f.arena);
}
