/* SPDX-License-Identifier: Apache-2.0 */
#include "certificate_random.h"

#include "scheduler/state/command.h"
#include "scheduler/state/secrets.h"
#include "scheduler/state/sites/certificates.h"

#define MAKE(...)       make_packed(COMMAND(__VA_ARGS__)->message)
#define ONE_OF(choices) ((char *)(choices)[below(draw, sizeof(choices) / sizeof *(choices))])

static const char *const names[] = {"a.test", "a.test", "b.test", "*.a.test", "*.a.test", "No name"};
static const char *const roles[] = {"", "*", "shop", "shop/web", "shop", "no role"};

static uint32_t below(struct draw *draw, uint32_t n) {
    return draw->below(draw->ctx, n);
}

static Conclave__Log__SealedValue random_value(struct draw *draw) {
    static uint8_t bytes[SECRET_SEAL_BYTES + 16] = {1, 2, 3};
    Conclave__Log__SealedValue value = CONCLAVE__LOG__SEALED_VALUE__INIT;
    value.key_id = (ProtobufCBinaryData){below(draw, 16) ? 16 : 3, bytes};
    value.sealed = (ProtobufCBinaryData){below(draw, 16) ? sizeof bytes : SECRET_SEAL_BYTES, bytes};
    return value;
}

static Conclave__Log__OrderHistory random_history(struct draw *draw) {
    Conclave__Log__OrderHistory history = CONCLAVE__LOG__ORDER_HISTORY__INIT;
    history.orders = below(draw, 4);
    history.failures = below(draw, 4);
    history.ordered_wall_ms = history.first_wall_ms = history.debt_wall_ms = draw->cluster_ms;
    history.blind = below(draw, 2);
    return history;
}

/* It is sometimes outdated. */
static uint64_t random_revision(struct draw *draw, const struct state *state, const char *name) {
    const struct certificate *known = state_certificate(state, name);
    return (known ? known->revision : 0) + (below(draw, 8) == 0);
}

static struct made random_set(struct draw *draw, const struct state *state, char *name) {
    Conclave__Log__CertificateSet set = CONCLAVE__LOG__CERTIFICATE_SET__INIT;
    Conclave__Log__SealedValue value = random_value(draw);
    Conclave__Log__OrderHistory history = random_history(draw);
    set.name = name;
    set.role = ONE_OF(roles);
    set.source = below(draw, 12) ? CERTIFICATE_ACME + below(draw, 3) : 0;
    set.has_privileged = set.privileged = below(draw, 2);
    set.has_ordered = below(draw, 2);
    set.ordered = random_revision(draw, state, name);
    set.history = set.has_ordered || below(draw, 16) == 0 ? &history : NULL;
    if (below(draw, 3) == 0) set.dns_hook = &value;
    if (set.dns_hook && below(draw, 8)) return make_packed(COMMAND_OF(certificate_set, &set)->message);
    set.chain = (char *)(below(draw, 16) ? "chain" : "");
    set.key = below(draw, 16) ? &value : NULL;
    set.names = below(draw, 16) ? name : NULL;
    set.issuer = below(draw, 4) ? (char *)"An authority" : NULL;
    set.has_begins_wall_ms = set.has_expires_wall_ms = true;
    set.begins_wall_ms = draw->cluster_ms;
    set.expires_wall_ms = draw->cluster_ms + below(draw, 16);
    return make_packed(COMMAND_OF(certificate_set, &set)->message);
}

static struct made random_account(struct draw *draw) {
    Conclave__Log__SealedValue key = random_value(draw);
    if (below(draw, 2)) return MAKE(acme_set, .key = &key, .thumbprint = below(draw, 8) ? (char *)"thumbprint" : NULL);
    return MAKE(acme_set, .server = (char *)"https://ca.test", .email = (char *)"a@a.test", .ca = (char *)"chain",
                .has_order_limit = true, .order_limit = below(draw, 4));
}

struct made certificate_random(struct draw *draw, const struct state *state) {
    if (state_config(state)->level < CERTIFICATES_LEVEL || below(draw, 2)) return command_random(draw, state);
    char *name = ONE_OF(names), *role = ONE_OF(roles);
    Conclave__Log__OrderHistory history = random_history(draw);
    const uint64_t revision = random_revision(draw, state, name);
    draw->cluster_ms += 500;
    make_time(draw->cluster_ms, draw->cluster_ms);
    switch (below(draw, 10)) {
    case 0:
        return random_account(draw);
    case 1:
        return MAKE(certificate_fail, .name = name, .role = role, .ordered = revision, .error = (char *)"rejected",
                    .history = &history);
    case 2:
        return MAKE(certificate_request, .name = name);
    case 3:
        return MAKE(certificate_remove, .name = name, .has_unused = below(draw, 2), .unused = revision,
                    .has_retire = true, .retire = below(draw, 2));
    default:
        return random_set(draw, state, name);
    }
}
