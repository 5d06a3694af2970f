/* SPDX-License-Identifier: Apache-2.0
 * conclave host remove retires a host. The leader does the work (scheduler/operations/removal). */
#include <string.h>

#include "base/crc32c.h"
#include "cli/operation/operation_client.h"

/* The leader plans again for the start, and rejects it if the question is no longer the one that the user saw. */
static int removal_start(struct operation_client *c, const char *name, bool restore) {
    const Conclave__OperationApi__Started *dry = NULL;
    int rc = service_post(&c->client, API(remove_host, &dry, .name = name, .restore = restore, .dry_run = true), NULL);
    if (rc) return rc;
    const char *question = dry->plan ? dry->plan->question : NULL;
    const uint64_t crc = question ? crc32c(0, question, strlen(question)) : 0;
    return operation_start(c, API(remove_host, NULL, .name = name, .restore = restore, .question_crc = crc));
}

CLI_COMMAND(
    "host", "remove", host_remove_main, .operands = "NAME",
    .help = "permanently remove a live or dead host with its agent and its master",
    .about = "NAME is a host name, an address, an agent ID or a master ID. A live host is drained first, and "
             "its volumes move. The plan lists what would be lost, and asks before losing anything.\n" OPERATION_ABOUT,
    .like = "retire decommission",
    .examples = "conclave host remove host3 --plan\n"
                "conclave host remove host3 --restore\n");
int host_remove_main(int argc, char **argv) {
    static struct operation_client c;
    bool restore = false;
    const struct flag table[] = {
        OPERATION_FLAGS(c),
        {"restore", FLAG_BOOL, &restore, .help = "restore the volumes that cannot move from their backups"},
        {0}};
    int rest, code;
    if (service_client_begin(&c.client, table, argc, argv, &rest, &code)) return code;
    return operation_client_end(&c, removal_start(&c, argv[rest], restore));
}
