/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/drills/injector.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "scheduler/agents/drill_frames.h"
#include "scheduler/drills/admission.h"

#define SEND_MS      250
#define KILL_LATE_MS 1000
#define STATE(name)  CONCLAVE__DRILL__STATUS__STATE__##name

struct injector_agent {
    Conclave__Drill__Status__State state; /* 0: it has not responded */
    uint64_t clock_ms, received_ms;       /* of the status that was delayed least */
    char boot_id[64];
};

void injector_init(struct injector *j, const struct drill_host *host, const struct drill *drill, struct arena *arena) {
    *j = (struct injector){.host = host, .arena = arena};
    j->agents = builder_alloc(arena, drill_agent_count(drill) * sizeof *j->agents);
}

static void on_timer_closed(uv_handle_t *handle) {
    free(handle);
}

void injector_done(struct injector *j) {
    if (j->kill_timer) uv_close((uv_handle_t *)j->kill_timer, on_timer_closed);
    j->kill_timer = NULL;
}

/* The timer ends with the term, so this master still leads. */
static void on_kill_timer(uv_timer_t *timer) {
    struct injector *j = timer->data;
    const char *obstacle = drill_masters_obstacle(j->host, j->arena);
    if (!j->host->kill) obstacle = "nothing would restart it";
    if (clock_mono_ms() > j->start_ms + KILL_LATE_MS) obstacle = "it was too busy at the scheduled time";
    if (obstacle) {
        j->error = builder_text(j->arena, "the leader was not killed: %s", obstacle);
        return;
    }
    log_event(LOG_WARN, "drill_kill", "killing this process for a drill; its unit restarts it");
    j->host->kill();
}

void injector_start(struct injector *j, const struct drill *drill) {
    uv_loop_t *loop = j->host->parts->loop;
    CHECK(!j->start_ms);
    j->start_ms = clock_mono_ms() + DRILL_LEAD_MS;
    j->send_ms = 0;
    injector_tick(j, drill);
    if (drill->kind != DRILL_LEADER) return;
    j->kill_timer = malloc(sizeof *j->kill_timer);
    CHECK(j->kill_timer && uv_timer_init(loop, j->kill_timer) == 0);
    j->kill_timer->data = j;
    uv_update_time(loop);
    (void)uv_timer_start(j->kill_timer, on_kill_timer, DRILL_LEAD_MS, 0);
}

/* An agent reads its clock before the leader receives the value, so a delay can only make its start early. */
void injector_tick(struct injector *j, const struct drill *drill) {
    if (clock_mono_ms() < j->send_ms) return;
    j->send_ms = clock_mono_ms() + SEND_MS;
    for (size_t i = 0; i < drill_agent_count(drill); i++) {
        struct injector_agent *a = &j->agents[i];
        Conclave__Drill__Order order = CONCLAVE__DRILL__ORDER__INIT;
        if (a->state == STATE(INJECTED) || a->state == STATE(FAILED)) continue;
        order.drill = drill->number;
        order.duration_ms = drill->duration_ms;
        if (clock_mono_ms() < j->start_ms && !j->error) {
            FIELD_SET(&order, start_clock_ms, a->clock_ms + (j->start_ms - a->received_ms));
            order.boot_id = a->boot_id;
        }
        agents_send_drill_order(j->host->parts->agents, drill_agent(drill, i), order);
    }
}

static const char *agent_name(const struct injector *j, uint32_t number) {
    const struct agent *agent = state_agent(j->host->parts->lead->state, number);
    return agent ? agent->hostname : "(removed)";
}

void injector_status_take(struct injector *j, const struct drill *drill, uint32_t agent,
                          const Conclave__Drill__Status *status) {
    const uint64_t now_ms = clock_mono_ms();
    size_t i = 0;
    while (i < drill_agent_count(drill) && drill_agent(drill, i) != agent)
        i++;
    if (i == drill_agent_count(drill) || status->drill != drill->number) return;
    struct injector_agent *a = &j->agents[i];
    if (!j->start_ms && (!a->state || status->clock_ms > a->clock_ms + (now_ms - a->received_ms))) {
        a->clock_ms = status->clock_ms;
        a->received_ms = now_ms;
        (void)snprintf(a->boot_id, sizeof a->boot_id, "%s", status->boot_id);
    }
    a->state = status->state == STATE(READY) && drill->phase >= DRILL_FAULT ? STATE(FAILED) : status->state;
    bool is_partial = drill->phase != DRILL_PREPARING && drill_agent_count(drill) > 1;
    if (a->state == STATE(FAILED) && !j->error)
        j->error = builder_text(j->arena, "%s was not cut off%s: %s", agent_name(j, agent),
                                is_partial ? ", although other machines of the zone may have been" : "",
                                status->error ? status->error : "its agent did not receive the request in time");
}

const char *injector_awaited(const struct injector *j, const struct drill *drill,
                             Conclave__Drill__Status__State state) {
    for (size_t i = 0; i < drill_agent_count(drill); i++)
        if (j->agents[i].state != state) return agent_name(j, drill_agent(drill, i));
    return NULL;
}
