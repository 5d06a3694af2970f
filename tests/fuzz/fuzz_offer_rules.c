/* SPDX-License-Identifier: Apache-2.0
 * The bytes are a regex, and also the member of a SUBSCRIBE in JSON and in protobuf. */
#include <stdlib.h>

#include "base/check.h"
#include "fuzz_text.h"
#include "scheduler/offers/offer_rules.h"
#include "scheduler/frameworks/validate.h"
#include "wire/json.h"
#include "wire/pattern.h"
#include "wire/protobuf.h"

#define BUDGET_BYTES (1 << 20)

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len);

static void as_regex(char *text) {
    struct pattern *pattern = NULL;
    if (pattern_compile(text, OFFER_RULES_COST_MAX, &pattern, NULL)) return;
    CHECK(pattern_cost(pattern) <= OFFER_RULES_COST_MAX);
    bool literal = !strpbrk(text, "\\[(|*+?{^$") && strlen(text) <= PATTERN_TEXT_MAX;
    text[strnlen(text, PATTERN_TEXT_MAX)] = '\0';
    CHECK(pattern_matches(pattern, text) || !literal);
    pattern_free(pattern);
}

static void as_subscription(const ProtobufCMessage *message) {
    const Mesos__V1__Scheduler__Call__Subscribe *subscribe = (const Mesos__V1__Scheduler__Call__Subscribe *)message;
    const struct agent agent = {.number = 1, .registered = 1, .hostname = (char *)"a1.example"};
    struct offer_rules_budget budget = {.bytes = BUDGET_BYTES, .steps = 1};
    struct offer_rules *rules = NULL;
    struct err err;
    if (validate_framework(subscribe, &err) == 0 && offer_rules_new(subscribe, &budget, &rules, &err) == 0)
        for (uint32_t role = 0; role < STATE_ROLES_MAX; role++)
            (void)offer_rules_want(rules, role, &agent, &agent.total);
    offer_rules_free(rules);
    CHECK(budget.bytes == BUDGET_BYTES && !budget.postponed);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len) {
    const ProtobufCMessageDescriptor *type = &mesos__v1__scheduler__call__subscribe__descriptor;
    ProtobufCMessage *message = NULL;
    struct arena arena;
    char *text = fuzz_text((const char *)data, len);
    CHECK(text);
    as_regex(text);
    free(text);
    arena_init(&arena, 8u << 20);
    if (json_parse(type, data, len, &arena, &message, NULL) == 0) as_subscription(message);
    if (protobuf_parse(type, data, len, 0, &arena, &message, NULL) == 0) as_subscription(message);
    arena_done(&arena);
    return 0;
}
