/* SPDX-License-Identifier: Apache-2.0
 * depends_on under faults. Each release puts the job "migrate" and the service "app" in one command, with its number as
 * their command. app waits for that migration to finish, and for web to be healthy. One migration in eight fails.
 *
 * A red seed names the rule that it broke:
 *
 *   unmigrated    No copy of a release is launched before its migration, or a later one, has finished.
 *   web-unhealthy Nor unless a copy of web has been healthy since that release was put.
 *   run-again     A migration that has finished is not launched again.
 *   restart-held  A copy that has ended is started again, whatever web does.
 *   unsettled     After healing a release arrives. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "copies.h"
#include "wire/json.h"

#define SETTLE_MS 400000u
#define SIZE      "\"resources\":\"cpus:0.1;mem:32\","
#define COMMON    "\"command\":\"%" PRIu64 "\",\"user\":\"root\"," SIZE "\"stop_grace_ms\":300,"

#define REQUEST(c, ...) host_command(nemesis_leader(c), COMMAND(__VA_ARGS__)->message)

static Conclave__Services__Spec *spec_of(const char *text, struct arena *arena) {
    ProtobufCMessage *spec = NULL;
    CHECK(json_parse_exact(&conclave__services__spec__descriptor, (const uint8_t *)text, strlen(text), arena, &spec,
                           NULL) == 0);
    return (Conclave__Services__Spec *)spec;
}

static void release_put(struct cluster *c, uint64_t release) {
    Conclave__Log__ServicePut app = CONCLAVE__LOG__SERVICE_PUT__INIT, migrate = app, *puts[] = {&app, &migrate};
    struct arena arena;
    char text[600];
    arena_init(&arena, 1u << 20);
    snprintf(text, sizeof text, "{" COMMON "\"schedule\":{\"awaited\":true,\"keep\":3}}", release);
    migrate.name = (char *)owned_names[OWNED_MIGRATE];
    migrate.spec = spec_of(text, &arena);
    snprintf(text, sizeof text,
             "{" COMMON
             "\"drain_ms\":%d,\"restart\":{\"delay_ms\":%d},\"update\":{\"order\":\"stop-first\",\"monitor_ms\":200},"
             "\"depends_on\":[{\"service\":\"migrate\",\"condition\":\"service_completed_successfully\"},"
             "{\"service\":\"web\",\"condition\":\"service_healthy\"}]}",
             release, COPIES_DRAIN_MS, COPIES_DELAY_MS);
    app.name = (char *)owned_names[OWNED_APP];
    app.spec = spec_of(text, &arena);
    REQUEST(c, service_put_all, .n_puts = 2, .puts = puts);
    arena_done(&arena);
}

void order_round(struct cluster *c) {
    struct ordered *order = &c->world->copies->order;
    if (c->cfg.seed % 3 != 0 || nemesis_one_in(c, 2)) return;
    if (nemesis_may(c, "the owner puts a release")) release_put(c, ++order->written);
}

/* ---- the rules ---- */

static uint64_t release_of(const char *command) {
    return strtoull(command, NULL, 10);
}

static void launch_judge(struct cluster *c, const struct copy *copy) {
    const struct ordered *order = &c->world->copies->order;
    uint64_t release = release_of(copy->command);
    if (copy->of == OWNED_MIGRATE && release <= order->migrated)
        cluster_red(c, "run-again", "%s is launched, although release %" PRIu64 " is migrated", copy->id,
                    order->migrated);
    if (copy->of == OWNED_APP && release > order->migrated)
        cluster_red(c, "unmigrated", "%s of release %" PRIu64 " is launched before its migration", copy->id, release);
    if (copy->of == OWNED_APP && release > order->seen)
        cluster_red(c, "web-unhealthy", "%s is launched, and web has not been healthy since its release", copy->id);
}

void order_commands_judge(struct cluster *c, const struct state *state) {
    struct copies *all = c->world->copies;
    struct ordered *order = &all->order;
    const struct service *migrate = state_service_by_name(state, owned_names[OWNED_MIGRATE]);
    if (migrate == NULL) return;
    order->put = release_of(state_version(state, migrate->version)->parsed->command);
    for (const struct copy *copy = all->items; copy < all->items + all->count; copy++) {
        const struct task *task =
            copy->of == OWNED_WEB || copy->of == OWNED_MIGRATE ? state_task(state, copy->task) : NULL;
        if (task == NULL) continue;
        if (copy->of == OWNED_WEB && task->state == TASK_RUNNING && task->healthy) order->seen = order->put;
        if (copy->of == OWNED_MIGRATE && task->state == TASK_FINISHED && !copy->killed &&
            release_of(copy->command) > order->migrated)
            order->migrated = release_of(copy->command);
    }
    for (; order->judged < all->count; order->judged++)
        launch_judge(c, &all->items[order->judged]);
}

/* ---- after healing ---- */

static const struct copy *app_serving(const struct cluster *c) {
    const struct copies *all = c->world->copies;
    for (const struct copy *copy = all->items; copy < all->items + all->count; copy++)
        if (copy->of == OWNED_APP && copy->runs && copy->listed && release_of(copy->command) == all->order.written)
            return copy;
    return NULL;
}

static const struct service *leaders(const struct cluster *c, enum owned of) {
    const struct host *leader = nemesis_leader(c);
    return leader == NULL || leader->state == NULL ? NULL : state_service_by_name(leader->state, owned_names[of]);
}

/* The owner applies the same file again and again, which repeats a migration that has failed. */
void order_end(struct cluster *c) {
    struct ordered *order = &c->world->copies->order;
    if (order->written == 0) return;
    order->written++;
    for (unsigned ms = 0; !c->red && (app_serving(c) == NULL || leaders(c, OWNED_APP) == NULL ||
                                      leaders(c, OWNED_APP)->phase != SERVICE_STEADY);
         ms += 500) {
        release_put(c, order->written);
        cluster_run(c, 500);
        if (ms > SETTLE_MS) cluster_red(c, "unsettled", "release %" PRIu64 " has not arrived", order->written);
    }
    const struct copy *before = app_serving(c);
    for (unsigned ms = 0; !c->red && (app_serving(c) == NULL || app_serving(c) == before); ms += 500) {
        const struct service *app = leaders(c, OWNED_APP);
        REQUEST(c, service_stop, .name = (char *)owned_names[OWNED_WEB]);
        if (app != NULL)
            REQUEST(c, task_kill, .framework_id = state_framework(nemesis_leader(c)->state, app->framework)->id,
                    .task_id = (char *)before->id);
        cluster_run(c, 500);
        if (ms > SETTLE_MS) cluster_red(c, "restart-held", "%s was killed, and nothing takes its place", before->id);
    }
}
