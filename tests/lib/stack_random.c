/* SPDX-License-Identifier: Apache-2.0 */
#include "stack_random.h"

#include "base/check.h"
#include "network_random.h"
#include "scheduler/state/command.h"
#include "scheduler/state/requests/idempotency.h"
#include "scheduler/state/secrets.h"
#include "scheduler/state/services/commits.h"
#include "scheduler/state/services/stacks.h"
#include "wire/json.h"

#define MAKE(...) signed_make(state, COMMAND(__VA_ARGS__)->message)

static const char *const names[] = {"web", "db", "job"};

static uint32_t below(struct draw *draw, uint32_t n) {
    return draw->below(draw->ctx, n);
}

/* Some commands have an idempotency key, which a command shortly before may have used. */
static struct made signed_make(const struct state *state, const Conclave__Log__Command *unsigned_command) {
    Conclave__Log__Command command = *unsigned_command;
    Conclave__Log__Idempotency key = CONCLAVE__LOG__IDEMPOTENCY__INIT;
    uint8_t id[16] = {0};
    store_u64(id, state_applied_index(state) / 8);
    key.id = key.fingerprint = key.draft = (ProtobufCBinaryData){sizeof id, id};
    key.has_draft = true;
    if (state_config(state)->level >= IDEMPOTENCY_LEVEL && id[0] % 4 == 0) command.idempotency = &key;
    command.principal = (char *)"ada";
    return make_packed(&command);
}

static char digest[] = "sha256:1111111111111111111111111111111111111111111111111111111111111111";

static struct made random_put(struct draw *draw, const struct state *state, char *stack, Conclave__Log__Deployment *d) {
    static const char *const images[] = {NULL, "app:1", "app:2"};
    Conclave__Services__Spec spec = CONCLAVE__SERVICES__SPEC__INIT;
    Conclave__Services__Schedule schedule = CONCLAVE__SERVICES__SCHEDULE__INIT;
    Conclave__Services__SecretUse use = CONCLAVE__SERVICES__SECRET_USE__INIT, *uses[] = {&use};
    const struct secret *secret = state_secret(state, "*", "a", 0);
    char *name = (char *)names[below(draw, 3)], *volume = (char *)"data:/data";
    use.name = (char *)"a";
    use.has_version = schedule.has_awaited = schedule.awaited = true;
    use.version = secret ? (uint32_t)secret->version : 0;
    spec.command = (char *)"sleep 1";
    spec.stack = stack;
    spec.stack_service = name;
    spec.image = (char *)images[below(draw, 3)];
    spec.schedule = *name == 'j' ? &schedule : NULL;
    spec.secrets = uses;
    spec.n_secrets = secret && below(draw, 2);
    spec.volumes = &volume;
    spec.n_volumes = *name == 'd';
    return MAKE(service_put, .name = name, .spec = &spec, .source = stack,
                .digest = *name == 'd' && d && d->more ? digest : NULL, .deployment = d);
}

static struct made random_staging(struct draw *draw, const struct state *state, char *service, uint64_t ticket) {
    const struct secret *secret = state_secret(state, "*", "a", 0);
    uint8_t bytes[SECRET_SEAL_BYTES + 4] = {1};
    char *role = (char *)"*";
    switch (below(draw, 4)) {
    case 0:
        return MAKE(secret_set, .role = role, .name = (char *)"a", .version = secret ? secret->version + 1 : 1,
                    .kind = (char *)"secret", .key_id = {16, bytes}, .sealed = {sizeof bytes, bytes},
                    .has_of_file = true, .of_file = true, .has_ticket = true, .ticket = ticket);
    case 1:
        return MAKE(secret_remove, .role = role, .name = (char *)"a", .has_ticket = true,
                    .ticket = secret ? secret->ticket : ticket);
    case 2:
        return MAKE(image_put, .role = role, .name = (char *)"app:1", .digest = digest, .bytes = 1, .has_ticket = true,
                    .ticket = ticket);
    default:
        return MAKE(service_rollback, .name = service, .has_keep_secrets = true, .keep_secrets = true,
                    .has_ticket = true, .ticket = ticket);
    }
}

struct made stack_random(struct draw *draw, const struct state *state) {
    uint32_t kind = state_leader(state)->index ? below(draw, 96) : UINT32_MAX;
    if (kind > 15) return secret_random(draw, state);
    char *stack = (char *)(below(draw, 8) ? "shop" : "blog"), *role = (char *)"*";
    char *name = (char *)names[below(draw, 3)];
    const struct stack_record *known = state_stack(state, role, stack);
    const struct revision *latest = known ? stack_latest(known) : &(struct revision){0};
    Conclave__Log__Deployment d = CONCLAVE__LOG__DEPLOYMENT__INIT;
    d.ticket = state_last_ticket(state) - (below(draw, 4) == 0);
    d.message = d.commit = d.repository = name;
    d.directory = state_config(state)->level >= DEPLOYMENT_PROTECTION_LEVEL ? name : NULL;
    d.has_atomic = d.atomic = below(draw, 2);
    d.has_more = d.more = below(draw, 3) == 0;
    d.replaces = &name;
    d.n_replaces = below(draw, 4) == 0;
    const bool stages = state_config(state)->level >= STAGING_LEVEL, ordered = stages && d.atomic,
               keeps = stages && d.more;
    d.has_claim = d.claim = ordered;
    d.has_protection = state_config(state)->level >= DEPLOYMENT_PROTECTION_LEVEL && kind % 2;
    d.protection = kind == 3 ? DEPLOYMENT_PROTECTION(ALL) : DEPLOYMENT_PROTECTION(OTHER_COMMITS);
    if (kind == 1 && keeps) return random_staging(draw, state, name, d.ticket);
    if (kind == 15 && d.more)
        return MAKE(tag_pulled, .role = role, .stack = stack, .image = (char *)"app:1", .digest = digest + d.n_replaces,
                    .has_ticket = ordered, .ticket = d.ticket);
    if (kind == 14 && d.more && state_config(state)->level >= IDEMPOTENCY_LEVEL) return MAKE(request_record, );
    if (kind < 2) return MAKE(deployment_begin, );
    if (kind < 7) return random_put(draw, state, stack, kind == 2 ? NULL : &d);
    if (kind < 9)
        return MAKE(service_remove, .name = name, .deployment = kind == 7 ? NULL : &d, .has_ticket = ordered,
                    .ticket = d.ticket);
    if (kind < 11)
        return MAKE(stack_rollback, .stack = stack, .role = role, .to = latest->ordinal - below(draw, 11),
                    .latest = latest->number, .has_force = true, .force = kind == 9, .has_ticket = ordered,
                    .ticket = d.ticket, .has_keep_secrets = keeps, .keep_secrets = true);
    if (kind < 14)
        return MAKE(stack_verdict, .stack = stack, .role = role, .latest = latest->number,
                    .failure = kind == 11 ? name : NULL);
    if (kind == 14) return MAKE(service_restart, .name = name);
    return MAKE(stack_purge, .stack = stack, .role = role, .has_if_expired = true, .if_expired = below(draw, 4) != 0);
}

/* ---- whole files ---- */

static void spec_write(struct draw *draw, const struct secret *secret, const char *name, struct buf *text) {
    static const char *const web[] = {
        "\"networks\":[\"front\"],\"public_ports\":[\"80:80\"]",
        "\"networks\":[\"front\"],\"labels\":[{\"key\":\"traefik.http.routers.r.rule\",\"value\":\"Host(`a`)\"}]",
        "\"depends_on\":[{\"service\":\"job\",\"condition\":\"service_completed_successfully\"}]", "\"global\":true"};
    static const char *const db[] = {"\"volumes\":[\"data:/data\"]", "\"volumes\":[\"/srv/db:/data\"]",
                                     "\"exclusive\":true", "\"restart\":{\"condition\":\"none\"}"};
    static const char *const job[] = {"\"schedule\":{\"awaited\":true}", "\"schedule\":{\"cron\":\"* * * * *\"}",
                                      "\"schedule\":{}", "\"schedule\":{\"awaited\":true},\"networks\":[\"front\"]"};
    const unsigned image = below(draw, 2);
    (void)buf_printf(text, "{\"command\":\"sleep 1\",\"image\":\"app:%u\",", image);
    if (secret && below(draw, 2))
        (void)buf_printf(text, "\"secrets\":[{\"name\":\"a\",\"version\":%u}],", (unsigned)secret->version);
    if (image == 1) (void)buf_printf(text, "\"failover\":{\"volume_size\":\"64M\"},");
    (void)buf_printf(text, "%s}", (*name == 'w' ? web : *name == 'd' ? db : job)[below(draw, 4)]);
}

static struct made random_file(struct draw *draw, const struct state *state) {
    Conclave__Log__ServicePut items[3], *puts[3];
    Conclave__Log__Deployment d = CONCLAVE__LOG__DEPLOYMENT__INIT;
    char *stack = (char *)(below(draw, 4) ? "shop" : "blog"), *replaced = (char *)names[below(draw, 3)];
    size_t first = below(draw, 3), count = 1 + below(draw, 3);
    struct arena arena;
    struct buf text;
    arena_init(&arena, 1u << 20);
    buf_init(&text, 1024);
    d.ticket = state_last_ticket(state);
    d.has_atomic = d.atomic = below(draw, 2);
    d.replaces = &replaced;
    d.n_replaces = below(draw, 4) == 0;
    for (size_t i = 0; i < count; i++) {
        Conclave__Log__ServicePut *put = puts[i] = &items[i];
        ProtobufCMessage *spec = NULL;
        conclave__log__service_put__init(put);
        put->name = (char *)names[(first + i) % 3];
        buf_clear(&text);
        spec_write(draw, state_secret(state, "*", "a", 0), put->name, &text);
        CHECK(json_parse_exact(&conclave__services__spec__descriptor, text.data, text.len, &arena, &spec, NULL) == 0);
        put->spec = (Conclave__Services__Spec *)spec;
        put->source = put->spec->stack = stack;
        put->spec->stack_service = put->name;
        put->role = below(draw, 16) ? NULL : (char *)"a/b";
        put->has_count = !put->spec->schedule;
        put->count = below(draw, 3);
        put->has_pull = put->pull = below(draw, 8) == 0;
        put->has_take_route = put->take_route = below(draw, 4) == 0;
        put->has_no_deps = put->no_deps = put->take_route && put->count == 1;
        put->has_no_start = put->no_start = put->take_route && put->count == 2;
        put->has_no_fallback = put->no_fallback = put->count > 0;
        put->deployment = &d;
    }
    const struct made made = MAKE(service_put_all, .n_puts = count, .puts = puts);
    buf_done(&text);
    arena_done(&arena);
    return made;
}

struct made stack_file_random(struct draw *draw, const struct state *state) {
    uint32_t kind = state_keeps_revisions(state) ? below(draw, 32) : UINT32_MAX;
    if (kind == 0) return random_file(draw, state);
    return kind < 8 ? network_random(draw, state) : stack_random(draw, state);
}
