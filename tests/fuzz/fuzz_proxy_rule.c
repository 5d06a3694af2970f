/* SPDX-License-Identifier: Apache-2.0
 * The input is the rule of a router. If the parser finds it bound to its host names, then apply must find such a name
 * too, or no role would own it. And it must mean the same between brackets, where the masters may put it. */
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "fuzz_text.h"
#include "services/proxy/rule.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len);

static void rule_check(const char *text, bool tcp, bool v2) {
    struct rule_host_walk walk = {.token.at = text};
    struct proxy_rule rule, again;
    char why[PROXY_WHY_BYTES];
    size_t hosts = 0;
    while (rule_host_next(&walk))
        hosts++;
    if (!proxy_rule_parse(text, tcp, v2, &rule, why)) {
        CHECK(*why);
        return;
    }
    CHECK(rule.len <= strlen(text));
    CHECK(rule.wide || hosts > 0);
    char *wrapped = malloc(rule.len + sizeof "!!()");
    CHECK(wrapped);
    (void)snprintf(wrapped, rule.len + sizeof "!!()", "!!(%.*s)", (int)rule.len, text);
    if (proxy_rule_parse(wrapped, tcp, v2, &again, why))
        CHECK(again.wide == rule.wide);
    else
        CHECK(strstr(why, "deep"));
    free(wrapped);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len) {
    char *text = fuzz_text((const char *)data, len);
    for (unsigned way = 0; way < 4; way++)
        rule_check(text, way & 1, way & 2);
    free(text);
    return 0;
}
