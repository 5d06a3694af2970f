/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/service/show.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/check.h"
#include "cli/client/lookup.h"
#include "cli/service/commands.h"
#include "cli/service/framework_why.h"
#include "cli/service/logs.h"
#include "cli/service/memory_use.h"
#include "cli/service/role_hints.h"
#include "cli/service/site_problems.h"
#include "cli/service/stacks.h"
#include "cli/term/list.h"
#include "cli/term/print.h"
#include "wire/container_values.h"
#include "wire/health/services.h"
#include "wire/resources_need.h"

#define WAITING_SHOWN 5
#define PROBE_MS      300
#define DIGEST_SHOWN  12 /* digits, as Docker shows them */
#define COLUMNS_MAX   16

const char *service_time_text(uint64_t wall_ms, char ret[32]) {
    char *fraction = strrchr(wall_text(wall_ms, ret), '.');
    if (fraction) memcpy(fraction, "Z", 2);
    return ret;
}

/* Formats a short text, which lives until the end of the block. */
#define CELL(...) cell_printf((char[CELL_BYTES]){0}, __VA_ARGS__)

bool service_health_tell(const struct service_client *c, const ServiceView *view) {
    const ServiceRow *s = view->services[0];
    const Conclave__Services__Health *health = service_wanted(view).spec->health;
    for (size_t i = 0; health && health->http && i < view->n_copies; i++) {
        const CopyRow *copy = view->copies[i];
        if (copy->version != s->version || strcmp(copy->status, "starting") != 0 || !copy->address || !copy->n_ports)
            continue;
        const struct request request = {
            .method = "GET", .path = health->http, .anonymous = true, .timeout_ms = PROBE_MS};
        bool brackets = strchr(copy->address, ':') && *copy->address != '[';
        const char *at = CELL(brackets ? "[%.255s]:%u" : "%.255s:%u", copy->address, RESOURCES_PORTS_OF(copy)[0]->port);
        struct answer answer;
        bool fails = client_request(at, &request, &answer) == 0 && answer.status >= 400;
        if (fails)
            service_say(c, "%s: the health check will fail as long as http://%s%s returns status %d", copy->task, at,
                        health->http, answer.status);
        answer_done(&answer);
        return fails;
    }
    return false;
}

/* ---- tables ---- */

/* Reasons stand below the table, where a narrow terminal does not cut them. */
static void reasons_print(const struct service_client *c, const ServiceView *view) {
    bool first = true;
    for (size_t i = 0; i < view->n_services; i++) {
        const ServiceRow *s = view->services[i];
        if (!*s->reason && !s->n_site_problems) continue;
        if (first) (void)putchar('\n');
        first = false;
        if (*s->reason) service_say(c, "%s: %s", s->name, s->reason);
        site_problems_print(c, s, s->name);
    }
}

static const char *digest_text(const char *digest, char ret[CELL_BYTES]) {
    return digest ? cell_printf(ret, "%.*s", (int)strlen(IMAGE_DIGEST_PREFIX) + DIGEST_SHOWN, digest) : NULL;
}

static const char *service_digest_cell(const void *row, char ret[CELL_BYTES]) {
    return digest_text(((const ServiceRow *)row)->digest, ret);
}

static const char *copy_digest_cell(const void *row, char ret[CELL_BYTES]) {
    return digest_text(((const CopyRow *)row)->digest, ret);
}

/* Prints a list whose column DIGEST is left out unless the view has a digest. */
static void view_list_print(const ServiceView *view, enum output output, const struct column *columns, const void *rows,
                            size_t count) {
    struct column shown[COLUMNS_MAX + 1] = {0}, *next = shown;
    bool digests = false;
    for (size_t i = 0; i < view->n_services; i++)
        digests |= view->services[i]->digest != NULL;
    for (size_t i = 0; i < view->n_copies; i++)
        digests |= view->copies[i]->digest != NULL;
    for (; columns->title; columns++)
        if (digests || strcmp(columns->title, "DIGEST") != 0) *next++ = *columns;
    list_print(output, shown, rows, count, NULL);
}

static const char *up_cell(const void *row, char ret[CELL_BYTES]) {
    const ServiceRow *s = row;
    return s->job ? "job" : cell_printf(ret, "%u/%u", s->ready, s->count);
}

static const struct column service_columns[] = {
    {"NAME", .field = "name"},
    {"UP", .cell = up_cell},
    {"STATUS", .cell = service_status_cell},
    {"VERSION", .field = "version"},
    {"DIGEST", .cell = service_digest_cell},
    {"COMMAND", .field = "command"},
    {0},
};

static const char *zone_cell(const void *row, char ret[CELL_BYTES]) {
    const ServiceRow *s = row;
    (void)ret;
    return s->zone || !s->cron ? s->zone : "UTC";
}

static const struct column job_columns[] = {
    {"NAME", .field = "name"},
    {"STATUS", .cell = service_status_cell},
    {"LAST", .field = "last_run.result"},
    {"NEXT", .field = "next_due_wall_ms", .format = service_time_text},
    {"CRON", .field = "cron"},
    {"ZONE", .cell = zone_cell},
    {"DIGEST", .cell = service_digest_cell},
    {"COMMAND", .field = "command"},
    {0},
};

static void services_print(const ServiceView *view, bool jobs, enum output output) {
    view_list_print(view, output, jobs ? job_columns : service_columns, view->services, view->n_services);
}

/* The task in the row of a copy that waits is an earlier one, so nothing of it is shown. */
static bool copy_waits(const CopyRow *copy) {
    return !strcmp(copy->status, "waiting");
}

static const char *copy_cell(const void *row, char ret[CELL_BYTES]) {
    const CopyRow *copy = row;
    return copy->task && !copy_waits(copy) ? copy->task : cell_printf(ret, "%s.%" PRIu64, copy->service, copy->slot);
}

static const char *status_cell(const void *row, char ret[CELL_BYTES]) {
    const CopyRow *copy = row;
    (void)ret;
    if (strcmp(copy->status, "running") != 0) return copy->status;
    if (copy_contact_of(copy->state, copy->silent) == CONTACT_UNCONFIRMED) return "unconfirmed";
    return copy->healthy ? "healthy" : "running";
}

static const char *age_cell(const void *row, char ret[CELL_BYTES]) {
    const CopyRow *copy = row;
    return copy->started_wall_ms && !copy_waits(copy) ? age_text(copy->started_wall_ms, ret) : NULL;
}

static const char *machine_cell(const void *row, char ret[CELL_BYTES]) {
    const CopyRow *copy = row;
    (void)ret;
    return copy_waits(copy) ? NULL : copy->host;
}

static const char *address_cell(const void *row, char ret[CELL_BYTES]) {
    const CopyRow *copy = row;
    if (!copy->address || !copy->n_ports || service_copy_ended(copy) || copy_waits(copy)) return NULL;
    bool brackets = strchr(copy->address, ':') && *copy->address != '[';
    int len = snprintf(ret, CELL_BYTES, brackets ? "[%.255s]" : "%.255s", copy->address);
    for (size_t i = 0; i < copy->n_ports && len < CELL_BYTES; i++)
        len += snprintf(ret + len, CELL_BYTES - (size_t)len, "%c%u", i ? ',' : ':', RESOURCES_PORTS_OF(copy)[i]->port);
    return ret;
}

static uint64_t attempt_of(const char *task) {
    const char *dot = task ? strrchr(task, '.') : NULL;
    return dot ? strtoull(dot + 1, NULL, 10) : 0;
}

/* The last end of a slot may have been replaced long ago, by the copy that an update replaces now. */
static bool replaces_lost(const CopyRow *copy) {
    const Conclave__Catalog__End *end = copy->n_ends ? copy->ends[0] : NULL;
    return end &&
           (!strcmp(end->state, "TASK_LOST") || !strcmp(end->state, "TASK_GONE") ||
            !strcmp(end->state, "TASK_UNREACHABLE")) &&
           attempt_of(copy->task) == attempt_of(end->task) + 1;
}

static const char *note_text(const CopyRow *copy, char ret[CELL_BYTES]) {
    const char *end = copy->n_ends ? copy->ends[0]->message : "";
    if (copy->next_try_ms)
        return cell_printf(ret, "next try in %" PRIu64 " s; %s", (copy->next_try_ms + 999) / 1000, end);
    if (copy->fence && (copy->silent || !strcmp(copy->status, "unreachable")))
        return "machine is not responding; the copy stops when its lease expires";
    if (!strcmp(copy->status, "unreachable")) return "machine is unreachable; the copy may still be running";
    if (copy->silent) return "machine is not responding";
    if (copy->run && !strcmp(copy->run->result, "cancelled"))
        return "by a later run, stop, drain or task kill; see conclave events";
    if (copy->old) return "being replaced";
    if (copy->progress) return copy->progress;
    for (size_t i = service_copy_ended(copy); copy->run && i < copy->n_ends; i++)
        if (!strcmp(copy->ends[i]->state, "TASK_LOST"))
            return cell_printf(ret, "may have run twice; %s: %s", copy->ends[i]->task, copy->ends[i]->message);
    if (service_copy_ended(copy)) return end;
    if (replaces_lost(copy)) return cell_printf(ret, "replaces %s, which was lost", copy->ends[0]->task);
    if (copy->failures) return cell_printf(ret, "restart %u%s%s", copy->failures, *end ? "; " : "", end);
    return copy->fence ? cell_printf(ret, "exclusive; fence %" PRIu64, copy->fence) : NULL;
}

static const char *copy_note_cell(const void *row, char ret[CELL_BYTES]) {
    const CopyRow *copy = row;
    if (copy->awaits_lease_on) return cell_printf(ret, "waiting for the lease on %s to expire", copy->awaits_lease_on);
    return copy_waits(row) ? "not scheduled yet" : note_text(row, ret);
}

static const struct column copy_columns[] = {
    {"COPY", .cell = copy_cell},          {"STATUS", .cell = status_cell},
    {"VERSION", .field = "version"},      {"AGE", .cell = age_cell},
    {"ADDRESS", .cell = address_cell},    {"MACHINE", .cell = machine_cell},
    {"MEMORY", .cell = memory_use_cell},  {"NOTE", .cell = copy_note_cell},
    {"DIGEST", .cell = copy_digest_cell}, {0},
};

/* The column of memory is left out if no agent was asked, or none has answered. */
static void copy_columns_choose(const ServiceView *view, struct column *ret) {
    bool measured = false;
    for (size_t i = 0; i < view->n_copies; i++)
        measured |= view->copies[i]->has_memory_used_bytes;
    for (size_t i = 0; i < sizeof copy_columns / sizeof *copy_columns; i++)
        if (measured || copy_columns[i].cell != memory_use_cell) *ret++ = copy_columns[i];
}

void service_copies_print(const ServiceView *view) {
    struct column columns[sizeof copy_columns / sizeof *copy_columns];
    size_t waiting = 0, n = 0;
    copy_columns_choose(view, columns);
    if (!view->n_copies) return;
    const CopyRow **shown = calloc(view->n_copies, sizeof(const CopyRow *));
    CHECK(shown);
    for (size_t i = 0; i < view->n_copies; i++)
        if (!copy_waits(view->copies[i]) || waiting++ < WAITING_SHOWN) shown[n++] = view->copies[i];
    view_list_print(view, OUTPUT_TABLE, columns, shown, n);
    free(shown);
    if (waiting <= WAITING_SHOWN) return;
    bool whole = view->n_copies >= view->services[0]->count; /* copies without capacity are mostly not listed */
    printf("%s%zu more copies are waiting for a machine\n", whole ? "" : "At least ", waiting - WAITING_SHOWN);
}

static const char *result_cell(const void *row, char ret[CELL_BYTES]) {
    const CopyRow *copy = row;
    return cell_printf(ret, "%s%s", copy->run->result, copy->run->late ? " (late)" : "");
}

static const char *took_cell(const void *row, char ret[CELL_BYTES]) {
    const CopyRow *copy = row;
    if (!service_copy_ended(copy)) return NULL;
    return duration_text((int64_t)(copy->ends[0]->ended_wall_ms - copy->ends[0]->started_wall_ms), ret);
}

static const char *run_note_cell(const void *row, char ret[CELL_BYTES]) {
    const CopyRow *copy = row;
    char from[32];
    if (!strcmp(copy->run->result, "missed"))
        return cell_printf(ret, "%" PRIu64 " from %s on", copy->run->missed,
                           service_time_text(copy->run->due_wall_ms, from));
    return strcmp(copy->run->result, "skipped") ? note_text(copy, ret) : "a previous run was still active";
}

static const struct column run_columns[] = {
    {"RUN", .field = "run.label"},
    {"RESULT", .cell = result_cell},
    {"TOOK", .cell = took_cell},
    {"MACHINE", .field = "host"},
    {"NOTE", .cell = run_note_cell},
    {"DUE", .field = "run.due_wall_ms", .format = service_time_text},
    {"TASK", .field = "task"},
    {"DIGEST", .cell = copy_digest_cell},
    {0},
};

/* Makes the row that stands for the runs that were missed before this one. */
static const CopyRow *missed_row(const Conclave__Catalog__Run *next, struct arena *arena) {
    CopyRow *row = arena_alloc(arena, sizeof *row);
    Conclave__Catalog__Run *run = arena_alloc(arena, sizeof *run);
    CHECK(row && run);
    conclave__catalog__copy__init(row);
    conclave__catalog__run__init(run);
    run->result = (char *)"missed";
    run->missed = next->missed;
    run->due_wall_ms = next->missed_from_wall_ms;
    row->run = run;
    return row;
}

static void runs_print(struct service_client *c, const ServiceView *view) {
    const CopyRow **rows = arena_alloc(&c->arena, (2 * view->n_copies + 1) * sizeof(const CopyRow *));
    const bool table = c->o.output == OUTPUT_TABLE;
    size_t n = 0;
    CHECK(rows);
    for (size_t i = 0; i < view->n_copies && (!table || view->copies[i]->run); i++) {
        rows[n++] = view->copies[i];
        if (table && view->copies[i]->run->missed) rows[n++] = missed_row(view->copies[i]->run, &c->arena);
    }
    view_list_print(view, c->o.output, run_columns, rows, n);
    const ServiceRow *job = view->services[0];
    char from[32], until[32];
    if (table && job->unknown_from_wall_ms)
        printf("The cluster was restored: there is no record of runs scheduled from %s to %s, and they will not be "
               "rerun.\n",
               service_time_text(job->unknown_from_wall_ms, from),
               service_time_text(job->unknown_until_wall_ms, until));
}

/* ---- ps and job ls ---- */

static void left_out_tell(const ServiceView *view) {
    if (view->slots_left_out)
        fprintf(stderr, "conclave: %" PRIu64 " more copies are not shown; list running copies with conclave task ls\n",
                view->slots_left_out);
}

static int list_show(struct service_client *c, bool jobs) {
    ServiceView *view = NULL;
    bool table = c->o.output == OUTPUT_TABLE;
    int rc = service_get(c, API(list_services, &view, .limit = SERVICE_ROWS_MAX, .kind.word = jobs ? "job" : NULL,
                                .copies = !jobs && !table));
    if (rc) return rc;
    size_t kept = 0;
    for (size_t i = 0; i < view->n_services; i++)
        if (service_role_meant(c, view->services[i]->role)) view->services[kept++] = view->services[i];
    view->n_services = kept;
    site_problems_ask(c, view->services, kept);
    if (table || jobs) services_print(view, jobs, c->o.output);
    if (table) {
        reasons_print(c, view);
        if (!view->n_services && !jobs)
            fprintf(stderr, "conclave: no services found; create a service with conclave run --name, list batches with "
                            "conclave batch ls, or list framework tasks with conclave task ls\n");
    } else if (!jobs) {
        print_row(&view->base);
        left_out_tell(view);
    }
    return 0;
}

static int ps_show(struct service_client *c, ServiceView *view) {
    if (!view) return c->stack ? stack_print(c, c->stack) : list_show(c, false);
    bool job = view->services[0]->job;
    memory_use_ask(c, view);
    site_problems_ask(c, view->services, 1);
    if (c->o.output == OUTPUT_TABLE) {
        services_print(view, job, OUTPUT_TABLE);
        if (view->n_copies) (void)putchar('\n');
        if (view->n_copies && job) runs_print(c, view);
        if (job) memory_use_report(c, view);
        if (!job) service_copies_print(view);
        reasons_print(c, view);
        (void)service_health_tell(c, view);
    } else {
        view->n_versions = view->n_changes = 0;
        print_row(&view->base);
    }
    left_out_tell(view);
    return 0;
}

static int jobs_show(struct service_client *c, ServiceView *view) {
    (void)view;
    return list_show(c, true);
}

/* ---- history ---- */

static int runs_show(struct service_client *c, ServiceView *view) {
    const char *name = view->services[0]->name;
    if (!view->services[0]->job)
        return err_set(&c->err, ERR_NOT_FOUND, "%s is not a job; to list its versions, run conclave history %s", name,
                       name);
    runs_print(c, view);
    return 0;
}

static void version_print(const struct service_client *c, const ServiceView *view, size_t i) {
    const VersionRow *v = view->versions[i], *base = service_version(view, v->from);
    struct buf changes;
    char when[32];
    service_say(c, "version %" PRIu64 "  %s%s%s%s%s%s", v->version, service_time_text(v->created_wall_ms, when),
                base ? CELL("  from %" PRIu64, base->version) : "", v->wanted ? "  current" : "",
                v->user ? CELL("  by %s", v->user) : "", v->failure ? "  failed: " : "", v->failure ? v->failure : "");
    buf_init(&changes, COMPOSE_FILE_MAX);
    const struct compose_service before = {.spec = base ? base->stored : NULL}, after = {.spec = v->stored};
    bool rebuilt = base && v->digest && (!base->digest || strcmp(base->digest, v->digest) != 0);
    if (!compose_diff(base ? &before : NULL, &after, c->show_values, &changes) && base && !rebuilt)
        service_say(c, "  the same as version %" PRIu64 "%s%s", base->version,
                    v->environment_hidden || base->environment_hidden
                        ? ", apart from environment variables that you do not have permission to view"
                        : "",
                    v->same_build  ? "; the image was unchanged, so no copy was replaced"
                    : v->rebalance ? "; a rebalance"
                                   : "");
    service_say_lines(c, &changes);
    if (v->digest) service_say(c, "  digest: %s", v->digest);
    buf_done(&changes);
}

static void changes_print(const struct service_client *c, const ServiceView *view) {
    const ServiceRow *s = view->services[0];
    int width = (int)strlen("the masters");
    char when[32];
    if (!view->n_changes) {
        fprintf(stderr, "conclave: note: to see all changes and who made them, run conclave log ls --service %s\n",
                s->name);
        return;
    }
    for (size_t i = 0; i < view->n_changes; i++)
        if (view->changes[i]->user && (int)strlen(view->changes[i]->user) > width)
            width = (int)strlen(view->changes[i]->user);
    (void)putchar('\n');
    service_say(c, "%-20s  %-*s  %-8s  %-7s%s", "CHANGED", width, "BY", "ACTION", "VERSION", s->job ? "" : "  COPIES");
    for (size_t i = 0; i < view->n_changes; i++) {
        const Conclave__Catalog__PastChange *change = view->changes[i];
        service_say(c, "%-20s  %-*s  %-8s  %-*" PRIu64 "%s", service_time_text(change->wall_ms, when), width,
                    change->user ? change->user : "the masters", change->action, s->job ? 0 : 7, change->version,
                    s->job ? "" : CELL("  %" PRIu32, change->count));
    }
}

static int history_show(struct service_client *c, ServiceView *view) {
    if (c->o.output != OUTPUT_TABLE) {
        print_row(&view->base);
        return 0;
    }
    for (size_t i = 0; i < view->n_versions; i++)
        version_print(c, view, i);
    if (!view->versions[0]->wanted &&
        !(view->versions[0]->same_build && view->versions[0]->from == view->services[0]->version))
        service_say(c, "The service was rolled back to version %" PRIu64 "; see conclave events %s for details.",
                    view->services[0]->version, view->services[0]->name);
    changes_print(c, view);
    if (view->services[0]->job) (void)putchar('\n');
    if (view->services[0]->job) runs_print(c, view);
    return 0;
}

/* Runs a command without flags of its own. `show` gets the service that the operand names, or NULL. */
static int show_main(int (*show)(struct service_client *c, ServiceView *view), int argc, char **argv) {
    struct service_client c = {.shows_only = true};
    const struct flag table[] = {
        OPTION_FLAGS(c.o),
        STACK_FLAG(c, "project-name,p"),
        STACK_ROLE_FLAG(c),
        {"all,a", FLAG_ABSENT,
         .help = "stopped services are always shown; to list completed tasks, run conclave task ls -a"},
        show == history_show ? (struct flag)SHOW_VALUES_FLAG(c) : (struct flag){0},
        {0}};
    ServiceView *view = NULL;
    int rest, code;
    if (service_client_begin(&c, table, argc, argv, &rest, &code)) return code;
    int rc = rest < argc ? service_need_of(&c, argv[rest], &view) : 0;
    CHECK(rc || view || show == ps_show || show == jobs_show);
    return service_client_end(&c, rc ? rc : show(&c, view));
}

CLI_COMMAND("ps", NULL, ps_main, "[SERVICE]", .help = "list services and jobs, or the copies of a service",
            .like = "service services apps",
            .examples = "conclave ps\n"
                        "conclave ps web\n");
int ps_main(int argc, char **argv) {
    return show_main(ps_show, argc, argv);
}

CLI_COMMAND("history", NULL, history_main, "SERVICE",
            .help = "show the version history of a service, with authors and changes");
int history_main(int argc, char **argv) {
    return show_main(history_show, argc, argv);
}

CLI_COMMAND("job", "ls", job_ls_main, .help = "list jobs with their last and next runs", .like = "jobs");
int job_ls_main(int argc, char **argv) {
    return show_main(jobs_show, argc, argv);
}

CLI_COMMAND("job", "history", job_history_main, "JOB", .help = "list a job's runs, including missed runs");
int job_history_main(int argc, char **argv) {
    return show_main(runs_show, argc, argv);
}

/* ---- why ---- */

static const char *capacity_cell(const void *row, char ret[CELL_BYTES]) {
    const Conclave__Catalog__Machine *m = row;
    if (strcmp(m->kind, "fits") != 0) return cell_printf(ret, "no: %s", m->text);
    return m->avoided ? "yes, but avoided because of earlier failures" : "yes";
}

static const struct column machine_columns[] = {
    {"MACHINE", .field = "host"},
    {"COPIES", .field = "copies"},
    {"CAPACITY FOR ONE MORE", .cell = capacity_cell},
    {0},
};

static void why_print(struct service_client *c, const ServiceView *view, const Conclave__Catalog__Why *why) {
    const ServiceRow *s = view->services[0];
    service_say(c, "%s is %s%s", s->name, service_status_cell(s, (char[CELL_BYTES]){0}),
                s->job ? "" : CELL("; %u of %u copies are up", s->ready, s->count));
    char next[32];
    if (s->last_run) service_say(c, "The last run, %s: %s.", s->last_run->label, s->last_run->result);
    if (s->next_due_wall_ms) service_say(c, "The next run is at %s.", service_time_text(s->next_due_wall_ms, next));
    if (*s->reason) service_say(c, "%s", s->reason);
    if (why->service) site_problems_print(c, why->service, s->name);
    if (s->stack_phase) service_say(c, "A deployment of its stack is in progress (phase: %s).", s->stack_phase);
    if (s->lease_ms)
        service_say(
            c,
            "Exclusive mode is enabled: a %s is killed if its agent cannot reach a majority of the masters for %g s.",
            s->job ? "run" : "copy", (double)s->lease_ms / 1000);
    (void)service_health_tell(c, view);
    service_last_output(c, s, s->reason_task, stdout);
    if (!s->deployment) memory_use_report(c, view); /* It would distract from what the update waits for. */
    (void)putchar('\n');
    if (s->deployment && !s->n_misfits && s->reason_task) service_say(c, "Where an additional copy could run:");
    print_wide(); /* the reasons are what was asked for */
    list_print(OUTPUT_TABLE, machine_columns, why->machines, why->n_machines, NULL);
    for (size_t i = 0; i < s->n_misfits; i++)
        if (!strcmp(s->misfits[i]->kind, "full")) {
            (void)putchar('\n');
            service_say(c,
                        "Freed resources go to the role with the smallest share. Only batch tasks and revocable tasks "
                        "are evicted to free capacity. %s belongs to role %s; run conclave role ls to compare shares.",
                        s->name, s->role);
            break;
        }
    if (!why->left_out) return;
    printf("\n%" PRIu64 " more machines are not shown. Of all machines:\n  %u have the capacity\n", why->left_out,
           why->fit);
    for (size_t i = 0; i < why->n_misfits; i++)
        service_say(c, "  %u have the same problem as %s: %s", why->misfits[i]->machines, why->misfits[i]->example,
                    why->misfits[i]->text);
}

static void why_memory_add(struct service_client *c, ServiceView *view, Conclave__Catalog__Why *why) {
    memory_use_ask(c, view);
    why->copies = arena_alloc(&c->arena, (view->n_copies + 1) * sizeof(CopyRow *));
    CHECK(why->copies);
    for (size_t i = 0; i < view->n_copies; i++)
        if (view->copies[i]->has_memory_used_bytes) why->copies[why->n_copies++] = view->copies[i];
}

/* Returns the id of the agent that other commands find by this text. Without one it returns the text. */
static const char *machine_named(struct service_client *c, const char *text) {
    ProtobufCMessage *agent = NULL;
    struct err err = {0};
    int rc = lookup(&c->o, "agent", text, NULL, &c->arena, &agent, &err);
    if (rc == ERR_NOT_FOUND) fprintf(stderr, "conclave: note: %s\n", err.text);
    return rc ? text : lookup_text(agent, "id");
}

/* Makes the error point to role show, if the name is that of a role. */
static int role_point_to(struct service_client *c, const char *name, int rc) {
    char near[ID_BYTES_MAX + 1];
    if (role_use_ask(&c->o, name, near) != ROLE_IN_USE) return rc;
    return err_set(&c->err, rc,
                   "%.60s is a role, not a service or job; to see its pending work, run conclave role show '%.60s'",
                   name, name);
}

/* Planned work may be the whole explanation, so it comes first. Returns its description, or NULL. */
static char *operation_report(struct service_client *c) {
    const Conclave__Admin__Status *status = NULL;
    struct err ignored = {0};
    if (api_read_leader(&c->o, API(get_status, &status), &c->arena, &ignored) || !status->operation) return NULL;
    if (c->o.output == OUTPUT_TABLE) service_say(c, "%s.", status->operation);
    return status->operation;
}

int why_run(int argc, char **argv, bool (*other)(const struct options *o, const char *name),
            int (*past)(struct service_client *c, const char *name, const char *when)) {
    struct service_client c = {.shows_only = true};
    const char *machine = NULL, *when = NULL;
    uint64_t limit = 20, offset = 0;
    const struct flag table[] = {
        OPTION_FLAGS(c.o),
        STACK_FLAG(c, "project-name,p"),
        STACK_ROLE_FLAG(c),
        {"at", FLAG_STRING, &when, 1, 64, false, "TIME",
         "explain what was unusual at this time, such as 2h or 2026-12-18T10:30"},
        {"machine", FLAG_STRING, &machine, 1, 255, false, "AGENT",
         "show only the machine with this name, hostname or ID"},
        {"limit", FLAG_U64, &limit, 1, SERVICE_ROWS_MAX, false, "N", "show at most N machines (default: 20)"},
        {"offset", FLAG_U64, &offset, 0, UINT32_MAX, false, "N", "skip the first N machines"},
        {0}};
    Conclave__Catalog__Why *why = NULL;
    ServiceView *view = NULL;
    int rest, code;
    if (service_client_begin(&c, table, argc, argv, &rest, &code)) return code;
    if (when && machine)
        return service_client_end(&c, err_set(&c.err, ERR_INVALID, "--at cannot be combined with --machine"));
    if (when) return service_client_end(&c, past(&c, argv[rest], when));
    int rc = service_need_of(&c, argv[rest], &view);
    char *operation = rc == 0 || rc == ERR_NOT_FOUND || rc == ERR_INVALID ? operation_report(&c) : NULL;
    if ((rc == ERR_NOT_FOUND || rc == ERR_INVALID) && (other(&c.o, argv[rest]) || framework_why(&c, argv[rest])))
        return service_client_end(&c, 0);
    if (rc == ERR_NOT_FOUND || rc == ERR_INVALID) rc = role_point_to(&c, argv[rest], rc);
    if (rc) return service_client_end(&c, rc);
    rc = service_get(&c, API(explain_service, &why, .name = view->services[0]->name, .limit = limit, .offset = offset,
                             .machine = machine ? machine_named(&c, machine) : NULL));
    if (rc == 0) why->operation = operation;
    if (rc == 0) why_memory_add(&c, view, why);
    if (rc == 0 && why->service) site_problems_ask(&c, &why->service, 1);
    if (rc == 0 && c.o.output == OUTPUT_TABLE) why_print(&c, view, why);
    if (rc == 0 && c.o.output != OUTPUT_TABLE) print_row(&why->base);
    return service_client_end(&c, rc);
}
