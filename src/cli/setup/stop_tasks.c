/* SPDX-License-Identifier: Apache-2.0
 * `conclave stop-tasks` finds the agent's work directory, and agent/halt/command.h does the rest. */
#include "agent/halt/command.h"
#include "base/log.h"
#include "base/settings.h"
#include "cli/client/options.h"
#include "cli/client/settings.h"

CLI_COMMAND("stop-tasks", NULL, stop_tasks_main, .help = "stop all tasks on this host, for example before a shutdown",
            .about = "Each task is stopped with its configured signal and grace period and is reported as interrupted. "
                     "The agent\ndoes not need to be running. systemd runs this command automatically. With other init "
                     "systems, run it with\n--shutdown before stopping the agent.");
int stop_tasks_main(int argc, char **argv) {
    static struct settings file;
    const char *work = NULL, *id = NULL;
    bool shutdown = false;
    const struct flag table[] = {
        {"work-dir", FLAG_STRING, &work, 1, 0, false, "DIR",
         "agent work directory (default: work-dir in conclave.conf)"},
        {"shutdown", FLAG_BOOL, &shutdown, 0, 0, false, NULL,
         "indicate that the host is shutting down; detected automatically under systemd"},
        {"id", FLAG_STRING, &id, 1, 32, false, "ID", "stop tasks only if the agent's UUID starts with this prefix"},
        {0}};
    struct err err = {0};
    int rest, rc = usage_parse(table, argc, argv, &rest, &err);
    if (rc) return rc == FLAGS_HELP ? 0 : usage_error(&err);
    if (!work) rc = settings_read(client_settings_path(), &file, &err);
    if (rc && rc != ERR_NOT_FOUND) return fail(&err);
    if (!work) work = settings_get(&file, "agent", "work-dir", NULL);
    if (!work) {
        (void)err_set(&err, ERR_INVALID, "%s does not set the agent's work-dir: specify --work-dir",
                      client_settings_path());
        return usage_error(&err);
    }
    log_setup(LOG_INFO, "stop-tasks");
    return halt_run(work, id, shutdown, &err) ? fail(&err) : 0;
}
