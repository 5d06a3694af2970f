/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/slurm_step/daemon.h"

#include <netdb.h>
#include <poll.h>
#include <signal.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/check.h"
#include "cli/slurm_step/link.h"
#include "cli/slurm_step/share.h"

#define HANDLERS_MAX  4096 /* further connections wait in the socket's backlog */
#define HANDLER_ENDED 100  /* the exit status of the handler that has received END */
#define FORK_PAUSE_US 100000

bool step_names_resolve(const struct step_job *job, char *const *names, size_t count) {
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    for (size_t i = 0; i < count; i++) {
        struct addrinfo *found;
        struct address address;
        if (getaddrinfo(names[i], NULL, &hints, &found)) return false;
        address_from_sockaddr(found->ai_addr, &address);
        freeaddrinfo(found);
        if (address_is_loopback(&address) && !address_is_loopback(&job->addresses[job->rank])) return false;
    }
    return true;
}

/* Runs in a new process, and returns its exit status. */
static int connection_serve(const struct step_daemon *d, int fd) {
    struct step_link link;
    struct arena arena;
    if (step_link_accept(&link, d->job, fd)) return 1;
    arena_init(&arena, 16 * (size_t)STEP_FRAME_MAX);
    const StepFrame *request = step_link_receive(&link, &arena);
    if (!request) return 1;
    if (request->launch) {
        step_share_run(d->job, &link, request->launch, d->signal_fd);
        return 0;
    }
    StepFrame response = step_frame(request->type);
    response.has_resolved = true;
    response.resolved = step_names_resolve(d->job, request->names, request->n_names);
    (void)step_link_send(&link, &response);
    return request->type == STEP_FRAME(END) ? HANDLER_ENDED : 0;
}

static void connection_accept(struct step_daemon *d) {
    const int fd = accept4(d->listener, NULL, NULL, SOCK_CLOEXEC);
    if (fd < 0) return;
    const pid_t pid = fork();
    if (pid == 0) {
        step_daemon_close(d);
        _exit(connection_serve(d, fd));
    }
    (void)close(fd);
    if (pid > 0)
        d->handlers++;
    else
        (void)usleep(FORK_PAUSE_US); /* The client connects again. */
}

static void signals_read(struct step_daemon *d) {
    for (struct signalfd_siginfo info; read(d->signal_fd, &info, sizeof info) == (ssize_t)sizeof info;)
        d->stopping |= info.ssi_signo == SIGTERM;
    if (d->stopping) step_job_append(d->job, STEP_STOPPED_FILE, "");
    for (int status; waitpid(-1, &status, WNOHANG) > 0; d->handlers--)
        d->ended |= WIFEXITED(status) && WEXITSTATUS(status) == HANDLER_ENDED;
}

int step_daemon_open(struct step_daemon *ret, const struct step_job *job, struct err *err) {
    *ret = (struct step_daemon){.job = job, .listener = step_link_listen(job, err)};
    if (ret->listener < 0) return ret->listener;
    ret->key_listener = step_job_key_listen(job, err);
    return ret->key_listener < 0 ? ret->key_listener : 0;
}

void step_daemon_close(const struct step_daemon *d) {
    (void)close(d->listener);
    (void)close(d->key_listener);
}

/* A signal for the whole job also reaches the daemon and its handlers, which must outlive the tasks. */
int step_daemon_run(struct step_daemon *d) {
    sigset_t all;
    (void)sigfillset(&all);
    (void)signal(SIGCHLD, SIG_DFL);
    (void)sigprocmask(SIG_SETMASK, &all, NULL);
    d->signal_fd = signalfd(-1, &all, SFD_CLOEXEC | SFD_NONBLOCK);
    CHECK(d->signal_fd >= 0);
    while (!d->ended && (!d->stopping || d->handlers)) {
        const bool accepts = !d->stopping && d->handlers < HANDLERS_MAX;
        struct pollfd fds[] = {{.fd = d->signal_fd, .events = POLLIN},
                               {.fd = d->key_listener, .events = POLLIN},
                               {.fd = accepts ? d->listener : -1, .events = POLLIN}};
        if (poll(fds, sizeof fds / sizeof *fds, -1) < 0) continue;
        if (fds[0].revents) signals_read(d);
        if (fds[1].revents) step_job_key_send(d->job, d->key_listener);
        if (fds[2].revents && !d->stopping) connection_accept(d);
    }
    return d->ended ? 0 : 128 + SIGTERM;
}
