/* SPDX-License-Identifier: Apache-2.0
 * The package runs `conclave release-networks` at its removal, after it has stopped the agent and the tasks. That
 * also takes the devices of replicated volumes down. */
#include <stdio.h>

#include "agent/lifecycle/network_release.h"
#include "agent/replicas/take_down.h"
#include "base/exit_status.h"
#include "base/settings.h"
#include "cli/client/settings.h"
#include "cli/term/usage.h"

CLI_COMMAND("release-networks", NULL, release_networks_main, .help = NULL); /* for the removal of the package */
int release_networks_main(int argc, char **argv) {
    static struct settings file;
    struct err err = {0};
    (void)argv;
    if (argc > 1) {
        fprintf(stderr, "conclave: release-networks takes no arguments; it reads work-dir from %s\n",
                client_settings_path());
        return EXIT_USAGE;
    }
    int rc = settings_read(client_settings_path(), &file, &err);
    if (rc && rc != ERR_NOT_FOUND) {
        fprintf(stderr, "conclave: %s\n", err.text);
        return 1;
    }
    const char *work = settings_get(&file, "agent", "work-dir", NULL);
    if (!work) return 0;
    bool released = network_release_all(work);
    return replicas_take_down(work) && released ? 0 : 1;
}
