/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/task/cp.h"

#include <errno.h>
#include <fcntl.h>
#include <spawn.h>
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent/common/spec.h"
#include "agent/volumes/copier.h"

/* Returns the path of CONTAINER:PATH, or NULL for a local path. */
static const char *container_path(const char *operand) {
    const char *colon = strchr(operand, ':');
    if (!colon || strchr("/.:", *operand)) return NULL;
    if (!strcmp(colon, ":-")) return "/-";
    return colon[1] ? colon + 1 : "/";
}

int file_copy_parse(struct file_copy *copy, const char *source, const char *destination, struct err *err) {
    const char *from = container_path(source), *to = container_path(destination), *remote = from ? source : destination;
    if (from && to) return err_set(err, ERR_INVALID, "cannot copy between containers; copy to a local path first");
    if (!from && !to) return err_set(err, ERR_INVALID, "either the source or the destination must be SERVICE:PATH");
    (void)snprintf(copy->container, sizeof copy->container, "%.*s", (int)strcspn(remote, ":"), remote);
    copy->source = from ? from : source;
    copy->destination = to ? to : destination;
    copy->uploads = to != NULL;
    return 0;
}

static void arguments_make(const struct file_copy *copy, bool local, char *ret[COPIER_CP_ARGS + 1]) {
    bool sends = local == copy->uploads;
    const char *option = "";
    if (sends && copy->follow_link) option = COPIER_CP_FOLLOW;
    if (!sends && copy->archive) option = COPIER_CP_CHOWN;
    const char *words[COPIER_CP_ARGS + 1] = {"conclave-copy",
                                             local ? COPIER_CP_LOCAL : COPIER_CP_CONTAINER,
                                             sends ? COPIER_CP_SEND : COPIER_CP_RECEIVE,
                                             copy->source,
                                             copy->destination,
                                             option};
    memcpy(ret, words, sizeof words);
}

/* Returns 0 or an errno. */
static int local_start(const struct file_copy *copy, int stream_fd, pid_t *ret) {
    char path[32], *argv[COPIER_CP_ARGS + 1];
    posix_spawn_file_actions_t actions;
    int program = copier_program_open();
    if (program < 0) return errno;
    arguments_make(copy, true, argv);
    (void)snprintf(path, sizeof path, "/proc/self/fd/%d", program);
    (void)posix_spawn_file_actions_init(&actions);
    int sys = posix_spawn_file_actions_adddup2(&actions, stream_fd, copy->uploads ? STDOUT_FILENO : STDIN_FILENO);
    if (!sys) sys = posix_spawn(ret, path, &actions, NULL, argv, environ);
    (void)posix_spawn_file_actions_destroy(&actions);
    (void)close(program);
    return sys;
}

/* Takes the copier's exit status as a shell reports it. */
static int failure_explain(int status, struct err *err) {
    if (status <= COPIER_FAILED) return status;
    return err_set(err, ERR_IO, "the transfer was interrupted (status %d); check the container and try again", status);
}

int file_copy_run(const struct options *o, const struct file_copy *copy, const char *task, const char *framework,
                  struct err *err) {
    char *argv[COPIER_CP_ARGS + 1];
    struct exec_wish wish = {.argv = argv, .tool = SPEC_TOOL_COPY, .no_stdin = !copy->uploads};
    int ends[2], status = 0;
    pid_t pid = -1;
    arguments_make(copy, false, argv);
    if (!strcmp(copy->uploads ? copy->source : copy->destination, "-"))
        return failure_explain(exec_enter(o, task, framework, wish, exec_session_run, err), err);
    if (pipe2(ends, O_CLOEXEC) != 0) return err_sys(err, errno, "creating a pipe");
    int sys = local_start(copy, ends[copy->uploads], &pid), ours = ends[!copy->uploads];
    (void)close(ends[copy->uploads]);
    *(copy->uploads ? &wish.input_fd : &wish.output_fd) = ours;
    int remote =
        sys ? err_sys(err, sys, "starting the copier") : exec_enter(o, task, framework, wish, exec_session_run, err);
    (void)close(ours);
    if (!sys && TEMP_FAILURE_RETRY(waitpid(pid, &status, 0)) < 0) return err_sys(err, errno, "waiting for the copier");
    if (remote < 0) return remote;
    int local = WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
    if (local == COPIER_FAILED || remote == COPIER_FAILED) return 1;
    /* The receiver succeeds only after a complete archive, and need not read the padding after it. */
    return failure_explain(copy->uploads ? remote : local, err);
}

CLI_COMMAND("cp", NULL, cp_main, "SOURCE DESTINATION", .help = "copy files to or from a running container",
            .about = "One operand is TASK:PATH. The other is a local path, or - for a tar stream.\nPaths follow the "
                     "rules of docker cp.",
            .examples = "conclave cp web:/etc/nginx ./nginx\n");
int cp_main(int argc, char **argv) {
    struct options o = {0};
    struct file_copy copy = {0};
    struct task_name name = {.text = copy.container};
    const Conclave__Admin__Task *task = NULL;
    const char *framework = NULL;
    const struct flag table[] = {
        OPTION_FLAGS(o),
        STACK_FLAG(name, "project-name,p"),
        FILE_COPY_FLAGS(copy),
        {"quiet,q", FLAG_BOOL, &(bool){false}, 0, 0, false, "", "do not show progress (always enabled)"},
        {"framework", FLAG_STRING, &framework, 0, 255, false, "ID",
         "framework that owns the task, if the task ID is ambiguous"},
        {0}};
    struct err err = {0};
    struct arena arena;
    int rest, code;
    if (options_parse(table, &o, argc, argv, &rest, &code)) return code;
    if (file_copy_parse(&copy, argv[rest], argv[rest + 1], &err)) return usage_error(&err);
    arena_init(&arena, CLIENT_ANSWER_MAX);
    int rc = exec_task_find(&o, &name, framework, &arena, &task, &err);
    if (rc == 0) rc = file_copy_run(&o, &copy, task->id, task->framework, &err);
    arena_done(&arena);
    return rc < 0 ? fail(&err) : rc;
}
