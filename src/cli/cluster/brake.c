/* SPDX-License-Identifier: Apache-2.0
 * conclave agent release-brake: an operator says that the agents which fell silent together are really lost. */
#include <inttypes.h>
#include <stdio.h>

#include "cli/client/client.h"
#include "cli/cluster/commands.h"
#include "cli/term/print.h"
#include "conclave/admin.pb-c.h"

int agent_release_brake_main(int argc, char **argv) {
    struct options o = {0};
    const struct flag table[] = {OPTION_FLAGS(o), {0}};
    const struct request request = {.method = "POST",
                                    .path = "/conclave/v1/agents/release-brake",
                                    .body = "{}",
                                    .timeout_ms = 10000,
                                    .follow = true};
    struct err err = {0};
    struct arena arena;
    ProtobufCMessage *message = NULL;
    int rest, code;
    if (options_parse(table, &o, argc, argv, &rest, &code)) return code;
    arena_init(&arena, CLIENT_ANSWER_MAX);
    int rc = client_ask_message(&o, &request, &conclave__admin__brake_released__descriptor, &arena, &message, &err);
    uint32_t agents = rc == 0 ? ((const Conclave__Admin__BrakeReleased *)message)->agents : 0;
    if (rc == 0 && o.output != OUTPUT_TABLE)
        print_row(message);
    else if (agents)
        printf("The brake is released for %" PRIu32
               " silent agents. Their tasks are replaced when their time is over.\n",
               agents);
    else if (rc == 0)
        printf("The brake does not hold, or was released already, so nothing has changed.\n");
    arena_done(&arena);
    return rc ? fail(&err) : 0;
}
