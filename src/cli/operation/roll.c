/* SPDX-License-Identifier: Apache-2.0
 * conclave maintenance roll starts or schedules a roll. */
#include "cli/operation/operation_client.h"
#include "wire/host_step/inbox.h"

#define NOT_GIVEN UINT64_MAX
#define DAY_MS    86400000

CLI_COMMAND("maintenance", "roll", maintenance_roll_main, .operands = "[HOST...]",
            .help = "drain the hosts in turn, and run a command on each or reboot it",
            .about = "A host is taken only when the cluster can spare it. " OPERATION_ABOUT,
            .examples = "conclave maintenance roll --reboot\n"
                        "conclave maintenance roll --run 'apt-get -y upgrade' --reboot --if-needed\n"
                        "conclave maintenance roll --reboot --if-needed --schedule '0 3 * * sun'\n");
int maintenance_roll_main(int argc, char **argv) {
    static struct operation_client c;
    Conclave__RollApi__RollRequest r = CONCLAVE__ROLL_API__ROLL_REQUEST__INIT;
    uint64_t parallel = 0;
    bool reboot = false, if_needed = false;
    const struct flag table[] = {
        OPERATION_FLAGS(c),
        {"run", FLAG_STRING, &r.command, 1, HOST_STEP_COMMAND_MAX, false, "COMMAND",
         "run this shell command as root on each drained host"},
        {"reboot", FLAG_BOOL, &reboot, .help = "reboot each host, after the command if there is one"},
        {"if-needed", FLAG_BOOL, &if_needed, .help = "reboot only the hosts whose distribution asks for it"},
        {"parallel", FLAG_U64, &parallel, 1, 1000, false, "N",
         "take up to this many hosts of one zone at once (default: 1)"},
        {"within", FLAG_TIME, &r.within_ms, 0, DAY_MS, false, "DURATION",
         "time for batch and framework tasks to finish before they are stopped (default: 5m)"},
        {"timeout", FLAG_TIME, &r.timeout_ms, 1000, DAY_MS, false, "DURATION",
         "halt if a drain, command, reboot or recovery takes longer (default: 30m)"},
        {"schedule", FLAG_STRING, &r.schedule, 1, 200, false, "CRON",
         "repeat the roll at these times instead of starting it now"},
        {"time-zone", FLAG_STRING, &r.time_zone, 1, 100, false, "ZONE", "time zone of the schedule (default: UTC)"},
        {0}};
    int rest, code;
    r.within_ms = NOT_GIVEN;
    if (service_client_begin(&c.client, table, argc, argv, &rest, &code)) return code;
    r.hosts = argv + rest;
    r.n_hosts = (size_t)(argc - rest);
    r.has_reboot = r.reboot = reboot;
    r.has_if_needed = r.if_needed = if_needed;
    r.has_parallel = parallel != 0;
    r.parallel = (uint32_t)parallel;
    r.has_within_ms = r.within_ms != NOT_GIVEN;
    r.has_timeout_ms = r.timeout_ms != 0;
    return operation_client_end(&c, operation_start(&c, API_BODY(start_roll, &r, NULL)));
}
