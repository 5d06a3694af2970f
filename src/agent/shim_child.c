/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/shim_child.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>

static _Noreturn void fail(int status_fd, const char *what, const char *name, int sys) {
    char text[WORKLOAD_TEXT_MAX];
    int n = snprintf(text, sizeof text, "%s %.300s: %s", what, name, strerror(sys));
    ssize_t told = write(status_fd, text, n < (int)sizeof text ? (size_t)n : sizeof text - 1);
    (void)told;
    _exit(127);
}

static void output_open(const struct spec *spec, const char *name, int as, int status_fd) {
    int fd = open(name, O_WRONLY | O_CREAT | O_APPEND | O_NOFOLLOW | O_NOCTTY | O_CLOEXEC, 0644);
    if (fd < 0) fail(status_fd, "cannot open", name, errno);
    if (spec->switch_user && fchown(fd, spec->uid, spec->gid) != 0) fail(status_fd, "cannot chown", name, errno);
    if (dup2(fd, as) < 0) fail(status_fd, "cannot redirect", name, errno);
    (void)close(fd);
}

static void user_switch(const struct spec *spec, int status_fd) {
    if (!spec->switch_user) return;
    gid_t groups[sizeof spec->groups / sizeof spec->groups[0]];
    for (size_t i = 0; i < spec->group_n; i++)
        groups[i] = spec->groups[i];
    if (setgroups(spec->group_n, groups) != 0) fail(status_fd, "cannot set", "the user's groups", errno);
    if (setresgid(spec->gid, spec->gid, spec->gid) != 0) fail(status_fd, "cannot set", "the user's group", errno);
    if (setresuid(spec->uid, spec->uid, spec->uid) != 0) fail(status_fd, "cannot become", "the user", errno);
}

/* A URI names a file of the host, also where the task has a /tmp of its own. */
static int source_open(const char *path, const struct shim_files *files) {
    static const char tmp[] = "/tmp/", var_tmp[] = "/var/tmp/";
    int at = AT_FDCWD;
    if (files->tmp_fd >= 0 && strncmp(path, tmp, sizeof tmp - 1) == 0)
        at = files->tmp_fd, path += sizeof tmp - 1;
    else if (files->var_tmp_fd >= 0 && strncmp(path, var_tmp, sizeof var_tmp - 1) == 0)
        at = files->var_tmp_fd, path += sizeof var_tmp - 1;
    while (at != AT_FDCWD && *path == '/')
        path++;
    return openat(at, path, O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
}

/* Copies with the task's own rights: a framework reads no file of this host that its user may not read. */
static void uri_copy(const struct spec_uri *uri, const struct shim_files *files) {
    struct stat st;
    int status_fd = files->status_fd;
    int in = source_open(uri->source, files);
    if (in < 0 || fstat(in, &st) != 0) fail(status_fd, "cannot fetch", uri->source, errno);
    if (!S_ISREG(st.st_mode)) fail(status_fd, "cannot fetch, not a regular file:", uri->source, EINVAL);
    int out = open(uri->name, O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, uri->executable ? 0755 : 0644);
    if (out < 0) fail(status_fd, "cannot fetch into", uri->name, errno);
    char block[32768];
    ssize_t n;
    while ((n = read(in, block, sizeof block)) > 0)
        for (ssize_t done = 0, k; done < n; done += k)
            if ((k = write(out, block + done, (size_t)(n - done))) <= 0)
                fail(status_fd, "cannot fetch into", uri->name, errno);
    if (n < 0) fail(status_fd, "cannot fetch", uri->source, errno);
    (void)close(in);
    (void)close(out);
}

static void sandbox_enter(const struct spec *spec, int status_fd) {
    (void)setsid();
    /* The path is absolute, because the inherited working directory still leads to what the mounts hide. */
    if (chdir(spec->sandbox) != 0) fail(status_fd, "cannot enter", "the sandbox", errno);
    int null_fd = open("/dev/null", O_RDWR | O_CLOEXEC);
    if (null_fd < 0 || dup2(null_fd, STDIN_FILENO) < 0) fail(status_fd, "cannot open", "/dev/null", errno);
}

static void rights_drop(const struct spec *spec, int status_fd) {
    user_switch(spec, status_fd);
    (void)prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_CLEAR_ALL, 0, 0, 0); /* the shim's own (spawn.c) */
    /* The command dies with its parent even if the shim is not an init, because nobody else would see it end. This
     * comes after the change of user, which would clear the setting. */
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
}

/* It comes after rights_drop, so a task never begins in a directory that its user cannot reach. */
static void working_dir_enter(const struct spec *spec, int status_fd) {
    if (spec->working_dir && chdir(spec->working_dir) != 0)
        fail(status_fd, "cannot enter the working directory", spec->working_dir, errno);
}

/* `environ` is the command's. */
static _Noreturn void command_run(const struct spec_command *command, int status_fd) {
    for (int sig = 1; sig < NSIG; sig++)
        (void)signal(sig, SIG_DFL);
    sigset_t none;
    (void)sigemptyset(&none);
    (void)sigprocmask(SIG_SETMASK, &none, NULL);
    (void)execvp(command->file, (char **)(void *)command->args);
    fail(status_fd, "cannot run", command->file, errno);
}

_Noreturn void shim_child_run(const struct spec *spec, const struct shim_files *files) {
    char go;
    int status_fd = files->status_fd;
    if (read(files->go_fd, &go, 1) != 1) _exit(127);
    sandbox_enter(spec, status_fd);
    output_open(spec, "stdout", STDOUT_FILENO, status_fd);
    output_open(spec, "stderr", STDERR_FILENO, status_fd);
    rights_drop(spec, status_fd);
    for (size_t i = 0; i < spec->uri_n; i++)
        uri_copy(&spec->uris[i], files);
    working_dir_enter(spec, status_fd);
    environ = (char **)(void *)spec->command.env;
    command_run(&spec->command, status_fd);
}

_Noreturn void shim_child_check(const struct spec *spec, int output_fd) {
    sandbox_enter(spec, output_fd);
    if (dup2(output_fd, STDOUT_FILENO) < 0 || dup2(output_fd, STDERR_FILENO) < 0)
        fail(output_fd, "cannot redirect", "the output", errno);
    rights_drop(spec, output_fd);
    working_dir_enter(spec, output_fd);
    environ = (char **)(void *)spec->command.env;
    for (size_t i = 0; i < spec->check.env_n; i++)
        (void)putenv((char *)(uintptr_t)spec->check.env[i]);
    command_run(&spec->check, output_fd);
}
