/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/slurm_step/srun.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"
#include "cli/slurm_commands/program.h"
#include "cli/slurm_step/claims.h"
#include "cli/slurm_step/launch.h"
#include "cli/slurm_step/share.h"

#define KILL_WAIT_MS 30000  /* between SIGTERM and SIGKILL, as Slurm's KillWait */
#define SETTLE_US    200000 /* A stop signal reaches all processes of a member within this time. */
#define ARENA_BYTES  (1u << 30)

struct node {
    struct step_link link;
    enum { INPUT_READY, INPUT_SENT, INPUT_CLOSED } input;
    enum { NODE_RUNNING, NODE_DONE, NODE_STOPPED, NODE_LOST } state;
};

struct srun {
    struct step step;
    struct node nodes[STEP_NODES_MAX];
    unsigned running; /* nodes */
    int signal_fd, status;
    int next_signal; /* that is due at deadline_ms, or 0 */
    uint64_t deadline_ms;
    bool terminating;
};

static const char *node_name(const struct srun *s, unsigned node) {
    return s->step.allocation.names[s->step.layout.members[node]];
}

static bool job_is_stopping(const struct step_job *job) {
    return step_job_has_file(job, STEP_STOPPED_FILE) || step_job_has_file(job, STEP_REQUEUE_FILE);
}

/* ---- signals ---- */

/* A link that has failed is noticed when it is read. */
static void tasks_signal(struct srun *s, int number) {
    StepFrame frame = step_frame(STEP_FRAME(SIGNAL));
    frame.has_signal = true;
    frame.signal = (uint32_t)number;
    for (unsigned i = 0; i < s->step.layout.nodes; i++)
        (void)step_link_send(&s->nodes[i].link, &frame);
}

static void step_terminate(struct srun *s) {
    if (s->terminating) return;
    s->terminating = true;
    s->next_signal = SIGKILL;
    s->deadline_ms = clock_mono_ms() + KILL_WAIT_MS;
    tasks_signal(s, SIGTERM);
}

static void deadline_check(struct srun *s) {
    if (!s->next_signal || clock_mono_ms() < s->deadline_ms) return;
    if (s->next_signal == SIGKILL) {
        s->next_signal = 0;
        tasks_signal(s, SIGKILL);
        return;
    }
    (void)slurm_fail("step %u was cancelled because it reached its time limit", s->step.number);
    step_terminate(s);
}

/* As in Slurm, a signal that tells only srun to quit kills the step. If the whole job is stopping, the tasks keep
 * their grace period. */
static void signals_forward(struct srun *s) {
    for (struct signalfd_siginfo info; read(s->signal_fd, &info, sizeof info) == (ssize_t)sizeof info;) {
        const int number = (int)info.ssi_signo;
        const bool quits = number == SIGTERM || number == SIGHUP || number == SIGQUIT;
        if (quits) (void)usleep(SETTLE_US);
        const bool kills = quits && !job_is_stopping(s->step.job);
        if (kills) fputs("srun: forcing job termination\n", stderr);
        tasks_signal(s, kills ? SIGKILL : number);
    }
}

static int signals_catch(void) {
    static const int forwarded[] = {SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2, SIGALRM};
    sigset_t set;
    (void)sigemptyset(&set);
    for (size_t i = 0; i < sizeof forwarded / sizeof *forwarded; i++)
        (void)sigaddset(&set, forwarded[i]);
    (void)sigprocmask(SIG_BLOCK, &set, NULL);
    const int fd = signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
    CHECK(fd >= 0);
    return fd;
}

/* ---- input ---- */

static bool input_is_wanted(const struct srun *s) {
    bool wanted = false;
    for (unsigned i = 0; i < s->step.layout.nodes; i++) {
        if (s->nodes[i].input == INPUT_SENT) return false;
        wanted |= s->nodes[i].input == INPUT_READY;
    }
    return wanted;
}

static void input_forward(struct srun *s) {
    uint8_t data[STEP_DATA_MAX];
    const ssize_t n = read(s->step.fds[STDIN_FILENO], data, sizeof data);
    if (n < 0 && errno == EAGAIN) return;
    StepFrame frame = step_frame(STEP_FRAME(INPUT));
    frame.has_data = true;
    frame.data = (ProtobufCBinaryData){n > 0 ? (size_t)n : 0, data};
    for (struct node *node = s->nodes; node < s->nodes + s->step.layout.nodes; node++) {
        if (node->input != INPUT_READY) continue;
        (void)step_link_send(&node->link, &frame);
        node->input = n > 0 ? INPUT_SENT : INPUT_CLOSED;
    }
}

/* ---- frames from the nodes ---- */

static void exit_note(struct srun *s, unsigned node, const StepFrame *frame) {
    const int status = (int)frame->status, code = WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
    if (code == 0) return;
    if (WIFEXITED(status))
        (void)slurm_fail("%s: task %u: Exited with exit code %d", node_name(s, node), frame->task, code);
    else
        (void)slurm_fail("%s: task %u: %s", node_name(s, node), frame->task, strsignal(WTERMSIG(status)));
    if (code > s->status) s->status = code;
    if (s->step.request.kill_on_bad_exit) step_terminate(s);
}

/* The tasks would otherwise run on after the reader of a pipeline has gone, or lose their results on a full disk. */
static void output_write(struct srun *s, int stream, ProtobufCBinaryData data) {
    int *fd = &s->step.fds[stream];
    if (*fd < 0 || step_write(*fd, data.data, data.len)) return;
    if (errno != EPIPE) (void)slurm_fail("cannot write the output of the tasks: %s", strerror(errno));
    if (!s->status) s->status = 1;
    *fd = -1;
    tasks_signal(s, SIGKILL);
}

static void frame_read(struct srun *s, unsigned index) {
    struct node *node = &s->nodes[index];
    struct arena arena;
    arena_init(&arena, 4 * (size_t)STEP_FRAME_MAX);
    const StepFrame *frame = step_link_receive(&node->link, &arena);
    if (!frame)
        node->state = NODE_LOST;
    else if (frame->type == STEP_FRAME(DONE))
        node->state = frame->stopping ? NODE_STOPPED : NODE_DONE;
    else if (frame->type == STEP_FRAME(STDOUT) || frame->type == STEP_FRAME(STDERR))
        output_write(s, frame->type == STEP_FRAME(STDOUT) ? STDOUT_FILENO : STDERR_FILENO, frame->data);
    else if (frame->type == STEP_FRAME(INPUT_TAKEN))
        node->input = frame->input_closed ? INPUT_CLOSED : INPUT_READY;
    else if (frame->type == STEP_FRAME(EXITED))
        exit_note(s, index, frame);
    arena_done(&arena);
    if (node->state == NODE_RUNNING) return;
    step_link_close(&node->link);
    node->input = INPUT_CLOSED;
    s->running--;
    if (node->state == NODE_LOST && !job_is_stopping(s->step.job)) step_terminate(s);
}

static void turn(struct srun *s) {
    const unsigned count = s->step.layout.nodes;
    const uint64_t now_ms = clock_mono_ms(), left_ms = s->deadline_ms > now_ms ? s->deadline_ms - now_ms : 0;
    struct pollfd fds[STEP_NODES_MAX + 2];
    for (unsigned i = 0; i < count; i++)
        fds[i] = (struct pollfd){.fd = s->nodes[i].link.fd, .events = POLLIN};
    fds[count] = (struct pollfd){.fd = s->signal_fd, .events = POLLIN};
    fds[count + 1] = (struct pollfd){.fd = input_is_wanted(s) ? s->step.fds[STDIN_FILENO] : -1, .events = POLLIN};
    if (poll(fds, count + 2, s->next_signal && left_ms < KILL_WAIT_MS ? (int)left_ms : KILL_WAIT_MS) < 0) return;
    for (unsigned i = 0; i < count; i++)
        if (fds[i].revents) frame_read(s, i);
    if (fds[count].revents) signals_forward(s);
    if (fds[count + 1].revents) input_forward(s);
    deadline_check(s);
}

/* ---- the step ---- */

static bool member_responds(const struct step_job *job, unsigned member) {
    struct step_link link;
    struct err ignored;
    const bool responds = step_link_connect(&link, job, member, &ignored) == 0;
    step_link_close(&link);
    return responds;
}

/* If a member is lost or stopped, the masters stop the whole job, and then requeue it or record the cause. The script
 * must not see the step fail before that, or its own exit status would count as the result of the job. */
static void interruption_await(struct srun *s, unsigned node) {
    const struct step_job *job = s->step.job;
    const uint64_t end_ms = clock_mono_ms() + STEP_PATIENCE_S * UINT64_C(1000);
    const bool lost = s->nodes[node].state == NODE_LOST;
    while (!job_is_stopping(job) && clock_mono_ms() < end_ms &&
           poll(&(struct pollfd){.fd = s->signal_fd, .events = POLLIN}, 1, 1000) == 0)
        if (lost && member_responds(job, s->step.layout.members[node])) break; /* Only the handler was killed. */
    if (!lost) return;
    (void)slurm_fail("lost the connection to the tasks on %s", node_name(s, node));
    if (!s->status) s->status = 1;
}

static int allocation_read(struct step_allocation *ret, const struct step_job *job, struct err *err) {
    ret->count = step_variable_list("SLURM_WRAP_NAMES", ret->names);
    ret->cpus_per_node = step_variable_number("SLURM_JOB_CPUS_PER_NODE", 1);
    ret->cpus_per_task = step_variable_number("SLURM_CPUS_PER_TASK", 1);
    ret->tasks = step_variable_number("SLURM_NTASKS", 0);
    /* A count that is set only because the script reads it is not a request. */
    if (ret->tasks == step_variable_number("SLURM_WRAP_IMPLIED", 0)) ret->tasks = 0;
    return ret->count == job->count ? 0 : err_set(err, ERR_INVALID, "SLURM_WRAP_NAMES was changed or removed");
}

static int step_plan(struct step *step, struct err *err) {
    const struct step_request *request = &step->request;
    struct buf warnings;
    if (allocation_read(&step->allocation, step->job, err)) return err->code;
    buf_init(&warnings, SIZE_MAX / 2);
    int rc = step_layout_plan(&step->layout, request, &step->allocation, &warnings, err);
    (void)step_write(STDERR_FILENO, warnings.data, warnings.len);
    buf_done(&warnings);
    if (rc == 0)
        rc = step_claim(step->job, &step->allocation, request->exclusive && !request->overlap, &step->layout,
                        &step->number, err);
    return rc ? rc : step_launch_prepare(step, err);
}

/* No task starts until all nodes are connected. */
static int step_start(struct srun *s, struct step_job *job, struct err *err) {
    const struct step_layout *layout = &s->step.layout;
    if (step_job_has_file(job, STEP_STOPPED_FILE))
        return err_set(err, ERR_CLOSED, "Job/step already completing or completed");
    if (step_job_key_fetch(job, err) || step_plan(&s->step, err)) return err->code;
    for (unsigned i = 0; i < layout->nodes; i++)
        if (step_link_await(&s->nodes[i].link, job, layout->members[i], err)) return err->code;
    s->signal_fd = signals_catch();
    for (; s->running < layout->nodes; s->running++) {
        Conclave__Step__Launch launch = step_launch_of(&s->step, s->running);
        StepFrame frame = step_frame(STEP_FRAME(LAUNCH));
        struct node *node = &s->nodes[s->running];
        frame.launch = &launch;
        if (conclave__step__frame__get_packed_size(&frame) > STEP_FRAME_MAX)
            return err_set(err, ERR_LIMIT, "the arguments, variables and file names of one node exceed 8 MiB");
        node->input = INPUT_CLOSED;
        for (size_t i = 0; i < launch.n_tasks; i++)
            if (!launch.tasks[i]->input_file) node->input = INPUT_READY;
        (void)step_link_send(&node->link, &frame);
    }
    return 0;
}

int step_srun(struct step_job *job, int argc, char **argv) {
    static struct srun s;
    struct err err = {0};
    int status;
    s.step.job = job;
    arena_init(&s.step.arena, ARENA_BYTES);
    if (!step_request_read(&s.step.request, job, argc, argv, &status)) return status;
    if (step_start(&s, job, &err)) return slurm_fail("Unable to create step: %s", err.text);
    s.next_signal = s.step.request.minutes ? SIGTERM : 0;
    s.deadline_ms = clock_mono_ms() + s.step.request.minutes * 60000;
    while (s.running)
        turn(&s);
    for (unsigned i = 0; i < s.step.layout.nodes; i++)
        if (s.nodes[i].state != NODE_DONE) interruption_await(&s, i);
    return s.status;
}
