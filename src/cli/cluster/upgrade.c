/* SPDX-License-Identifier: Apache-2.0
 * conclave upgrade check tells whether the cluster can move to the program that runs the command, and what is next. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/alarm_table/table.h"
#include "base/version.h"
#include "cli/cluster/doctor.h"
#include "scheduler/state/level.h"

/* A restart does no harm to a volume that is split, so that alarm does not stop an upgrade. */
static void alarms_check(const struct survey *s, struct findings *f) {
    for (size_t i = 0; i < s->status->n_alarms; i++) {
        const Conclave__Admin__Alarm *alarm = s->status->alarms[i];
        bool harmless = !strcmp(alarm->code, ALARM_VOLUME_SPLIT);
        findings_add(f, harmless ? VERDICT_NOTE : VERDICT_PROBLEM, alarm->next, "%s: %s", alarm->code, alarm->text);
    }
    findings_add(f, VERDICT_OK, NULL, "the cluster has a leader and no alarms");
    doctor_warnings(s, f);
}

static void quorum_check(const struct survey *s, struct findings *f) {
    unsigned voters = 0;
    for (size_t i = 0; i < s->masters; i++)
        voters += !strcmp(s->nodes[i].member->role, "voter");
    if (s->status->tolerance > 0)
        findings_add(f, VERDICT_OK, NULL, "one master can be restarted without losing quorum");
    else if (voters < 3)
        findings_add(f, VERDICT_NOTE, NULL,
                     "with fewer than 3 voters, scheduling pauses while a master restarts; tasks keep running");
    else
        findings_add(f, VERDICT_PROBLEM, "bring the other masters back online first",
                     "the cluster would lose quorum if a master restarted now");
}

static void level_check(const struct survey *s, struct findings *f) {
    if (s->status->level > level_max())
        findings_add(f, VERDICT_PROBLEM, "install a newer version; the feature level cannot be lowered",
                     "the cluster is at feature level %u, but this binary supports only up to level %u",
                     s->status->level, level_max());
    findings_add(f, VERDICT_OK, NULL, "this binary supports the cluster's feature level %u", s->status->level);
}

/* Returns a master that runs another program. The leader comes last, so that it changes only once. */
static const struct surveyed *master_to_restart(const struct survey *s) {
    const struct surveyed *found = NULL;
    for (size_t i = 0; i < s->masters; i++) {
        const Conclave__Admin__Member *m = s->nodes[i].member;
        bool same = m->version && !strcmp(m->version, conclave_version) && m->program_level == level_max();
        if (!same && (!found || !strcmp(found->member->state, "leader"))) found = &s->nodes[i];
    }
    return found;
}

static void step_check(const struct survey *s, struct findings *f) {
    const struct surveyed *master = master_to_restart(s);
    size_t count;
    const Conclave__Admin__Agent *agent, *silent = doctor_silent_agent(s, &count);
    char command[64];
    (void)snprintf(command, sizeof command, "conclave config set level %u", level_max());
    if (f->problems)
        findings_add(f, VERDICT_NOTE, NULL, "fix the problems above before restarting any master or agent");
    else if (master)
        findings_add(f, VERDICT_NOTE,
                     "install this version on the master's host, then run: systemctl restart conclave-master",
                     "%s (%s) is next", master->name, master->http ? master->http : "?");
    else if (doctor_other_agents(s, &agent))
        findings_add(f, VERDICT_NOTE,
                     "install this version on the agent's host, then run: systemctl restart conclave-agent",
                     "agent %s is next; its tasks keep running during the upgrade", agent->hostname);
    else if (silent)
        findings_add(f, VERDICT_NOTE, "wait for the agent to reconnect, then run this check again",
                     "the version of agent %s is unknown until it reconnects", silent->hostname);
    else if (s->status->level < level_max())
        findings_add(f, VERDICT_NOTE, command, "the feature level can be raised; you cannot downgrade afterward");
    findings_add(f, VERDICT_OK, NULL, "nothing is left to upgrade: all masters and agents run %s", conclave_version);
}

CLI_COMMAND(
    "upgrade", "check", upgrade_check_main, .help = "check whether it is safe to upgrade, and show the next step",
    .about = "Run this command with the new binary. Exits with 2 if it is not currently safe to restart a master.");
int upgrade_check_main(int argc, char **argv) {
    static const struct check checks[] = {{"alarms", alarms_check}, {"quorum", quorum_check},
                                          {"level", level_check},   {"versions", doctor_versions},
                                          {"step", step_check},     {0}};
    return findings_main(checks, 0, argc, argv);
}
