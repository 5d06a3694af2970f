/* SPDX-License-Identifier: Apache-2.0
 * conclave agent release-brake: an operator says that the agents which fell silent together are really lost. */
#include <inttypes.h>
#include <stdio.h>

#include "cli/client/api.h"
#include "cli/term/print.h"

CLI_COMMAND(
    "agent", "release-brake", agent_release_brake_main,
    .help = "allow tasks to be rescheduled after a mass agent outage",
    .about = "When most agents stop responding, the masters assume a network problem, stop marking agents as "
             "unreachable\nand raise the AGENTS_BRAKE alarm. Release the brake if you know that the machines are lost.",
    .like = "brake");
int agent_release_brake_main(int argc, char **argv) {
    struct options o = {0};
    const struct flag table[] = {OPTION_FLAGS(o), {0}};
    struct err err = {0};
    struct arena arena;
    const Conclave__Admin__BrakeReleased *released = NULL;
    int rest, code;
    if (options_parse(table, &o, argc, argv, &rest, &code)) return code;
    arena_init(&arena, CLIENT_ANSWER_MAX);
    int rc = api_change(&o, API(release_brake, &released), &arena, &err);
    uint32_t agents = rc == 0 ? released->agents : 0;
    if (rc == 0 && o.output != OUTPUT_TABLE)
        print_row(&released->base);
    else if (agents)
        printf("The brake is released for %" PRIu32
               " silent agents. Their tasks are replaced when their time is over.\n",
               agents);
    else if (rc == 0)
        printf("The brake does not hold, or was released already, so nothing has changed.\n");
    arena_done(&arena);
    return rc ? fail(&err) : 0;
}
