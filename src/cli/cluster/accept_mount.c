/* SPDX-License-Identifier: Apache-2.0
 * conclave agent accept-mount ends the alarm about a missing or changed disk. */
#include <stdio.h>

#include "cli/client/api.h"
#include "cli/client/lookup.h"
#include "cli/term/print.h"

CLI_COMMAND(
    "agent", "accept-mount", agent_accept_mount_main, "AGENT PATH",
    .help = "accept that a disk is missing or was replaced",
    .about = "Tasks that wait for the disk at the mount point PATH start with empty directories.\nNo data is deleted.");
int agent_accept_mount_main(int argc, char **argv) {
    struct options o = {0};
    const struct flag table[] = {OPTION_FLAGS(o), {0}};
    struct err err = {0};
    struct arena arena;
    ProtobufCMessage *agent = NULL;
    int rest, code;
    if (options_parse(table, &o, argc, argv, &rest, &code)) return code;
    const char *path = argv[rest + 1];
    arena_init(&arena, CLIENT_ANSWER_MAX);
    int rc = lookup(&o, "agent", argv[rest], NULL, &arena, &agent, &err);
    if (rc == 0)
        rc = api_change(&o, API(accept_mount, NULL, .agent = lookup_text(agent, "id"), .path = path), &arena, &err);
    if (rc == 0 && o.output != OUTPUT_TABLE)
        print_row(agent);
    else if (rc == 0)
        printf("%s on %s: accepted; tasks use what is there now\n", path, argv[rest]);
    arena_done(&arena);
    return rc ? fail(&err) : 0;
}
