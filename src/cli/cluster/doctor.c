/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/cluster/doctor.h"

#include <inttypes.h>
#include <string.h>

#include "base/version.h"
#include "cli/cluster/controllers.h"
#include "cli/cluster/distributions.h"
#include "cli/cluster/survival.h"
#include "wire/prometheus.h"

#define CLOCK_SKEW_S     1.0
#define FSYNC_SLOW_US    100000
#define FSYNC_SAMPLES    100 /* With fewer writes the 99th percentile is just the slowest one. */
#define OPEN_FILES_LEAST 4096
#define MIB              1048576.0

static bool metric(const struct surveyed *node, const char *name, double *ret) {
    return node->metrics && prometheus_get(node->metrics, name, ret);
}

const Conclave__Admin__Agent *doctor_silent_agent(const struct survey *s, size_t *ret_count) {
    const Conclave__Admin__Agent *first = NULL;
    *ret_count = 0;
    for (size_t i = 0; s->agents && i < s->agents->n_agents; i++) {
        const Conclave__Admin__Agent *agent = s->agents->agents[i];
        if (!agent->connected && !strcmp(agent->status, "active") && (*ret_count)++ == 0) first = agent;
    }
    return first;
}

void doctor_warnings(const struct survey *s, struct findings *f) {
    size_t silent;
    const Conclave__Admin__Agent *agent = doctor_silent_agent(s, &silent);
    if (agent)
        findings_add(f, VERDICT_NOTE,
                     "start the agent unless it is already restarting; check all agents with conclave agent ls",
                     "agent %s is not connected to the leader, but is not marked as unreachable yet%s", agent->hostname,
                     silent > 1 ? "; other agents are also affected" : "");
    for (size_t i = 0; i < s->status->n_warnings; i++) {
        const Conclave__Admin__Alarm *warning = s->status->warnings[i];
        findings_add(f, VERDICT_NOTE, warning->next, "%s: %s", warning->code, warning->text);
    }
}

static void alarms_check(const struct survey *s, struct findings *f) {
    for (size_t i = 0; i < s->status->n_alarms; i++) {
        const Conclave__Admin__Alarm *alarm = s->status->alarms[i];
        findings_add(f, VERDICT_PROBLEM, alarm->next, "%s: %s", alarm->code, alarm->text);
    }
    findings_add(f, VERDICT_OK, NULL, "the cluster has a leader and no alarms");
    doctor_warnings(s, f);
}

/* ---- clocks ---- */

/* A clock was read at some moment between our request and its answer. So its lead over ours lies in a range. */
struct clock_lead {
    double least_s, most_s;
};

static bool clock_lead_of(const struct surveyed *node, struct clock_lead *ret) {
    double clock_s;
    if (!metric(node, "conclave_clock_seconds", &clock_s)) return false;
    *ret = (struct clock_lead){clock_s - (double)node->answered_wall_ms / 1000,
                               clock_s - (double)node->asked_wall_ms / 1000};
    return true;
}

/* The median of the masters is the reference, because our own clock may be the wrong one. */
static bool clock_reference(const struct survey *s, struct clock_lead *ret) {
    struct clock_lead sorted[MASTERS_MAX], lead;
    size_t n = 0;
    for (size_t i = 0; i < s->masters; i++) {
        if (!clock_lead_of(&s->nodes[i], &lead)) continue;
        size_t at = n++;
        for (; at > 0 && sorted[at - 1].least_s > lead.least_s; at--)
            sorted[at] = sorted[at - 1];
        sorted[at] = lead;
    }
    if (n) *ret = sorted[n / 2];
    return n > 0;
}

static void clocks_check(const struct survey *s, struct findings *f) {
    struct clock_lead reference, lead;
    size_t compared = 0;
    if (!clock_reference(s, &reference)) return;
    for (size_t i = 0; i < s->count; i++) {
        if (!clock_lead_of(&s->nodes[i], &lead)) continue;
        double ahead = lead.least_s - reference.most_s, behind = reference.least_s - lead.most_s;
        compared++;
        if (ahead > CLOCK_SKEW_S || behind > CLOCK_SKEW_S)
            findings_add(f, VERDICT_PROBLEM, "synchronize the clock, for example with timedatectl set-ntp true",
                         "the clock on %s is %.1f s %s", s->nodes[i].name, ahead > 0 ? ahead : behind,
                         ahead > 0 ? "ahead" : "behind");
    }
    if (compared == 1)
        findings_add(f, VERDICT_OK, NULL, "clock skew was not checked because only 1 host reported its time");
    else
        findings_add(f, VERDICT_OK, NULL, "clocks on %zu hosts are synchronized to within %.0f s", compared,
                     CLOCK_SKEW_S);
}

/* ---- disks ---- */

static void fsync_check(const struct survey *s, struct findings *f) {
    uint64_t slowest_us = 0;
    for (size_t i = 0; i < s->masters; i++) {
        uint64_t us = s->nodes[i].member->fsync_p99_us;
        double writes = 0;
        if (us > slowest_us) slowest_us = us;
        (void)metric(&s->nodes[i], "conclave_log_fsync_duration_seconds_count", &writes);
        if (us > FSYNC_SLOW_US)
            findings_add(f, writes >= FSYNC_SAMPLES ? VERDICT_PROBLEM : VERDICT_NOTE,
                         "check for other workloads on the disk, or move the master to a faster disk",
                         "99th percentile disk sync latency is %" PRIu64 " ms on %s (%.0f writes)", us / 1000,
                         s->nodes[i].name, writes);
    }
    findings_add(f, VERDICT_OK, NULL, "99th percentile disk sync latency is at most %.1f ms",
                 (double)slowest_us / 1000);
}

static void failover_check(const struct survey *s, struct findings *f) {
    const Conclave__Admin__SlowFailover *slow = s->status->slow_failover;
    if (slow) findings_add(f, VERDICT_NOTE, slow->next, "%s", slow->text);
    findings_add(f, VERDICT_OK, NULL, "disk and network latency on the masters is low enough for fast failover");
}

static void disk_check(const struct survey *s, struct findings *f) {
    double least = -1, free_bytes, reserve, copies;
    for (size_t i = 0; i < s->masters; i++) {
        const struct surveyed *node = &s->nodes[i];
        if (metric(node, "conclave_disk_copy_on_write", &copies) && copies > 0)
            findings_add(f, s->status->level == 1 ? VERDICT_NOTE : VERDICT_PROBLEM, /* as in alarm_only_warns */
                         "on btrfs or XFS, free up space and restart the master; otherwise stop the master and move "
                         "its entire data directory to ext4 or XFS",
                         "%s uses a copy-on-write file system and will exit if its disk fills up", node->name);
        if (!metric(node, "conclave_disk_free_bytes", &free_bytes) ||
            !metric(node, "conclave_disk_reserve_bytes", &reserve))
            continue;
        if (least < 0 || free_bytes < least) least = free_bytes;
        if (free_bytes < 2 * reserve)
            findings_add(f, VERDICT_PROBLEM, "free up space on the disk that contains the master's data directory",
                         "%s has %.0f MiB of free disk space; %.0f MiB is required to accept new work", node->name,
                         free_bytes / MIB, reserve / MIB);
    }
    if (least >= 0) findings_add(f, VERDICT_OK, NULL, "every master has at least %.1f GiB free", least / MIB / 1024);
}

/* ---- ports ---- */

static bool master_runs(const struct survey *s, uint64_t id) {
    for (size_t i = 0; i < s->masters; i++)
        if (s->nodes[i].member->id == id) return s->nodes[i].metrics != NULL;
    return false;
}

static void master_links_check(const struct survey *s, const struct surveyed *master, struct findings *f) {
    static const char next[] = "open the port in any firewalls between the masters";
    for (size_t i = 0; i < master->status->n_members; i++) {
        const Conclave__Admin__Member *peer = master->status->members[i];
        if (!peer->connected && peer->peer && master_runs(s, peer->id))
            findings_add(f, VERDICT_PROBLEM, next, "%s has no connection to master %" PRIu64 " at %s", master->name,
                         peer->id, peer->peer);
    }
}

/* A blocked port for agents would show only when that master leads. If all are blocked, the firewall is ours. */
static void agent_ports_check(const struct survey *s, struct findings *f) {
    bool any_open = false;
    for (size_t i = 0; i < s->masters; i++)
        any_open |= s->nodes[i].metrics && !s->nodes[i].indirect && !s->nodes[i].link_closed;
    for (size_t i = 0; i < s->masters; i++)
        if (s->nodes[i].indirect)
            findings_add(f, VERDICT_NOTE, "run conclave doctor on a host of the cluster",
                         "the agent port of %s was not checked, because %s is unreachable from this host",
                         s->nodes[i].name, s->nodes[i].http);
        else if (s->nodes[i].link_closed)
            findings_add(f, any_open ? VERDICT_PROBLEM : VERDICT_NOTE,
                         "check that the firewall allows connections from agents",
                         "cannot connect to the agent port of %s (%s) from this host", s->nodes[i].name,
                         s->nodes[i].member->link);
}

static void ports_check(const struct survey *s, struct findings *f) {
    agent_ports_check(s, f);
    for (size_t i = 0; i < s->count; i++) {
        const struct surveyed *node = &s->nodes[i];
        if (node->status) master_links_check(s, node, f);
        if (node->metrics) continue;
        findings_add(f, VERDICT_PROBLEM,
                     node->member ? "start the master, or open its HTTP port"
                                  : "allow the masters to reach the agent's HTTP port, which is required for reading "
                                    "logs; if the agent's address has changed, update advertise in its conclave.conf",
                     "%s was not checked: %s", node->name, node->why);
    }
    findings_add(f, VERDICT_OK, NULL, "all connections are up; %zu masters and %zu agents responded", s->masters,
                 s->count - s->masters);
}

/* ---- programs ---- */

static bool is_other_version(const char *version) {
    return version && version[0] && strcmp(version, conclave_version) != 0;
}

size_t doctor_other_agents(const struct survey *s, const Conclave__Admin__Agent **ret_first) {
    size_t others = 0;
    for (size_t i = 0; s->agents && i < s->agents->n_agents; i++) {
        const Conclave__Admin__Agent *agent = s->agents->agents[i];
        if (agent->connected && is_other_version(agent->version) && others++ == 0) *ret_first = agent;
    }
    return others;
}

void doctor_versions(const struct survey *s, struct findings *f) {
    const Conclave__Admin__Agent *example = NULL;
    size_t others = doctor_other_agents(s, &example);
    for (size_t i = 0; i < s->masters; i++)
        if (is_other_version(s->nodes[i].member->version))
            findings_add(f, VERDICT_NOTE, NULL, "version mismatch: %s runs %s, but the client is %s", s->nodes[i].name,
                         s->nodes[i].member->version, conclave_version);
    if (example)
        findings_add(f, VERDICT_NOTE, "list agent versions with conclave agent ls -o wide",
                     "%zu agents are not running %s; for example, %s runs %s", others, conclave_version,
                     example->hostname, example->version);
    findings_add(f, VERDICT_OK, NULL, "all responding masters and agents run %s", conclave_version);
}

static void limits_check(const struct survey *s, struct findings *f) {
    double least = -1, files;
    for (size_t i = 0; i < s->count; i++) {
        if (!metric(&s->nodes[i], "process_max_fds", &files)) continue;
        if (least < 0 || files < least) least = files;
        if (files < OPEN_FILES_LEAST)
            findings_add(f, VERDICT_PROBLEM,
                         "raise the hard limit on open files to 65536 (LimitNOFILE=) and restart the process",
                         "%s has an open file limit of only %.0f", s->nodes[i].name, files);
    }
    if (least >= 0) findings_add(f, VERDICT_OK, NULL, "every process has an open file limit of at least %.0f", least);
}

/* These are notes, because a cluster may be meant to run without limits. */
static void cgroups_check(const struct survey *s, struct findings *f) {
    char names[CONTROLLERS_TEXT_MAX];
    size_t limiting = 0;
    for (size_t i = s->masters; i < s->count; i++) {
        const struct surveyed *agent = &s->nodes[i];
        limiting += controllers_in_state(agent->metrics, "used", names);
        for (const struct controller_lack *lack = controller_lacks; lack->state; lack++)
            if (controllers_in_state(agent->metrics, lack->state, names))
                findings_add(f, VERDICT_NOTE, lack->next, "tasks on %s run without %s limits because %s", agent->name,
                             names, lack->why);
    }
    if (limiting)
        findings_add(f, VERDICT_OK, NULL, "memory, cpu and pids limits are enforced on %zu of %zu agents", limiting,
                     s->count - s->masters);
}

static void replicas_check(const struct survey *s, struct findings *f) {
    double may_hang, version;
    for (size_t i = s->masters; i < s->count; i++) {
        /* This is only a note, because the host may use that module for something else. */
        if (metric(&s->nodes[i], "conclave_agent_unsupported_drbd_version", &version) && version > 0 && version < 10000)
            findings_add(f, VERDICT_NOTE,
                         "replace the module with DRBD 8.4, for example by removing drbd-dkms and rebooting",
                         "%s cannot store replicated volumes: unsupported DRBD module version %d.%d", s->nodes[i].name,
                         (int)version / 100, (int)version % 100);
        if (metric(&s->nodes[i], "conclave_agent_untested_drbd_version", &version) && version > 0 && version < 10000)
            findings_add(f, VERDICT_NOTE, "use a kernel with DRBD 8.4, or test a failover with conclave drill",
                         "%s has DRBD %d.%d in its 8.4 compatibility mode, which is untested with replicated volumes",
                         s->nodes[i].name, (int)version / 100, (int)version % 100);
        if (metric(&s->nodes[i], "conclave_agent_replicas_may_hang", &may_hang) && may_hang > 0)
            findings_add(
                f, VERDICT_PROBLEM, "run the agent on Linux 6.0 or later, with its work directory on ext4 or XFS",
                "a replicated volume on %s may hang and require a reboot if its peer replica fails", s->nodes[i].name);
    }
}

const struct check doctor_checks[] = {
    {"alarms", alarms_check},        {"clocks", clocks_check},      {"fsync", fsync_check},
    {"failover", failover_check},    {"zones", doctor_zones},       {"space", disk_check},
    {"network", ports_check},        {"tunnel", doctor_encryption}, {"versions", doctor_versions},
    {"system", distributions_check}, {"limits", limits_check},      {"cgroups", cgroups_check},
    {"public", doctor_public_ports}, {"drbd", replicas_check},      {"sites", doctor_sites},
    {"ipv6", doctor_ipv6},           {"backups", doctor_backups},   {0},
};

static const struct check scrub_checks[] = {{"scrub", doctor_scrub}, {0}};

CLI_COMMAND("doctor", NULL, doctor_main, .help = "check clocks, disks, ports, versions and limits on all hosts",
            .about = "Exits with 2 if a problem is found, or 3 if the cluster has no leader.\nWith --survives, any "
                     "machine that is a single point of failure counts as a problem.",
            .like = "diagnose preflight");
int doctor_main(int argc, char **argv) {
    struct options o = {0};
    const char *machine = NULL;
    struct flag_list zones = {0}; /* A list ignores CONCLAVE_ZONE, which names the zone of this host. */
    bool survives = false, scrub = false, features = false;
    const struct flag table[] = {
        {"survives", FLAG_BOOL, &survives, 0, 0, false, "",
         "report the impact of a single machine failure instead of running the checks"},
        {"machine", FLAG_STRING, &machine, 1, 255, false, "HOST",
         "with --survives, simulate the failure of this machine only"},
        {"zone", FLAG_LIST, &zones, 1, 63, false, "ZONE", "with --survives, simulate the failure of this entire zone"},
        {"scrub", FLAG_BOOL, &scrub,
         .help = "verify and repair the files of every master instead of running the checks"},
        {"features", FLAG_BOOL, &features,
         .help = "list the features that each Linux distribution supports instead of running the checks"},
        OPTION_FLAGS(o),
        {0}};
    struct err err = {0};
    int rest, code;
    if (options_parse(table, &o, argc, argv, &rest, &code)) return code;
    const char *zone = zones.count ? zones.items[0] : NULL;
    if (features && !scrub && !survives && !machine && !zone) {
        distributions_print(o.output);
        return 0;
    }
    if (features)
        (void)err_set(&err, ERR_INVALID, "--features cannot be combined with --scrub, --survives, --machine or --zone");
    else if (zones.count > 1 || (machine && zone))
        (void)err_set(&err, ERR_INVALID, "only one --machine or --zone can be specified");
    else if (scrub && (survives || machine || zone))
        (void)err_set(&err, ERR_INVALID, "--scrub cannot be combined with --survives, --machine or --zone");
    else if (scrub)
        return findings_show(scrub_checks, 0, &o);
    else if (survives)
        return survival_show(&o, machine, zone);
    else if (machine || zone)
        (void)err_set(&err, ERR_INVALID, "%s requires --survives; the other checks always cover all hosts",
                      zone ? "--zone" : "--machine");
    else
        return findings_show(doctor_checks, SURVEY_AGENTS_MAX, &o);
    return fail(&err);
}
