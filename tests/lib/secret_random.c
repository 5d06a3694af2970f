/* SPDX-License-Identifier: Apache-2.0 */
#include "secret_random.h"

#include "scheduler/state/command.h"
#include "scheduler/state/services/order.h"
#include "scheduler/state/secrets.h"

#define MAKE(...)       make_packed(COMMAND(__VA_ARGS__)->message)
#define ONE_OF(choices) ((char *)(choices)[below(draw, sizeof(choices) / sizeof *(choices))])

static const char *const secret_names[] = {"a", "a", "b", "b", "c", "-"};

static uint32_t below(struct draw *draw, uint32_t n) {
    return draw->below(draw->ctx, n);
}

static uint32_t version_of(const struct state *state, const char *name) {
    const struct secret *newest = state_secret(state, "*", name, 0);
    return newest ? (uint32_t)newest->version : 0;
}

static struct made random_set(struct draw *draw, const struct state *state) {
    static const char *const kinds[] = {"secret", "secret", "secret", "secret", "config", "other"};
    uint8_t bytes[SECRET_SEAL_BYTES + 4] = {1, (uint8_t)below(draw, 9)};
    char *name = ONE_OF(secret_names);
    bool again = state_config(state)->level >= SECRET_AGAIN_LEVEL && below(draw, 6) == 0;
    return MAKE(secret_set, .has_again = again, .again = again, .role = (char *)(below(draw, 8) ? "*" : "a/b"),
                .name = name, .version = version_of(state, name) + ((below(draw, 8) != 0) != again),
                .kind = ONE_OF(kinds), .key_id = {below(draw, 16) ? 16 : 3, bytes},
                .sealed = {sizeof bytes - below(draw, 6), bytes}, .has_of_file = true, .of_file = below(draw, 2),
                .has_update = true, .update = below(draw, 2));
}

/* "web" may wait for the other two, and "job" for "db". */
static struct made random_put(struct draw *draw, const struct state *state) {
    static const char *const names[] = {"web", "web", "db", "job"};
    Conclave__Services__Spec spec = CONCLAVE__SERVICES__SPEC__INIT;
    Conclave__Services__Schedule schedule = CONCLAVE__SERVICES__SCHEDULE__INIT;
    Conclave__Services__SecretUse use = CONCLAVE__SERVICES__SECRET_USE__INIT, *uses[] = {&use};
    Conclave__Services__Dependency need = CONCLAVE__SERVICES__DEPENDENCY__INIT, *needs[] = {&need};
    char *name = ONE_OF(names);
    use.name = ONE_OF(secret_names);
    use.has_version = true;
    use.version = version_of(state, use.name) - (below(draw, 4) == 0);
    need.service = (char *)(*name == 'w' && below(draw, 2) ? "job" : "db");
    need.condition =
        (char *)condition_name(*need.service == 'j' ? CONDITION_COMPLETED : (enum condition)below(draw, 2));
    need.has_required = below(draw, 4) == 0;
    schedule.has_awaited = schedule.awaited = true;
    schedule.has_off = schedule.off = state_config(state)->level >= STACK_ORDER_LEVEL && below(draw, 6) == 0;
    spec.command = (char *)"sleep 1";
    spec.schedule = *name == 'j' ? &schedule : NULL;
    spec.secrets = uses;
    spec.n_secrets = below(draw, 2);
    spec.depends_on = needs;
    spec.n_depends_on = *name != 'd' && below(draw, 4);
    return MAKE(service_put, .name = name, .spec = &spec);
}

struct made secret_random(struct draw *draw, const struct state *state) {
    uint32_t kind = state_leader(state)->index ? below(draw, 128) : UINT32_MAX;
    if (kind < 3) return random_set(draw, state);
    if (kind == 3) return MAKE(secret_remove, .role = (char *)"*", .name = ONE_OF(secret_names));
    return kind < 7 ? random_put(draw, state) : service_random(draw, state);
}
