/* SPDX-License-Identifier: Apache-2.0
 * The condition that an agent tells: strangers may send it too. */
#include "../lib/cmocka_all.h"

#include <string.h>

#include "conclave/link.pb-c.h"
#include "scheduler/agents/agent_condition.h"

static uint8_t wire[65536];

static size_t pack(const char *code, const char *text, size_t n) {
    Conclave__Link__Condition condition = CONCLAVE__LINK__CONDITION__INIT;
    Conclave__Link__Alarm alarm = CONCLAVE__LINK__ALARM__INIT, *alarms[16];
    alarm.code = (char *)(uintptr_t)code;
    alarm.text = alarm.next = (char *)(uintptr_t)text;
    for (size_t i = 0; i < 16; i++)
        alarms[i] = &alarm;
    condition.has_offers_nothing = condition.offers_nothing = 1;
    condition.n_alarms = n;
    condition.alarms = alarms;
    return conclave__link__condition__pack(&condition, wire);
}

static void a_condition_is_taken_over_and_nothing_else_is(void **state) {
    (void)state;
    struct agent_condition c = {0};
    struct err err = {0};
    char endless[4096];
    memset(endless, 'x', sizeof endless - 1);
    endless[sizeof endless - 1] = '\0';
    assert_int_equal(agent_condition_decode(wire, pack("AGENT_DISK_FULL", "no room", 2), &c, &err), 0);
    assert_true(c.offers_nothing && c.n == 2);
    assert_string_equal(c.alarms[1].code, "AGENT_DISK_FULL");
    assert_string_equal(c.alarms[1].text, "no room");
    assert_int_equal(agent_condition_decode(wire, pack("A", "\x1b[2J \xc3\xa9\n", 1), &c, &err), 0);
    assert_string_equal(c.alarms[0].text, "?[2J ???"); /* no orders to an operator's terminal */
    assert_int_equal(agent_condition_decode(wire, pack("A", endless, 1), &c, &err), 0);
    assert_int_equal(strlen(c.alarms[0].text), sizeof c.alarms[0].text - 1);
    assert_int_equal(agent_condition_decode(wire, pack("A", "", 9), &c, &err), ERR_LIMIT);
    assert_int_equal(agent_condition_decode(wire, pack("", "", 1), &c, &err), ERR_INVALID);
    assert_int_equal(agent_condition_decode(wire, pack("a b", "", 1), &c, &err), ERR_INVALID);
    assert_int_equal(agent_condition_decode(wire, pack(endless, "", 1), &c, &err), ERR_INVALID);
    size_t len = pack("AGENT_DISK_FULL", "no room", 1);
    for (size_t cut = 1; cut < len; cut++) /* torn anywhere: refused, or without its last field */
        (void)agent_condition_decode(wire, cut, &c, &err);
    assert_int_equal(agent_condition_decode(wire, 5, &c, &err), ERR_PARSE);
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_condition_is_taken_over_and_nothing_else_is)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
