/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/lifecycle/runner.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent/host/shim_image.h"
#include "agent/host/spawn.h"
#include "agent/host/strays.h"
#include "agent/lifecycle/holder.h"
#include "agent/shim/shim.h"
#include "agent/volumes/volumes.h"
#include "base/check.h"

#define WATCH_MAGIC 0x57415443u
#define UP_POLL_MS  20 /* how often an adopted, just starting task is asked whether it is up */

struct runner {
    int work_fd;
    const char *work, *endpoint;
    const struct containment *containment;
    struct tasks_scope *scope;
    int program_fd;  /* the shim's; our own binary where the host forbids programs in memory */
    int preparer_fd; /* 0 until a task needs it */
    char network_mark[STRAY_NETWORK_MAX];
    uv_loop_t *loop;
    uv_timer_t up_timer;
    struct runner_callbacks callbacks;
    void *ctx;
    struct queue watches;
    struct queue exiting; /* watches without a task, whose shims are still to be reaped */
};

struct watch {
    uint32_t magic;
    unsigned handles; /* not closed yet */
    struct runner *runner;
    struct instance *task; /* NULL once its end is known */
    struct queue in_runner;
    pid_t pid;
    int pid_fd, notice_fd; /* notice_fd -1: adopted, or the notice came */
    bool up_reported;
    uv_poll_t pid_poll, notice_poll;
};

static void on_watch_closed(uv_handle_t *handle) {
    struct watch *w = handle->data;
    CHECK_MAGIC(w, WATCH_MAGIC);
    if (--w->handles > 0) return;
    (void)close(w->pid_fd);
    free(w);
}

static void notice_end(struct watch *w) {
    if (w->notice_fd < 0) return;
    uv_close((uv_handle_t *)&w->notice_poll, on_watch_closed);
    (void)close(w->notice_fd);
    w->notice_fd = -1;
}

static void watch_detach(struct watch *w) {
    if (w->task) w->task->watch = NULL;
    w->task = NULL;
    queue_remove(&w->in_runner);
    notice_end(w);
}

static void watch_end(struct watch *w) {
    watch_detach(w);
    uv_close((uv_handle_t *)&w->pid_poll, on_watch_closed);
}

static void up_check(struct watch *w) {
    if (w->up_reported || !container_dir_up(w->runner->work_fd, w->task->path)) return;
    w->up_reported = true;
    w->runner->callbacks.on_up(w->runner->ctx, w->task);
}

static void on_notice(uv_poll_t *handle, int status, int events) {
    (void)status, (void)events;
    struct watch *w = handle->data;
    CHECK_MAGIC(w, WATCH_MAGIC);
    char text[16];
    ssize_t n = read(w->notice_fd, text, sizeof text);
    if (n < 0 && (errno == EAGAIN || errno == EINTR)) return;
    notice_end(w);
    up_check(w);
}

static void on_shim_gone(uv_poll_t *handle, int status, int events) {
    (void)status, (void)events;
    struct watch *w = handle->data;
    CHECK_MAGIC(w, WATCH_MAGIC);
    struct runner *r = w->runner;
    struct instance *task = w->task;
    int end = 0;
    pid_t reaped = waitpid(w->pid, &end, WNOHANG); /* none for a shim of an earlier agent: it is no child of ours */
    if (task) up_check(w);
    watch_end(w);
    if (task) r->callbacks.on_gone(r->ctx, task, reaped > 0 && WIFSIGNALED(end) ? WTERMSIG(end) : 0);
}

/* A shim writes its record when no other process of its task is left. Its exit then unmounts shared storage, which
 * may wait for the server. */
static bool has_ended(const struct runner *r, const struct instance *task) {
    return task->has_storage && container_dir_has(r->work_fd, task->path, "exit");
}

void runner_tick(struct runner *r) {
    for (struct queue *at = r->watches.next, *next; at != &r->watches; at = next) {
        struct watch *w = QUEUE_ENTRY(at, struct watch, in_runner);
        struct instance *task = w->task;
        next = at->next;
        if (!has_ended(r, task)) continue;
        up_check(w);
        watch_detach(w);
        queue_push(&r->exiting, &w->in_runner);
        r->callbacks.on_gone(r->ctx, task, 0);
    }
}

static void on_up_timer(uv_timer_t *timer) {
    struct runner *r = timer->data;
    bool waiting = false;
    for (struct queue *at = r->watches.next, *next; at != &r->watches; at = next) {
        struct watch *w = QUEUE_ENTRY(at, struct watch, in_runner);
        next = at->next;
        if (w->up_reported || w->notice_fd >= 0) continue;
        up_check(w);
        if (!w->up_reported) waiting = true;
    }
    if (!waiting) (void)uv_timer_stop(timer);
}

int runner_open(uv_loop_t *loop, int work_fd, const char *work, const char *endpoint,
                const struct containment *containment, struct tasks_scope *scope,
                const struct runner_callbacks *callbacks, void *ctx, struct runner **ret, struct err *err) {
    int fd = shim_image_open();
    if (fd < 0) fd = open("/proc/self/exe", O_RDONLY | O_CLOEXEC);
    int program_fd = fd >= 0 ? fcntl(fd, F_DUPFD_CLOEXEC, SPAWN_FD_MIN) : -1;
    int sys = errno;
    if (fd >= 0) (void)close(fd);
    if (program_fd < 0) return err_sys(err, sys, "opening the shim binary");
    struct runner *r = calloc(1, sizeof *r);
    if (!r) {
        (void)close(program_fd);
        return err_set(err, ERR_NOMEM, "out of memory");
    }
    r->loop = loop;
    r->containment = containment;
    r->scope = scope;
    r->program_fd = program_fd;
    r->work_fd = work_fd;
    r->work = work;
    r->endpoint = endpoint;
    r->callbacks = *callbacks;
    r->ctx = ctx;
    stray_network_print("self", r->network_mark);
    queue_init(&r->watches);
    queue_init(&r->exiting);
    (void)uv_timer_init(loop, &r->up_timer);
    r->up_timer.data = r;
    *ret = r;
    return 0;
}

void runner_close(struct runner *r) {
    while (!queue_empty(&r->watches))
        watch_end(QUEUE_ENTRY(r->watches.next, struct watch, in_runner));
    while (!queue_empty(&r->exiting))
        watch_end(QUEUE_ENTRY(r->exiting.next, struct watch, in_runner));
    uv_close((uv_handle_t *)&r->up_timer, NULL);
    (void)close(r->program_fd);
    if (r->preparer_fd) (void)close(r->preparer_fd);
}

void runner_free(struct runner *r) {
    free(r);
}

static int watch_begin(struct runner *r, struct instance *task, pid_t pid, int pid_fd, int notice_fd, struct err *err) {
    struct watch *w = calloc(1, sizeof *w);
    if (!w) return err_set(err, ERR_NOMEM, "out of memory");
    w->magic = WATCH_MAGIC;
    w->runner = r;
    w->pid = pid;
    w->pid_fd = pid_fd;
    w->notice_fd = -1;
    if (uv_poll_init(r->loop, &w->pid_poll, pid_fd) != 0) {
        free(w);
        return err_set(err, ERR_IO, "cannot watch process %d", (int)pid);
    }
    w->pid_poll.data = w;
    w->handles = 1;
    (void)uv_poll_start(&w->pid_poll, UV_READABLE, on_shim_gone);
    if (notice_fd >= 0 && uv_poll_init(r->loop, &w->notice_poll, notice_fd) == 0) {
        w->notice_fd = notice_fd;
        w->notice_poll.data = w;
        w->handles = 2;
        (void)uv_poll_start(&w->notice_poll, UV_READABLE, on_notice);
    } else if (notice_fd >= 0) {
        (void)close(notice_fd);
    }
    w->task = task;
    task->watch = w;
    if (volumes_task_claims(task)) holder_note(r->work_fd, task->path, pid);
    queue_push(&r->watches, &w->in_runner);
    if (w->notice_fd < 0 && !uv_is_active((uv_handle_t *)&r->up_timer))
        (void)uv_timer_start(&r->up_timer, on_up_timer, UP_POLL_MS, UP_POLL_MS);
    return 0;
}

static int pid_open(pid_t pid) {
    return (int)syscall(SYS_pidfd_open, pid, 0);
}

static int preparer_load(struct runner *r, struct err *err) {
    int fd = preparer_image_open(), high = fd < 0 ? -1 : fcntl(fd, F_DUPFD_CLOEXEC, SPAWN_FD_MIN), sys = errno;
    if (fd >= 0) (void)close(fd);
    if (high < 0 && sys == EACCES)
        return err_sys(err, sys, "loading the preparer binary (set vm.memfd_noexec to 1, or run the agent as root)");
    if (high < 0) return err_sys(err, sys, "loading the preparer binary");
    r->preparer_fd = high;
    return 0;
}

/* A task in its executor's network needs the name servers of that network. Returns `ret`, or NULL if there is none. */
static const char *resolv_conf_find(const struct runner *r, const struct instance *executor, char *ret, size_t size) {
    char directory[TASK_PATH_MAX];
    if (!executor) return NULL;
    task_dir_path(executor->path, executor->key.task_id, directory);
    (void)snprintf(ret, size, "%s/%s/resolv.conf", r->work, directory);
    return access(ret, F_OK) == 0 && access("/etc/resolv.conf", F_OK) == 0 ? ret : NULL;
}

/* Starts the shim in the group that marks its sockets. */
static int marked_spawn(const struct runner *r, struct spawn spawn, uint32_t mark, pid_t *ret_pid, int *ret_pid_fd,
                        struct err *err) {
    struct spawn_groups groups = r->scope->shims;
    if (mark && (groups.v2 = mark_groups_get(&r->scope->marks, mark, err)) < 0) return groups.v2;
    groups.has_v2 |= mark != 0;
    spawn.groups = &groups;
    int rc = spawn_shim(&spawn, ret_pid, ret_pid_fd, err);
    if (mark) (void)close(groups.v2);
    return rc;
}

/* The shim writes to `notice_fd` when the command runs. */
static int shim_start(struct runner *r, const struct instance *task, int notice_fd, pid_t *ret_pid, int *ret_pid_fd,
                      struct err *err) {
    const char *task_id = task->key.task_id;
    char below[TASK_PATH_MAX], directory[CONTAINER_PATH_MAX + 4096], sandbox[TASK_PATH_MAX + 4096],
        tmp[sizeof sandbox + sizeof TASK_TMP];
    task_dir_sandbox(task->path, task_id, below);
    (void)snprintf(directory, sizeof directory, "%s/%s", r->work, task->path);
    (void)snprintf(sandbox, sizeof sandbox, "%s/%s", r->work, below);
    (void)snprintf(tmp, sizeof tmp, "%s/" TASK_TMP, sandbox);
    bool own_tmp = r->containment->tmp || r->containment->var_tmp;
    int rc = own_tmp ? task_dir_tmp_make(r->work_fd, task->path, task_id, err) : 0;
    if (rc == 0 && task->prepared && !r->preparer_fd) rc = preparer_load(r, err);
    if (rc) return rc;
    int fd = fcntl(notice_fd, F_DUPFD_CLOEXEC, SPAWN_FD_MIN);
    if (fd < 0) return err_sys(err, errno, "starting the shim");
    char resolv_conf[sizeof sandbox];
    struct buf mark;
    buf_init(&mark, 65536);
    bool marked = stray_mark_print(r->endpoint, &task->resources, &mark) == 0;
    const struct spawn spawn = {
        .work = r->work,
        .directory = directory,
        .sandbox = sandbox,
        .tmp = tmp,
        .has_identity = task->has_identity,
        .resolv_conf = resolv_conf_find(r, task->attached ? NULL : task->network_of, resolv_conf, sizeof resolv_conf),
        .mark = marked ? (char *)mark.data : NULL,
        .network_mark = r->network_mark,
        .replaceable = task->replaceable,
        .program_fd = r->program_fd,
        .preparer_fd = task->prepared ? r->preparer_fd : 0,
        .volumes = volumes_task_claims(task),
        .cards = task->cards,
        .secrets_fd = task->secrets_fd,
        .notice_fd = fd,
        .network_fd = task->network_of ? runner_shim_fd(task->network_of) : 0,
        .containment = r->containment};
    rc = marked_spawn(r, spawn, task->mark, ret_pid, ret_pid_fd, err);
    /* Another agent of the host that ends may have removed the group of that mark. */
    if (rc && (tasks_scope_renewed(r->scope) || task->mark))
        rc = marked_spawn(r, spawn, task->mark, ret_pid, ret_pid_fd, err);
    buf_done(&mark);
    (void)close(fd);
    return rc ? err_wrap(err, "starting the shim") : 0;
}

int runner_spawn(struct runner *r, struct instance *task, struct err *err) {
    CHECK(!task->watch && task->path);
    int pipe_fds[2], pid_fd;
    pid_t pid;
    if (pipe2(pipe_fds, O_CLOEXEC | O_NONBLOCK) != 0) return err_sys(err, errno, "pipe");
    int rc = shim_start(r, task, pipe_fds[1], &pid, &pid_fd, err);
    (void)close(pipe_fds[1]);
    if (rc) {
        (void)close(pipe_fds[0]);
        return rc;
    }
    rc = watch_begin(r, task, pid, pid_fd, pipe_fds[0], err);
    if (rc == 0) return 0;
    /* A shim that cannot be watched is killed, because nobody would notice its end. */
    (void)kill(pid, SIGKILL);
    (void)waitpid(pid, NULL, 0);
    (void)close(pipe_fds[0]);
    (void)close(pid_fd);
    return rc;
}

static pid_t shim_find(const struct runner *r, const struct instance *task) {
    if (has_ended(r, task)) return 0;
    pid_t pid = container_dir_shim(r->work_fd, task->path);
    return pid == 0 && volumes_task_claims(task) ? holder_find(r->work_fd, task->path) : pid;
}

int runner_adopt(struct runner *r, struct instance *task, bool up, struct err *err) {
    pid_t pid = shim_find(r, task);
    if (pid <= 0) return err_set(err, ERR_NOT_FOUND, "the shim is not running");
    int pid_fd = pid_open(pid);
    if (pid_fd < 0) return err_sys(err, errno == ESRCH ? ENOENT : errno, "watching shim process %d", (int)pid);
    if (shim_find(r, task) != pid) { /* it ended in between, the number may be another's */
        (void)close(pid_fd);
        return err_set(err, ERR_NOT_FOUND, "the shim is not running");
    }
    int rc = watch_begin(r, task, pid, pid_fd, -1, err);
    if (rc)
        (void)close(pid_fd);
    else
        task->watch->up_reported = up;
    return rc;
}

void runner_signal(struct instance *task, int sig) {
    if (!task->watch) return;
    (void)syscall(SYS_pidfd_send_signal, task->watch->pid_fd, sig, NULL, 0);
}

void runner_end(struct instance *task) {
    if (!task->watch) return;
    if (containment_is_init(task->watch->pid)) {
        runner_signal(task, SIGKILL);
    } else {
        runner_signal(task, SIGCONT);
        runner_signal(task, SHIM_FORCE);
    }
}

pid_t runner_shim_pid(const struct instance *task) {
    return task->watch ? task->watch->pid : 0;
}

int runner_shim_fd(const struct instance *task) {
    return task->watch ? task->watch->pid_fd : -1;
}

uint32_t runner_command_pid(const struct instance *task, uint32_t inner) {
    return task->watch ? (uint32_t)containment_command_pid(task->watch->pid, (pid_t)inner) : 0;
}
