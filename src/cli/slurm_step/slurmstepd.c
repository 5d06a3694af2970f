/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/slurm_step/slurmstepd.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/clock.h"
#include "cli/slurm_commands/program.h"
#include "cli/slurm_step/daemon.h"
#include "cli/slurm_step/link.h"
#include "cli/slurm_step/srun.h"

#define HELLO_RETRIES 3
#define PORT_ATTEMPTS 10 /* of the job; a taken port fails the last one */
#define NAME_LETTERS  "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_"

/* Sends one request, and closes the link. */
static bool exchange(struct step_link *link, const StepFrame *request, bool *ret_resolved) {
    struct arena arena;
    arena_init(&arena, STEP_FRAME_MAX);
    const StepFrame *response = step_link_send(link, request) ? step_link_receive(link, &arena) : NULL;
    *ret_resolved = response && response->resolved;
    arena_done(&arena);
    step_link_close(link);
    return response;
}

/* ---- the first member ---- */

static bool names_are_distinct(char *const *names, unsigned count) {
    for (unsigned i = 0; i < count; i++) {
        if (!*names[i] || names[i][strspn(names[i], NAME_LETTERS)]) return false;
        for (unsigned k = 0; k < i; k++)
            if (!strcmp(names[i], names[k])) return false;
    }
    return true;
}

/* Waits for all members, and prints the node list. Programs connect to its entries, so it has the agents' host names
 * only if every member can resolve those of the others. Otherwise it has their addresses. */
static int members_await(const struct step_job *job, struct err *err) {
    char *names[STEP_NODES_MAX], *others[STEP_NODES_MAX];
    bool named = step_variable_list("CONCLAVE_HOSTS", names) == job->count && names_are_distinct(names, job->count);
    for (unsigned member = 0; member < job->count; member++) {
        StepFrame hello = step_frame(STEP_FRAME(HELLO));
        struct step_link link;
        hello.names = others;
        for (unsigned i = 0; named && i < job->count; i++)
            if (i != member) others[hello.n_names++] = names[i];
        bool resolved = false;
        for (unsigned tries = 0;; tries++) {
            if (step_link_await(&link, job, member, err)) return err->code;
            if (exchange(&link, &hello, &resolved)) break;
            if (tries == HELLO_RETRIES) return err_set(err, ERR_IO, "node %u of the job does not respond", member);
        }
        named &= resolved;
    }
    for (unsigned i = 0; i < job->count; i++)
        printf("%s%s", i ? "," : "", named ? names[i] : job->addresses[i].host);
    return putchar('\n') < 0 ? ERR_IO : 0;
}

/* The daemon has its own session, so that `kill 0` in the script does not reach it. */
static int job_start(const struct step_job *job, struct step_daemon *daemon, struct err *err) {
    const pid_t pid = fork();
    if (pid < 0) return err_sys(err, errno, "cannot start the step daemon");
    if (pid == 0) {
        (void)setsid();
        (void)dup2(STDERR_FILENO, STDOUT_FILENO); /* The caller reads stdout to its end. */
        _exit(step_daemon_run(daemon));
    }
    step_daemon_close(daemon);
    return members_await(job, err);
}

/* A gang succeeds only if all its members do. One that no longer listens has exited already. */
static int job_end(struct step_job *job, struct err *err) {
    const StepFrame end = step_frame(STEP_FRAME(END));
    const uint64_t end_ms = clock_mono_ms() + STEP_PATIENCE_S * UINT64_C(1000);
    if (step_job_has_file(job, STEP_STOPPED_FILE)) return 0;
    if (step_job_key_fetch(job, err)) return err->code;
    for (unsigned member = 1; member < job->count; member++) {
        struct step_link link;
        bool ignored;
        for (int rc; (rc = step_link_connect(&link, job, member, err)) != ERR_CLOSED; (void)sleep(1)) {
            if (rc == 0 && exchange(&link, &end, &ignored)) break;
            if (clock_mono_ms() > end_ms) return err_set(err, ERR_IO, "cannot end the job on node %u", member);
        }
    }
    return 0;
}

/* ---- the commands ---- */

bool slurmstepd_is(const char *path) {
    const char *slash = strrchr(path, '/');
    return slash && !strcmp(slash, "/slurmstepd");
}

/* A socket that took the place of a closed standard stream would be read as input, or get output. */
static void standard_streams_open(void) {
    int fd;
    do
        fd = open("/dev/null", O_RDWR);
    while (fd >= 0 && fd <= STDERR_FILENO);
    if (fd >= 0) (void)close(fd);
}

/* The script starts only after all members have answered, so nothing has run yet. The next attempt gets other ports. */
static int start_fail(const struct step_job *job, const struct err *err) {
    if (err->code != ERR_EXISTS || job->attempt >= PORT_ATTEMPTS || step_variable_number("SLURM_WRAP_NO_REQUEUE", 0))
        return slurm_fail("%s", err->text);
    step_job_append(job, STEP_REQUEUE_FILE, "");
    return slurm_fail("%s; the job is requeued", err->text);
}

int slurmstepd_main(int argc, char **argv) {
    static struct step_job job;
    struct step_daemon daemon;
    struct err err = {0};
    const char *command = argc > 1 ? argv[1] : "";
    if (!strcmp(command, "check")) return puts("slurmstepd") < 0;
    slurm_name_set(strcmp(command, "srun") ? "slurmstepd" : "srun");
    standard_streams_open();
    (void)signal(SIGPIPE, SIG_IGN);
    if (step_job_read(&job, argv[0], &err)) return slurm_fail("%s", err.text);
    step_links_init();
    if (!strcmp(command, "srun")) return step_srun(&job, argc - 1, argv + 1);
    if (!strcmp(command, "end")) return job_end(&job, &err) ? slurm_fail("%s", err.text) : 0;
    if (strcmp(command, "start") != 0 && strcmp(command, "serve") != 0)
        return slurm_fail("unknown command '%.40s'", command);
    if (step_job_key_take(&job, &err) || step_daemon_open(&daemon, &job, &err)) return start_fail(&job, &err);
    if (!strcmp(command, "serve")) return step_daemon_run(&daemon);
    return job_start(&job, &daemon, &err) ? slurm_fail("%s", err.text) : 0;
}
