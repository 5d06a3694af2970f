/* SPDX-License-Identifier: Apache-2.0
 * The owner of the exclusive service and job. Each wish is numbered as a fault (nemesis.c). */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "exclusive.h"
#include "scheduler/state/services/locks.h"
#include "wire/json.h"

#define SETTLE_MS 400000u /* more than the longest delay before a restart */

void exclusive_new(struct cluster *c) {
    c->world->exclusive = calloc(1, sizeof *c->world->exclusive); /* left to the end of the run */
    CHECK(c->world->exclusive != NULL);
    if (scene_restores(c)) restore_plan(c);
}

static const struct state *leader_state(const struct cluster *c) {
    return nemesis_leader(c) == NULL ? NULL : nemesis_leader(c)->state;
}

static const struct service *service_of(const struct cluster *c, const char *name) {
    return leader_state(c) == NULL ? NULL : state_service_by_name(leader_state(c), name);
}

void exclusive_put(struct cluster *c, const char *name, unsigned count, unsigned lease_ms) {
    bool job = strcmp(name, "sweep") == 0;
    char text[512];
    struct arena arena;
    ProtobufCMessage *spec = NULL;
    int len =
        snprintf(text, sizeof text,
                 "{\"command\":\"at %" PRIu64 "\",\"user\":\"root\",\"resources\":\"cpus:0.1;mem:32\","
                 "\"exclusive\":true,\"lease_ms\":%u,\"stop_grace_ms\":%d,%s}",
                 cluster_ms(c), lease_ms, EXCLUSIVE_GRACE_MS,
                 job ? "\"schedule\":{\"cron\":\"*/3 * * * * *\",\"keep\":2,\"overlap\":\"replace\"}"
                     : "\"restart\":{\"delay_ms\":200},\"update\":{\"order\":\"start-first\",\"monitor_ms\":200}");
    arena_init(&arena, 1u << 20);
    CHECK(json_parse_exact(&conclave__services__spec__descriptor, (uint8_t *)text, (size_t)len, &arena, &spec, NULL) ==
          0);
    EXCLUSIVE_WISH(c, service_put, .name = (char *)name, .spec = (Conclave__Services__Spec *)spec, .has_count = !job,
                   .count = count);
    arena_done(&arena);
}

/* ---- while the faults go on ---- */

/* Short leases end within a fault, and long ones outlast the agent's timeout. */
static unsigned lease_pick(struct cluster *c) {
    return (unsigned)nemesis_pick(c, 2000, nemesis_one_in(c, 3) ? 12000 : 3000);
}

static void wish(struct cluster *c) {
    static const char *const wishes[] = {"update", "scale", "restart", "rollback", "stop", "remove"};
    char *name = (char *)(nemesis_one_in(c, 4) ? "sweep" : "lock");
    const char *what = wishes[nemesis_pick(c, 0, sizeof wishes / sizeof *wishes - 1)];
    unsigned count = (unsigned)nemesis_pick(c, 1, 3), lease_ms = lease_pick(c);
    if (!nemesis_may(c, "the owner of %s wants: %s", name, what)) return;
    if (strcmp(what, "scale") == 0)
        EXCLUSIVE_WISH(c, service_scale, .name = name, .count = count);
    else if (strcmp(what, "restart") == 0)
        EXCLUSIVE_WISH(c, service_restart, .name = name);
    else if (strcmp(what, "rollback") == 0)
        EXCLUSIVE_WISH(c, service_rollback, .name = name);
    else if (strcmp(what, "stop") == 0)
        EXCLUSIVE_WISH(c, service_stop, .name = name);
    else if (strcmp(what, "remove") == 0)
        EXCLUSIVE_WISH(c, service_remove, .name = name);
    else
        exclusive_put(c, name, count, lease_ms);
}

void exclusive_round(struct cluster *c) {
    unsigned lease_ms = lease_pick(c);
    if (service_of(c, "lock") == NULL) exclusive_put(c, "lock", 3, lease_ms);
    if (service_of(c, "sweep") == NULL) exclusive_put(c, "sweep", 0, lease_ms);
    if (nemesis_one_in(c, 3)) wish(c);
}

/* ---- after healing ---- */

static bool is_whole(const struct cluster *c, const struct service *service) {
    unsigned running;
    return holder_running(c, &running) != NULL && running == 1 && service->phase == SERVICE_STEADY &&
           service->slot_count == 1 && service->counts.serving == 1 && state_lock_count(leader_state(c)) == 1;
}

void exclusive_settle(struct cluster *c, unsigned lease_ms) {
    for (unsigned ms = 0; !c->red; ms += 500) {
        const struct service *service = service_of(c, "lock");
        if (ms > SETTLE_MS) cluster_red(c, "unsettled", "the exclusive service has not come to its one copy");
        if (service_of(c, "sweep") != NULL) EXCLUSIVE_WISH(c, service_remove, .name = (char *)"sweep");
        if (service == NULL || service->stopped || service->count != 1 ||
            state_version(leader_state(c), service->version)->policy.lease_ms != lease_ms)
            exclusive_put(c, "lock", 1, lease_ms);
        else if (is_whole(c, service))
            return;
        cluster_run(c, 500);
        nemesis_restart(c, true);
    }
}

void exclusive_remove(struct cluster *c) {
    for (unsigned ms = 0; !c->red && (leader_state(c) == NULL || state_service_count(leader_state(c)) > 0); ms += 200) {
        EXCLUSIVE_WISH(c, service_remove, .name = (char *)"lock");
        EXCLUSIVE_WISH(c, service_remove, .name = (char *)"sweep");
        cluster_run(c, 200);
        if (ms > SETTLE_MS) cluster_red(c, "unsettled", "a service that was removed is still there");
    }
}

static bool no_lock_is_held(struct cluster *c) {
    return leader_state(c) != NULL && state_lock_count(leader_state(c)) == 0;
}

void exclusive_end(struct cluster *c) {
    struct err err;
    if (!c->red && leader_state(c) != NULL && state_check(leader_state(c), &err) != 0)
        cluster_red(c, "state", "%s", err.text);
    scene_play(c);
    exclusive_remove(c);
    if (!c->red && !cluster_until(c, no_lock_is_held, SETTLE_MS) && !c->red)
        cluster_red(c, "unsettled", "a lock is held, although its service is gone");
}
