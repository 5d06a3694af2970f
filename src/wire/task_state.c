/* SPDX-License-Identifier: Apache-2.0 */
#include "wire/task_state.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/number.h"
#include "wire/names.h"

static const struct {
    const char *name;
    bool terminal, reportable;
} task_states[TASK_STATES] = {
    [TASK_STARTING] = {"TASK_STARTING", false, true},
    [TASK_RUNNING] = {"TASK_RUNNING", false, true},
    [TASK_FINISHED] = {"TASK_FINISHED", true, true},
    [TASK_FAILED] = {"TASK_FAILED", true, true},
    [TASK_KILLED] = {"TASK_KILLED", true, true},
    [TASK_LOST] = {"TASK_LOST", true, true},
    [TASK_STAGING] = {"TASK_STAGING", false, false},
    [TASK_ERROR] = {"TASK_ERROR", true, true},
    [TASK_KILLING] = {"TASK_KILLING", false, true},
    [TASK_DROPPED] = {"TASK_DROPPED", true, true},
    [TASK_UNREACHABLE] = {"TASK_UNREACHABLE", false, false},
    [TASK_GONE] = {"TASK_GONE", true, true},
    [TASK_GONE_BY_OPERATOR] = {"TASK_GONE_BY_OPERATOR", true, false},
    [TASK_UNKNOWN] = {"TASK_UNKNOWN", false, false},
};

bool task_state_terminal(uint32_t state) {
    return state < TASK_STATES && task_states[state].terminal;
}

const char *task_state_name(uint32_t state) {
    return state < TASK_STATES ? task_states[state].name : "TASK_UNKNOWN";
}

bool task_state_reportable(uint32_t state) {
    return state < TASK_STATES && task_states[state].reportable;
}

struct hash128 task_digest(const char *framework_id, const char *task_id, struct launch_id launch, uint32_t state) {
    char text[2 * (ID_BYTES_MAX + 1) + 80];
    size_t framework_len = strnlen(framework_id, ID_BYTES_MAX), task_len = strnlen(task_id, ID_BYTES_MAX);
    size_t len = 0;
    memcpy(text, framework_id, framework_len);
    len += framework_len;
    text[len++] = '\0';
    memcpy(text + len, task_id, task_len);
    len += task_len;
    text[len++] = '\0';
    len += number_print(launch.index, text + len);
    text[len++] = '.';
    len += number_print(launch.n, text + len);
    text[len++] = '.';
    len += number_print(launch.k, text + len);
    text[len++] = '\0';
    len += number_print(state, text + len);
    return hash128_of(text, len);
}
