/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/slurm_step/share.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/check.h"
#include "base/descriptors.h"
#include "cli/slurm_step/task_start.h"

#define CHUNK_BYTES    8192 /* read from a task at once; a longer line is forwarded in pieces */
#define PID_FILE_BYTES 48
#define STREAMS        3
#define OWN_FDS        2 /* in the poll set, before those of the tasks */

struct output {
    int file; /* or -1, for srun */
    struct buf pending;
    bool within_line; /* the current line already has its label */
};

struct task {
    pid_t pid; /* 0 after it has exited */
    uint32_t id;
    int pipes[STREAMS]; /* our ends, by the task's descriptor; or -1 */
    size_t input_written;
    struct output outputs[STREAMS]; /* the first is unused */
};

struct share {
    const struct step_job *job;
    const Conclave__Step__Launch *launch;
    struct step_link *link;
    struct task *tasks;
    size_t count, running;
    struct buf input;    /* the chunk that is being written to the tasks */
    struct rlimit files; /* the tasks keep this limit, which the handler raises for itself */
    bool stopping, abandoned;
};

bool step_write(int fd, const void *data, size_t len) {
    for (size_t at = 0; at < len;) {
        const ssize_t n = write(fd, (const uint8_t *)data + at, len - at);
        if (n >= 0)
            at += (size_t)n;
        else if (errno == EAGAIN)
            (void)poll(&(struct pollfd){.fd = fd, .events = POLLOUT}, 1, -1);
        else
            return false;
    }
    return true;
}

static void frame_send(struct share *s, const StepFrame *frame) {
    if (!s->abandoned && !step_link_send(s->link, frame)) s->abandoned = true;
}

static void fd_close(int *fd) {
    if (*fd >= 0) (void)close(*fd);
    *fd = -1;
}

/* ---- output ---- */

static void data_send(struct share *s, int stream, uint8_t *data, size_t len) {
    StepFrame frame = step_frame(stream == STDOUT_FILENO ? STEP_FRAME(STDOUT) : STEP_FRAME(STDERR));
    frame.has_data = true;
    frame.data = (ProtobufCBinaryData){len, data};
    frame_send(s, &frame);
}

/* Forwards the first `len` pending bytes. A label always ends with a whole line, unless that line is very long. */
static void output_forward(struct share *s, struct task *task, int stream, size_t len) {
    struct output *out = &task->outputs[stream];
    struct buf text;
    if (!len) return;
    buf_init(&text, SIZE_MAX / 2);
    for (size_t at = 0, line; at < len; at += line) {
        const uint8_t *begin = out->pending.data + at, *newline = memchr(begin, '\n', len - at);
        line = newline ? (size_t)(newline - begin) + 1 : len - at;
        if (s->launch->label_width && !out->within_line)
            (void)buf_printf(&text, "%*u: ", (int)s->launch->label_width, task->id);
        CHECK(buf_append(&text, begin, line) == 0);
        out->within_line = !newline;
    }
    buf_consume(&out->pending, len);
    if (out->file < 0)
        data_send(s, stream, text.data, text.len);
    else if (!step_write(out->file, text.data, text.len))
        fd_close(&task->pipes[stream]); /* The task's next write fails. */
    buf_done(&text);
}

static void output_end(struct share *s, struct task *task, int stream) {
    struct output *out = &task->outputs[stream];
    if (s->launch->label_width && (out->pending.len || out->within_line)) (void)buf_append_byte(&out->pending, '\n');
    output_forward(s, task, stream, out->pending.len);
    fd_close(&task->pipes[stream]);
}

/* Only whole lines are forwarded, so that the lines of different tasks do not mix. Returns the bytes read. */
static size_t output_read(struct share *s, struct task *task, int stream) {
    struct buf *pending = &task->outputs[stream].pending;
    if (task->pipes[stream] < 0) return 0;
    uint8_t *space = buf_reserve(pending, CHUNK_BYTES);
    CHECK(space);
    const ssize_t n = read(task->pipes[stream], space, CHUNK_BYTES);
    if (n < 0 && errno == EAGAIN) return 0;
    if (n <= 0) {
        output_end(s, task, stream);
        return 0;
    }
    pending->len += (size_t)n;
    const uint8_t *last = memrchr(pending->data, '\n', pending->len);
    if (s->launch->unbuffered || (!last && pending->len >= CHUNK_BYTES))
        output_forward(s, task, stream, pending->len);
    else if (last)
        output_forward(s, task, stream, (size_t)(last - pending->data) + 1);
    return (size_t)n;
}

/* Reads at most what the pipes can hold, because a child of the task may go on writing. */
static void outputs_drain(struct share *s, struct task *task) {
    for (int stream = STDOUT_FILENO; stream < STREAMS; stream++) {
        ssize_t left = task->pipes[stream] < 0 ? 0 : fcntl(task->pipes[stream], F_GETPIPE_SZ);
        for (size_t n = 1; left > 0 && n; left -= (ssize_t)n)
            n = output_read(s, task, stream);
    }
}

/* ---- input ---- */

static bool awaits_input(const struct share *s, const struct task *task) {
    return task->pipes[STDIN_FILENO] >= 0 && task->input_written < s->input.len;
}

/* srun sends the next chunk only when every task has taken this one, so no queue can grow. */
static void input_write(struct share *s) {
    bool taken = true, wanted = false;
    if (!s->input.len) return;
    for (struct task *task = s->tasks; task < s->tasks + s->count; task++) {
        if (awaits_input(s, task)) {
            const ssize_t n = write(task->pipes[STDIN_FILENO], s->input.data + task->input_written,
                                    s->input.len - task->input_written);
            if (n > 0) task->input_written += (size_t)n;
            if (n < 0 && errno != EAGAIN) fd_close(&task->pipes[STDIN_FILENO]);
        }
        taken &= !awaits_input(s, task);
        wanted |= task->pipes[STDIN_FILENO] >= 0;
    }
    if (!taken) return;
    StepFrame frame = step_frame(STEP_FRAME(INPUT_TAKEN));
    frame.has_input_closed = frame.input_closed = !wanted;
    buf_clear(&s->input);
    frame_send(s, &frame);
}

static void input_take(struct share *s, ProtobufCBinaryData data) {
    if (data.len && buf_append(&s->input, data.data, data.len)) s->abandoned = true;
    for (struct task *task = s->tasks; task < s->tasks + s->count; task++) {
        task->input_written = 0;
        if (!data.len) fd_close(&task->pipes[STDIN_FILENO]);
    }
}

/* ---- processes ---- */

/* wrapper.sh and scontrol.sh find the tasks through these files. */
static const char *pid_file(const struct share *s, const struct task *task, char scratch[PID_FILE_BYTES]) {
    (void)snprintf(scratch, PID_FILE_BYTES, "live/%u.%u.pid", s->launch->step, task->id);
    return scratch;
}

static void exit_send(struct share *s, const struct task *task, int status) {
    StepFrame frame = step_frame(STEP_FRAME(EXITED));
    frame.has_task = frame.has_status = true;
    frame.task = task->id;
    frame.status = (uint32_t)status;
    frame_send(s, &frame);
}

static void start_fail(struct share *s, const struct task *task, const char *what) {
    char text[PATH_MAX];
    (void)snprintf(text, sizeof text, "slurmstepd: error: cannot start task %u: %.1000s: %s\n", task->id, what,
                   strerror(errno));
    data_send(s, STDERR_FILENO, (uint8_t *)text, strlen(text));
    exit_send(s, task, W_EXITCODE(1, 0));
}

/* Returns the descriptor for the task, or -1. A file is given to the task itself unless its lines need labels. */
static int stream_open(const struct share *s, struct task *task, int stream, const char *path) {
    const bool is_input = stream == STDIN_FILENO;
    int ends[2];
    if (path) {
        const int file = is_input ? open(path, O_RDONLY | O_CLOEXEC) : step_output_open(path, true);
        if (file < 0 || is_input || !s->launch->label_width) return file;
        task->outputs[stream].file = file;
    }
    if (pipe2(ends, O_CLOEXEC)) return -1;
    task->pipes[stream] = ends[is_input];
    (void)fcntl(task->pipes[stream], F_SETFL, O_NONBLOCK);
    return ends[!is_input];
}

static void task_launch(struct share *s, unsigned local_id) {
    const Conclave__Step__Task *asked = s->launch->tasks[local_id];
    const char *const paths[STREAMS] = {asked->input_file, asked->output_file, asked->error_file}, *failed = NULL;
    struct task *task = &s->tasks[local_id];
    int fds[STREAMS] = {-1, -1, -1};
    *task = (struct task){.id = asked->id, .pipes = {-1, -1, -1}};
    for (int i = 0; i < STREAMS; i++) {
        task->outputs[i].file = -1;
        buf_init(&task->outputs[i].pending, 4 * (size_t)CHUNK_BYTES);
        if (!failed && (fds[i] = stream_open(s, task, i, paths[i])) < 0) failed = paths[i] ? paths[i] : "pipe";
    }
    const pid_t pid = failed ? -1 : fork();
    if (pid == 0) {
        (void)setrlimit(RLIMIT_NOFILE, &s->files);
        step_task_start(s->job, s->launch, local_id, fds);
    }
    if (pid < 0) start_fail(s, task, failed ? failed : "fork");
    for (int i = 0; i < STREAMS; i++)
        fd_close(&fds[i]);
    if (pid < 0) return;
    char name[PID_FILE_BYTES], text[16];
    (void)setpgid(pid, pid); /* The task does the same, but a signal may have to be sent before it has. */
    (void)snprintf(text, sizeof text, "%d\n", (int)pid);
    step_job_append(s->job, pid_file(s, task, name), text);
    task->pid = pid;
    s->running++;
}

/* Tasks may share a file, so all files are truncated before the first task starts. */
static void files_truncate(const Conclave__Step__Launch *launch) {
    for (size_t i = 0; i < launch->n_tasks; i++) {
        const char *const paths[] = {launch->tasks[i]->output_file, launch->tasks[i]->error_file};
        for (size_t k = 0; k < sizeof paths / sizeof *paths; k++) {
            int fd = paths[k] ? step_output_open(paths[k], false) : -1;
            fd_close(&fd);
        }
    }
}

static void child_note(struct share *s, pid_t pid, int status) {
    char name[PID_FILE_BYTES];
    for (struct task *task = s->tasks; task < s->tasks + s->count; task++) {
        if (task->pid != pid) continue;
        (void)unlinkat(s->job->directory_fd, pid_file(s, task, name), 0);
        task->pid = 0;
        s->running--;
        fd_close(&task->pipes[STDIN_FILENO]);
        outputs_drain(s, task);
        exit_send(s, task, status);
    }
}

/* The agent sends its stop signal to every process of the member, so the tasks must not get it a second time. */
static void tasks_signal(const struct share *s, int number) {
    if (number == SIGTERM && s->stopping) return;
    for (const struct task *task = s->tasks; task < s->tasks + s->count; task++)
        if (task->pid) (void)kill(getpgid(task->pid) == task->pid ? -task->pid : task->pid, number);
}

static pid_t parent_of(const char *pid) {
    char path[PATH_MAX], text[256];
    (void)snprintf(path, sizeof path, "/proc/%s/stat", pid);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    const ssize_t n = fd < 0 ? 0 : read(fd, text, sizeof text - 1);
    fd_close(&fd);
    text[n > 0 ? n : 0] = '\0';
    const char *name_end = strrchr(text, ')');
    return name_end && strlen(name_end) > strlen(") S ") ? (pid_t)strtol(name_end + strlen(") S "), NULL, 10) : 0;
}

/* Returns how many children it has signaled. */
static unsigned children_kill(void) {
    DIR *all = opendir("/proc");
    unsigned count = 0;
    if (!all) return 0;
    for (const struct dirent *entry; (entry = readdir(all));) {
        const pid_t pid = (pid_t)strtol(entry->d_name, NULL, 10);
        if (pid > 0 && parent_of(entry->d_name) == getpid() && kill(pid, SIGKILL) == 0) count++;
    }
    (void)closedir(all);
    return count;
}

/* This process is a subreaper, so every orphan of the step becomes its child, even one with a session of its own. */
static void descendants_kill(struct share *s) {
    int status = 0;
    for (pid_t pid; (pid = waitpid(-1, &status, WNOHANG)) >= 0;) {
        if (pid == 0 && !children_kill()) return;
        if (pid == 0) pid = waitpid(-1, &status, 0);
        if (pid > 0) child_note(s, pid, status);
    }
}

/* ---- the loop ---- */

static void signals_read(struct share *s, int signal_fd) {
    int status;
    for (struct signalfd_siginfo info; read(signal_fd, &info, sizeof info) == (ssize_t)sizeof info;)
        s->stopping |= info.ssi_signo == SIGTERM;
    for (pid_t pid; (pid = waitpid(-1, &status, WNOHANG)) > 0;)
        child_note(s, pid, status);
}

static void frame_read(struct share *s) {
    struct arena arena;
    arena_init(&arena, STEP_FRAME_MAX);
    const StepFrame *frame = step_link_receive(s->link, &arena);
    if (!frame)
        s->abandoned = true;
    else if (frame->type == STEP_FRAME(INPUT))
        input_take(s, frame->data);
    else if (frame->type == STEP_FRAME(SIGNAL))
        tasks_signal(s, (int)frame->signal);
    arena_done(&arena);
}

static void turn(struct share *s, struct pollfd *fds, int signal_fd) {
    struct pollfd *next = fds;
    *next++ = (struct pollfd){.fd = signal_fd, .events = POLLIN};
    *next++ = (struct pollfd){.fd = s->link->fd, .events = POLLIN};
    for (const struct task *task = s->tasks; task < s->tasks + s->count; task++) {
        *next++ = (struct pollfd){.fd = awaits_input(s, task) ? task->pipes[STDIN_FILENO] : -1, .events = POLLOUT};
        *next++ = (struct pollfd){.fd = task->pipes[STDOUT_FILENO], .events = POLLIN};
        *next++ = (struct pollfd){.fd = task->pipes[STDERR_FILENO], .events = POLLIN};
    }
    if (poll(fds, (nfds_t)(next - fds), -1) < 0) {
        s->abandoned = errno != EINTR;
        return;
    }
    for (size_t i = 0; i < s->count; i++)
        for (int stream = STDOUT_FILENO; stream < STREAMS; stream++)
            if (fds[OWN_FDS + STREAMS * i + (size_t)stream].revents) (void)output_read(s, &s->tasks[i], stream);
    if (fds[0].revents) signals_read(s, signal_fd);
    if (fds[1].revents) frame_read(s);
    input_write(s);
}

void step_share_run(const struct step_job *job, struct step_link *link, const Conclave__Step__Launch *launch,
                    int signal_fd) {
    struct share s = {.job = job, .launch = launch, .link = link, .count = launch->n_tasks};
    struct pollfd *fds = calloc(OWN_FDS + STREAMS * s.count, sizeof *fds);
    s.tasks = calloc(s.count + 1, sizeof *s.tasks);
    CHECK(fds && s.tasks && getrlimit(RLIMIT_NOFILE, &s.files) == 0);
    (void)descriptors_raise();
    (void)prctl(PR_SET_CHILD_SUBREAPER, 1);
    (void)umask(launch->umask & 0777);
    buf_init(&s.input, STEP_DATA_MAX);
    step_job_append(job, STEP_STARTED_FILE, "");
    if (!launch->append) files_truncate(launch);
    for (unsigned i = 0; i < s.count; i++)
        task_launch(&s, i);
    while (s.running && !s.abandoned)
        turn(&s, fds, signal_fd);
    descendants_kill(&s);
    for (struct task *task = s.tasks; task < s.tasks + s.count; task++) {
        outputs_drain(&s, task);
        for (int stream = STDOUT_FILENO; stream < STREAMS; stream++) {
            if (task->pipes[stream] >= 0) output_end(&s, task, stream);
            buf_done(&task->outputs[stream].pending);
        }
    }
    signals_read(&s, signal_fd);
    StepFrame done = step_frame(STEP_FRAME(DONE));
    done.has_stopping = done.stopping = s.stopping || step_job_has_file(job, STEP_REQUEUE_FILE);
    frame_send(&s, &done);
    /* Closing a socket with unread input resets the connection, which could discard the last frames. */
    s.count = 0;
    while (!s.abandoned)
        frame_read(&s);
    buf_done(&s.input);
    free(s.tasks);
    free(fds);
}
