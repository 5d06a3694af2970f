/* SPDX-License-Identifier: Apache-2.0
 * The owner of the services, who changes them at the worst moments. Each wish is numbered as a fault (nemesis.c). */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "copies.h"
#include "wire/json.h"

#define SETTLE_MS 400000u /* more than the longest delay before a restart */
#define YEAR_MS   UINT64_C(31536000000)

#define WISH(c, ...) host_command(nemesis_leader(c), COMMAND(__VA_ARGS__)->message)

void owner_new(struct cluster *c) {
    c->world->copies = calloc(1, sizeof *c->world->copies); /* left to the end of the run */
    CHECK(c->world->copies != NULL);
    c->world->copies->batch = command_batch_new();
}

/* As the leader has it; NULL without one. */
static const struct service *service_of(const struct cluster *c, enum owned of) {
    const struct host *leader = nemesis_leader(c);
    return leader == NULL || leader->state == NULL ? NULL : state_service_by_name(leader->state, owned_names[of]);
}

static void put(struct cluster *c, enum owned of, const char *command, unsigned deadline_ms) {
    static const char *const overlaps[] = {"skip", "queue", "replace"};
    char text[768], own[256] = "";
    struct arena arena;
    ProtobufCMessage *spec = NULL;
    if (of == OWNED_WEB)
        snprintf(own, sizeof own, ",\"port_names\":[\"http\"],\"health\":{\"tcp\":true,\"interval_ms\":200}");
    if (of == OWNED_JOB)
        snprintf(own, sizeof own, ",\"schedule\":{\"cron\":\"*/%d * * * * *\",\"keep\":3,\"overlap\":\"%s\"}",
                 COPIES_PERIOD_S, overlaps[c->proposals % 3]);
    if (of != OWNED_JOB && networks_wanted(c))
        snprintf(own + strlen(own), sizeof own - strlen(own),
                 ",\"stack\":\"s\",\"stack_service\":\"%s\",\"networks\":[\"n\"]%s", owned_names[of],
                 of == OWNED_WEB ? ",\"public_ports\":[\"80:80\"]" : "");
    int len =
        snprintf(text, sizeof text,
                 "{\"command\":\"%s\",\"user\":\"root\",\"labels\":[{\"key\":\"at\",\"value\":\"%" PRIu64 "\"}],"
                 "\"resources\":\"cpus:%s;mem:32\",\"drain_ms\":%d,\"stop_grace_ms\":300,\"restart\":{\"delay_ms\":%d},"
                 "\"update\":{\"order\":\"%s\",\"monitor_ms\":200,\"deadline_ms\":%u}%s}",
                 command, cluster_ms(c), strcmp(command, "huge") == 0 ? "99" : "0.1", COPIES_DRAIN_MS, COPIES_DELAY_MS,
                 of == OWNED_DB ? "stop-first" : "start-first", deadline_ms, own);
    arena_init(&arena, 1u << 20);
    CHECK(json_parse_exact(&conclave__services__spec__descriptor, (uint8_t *)text, (size_t)len, &arena, &spec, NULL) ==
          0);
    WISH(c, service_put, .name = (char *)owned_names[of], .spec = (Conclave__Services__Spec *)spec,
         .has_count = of != OWNED_JOB, .count = 2);
    arena_done(&arena);
}

/* ---- while the faults go on ---- */

static void wish(struct cluster *c) {
    static const char *const wishes[] = {"good", "good",  "good",    "exit",     "sick",
                                         "huge", "scale", "restart", "rollback", "stop"};
    enum owned of = nemesis_one_in(c, 2) ? OWNED_WEB : (enum owned)nemesis_pick(c, 0, OWNED_COUNT - 1);
    const char *what = wishes[nemesis_pick(c, 0, sizeof wishes / sizeof *wishes - 1)];
    uint32_t count = (uint32_t)nemesis_pick(c, 1, 3);
    char *name = (char *)owned_names[of];
    if (!nemesis_may(c, "the owner of %s wants: %s", name, what)) return;
    if (strcmp(what, "scale") == 0)
        WISH(c, service_scale, .name = name, .count = count);
    else if (strcmp(what, "restart") == 0)
        WISH(c, service_restart, .name = name);
    else if (strcmp(what, "rollback") == 0)
        WISH(c, service_rollback, .name = name);
    else if (strcmp(what, "stop") == 0)
        WISH(c, service_stop, .name = name);
    else
        put(c, of, of == OWNED_JOB || (of == OWNED_DB && strcmp(what, "sick") == 0) ? "good" : what, 3000);
}

/* It is always the first master's, because a majority of wrong clocks is believed. */
static void clock_jumps(struct cluster *c) {
    struct host *h = &c->hosts[0];
    if (!nemesis_may(c, "the clock of %s jumps by a year", h->name)) return;
    h->wall_ahead_ms = h->wall_ahead_ms > 0 ? 0 : YEAR_MS;
    c->struck[STRIKE_CLOCK_AHEAD] = true;
}

void owner_round(struct cluster *c) {
    for (enum owned of = 0; of < OWNED_COUNT; of++)
        if (service_of(c, of) == NULL) put(c, of, "good", 3000);
    if (!nemesis_one_in(c, 4)) wish(c);
    order_round(c);
    if (nemesis_one_in(c, 8)) clock_jumps(c);
    if (nemesis_one_in(c, 6) && nemesis_may(c, "the leader crashes at the next step"))
        c->world->copies->step_crashes = 1;
}

static void leader_crashes(void *ctx) {
    struct host *leader = nemesis_leader(ctx);
    if (leader != NULL && leader->up) host_crash(leader);
}

void owner_sees_step(struct cluster *c, const char *step) {
    static const struct {
        const char *step;
        enum strike strike;
    } steps[] = {{"begin", STRIKE_AT_BEGIN}, {"launch", STRIKE_AT_LAUNCH},    {"withdraw", STRIKE_AT_WITHDRAW},
                 {"kill", STRIKE_AT_KILL},   {"finish", STRIKE_AT_FINISH},    {"time_out", STRIKE_AT_TIME_OUT},
                 {"undo", STRIKE_AT_UNDO},   {"complete", STRIKE_AT_COMPLETE}};
    for (size_t i = 0; i < sizeof steps / sizeof *steps && c->world->copies->step_crashes > 0; i++) {
        if (strcmp(steps[i].step, step) != 0) continue;
        c->world->copies->step_crashes--;
        c->struck[steps[i].strike] = true;
        world_at(c->world->machines[0].h, rng_below(&c->rng, 10000), leader_crashes, c);
    }
}

/* ---- after healing ---- */

static bool wants_good(const struct cluster *c, const struct service *service) {
    return strcmp(state_version(nemesis_leader(c)->state, service->version)->parsed->command, "good") == 0;
}

/* The service has its number of processes, all of its wanted version and in discovery, and no others. */
static bool is_whole(const struct cluster *c, const struct service *service, enum owned of) {
    const struct copies *all = c->world->copies;
    unsigned running = 0, right = 0;
    for (const struct copy *copy = all->items; copy < all->items + all->count; copy++) {
        if (copy->of != of || !copy->runs) continue;
        running++;
        right += copy->listed && copy->version == service->version;
    }
    return service->phase == SERVICE_STEADY && running == service->count && right == running;
}

/* An update must end by itself. The owner helps only where no update is left that could. */
static void settle(struct cluster *c, enum owned of) {
    for (unsigned ms = 0; !c->red; ms += 500) {
        cluster_run(c, 500);
        nemesis_restart(c, true);
        const struct service *service = service_of(c, of);
        if (ms > SETTLE_MS)
            cluster_red(c, "unsettled", "%s is %s, with %u copies in discovery", owned_names[of],
                        service == NULL ? "missing" : service_phase_name(service->phase), c->world->copies->listed[of]);
        if (service == NULL || service->stopped || (service->phase != SERVICE_UPDATING && !wants_good(c, service)))
            put(c, of, "good", 60000);
        else if (is_whole(c, service, of))
            return;
    }
}

/* A whole update in which the leader crashes at every step. A good one must arrive, and a bad one must go back. */
static void update_under_fire(struct cluster *c, const char *command) {
    bool good = strcmp(command, "good") == 0;
    const struct service *web = service_of(c, OWNED_WEB);
    if (web == NULL || !nemesis_may(c, "the leader crashes at every step of an update to '%s'", command)) return;
    uint64_t version = web->version, revision = web->revision;
    c->world->copies->step_crashes = UINT32_MAX;
    put(c, OWNED_WEB, command, good ? 60000 : 3000);
    settle(c, OWNED_WEB);
    c->world->copies->step_crashes = 0;
    web = service_of(c, OWNED_WEB);
    if (!c->red && web->revision != revision && (web->version != version) != good)
        cluster_red(c, "unsettled", "the update to '%s' has ended with the wrong version", command);
    cluster_run(c, 20); /* a last crash may be on its way */
    if (!c->red) nemesis_heal(c);
}

static bool all_unreachable(struct cluster *c) {
    struct state_counts counts = {.agents_active = 1};
    if (nemesis_leader(c) != NULL) state_counts(nemesis_leader(c)->state, &counts);
    return counts.agents_active == 0;
}

static void machine_cut(struct cluster *c, unsigned machine, bool cut) {
    for (unsigned i = 0; i < HOSTS_MAX; i++)
        c->cut[i][HOSTS_MAX + machine] = c->cut[HOSTS_MAX + machine][i] = cut;
}

static void all_machines_cut_off(struct cluster *c) {
    if (!nemesis_may(c, "all machines are cut off until they are unreachable, and return one by one")) return;
    for (unsigned i = 0; i < c->world->machine_count; i++)
        machine_cut(c, i, true);
    (void)cluster_until(c, all_unreachable, SETTLE_MS);
    for (unsigned i = 0; i < c->world->machine_count; i++) {
        cluster_run(c, 500);
        machine_cut(c, i, false);
    }
    settle(c, OWNED_DB);
    settle(c, OWNED_WEB);
}

void owner_end(struct cluster *c) {
    static const char *const commands[] = {"good", "sick", "huge"};
    c->hosts[0].wall_ahead_ms = 0;
    for (unsigned i = 0; i < c->world->machine_count; i++)
        tasks_kill_strays(&c->world->machines[i]);
    settle(c, OWNED_DB);
    settle(c, OWNED_WEB);
    networks_settle(c);
    if (!c->red && nemesis_one_in(c, 2)) update_under_fire(c, commands[nemesis_pick(c, 0, 2)]);
    if (!c->red && nemesis_one_in(c, 3)) all_machines_cut_off(c);
    if (!c->red) order_end(c);
    for (unsigned ms = 0; !c->red && (nemesis_leader(c) == NULL || state_service_count(nemesis_leader(c)->state) > 0);
         ms += 500) {
        for (enum owned of = 0; of < (c->world->copies->order.written ? OWNED_ALL : OWNED_COUNT); of++)
            WISH(c, service_remove, .name = (char *)owned_names[of]);
        cluster_run(c, 500);
        if (ms > SETTLE_MS) cluster_red(c, "unsettled", "a service that was removed is still there");
    }
    networks_settle(c);
}
