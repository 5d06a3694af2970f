/* SPDX-License-Identifier: Apache-2.0
 * conclave maintenance ls, add, cancel, down and up. */
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"
#include "cli/client/api.h"
#include "cli/client/lookup.h"
#include "cli/cluster/agent_drain.h"
#include "cli/cluster/proxy_drain.h"
#include "cli/log/moment.h"
#include "cli/term/list.h"
#include "wire/networks.h"

#define NS_PER_MS     UINT64_C(1000000)
#define TIME_MS_MAX   (INT64_MAX / NS_PER_MS)
#define NOT_GIVEN     UINT64_MAX
#define PAST_MS       3600000 /* so long ago a window without a length may have begun */
#define LOOK_MS       500     /* between two looks of --wait */
#define LEADERLESS_MS 60000   /* that a check may fail for want of a leader */

typedef Conclave__Maintenance__Machine Machine;
typedef Conclave__Maintenance__Machines Machines;
typedef Conclave__Log__MachineName MachineName;

struct job {
    struct options o;
    char **names;
    int count;
    const char **hosts; /* for each name, what the schedule calls that machine */
    bool adds, wait, force;
    struct arena arena, hosts_arena;
    const Machines *schedule;
    struct err err;
};

static int schedule_read(void *ctx, struct err *err) {
    struct job *j = ctx;
    arena_done(&j->arena);
    arena_init(&j->arena, CLIENT_ANSWER_MAX);
    return api_read_leader(&j->o, API(list_maintenance, &j->schedule), &j->arena, err);
}

/* False: the command is over, with *ret_code. */
static bool job_begin(struct job *j, const struct flag *table, int argc, char **argv, int *ret_code) {
    int rest;
    if (options_parse(table, &j->o, argc, argv, &rest, ret_code)) return false;
    j->names = argv + rest;
    j->count = argc - rest;
    for (int i = 0; i < j->count; i++) {
        if (!strchr(j->names[i], ',')) continue;
        (void)err_set(&j->err, ERR_INVALID, "invalid machine name '%.60s': separate multiple machines with spaces",
                      j->names[i]);
        *ret_code = usage_error(&j->err);
        return false;
    }
    arena_init(&j->arena, CLIENT_ANSWER_MAX);
    arena_init(&j->hosts_arena, CLIENT_ANSWER_MAX);
    return true;
}

static int job_end(struct job *j, int rc) {
    arena_done(&j->arena);
    arena_done(&j->hosts_arena);
    return rc ? fail(&j->err) : 0;
}

/* ---- the list ---- */

static const char *machine_cell(const void *row, char ret[CELL_BYTES]) {
    const Machine *m = row;
    return m->hostname && m->ip ? cell_printf(ret, "%s (%s)", m->hostname, m->ip) : m->hostname ? m->hostname : m->ip;
}

static const char *start_cell(const void *row, char ret[CELL_BYTES]) {
    char time[32];
    return cell_printf(ret, "%.19sZ", wall_text(((const Machine *)row)->start_wall_ms, time));
}

static const char *length_cell(const void *row, char ret[CELL_BYTES]) {
    const Machine *m = row;
    return m->has_duration_ms ? duration_text((int64_t)m->duration_ms, ret) : NULL;
}

static const char *lead_cell(const void *row, char ret[CELL_BYTES]) {
    return duration_text((int64_t)((const Machine *)row)->lead_ms, ret);
}

static const char *tasks_cell(const void *row, char ret[CELL_BYTES]) {
    const Machine *m = row;
    if (m->n_agents == 0) return "no agent";
    return m->staying ? cell_printf(ret, "%u, %u to stay", m->running, m->staying) : cell_printf(ret, "%u", m->running);
}

static const char *answers_cell(const void *row, char ret[CELL_BYTES]) {
    const Machine *m = row;
    size_t len = 0;
    for (size_t i = 0; i < m->n_answers && len < CELL_BYTES; i++)
        len += (size_t)snprintf(ret + len, CELL_BYTES - len, "%s%.40s: %s", i ? ", " : "",
                                *m->answers[i]->name ? m->answers[i]->name : m->answers[i]->framework,
                                m->answers[i]->answer);
    return len ? ret : NULL;
}

static const struct column columns[] = {
    {"MACHINE", .cell = machine_cell}, {"PHASE", .field = "phase"},
    {"START", .cell = start_cell},     {"FOR", .cell = length_cell},
    {"TASKS", .cell = tasks_cell},     {"LEAD", .cell = lead_cell},
    {"ANSWERS", .cell = answers_cell}, {0},
};

CLI_COMMAND("maintenance", "ls", maintenance_ls_main, .help = "list machines with scheduled or active maintenance");
int maintenance_ls_main(int argc, char **argv) {
    struct job j = {0};
    const struct flag table[] = {OPTION_FLAGS(j.o), {0}};
    int code;
    if (!job_begin(&j, table, argc, argv, &code)) return code;
    int rc = schedule_read(&j, &j.err);
    if (rc == 0) list_print(j.o.output, columns, j.schedule->machines, j.schedule->n_machines, NULL);
    return job_end(&j, rc);
}

/* ---- changes ---- */

static const Machine *machine_find(const struct job *j, const char *name) {
    for (size_t i = 0; i < j->schedule->n_machines; i++) {
        const Machine *m = j->schedule->machines[i];
        if ((m->hostname && !strcasecmp(m->hostname, name)) || (m->ip && !strcmp(m->ip, name))) return m;
        for (size_t k = 0; k < m->n_agents; k++)
            if (!strcmp(m->agents[k], name)) return m;
    }
    return NULL;
}

static bool is_address(const char *name) {
    return *name && !strpbrk(name, "/,") && networks_valid(name);
}

/* A machine need not have an agent. But without its flag, a time would begin the window of the others at once. */
static int stranger_check(const char *name, struct err *err) {
    const char *rest = name + strspn(name, "0123456789.");
    bool numeric = rest != name && !is_address(name);
    if (strpbrk(name, " []{}*?"))
        return err_set(err, ERR_INVALID, "invalid machine name '%.60s': pass each name as a separate argument", name);
    if (numeric && *rest && !rest[strspn(rest, "0123456789.dhms")])
        return err_set(err, ERR_INVALID, "machine %.40s not found; did you mean --in %.40s?", name, name);
    if (numeric && !rest[strspn(rest, "0123456789.-+:TZ")])
        return err_set(err, ERR_INVALID, "machine %.40s not found; to specify a time, use --at or --in", name);
    return 0;
}

/* Replaces an id, or else the attribute `name` of an agent, by its host name. A cut list could hide a namesake. */
static int host_find(const Conclave__Admin__Agents *all, bool adds, const char **name, struct err *err) {
    const char *host = NULL;
    bool several = false;
    for (size_t i = 0; i < all->n_agents; i++) {
        const Conclave__Admin__Agent *agent = all->agents[i];
        if (!strcasecmp(agent->hostname, *name)) return 0;
        if (!strcmp(agent->id, *name)) return *name = agent->hostname, 0;
        if (all->left_out || !lookup_has_name(agent, *name) || !strcmp(lookup_text(&agent->base, "status"), "gone"))
            continue;
        several = several || (host && strcmp(host, agent->hostname) != 0);
        host = agent->hostname;
    }
    if (several) return err_set(err, ERR_INVALID, "multiple machines match %.60s: specify a host name", *name);
    if (host) *name = host;
    return adds && !host ? stranger_check(*name, err) : 0;
}

/* Reads the schedule, and finds the hosts. */
static int machines_read(struct job *j) {
    const Conclave__Admin__Agents *agents = NULL;
    j->hosts = arena_alloc(&j->hosts_arena, (size_t)j->count * sizeof *j->hosts);
    CHECK(j->hosts);
    int rc = schedule_read(j, &j->err);
    for (int i = 0; rc == 0 && i < j->count; i++) {
        j->hosts[i] = j->names[i];
        if (machine_find(j, j->hosts[i])) continue;
        if (!agents) rc = api_read_leader(&j->o, API(list_agents, &agents), &j->hosts_arena, &j->err);
        if (rc == 0) rc = host_find(agents, j->adds, &j->hosts[i], &j->err);
    }
    return rc;
}

/* A machine of the schedule keeps the name that it has there. */
static MachineName **machine_names(struct job *j) {
    MachineName **all = arena_alloc(&j->hosts_arena, (size_t)j->count * sizeof(MachineName *));
    MachineName *names = arena_alloc(&j->hosts_arena, (size_t)j->count * sizeof *names);
    CHECK(all && names);
    for (int i = 0; i < j->count; i++) {
        const Machine *known = machine_find(j, j->hosts[i]);
        all[i] = &names[i];
        conclave__log__machine_name__init(all[i]);
        if (known) {
            names[i].hostname = known->hostname;
            names[i].ip = known->ip;
        } else if (is_address(j->hosts[i])) {
            names[i].ip = (char *)j->hosts[i];
        } else {
            names[i].hostname = (char *)j->hosts[i];
        }
    }
    return all;
}

/* `answer` is the result of the call. */
static int change_post(struct job *j, const struct api_call *call, struct answer *answer) {
    int rc = api_change(&j->o, call, NULL, &j->err);
    if (rc) return rc;
    if (j->o.output != OUTPUT_TABLE) printf("%.*s\n", (int)answer->body.len, (const char *)answer->body.data);
    answer_done(answer);
    return 0;
}

static int machines_change(struct job *j, enum api_id action, const char *result) {
    for (int i = 0; i < j->count; i++)
        if (!machine_find(j, j->hosts[i]))
            return err_set(&j->err, ERR_NOT_FOUND,
                           "The machine '%.100s' is not in the schedule: run conclave maintenance %s", j->names[i],
                           action != API_start_maintenance ? "ls to list scheduled machines" : "add first");
    Conclave__Log__MaintenanceDown body = CONCLAVE__LOG__MAINTENANCE_DOWN__INIT;
    struct answer answer;
    body.machines = machine_names(j);
    body.n_machines = (size_t)j->count;
    struct api_call *call = API_BODY(start_maintenance, &body, &answer);
    call->operation = &api_operations[action]; /* The three messages have the same fields. */
    int rc = change_post(j, call, &answer);
    for (int i = 0; rc == 0 && j->o.output == OUTPUT_TABLE && i < j->count; i++)
        printf("%s: %s\n", j->names[i], result);
    return rc;
}

static int start_read(const char *at, uint64_t in_ms, uint64_t *ret_ms, struct err *err) {
    struct moment moment = {.is_time = true, .wall_ms = clock_wall_ms() + (in_ms == NOT_GIVEN ? 0 : in_ms)};
    if (at && in_ms != NOT_GIVEN) return err_set(err, ERR_INVALID, "--at and --in cannot be used together");
    bool dated = at && strlen(at) > 4 && at[4] == '-';
    if ((at && (!dated || moment_parse(at, 0, &moment, NULL) || !moment.is_time)) || moment.wall_ms > TIME_MS_MAX)
        return err_set(err, ERR_INVALID,
                       "--at: expected a time such as 2027-01-15T22:00, in UTC or with an offset such as +01:00");
    *ret_ms = moment.wall_ms;
    return 0;
}

/* A window that has begun moves copies at once, so a wrong day or year must not pass. */
static int past_check(uint64_t start_ms, uint64_t for_ms, struct err *err) {
    if (start_ms + (for_ms == NOT_GIVEN ? PAST_MS : for_ms) >= clock_wall_ms()) return 0;
    return err_set(err, ERR_INVALID, "--at: the maintenance window is in the past; omit --at to start it now");
}

static void added_tell(const struct job *j) {
    for (int i = 0; j->o.output == OUTPUT_TABLE && i < j->count; i++) {
        const Machine *m = machine_find(j, j->hosts[i]);
        char start[CELL_BYTES], lead[CELL_BYTES];
        if (!m) continue;
        printf("%s: maintenance from %s; ", j->names[i], start_cell(m, start));
        if (m->n_agents == 0)
            printf("no agent has this name now\n");
        else if (!strcmp(m->phase, "scheduled"))
            printf("copies of services leave %s before\n", lead_cell(m, lead));
        else
            printf("%s\n", strcmp(m->phase, "down") ? "copies of services leave now" : "it stays down");
    }
}

CLI_COMMAND("maintenance", "add", maintenance_add_main, "MACHINE [MACHINE...]", .help = "schedule a maintenance window",
            .about =
                "MACHINE is a host name, address or agent ID. Frameworks are notified immediately, and services are "
                "moved\noff the machine before the window starts. The machine is not taken down automatically.",
            .like = "schedule");
int maintenance_add_main(int argc, char **argv) {
    struct job j = {.adds = true};
    const char *at = NULL;
    uint64_t in_ms = NOT_GIVEN, for_ms = NOT_GIVEN, lead_ms = NOT_GIVEN, start_ms = 0;
    const struct flag table[] = {
        OPTION_FLAGS(j.o),
        {"at", FLAG_STRING, &at, 0, 64, false, "TIME",
         "start time of the maintenance window, such as 2027-01-15T22:00 (default: now)"},
        {"in", FLAG_TIME, &in_ms, 0, TIME_MS_MAX / 2, false, "DURATION",
         "start the maintenance window after this delay"},
        {"for", FLAG_TIME, &for_ms, 0, TIME_MS_MAX, false, "DURATION", "expected duration of the maintenance window"},
        {"lead", FLAG_TIME, &lead_ms, 0, TIME_MS_MAX, false, "DURATION",
         "how long before the window to start moving services off the machine (default: 1h)"},
        {0}};
    int code;
    if (!job_begin(&j, table, argc, argv, &code)) return code;
    if (start_read(at, in_ms, &start_ms, &j.err) || (at && past_check(start_ms, for_ms, &j.err))) {
        (void)job_end(&j, 0);
        return usage_error(&j.err);
    }
    int rc = machines_read(&j);
    if (rc) return job_end(&j, rc);
    Conclave__Log__MaintenanceWindow window = CONCLAVE__LOG__MAINTENANCE_WINDOW__INIT, *windows = &window;
    Conclave__Log__MaintenanceSchedule body = CONCLAVE__LOG__MAINTENANCE_SCHEDULE__INIT;
    struct answer answer;
    window.machines = machine_names(&j);
    window.n_machines = (size_t)j.count;
    window.start_ns = (int64_t)(start_ms * NS_PER_MS);
    window.has_duration_ns = for_ms != NOT_GIVEN;
    window.duration_ns = window.has_duration_ns ? (int64_t)(for_ms * NS_PER_MS) : 0;
    window.has_lead_ms = lead_ms != NOT_GIVEN;
    window.lead_ms = lead_ms;
    body.windows = &windows;
    body.n_windows = 1;
    rc = change_post(&j, API_BODY(schedule_maintenance, &body, &answer), &answer);
    if (rc == 0 && schedule_read(&j, &j.err) == 0) added_tell(&j);
    return job_end(&j, rc);
}

/* Returns a machine that is not down and has tasks, or NULL. With --wait, copies with volumes and those of global
 * services do not count, because they would never leave. */
static const Machine *busy_find(const struct job *j, const char **ret_name) {
    for (int i = 0; i < j->count; i++) {
        const Machine *m = machine_find(j, j->hosts[i]);
        *ret_name = j->names[i];
        if (m && strcmp(m->phase, "down") != 0 && m->running > (j->wait ? m->staying : 0)) return m;
    }
    return NULL;
}

static int idle_await(struct job *j) {
    struct leader_wait patience = {.limit_ms = LEADERLESS_MS, .pause_ms = LOOK_MS};
    const char *name;
    uint32_t told = 0;
    for (const Machine *busy; !j->force && (busy = busy_find(j, &name));) {
        if (!j->wait)
            return err_set(&j->err, ERR_EXISTS,
                           "%.100s is still running %u task%s: use --wait to drain the machine first, or --force to "
                           "stop all its tasks now",
                           name, busy->running, busy->running == 1 ? "" : "s");
        if (told != busy->running - busy->staying)
            fprintf(stderr, "conclave: %s: waiting for %u task(s) to stop%s\n", name,
                    told = busy->running - busy->staying,
                    strcmp(busy->phase, "scheduled")
                        ? ""
                        : "; service copies are not moved until shortly before the maintenance window");
        (void)usleep(LOOK_MS * 1000);
        int rc = leader_wait_run(&patience, schedule_read, j, &j->err);
        if (rc) return rc;
    }
    return 0;
}

/* The IDs are in the arena of the schedule, which is not read again after this. */
static void agents_list(struct job *j, struct proxy_drain *ret) {
    size_t count = 0;
    for (size_t i = 0; i < j->schedule->n_machines; i++)
        count += j->schedule->machines[i]->n_agents;
    ret->agents = arena_alloc(&j->arena, (count + 1) * sizeof *ret->agents);
    CHECK(ret->agents);
    for (int i = 0; i < j->count; i++) {
        const Machine *m = machine_find(j, j->hosts[i]);
        for (size_t k = 0; m && k < m->n_agents && ret->agent_count < count; k++)
            ret->agents[ret->agent_count++] = m->agents[k];
    }
}

static int machines_down(struct job *j) {
    struct proxy_drain drain = {.o = &j->o, .arena = &j->arena};
    agents_list(j, &drain);
    int rc = j->force ? 0 : proxy_drain_begin(&drain, &j->err);
    if (rc == 0) rc = machines_change(j, API_start_maintenance, "is down, until conclave maintenance up");
    proxy_drain_end(&drain);
    return rc;
}

CLI_COMMAND("maintenance", "down", maintenance_down_main, "MACHINE [MACHINE...]",
            .help = "start maintenance: stop a machine's tasks and block new ones");
int maintenance_down_main(int argc, char **argv) {
    struct job j = {0};
    const struct flag table[] = {
        OPTION_FLAGS(j.o),
        {"wait", FLAG_BOOL, &j.wait, 0, 0, false, "",
         "wait until all tasks that can be migrated have been drained from the machine"},
        {"force", FLAG_BOOL, &j.force, 0, 0, false, "", "proceed even if tasks are running on the machine"},
        {0}};
    int code;
    if (!job_begin(&j, table, argc, argv, &code)) return code;
    int rc = machines_read(&j);
    if (rc == 0) rc = idle_await(&j);
    if (rc == 0) rc = machines_down(&j);
    for (int i = 0; rc == 0 && i < j.count; i++) {
        const Machine *m = machine_find(&j, j.hosts[i]);
        if (m && m->n_agents == 0)
            fprintf(stderr,
                    "conclave: warning: agent %s not found, so no agent was shut down; list agent names with conclave "
                    "agent ls\n",
                    j.names[i]);
    }
    if (rc == 0) last_agent_warn(&j.o, "maintenance up");
    return job_end(&j, rc);
}

static int leave_main(enum api_id action, const char *result, int argc, char **argv) {
    struct job j = {0};
    const struct flag table[] = {OPTION_FLAGS(j.o), {0}};
    int code;
    if (!job_begin(&j, table, argc, argv, &code)) return code;
    int rc = machines_read(&j);
    return job_end(&j, rc ? rc : machines_change(&j, action, result));
}

CLI_COMMAND("maintenance", "up", maintenance_up_main, "MACHINE [MACHINE...]",
            .help = "return a machine to service after maintenance");
int maintenance_up_main(int argc, char **argv) {
    return leave_main(API_finish_maintenance, "takes tasks again", argc, argv);
}

CLI_COMMAND("maintenance", "cancel", maintenance_cancel_main, "MACHINE [MACHINE...]",
            .help = "cancel a maintenance window");
int maintenance_cancel_main(int argc, char **argv) {
    return leave_main(API_cancel_maintenance, "has no maintenance any more", argc, argv);
}
