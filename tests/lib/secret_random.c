/* SPDX-License-Identifier: Apache-2.0 */
#include "secret_random.h"

#include "scheduler/state/command.h"
#include "scheduler/state/services/order.h"
#include "scheduler/state/incidents/history.h"
#include "scheduler/state/notices.h"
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
    const struct command *set = COMMAND(
        secret_set, .has_again = again, .again = again, .role = (char *)(below(draw, 8) ? "*" : "a/b"), .name = name,
        .version = version_of(state, name) + ((below(draw, 8) != 0) != again), .kind = ONE_OF(kinds),
        .key_id = {below(draw, 16) ? 16 : 3, bytes}, .sealed = {sizeof bytes - below(draw, 6), bytes},
        .has_of_file = true, .of_file = below(draw, 2), .has_update = true, .update = below(draw, 2));
    set->message->principal = (char *)(bytes[1] % 2 ? "ada" : "local:root");
    return make_packed(set->message);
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

static struct made random_incident(struct draw *draw, const struct state *state) {
    const struct incident_entry *known = state_incident_entry(state, below(draw, 8));
    const struct incident_facts facts = {known ? known->kind : below(draw, INCIDENT_KINDS),
                                         ONE_OF(secret_names),
                                         "4",
                                         "down",
                                         "it fails",
                                         "host",
                                         "*",
                                         1};
    Conclave__Log__IncidentEntry row = incident_row(&facts, below(draw, 2) ? 1 : 20000), ended = row,
                                 *rows[] = {&row, &ended};
    ended.number = known ? known->number : 0;
    ended.has_ended_ago_ms = true;
    ended.ended_ago_ms = below(draw, 3);
    return MAKE(incident_change, .entries = rows, .n_entries = 1 + below(draw, 2));
}

static struct made random_notice(struct draw *draw, const struct state *state) {
    static const char *const kinds[] = {"alarm", "service", "machine", "machine", ""};
    const struct secret *url = state_secret(state, SECRET_OF_CLUSTER, WEBHOOK_URL, 0);
    const struct notice *due = state_notice_due(state), *first = state_notice_after(state, NULL);
    uint8_t bytes[SECRET_SEAL_BYTES + 4] = {1};
    Conclave__Log__Trouble trouble = CONCLAVE__LOG__TROUBLE__INIT, *begun[] = {&trouble, &trouble};
    uint64_t number = first ? first->number + below(draw, 4) : 1, ended[] = {number, number};
    uint32_t kind = below(draw, 32);
    if (!url || kind == 0)
        return MAKE(secret_set, .role = (char *)SECRET_OF_CLUSTER, .name = (char *)WEBHOOK_URL,
                    .kind = (char *)"secret", .version = url ? url->version + 1 : 1, .key_id = {16, bytes},
                    .sealed = {sizeof bytes, bytes});
    if (kind == 1) return MAKE(secret_remove, .role = (char *)SECRET_OF_CLUSTER, .name = (char *)WEBHOOK_URL);
    if (kind < 16) return MAKE(notice_sent, .message = due && below(draw, 8) ? notice_message(due) : number);
    trouble.kind = ONE_OF(kinds);
    trouble.name = ONE_OF(secret_names);
    trouble.text = (char *)"it fails";
    return MAKE(notice_change, .begun = begun, .n_begun = below(draw, 3), .ended = ended, .n_ended = below(draw, 3));
}

/* It takes the lock of "db", and writes the volume that other services do. */
static struct made random_one_off(struct draw *draw) {
    static const char *const names[] = {"db-run-00000001", "db-run-00000002"};
    Conclave__Services__Spec spec = CONCLAVE__SERVICES__SPEC__INIT;
    Conclave__Services__Schedule schedule = CONCLAVE__SERVICES__SCHEDULE__INIT;
    Conclave__Services__OneOff one_off = CONCLAVE__SERVICES__ONE_OFF__INIT;
    char *volumes[] = {(char *)"data:/data"};
    one_off.service = (char *)"db";
    one_off.has_shares_volumes = one_off.shares_volumes = below(draw, 2);
    spec.command = (char *)"sleep 1";
    spec.schedule = below(draw, 8) ? &schedule : NULL;
    spec.one_off = &one_off;
    spec.has_exclusive = spec.exclusive = below(draw, 2);
    spec.volumes = volumes;
    spec.n_volumes = below(draw, 2);
    return MAKE(service_put, .name = ONE_OF(names), .spec = &spec);
}

struct made secret_random(struct draw *draw, const struct state *state) {
    uint32_t kind = state_leader(state)->index ? below(draw, 128) : UINT32_MAX;
    if (kind < 3) return random_set(draw, state);
    if (kind == 3) return MAKE(secret_remove, .role = (char *)"*", .name = ONE_OF(secret_names));
    if (kind == 13 && state_keeps_incidents(state)) return random_incident(draw, state);
    if (kind >= 7 && kind < 14 && state_config(state)->level >= NOTICES_LEVEL)
        return kind == 7 ? random_one_off(draw) : random_notice(draw, state);
    return kind < 7 ? random_put(draw, state) : service_random(draw, state);
}
