/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/slurm_step/task_start.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/check.h"
#include "cli/slurm_step/launch.h"
#include "cli/slurm_step/link.h"

typedef Conclave__Step__Launch Launch;

/* Errors show when the directory is used. */
static void parents_create(const char *path) {
    char copy[PATH_MAX];
    (void)snprintf(copy, sizeof copy, "%s", path);
    for (char *slash = copy; *slash && (slash = strchr(slash + 1, '/'));) {
        *slash = '\0';
        (void)mkdir(copy, 0777);
        *slash = '/';
    }
}

int step_output_open(const char *path, bool append) {
    const int flags = O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC | (append ? 0 : O_TRUNC);
    const int fd = open(path, flags, 0666);
    if (fd >= 0 || errno != ENOENT) return fd;
    parents_create(path);
    return open(path, flags, 0666);
}

/* Returns a copy that names this member's sandbox instead of srun's. PATH and often HOME contain that directory. */
static char *localized(const struct step_job *job, const Launch *launch, const char *text) {
    struct buf copy;
    buf_init(&copy, SIZE_MAX / 2);
    for (const char *found; *launch->sandbox && (found = strstr(text, launch->sandbox));
         text = found + strlen(launch->sandbox))
        (void)buf_printf(&copy, "%.*s%s", (int)(found - text), text, job->sandbox);
    CHECK(buf_append(&copy, text, strlen(text) + 1) == 0);
    return (char *)copy.data;
}

/* Whether the variable describes one member, so that a task must have the value of its own member. */
static bool is_of_member(const char *entry) {
    static const char *const prefixes[] = {
        "MESOS_",         "CONCLAVE_JOB_",         "CONCLAVE_RANK=",  "CONCLAVE_INDEX=",
        "CONCLAVE_GPUS=", "CUDA_VISIBLE_DEVICES=", "SLURM_JOB_GPUS=", "SLURM_GPUS_ON_NODE="};
    for (size_t i = 0; i < sizeof prefixes / sizeof *prefixes; i++)
        if (!strncmp(entry, prefixes[i], strlen(prefixes[i]))) return true;
    return false;
}

/* A container that sees only its own GPUs counts them from 0. */
static void gpus_divide(unsigned local_id, unsigned each) {
    const unsigned total = step_variable_number("SLURM_GPUS_ON_NODE", 0);
    char *names[STEP_NODES_MAX];
    struct buf list;
    if (!each || !total) return;
    const unsigned named = step_variable_list("CUDA_VISIBLE_DEVICES", names), first = local_id * each % total;
    buf_init(&list, SIZE_MAX / 2);
    for (unsigned i = first; i < first + each && i < total; i++)
        (void)(i < named ? buf_printf(&list, ",%s", names[i]) : buf_printf(&list, ",%u", i));
    CHECK(buf_append_byte(&list, '\0') == 0 && setenv("CUDA_VISIBLE_DEVICES", (char *)list.data + 1, 1) == 0);
    buf_done(&list);
}

static void environment_replace(const struct step_job *job, const Launch *launch, unsigned local_id) {
    size_t count = 0;
    while (environ[count])
        count++;
    char **own = calloc(count + 1, sizeof *own);
    CHECK(own);
    memcpy(own, environ, count * sizeof *own);
    CHECK(clearenv() == 0);
    for (size_t i = 0; i < launch->n_environment; i++)
        (void)putenv(localized(job, launch, launch->environment[i]));
    for (size_t i = 0; i < count; i++)
        if (is_of_member(own[i])) (void)putenv(own[i]);
    free(own);
    step_variable_set("SLURM_PROCID", "%u", launch->tasks[local_id]->id);
    step_variable_set("SLURM_LOCALID", "%u", local_id);
    step_variable_set("SLURM_TASK_PID", "%d", (int)getpid());
    gpus_divide(local_id, launch->gpus_per_task);
    const char *temporary = getenv("TMPDIR");
    if (temporary) parents_create(temporary);
    if (!temporary || (mkdir(temporary, 0700) && errno != EEXIST)) step_variable_set("TMPDIR", "/tmp");
}

/* Slurm searches PATH, and then the working directory. */
static const char *program_find(const char *name, char *search_path, char scratch[PATH_MAX]) {
    struct stat about;
    if (strchr(name, '/')) return name;
    for (const char *directory; (directory = strsep(&search_path, ":"));) {
        (void)snprintf(scratch, PATH_MAX, "%s/%s", *directory ? directory : ".", name);
        if (stat(scratch, &about) == 0 && S_ISREG(about.st_mode) && access(scratch, X_OK) == 0) return scratch;
    }
    (void)snprintf(scratch, PATH_MAX, "./%s", name);
    return scratch;
}

void step_task_start(const struct step_job *job, const Launch *launch, unsigned local_id, const int fds[3]) {
    char **argv = calloc(launch->n_arguments + 1, sizeof *argv), scratch[PATH_MAX];
    sigset_t none;
    CHECK(argv && launch->n_arguments);
    (void)setpgid(0, 0);
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    for (int i = 0; i < 3; i++)
        CHECK(dup2(fds[i], i) == i);
    for (int number = 1; number < NSIG; number++)
        (void)signal(number, SIG_DFL);
    (void)sigemptyset(&none);
    (void)sigprocmask(SIG_SETMASK, &none, NULL);
    const char *directory = localized(job, launch, launch->directory);
    if (chdir(directory)) {
        fprintf(stderr, "slurmstepd: error: couldn't chdir to `%s': %s: going to /tmp instead\n", directory,
                strerror(errno));
        if (chdir("/tmp")) _exit(errno);
    }
    environment_replace(job, launch, local_id);
    for (size_t i = 0; i < launch->n_arguments; i++)
        argv[i] = localized(job, launch, launch->arguments[i]);
    (void)execvp(program_find(*argv, localized(job, launch, launch->search_path), scratch), argv);
    const int sys = errno;
    fprintf(stderr, "slurmstepd: error: execve(): %s: %s\n", *argv, strerror(sys));
    _exit(sys);
}
