/* SPDX-License-Identifier: Apache-2.0
 * What an agent says of its condition: whatever comes, what is taken over is bounded and printable. */
#include <string.h>

#include "base/check.h"
#include "scheduler/agents/agent_condition.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void printable_check(const char *text, size_t size) {
    CHECK(strnlen(text, size) < size);
    for (; *text; text++)
        CHECK(*text >= ' ' && *text <= '~');
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct agent_condition c;
    struct err err;
    if (agent_condition_decode(data, size, &c, &err) != 0) return 0;
    CHECK(c.n <= CONDITION_ALARMS_MAX);
    for (size_t i = 0; i < c.n; i++) {
        CHECK(c.alarms[i].code[0]);
        printable_check(c.alarms[i].code, sizeof c.alarms[i].code);
        printable_check(c.alarms[i].text, sizeof c.alarms[i].text);
        printable_check(c.alarms[i].next, sizeof c.alarms[i].next);
    }
    return 0;
}
