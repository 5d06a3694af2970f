/* SPDX-License-Identifier: Apache-2.0
 * conclave stack run has the leader make a one-off job of a service, attaches to its task, and removes the job.
 *
 * The task starts its command only when this process has attached, and ends with the session. The leader removes a job
 * that has ended. So nothing stays if this process is killed. */
#include "cli/task/stack_run.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/exit_status.h"
#include "base/rng.h"
#include "cli/service/client.h"
#include "cli/service/git_origin.h"
#include "cli/service/notes/note_filter.h"
#include "cli/service/points/protection.h"
#include "cli/task/console.h"
#include "cli/task/exec.h"
#include "cli/term/confirm.h"
#include "cli/term/interrupt.h"
#include "cli/term/plain.h"
#include "cli/term/shell_word.h"
#include "services/spec/spec_one_off.h"
#include "services/spec/spec_order.h"

#define POLL_MS         100
#define EXPLAIN_MS      2000 /* without a start, until it says why */
#define REMOVAL_MS      15000
#define EXIT_CANNOT_RUN 127

static int job_make(struct stack_run *r, const char *service) {
    const Conclave__Catalog__Changed *changed = NULL;
    bool unsure = false;
    int rc = service_post(r->client, API_BODY(create_one_off, &r->asked, &changed, .name = service), &unsure);
    for (size_t i = 0; rc == 0 && i < changed->n_notes; i++)
        fprintf(stderr, "conclave: note: %s\n", changed->notes[i]);
    if (rc == ERR_NOT_FOUND) return err_wrap(&r->client->err, "this command may require a newer master version");
    if (rc == 0 || unsure) one_off_name(service, r->asked.id, r->job);
    return unsure && rc == ERR_EXISTS ? 0 : rc; /* an earlier attempt has made it */
}

static void wait_explain(struct stack_run *r, const ServiceView *view) {
    const char *progress = view->n_copies ? view->copies[0]->progress : NULL;
    char why[sizeof r->said];
    (void)snprintf(why, sizeof why, "%s", progress ? progress : view->services[0]->reason);
    text_plain(why);
    if (!*why || !strcmp(why, r->said)) return;
    fprintf(stderr, "conclave: still waiting: %s\n", why);
    memcpy(r->said, why, sizeof why);
}

static bool has_started(const CopyRow *run) {
    if (service_copy_ended(run)) return run->ends[0]->has_exit_status && !run->ends[0]->never_ran;
    return run->state && !strcmp(run->state, "TASK_RUNNING");
}

size_t stack_run_writable_mounts(const Conclave__Services__Spec *spec) {
    size_t count = 0;
    for (size_t i = 0; i < spec->n_volumes; i++)
        count += spec_volume_writes(spec->volumes[i]);
    for (size_t i = 0; i < spec->n_configs; i++)
        count += spec->configs[i]->writable != 0;
    return count;
}

/* Returns ERR_BUSY while the task has not started. Otherwise the session has taken place, or never will. */
static int job_enter(struct stack_run *r, const ServiceView *view) {
    const ServiceRow *job = view ? view->services[0] : NULL;
    if (!job || job->stopped)
        return err_set(&r->client->err, ERR_CLOSED, "%s was removed or could not be scheduled within five minutes",
                       r->job);
    const CopyRow *run = view->n_copies ? view->copies[0] : NULL;
    r->guarded = !r->write && stack_run_writable_mounts(service_wanted(view).spec) < r->writable_mounts;
    if (r->asked.detached && run && has_started(run)) return 0;
    if (run && run->task && run->state && !strcmp(run->state, "TASK_RUNNING"))
        return exec_enter(&r->client->o, run->task, job->framework, r->wish, exec_session_run, &r->client->err);
    if (strcmp(job->status, "failed") && strcmp(job->status, "finished") && strcmp(job->status, "cancelled"))
        return ERR_BUSY;
    text_plain(job->reason);
    return err_set(&r->client->err, ERR_CLOSED, "the command did not start: %s", job->reason);
}

static int job_follow(struct stack_run *r) {
    uint64_t explain_ms = clock_mono_ms() + EXPLAIN_MS;
    int rc = ERR_BUSY;
    while (rc == ERR_BUSY && !interrupted()) {
        struct arena arena;
        ServiceView *view = NULL;
        arena_init(&arena, CLIENT_ANSWER_MAX);
        rc = service_look(r->client, r->job, &arena, &view);
        if (rc == 0) rc = job_enter(r, view);
        if (rc == ERR_BUSY && view && clock_mono_ms() >= explain_ms) wait_explain(r, view);
        arena_done(&arena);
        if (rc == ERR_BUSY) interrupt_sleep_ms(POLL_MS);
    }
    return rc == ERR_BUSY ? EXIT_INTERRUPTED : rc;
}

/* It waits until the job is gone, so that the next command does not find a writer of its volumes. */
static void job_remove(struct stack_run *r) {
    bool there = service_post(r->client, API(delete_service, NULL, .name = r->job), NULL) == 0;
    for (uint64_t until_ms = clock_mono_ms() + REMOVAL_MS; there && clock_mono_ms() < until_ms;) {
        ServiceView *view = NULL;
        there = service_look(r->client, r->job, &r->client->arena, &view) == 0 && view;
        if (there) (void)usleep(POLL_MS * 1000);
    }
}

static char *joined(struct arena *arena, const char *name, const char *value) {
    size_t size = strlen(name) + strlen(value) + sizeof "=";
    char *ret = arena_alloc(arena, size);
    CHECK(ret);
    (void)snprintf(ret, size, "%s=%s", name, value);
    return ret;
}

static void request_complete(struct stack_run *r) {
    Conclave__Catalog__OneOff *a = &r->asked;
    const char *term = getenv("TERM");
    struct winsize size;
    uint32_t random;
    random_bytes(&random, sizeof random);
    (void)snprintf(a->id = r->id, sizeof r->id, "%08x", random);
    (void)console_size(&size);
    a->has_rows = a->has_columns = r->wish.terminal;
    a->rows = size.ws_row;
    a->columns = size.ws_col;
    a->has_write = a->write = r->write;
    a->has_beside_exclusive = a->beside_exclusive = r->beside_exclusive;
    exec_variables_inherit(&r->env);
    a->environment = arena_alloc(&r->client->arena, (r->env.count + 1) * sizeof *a->environment);
    CHECK(a->environment);
    if (r->wish.terminal) a->environment[a->n_environment++] = joined(&r->client->arena, "TERM", term ? term : "xterm");
    for (size_t i = 0; i < r->env.count; i++)
        a->environment[a->n_environment++] = (char *)r->env.items[i];
}

/* Prints the command line with --write after the subcommand. The kernel's record also has the global flags. */
static void write_hint_print(const struct stack_run *r) {
    FILE *file = fopen("/proc/self/cmdline", "re");
    char *word = NULL;
    size_t size = 0;
    int left = 0;
    if (!file) return;
    while (getdelim(&word, &size, '\0', file) > 0)
        left++;
    rewind(file);
    fputs("conclave: the command failed with read-only mounts; if it can safely write to them while the service is "
          "running, use:\n ",
          stderr);
    for (; getdelim(&word, &size, '\0', file) > 0; left--) {
        bool overrides = left > (int)r->asked.n_command && !strncmp(word, "--write=", strlen("--write="));
        if (!overrides) fprintf(stderr, " %s", shell_word(&r->client->arena, word));
        if (left == r->argc) fputs(" --write", stderr);
    }
    (void)fputc('\n', stderr);
    free(word);
    (void)fclose(file);
}

/* The command may be the one that frees the disk or repairs the volume, so a script continues without a snapshot. */
static int snapshot_ensure(struct stack_run *r, struct project *project, const struct compose_service *service) {
    const bool migrates = (r->write && !r->writes_by_default) || spec_is_awaited(service->spec);
    if (r->no_snapshot || !(migrates || r->write)) return 0;
    int rc = protection_command_snapshot_take(project, service, migrates);
    if (rc >= 0 || rc == ERR_NO_QUORUM) return rc;
    service_warn("no snapshot was taken, so the command's changes cannot be undone: %s", r->client->err.text);
    r->client->err = (struct err){0};
    const bool asks = r->wish.terminal && !r->asked.detached && isatty(STDIN_FILENO) && isatty(STDERR_FILENO);
    if (!asks || confirm("Run the command anyway?")) return 0;
    return err_set(&r->client->err, ERR_IO,
                   "the command was not run; to run it without a snapshot, pass --no-snapshot");
}

int stack_run(struct stack_run *r, struct project *project, const struct compose_service *service) {
    r->wish.owns_task = true;
    request_complete(r);
    int rc = snapshot_ensure(r, project, service);
    interrupt_catch();
    if (rc == 0 && interrupted()) rc = EXIT_INTERRUPTED;
    if (rc == 0) rc = job_make(r, service->name);
    bool made = rc == 0;
    if (made) rc = job_follow(r);
    if (rc < 0) (void)fail(&r->client->err);
    if (*r->job && (rc || !r->asked.detached)) job_remove(r);
    if (rc > 0 && rc != EXIT_INTERRUPTED && r->guarded) write_hint_print(r);
    if (rc >= 0) return rc;
    return made && rc == ERR_INVALID ? -EXIT_CANNOT_RUN : -EXIT_NO_STATUS;
}

static int deployed_run(struct stack_run *r, const char *service) {
    ServiceView *view = NULL;
    if (service_need(r->client, service, &view) == 0 && repository_check_service(r->client, view) == 0) {
        const ServiceRow *row = view->services[0];
        const struct compose_service deployed = {
            .name = row->name, .role = row->role, .spec = (Conclave__Services__Spec *)service_wanted(view).spec};
        struct project project = {.client = r->client, .source = row->source};
        r->writable_mounts = stack_run_writable_mounts(deployed.spec);
        return abs(stack_run(r, &project, &deployed));
    }
    (void)fail(&r->client->err);
    return EXIT_NO_STATUS;
}

CLI_COMMAND("stack", "run", stack_run_main, "SERVICE [COMMAND...]",
            .help = "run a one-off command in a new container for a service",
            .about = "The container uses the service's image, environment variables, secrets, volumes and networks, "
                     "and stops\nwhen conclave exits. conclave exits with the command's status.\nVolumes that a "
                     "running copy writes to are mounted read-only.");
int stack_run_main(int argc, char **argv) {
    struct service_client c = {.says_on_stderr = true};
    struct stack_run r = {.client = &c, .asked = CONCLAVE__CATALOG__ONE_OFF__INIT, .argc = argc};
    Conclave__Catalog__OneOff *a = &r.asked;
    const char *entrypoint = NULL, *user = NULL, *directory = NULL;
    bool no_terminal = false, usual = false;
    const struct flag table[] = {
        OPTION_FLAGS(c.o),
        STACK_FLAG(c, "project-name,p"),
        STACK_ROLE_FLAG(c),
        {"env,e", FLAG_LIST, &r.env, 0, 0, false, "NAME=VALUE", "set an additional environment variable"},
        {"entrypoint", FLAG_STRING, &entrypoint, 0, 4096, false, "PROGRAM",
         "override the service's entrypoint and command"},
        {"user,u", FLAG_STRING, &user, 1, 255, false, "USER", "override the service's user"},
        {"workdir,w", FLAG_STRING, &directory, 1, 4095, false, "DIR", "working directory for the command"},
        STACK_RUN_SAFEGUARD_FLAGS(r),
        {"tty,t", FLAG_BOOL, &r.wish.terminal, 0, 0, false, "",
         "allocate a terminal (default: enabled if stdin and stdout are terminals)"},
        {"no-tty,T", FLAG_BOOL, &no_terminal, 0, 0, false, "", "do not allocate a terminal"},
        {"no-stdin,n", FLAG_BOOL, &r.wish.no_stdin, 0, 0, false, "", "run the command with empty stdin"},
        {"interactive,i", FLAG_BOOL, &usual, 0, 0, false, "", "forward stdin to the command (default: enabled)"},
        {"rm", FLAG_BOOL, &usual, 0, 0, false, "", "remove the container when it exits (always enabled)"},
        {"no-deps", FLAG_BOOL, &usual, 0, 0, false, "", "do not start dependencies (always enabled)"},
        {"detach,d", FLAG_ABSENT,
         .help = "the command stops when the client exits; to run in the background, use conclave job run"},
        {"service-ports", FLAG_ABSENT,
         .help = "one-off containers do not publish ports; use conclave forward to reach a port"},
        {0}};
    int rest, code;
    if (service_client_begin(&c, table, argc, argv, &rest, &code)) return code;
    r.wish.terminal =
        !no_terminal && (r.wish.terminal || (!r.wish.no_stdin && isatty(STDIN_FILENO) && isatty(STDOUT_FILENO)));
    a->entrypoint = (char **)&entrypoint, a->n_entrypoint = entrypoint != NULL;
    a->user = (char *)user, a->working_dir = (char *)directory;
    a->command = argv + rest + 1, a->n_command = (size_t)(argc - rest - 1);
    return service_client_end(&c, deployed_run(&r, argv[rest]));
}
