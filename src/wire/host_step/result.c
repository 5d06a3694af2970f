/* SPDX-License-Identifier: Apache-2.0 */
#include "wire/host_step/result.h"

#include <string.h>

#include "base/array.h"
#include "wire/utf8.h"

bool step_result_parse(char *text, struct step_result *ret) {
    static const struct {
        const char *name;
        Conclave__HostStep__Status__State state;
    } states[] = {{"running", HOST_STATE(RUNNING)},
                  {"awaits-verdict", HOST_STATE(AWAITS_VERDICT)},
                  {"succeeded", HOST_STATE(SUCCEEDED)},
                  {"failed", HOST_STATE(FAILED)}};
    char *lines[6];
    for (size_t i = 0; i < ARRAY_SIZE(lines); i++) {
        lines[i] = strsep(&text, "\n");
        if (!text) return false;
        text_plain(utf8_repair(lines[i]));
    }
    for (size_t i = 0; i < ARRAY_SIZE(states); i++) {
        if (strcmp(lines[1], states[i].name) != 0) continue;
        *ret = (struct step_result){.id = lines[0],
                                    .state = states[i].state,
                                    .boot_id = lines[2],
                                    .needs_reboot = !strcmp(lines[3], "1"),
                                    .version = lines[4],
                                    .message = lines[5]};
        return true;
    }
    return false;
}
