/* SPDX-License-Identifier: Apache-2.0
 * conclave forward listens on the loopback address, and passes each connection on to a port of a service's copy.
 *
 * A connection is a session like that of task exec, in a process of its own, with the socket as stdin and stdout. Each
 * looks for a master and a copy anew. So the command outlasts restarts, updates and elections. */
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/number.h"
#include "cli/service/client.h"
#include "cli/task/exec.h"
#include "cli/term/interrupt.h"

#define CONNECTIONS_MAX 12 /* A task has 16 sessions, so some stay free for task exec. Further clients wait. */
#define TICK_MS         100

struct forward {
    struct service_client c;
    const char *service;
    uint64_t slot; /* 0: any copy */
    uint16_t port, local_port;
};

static bool port_read(const char *text, size_t len, uint16_t *ret) {
    uint64_t number;
    if (!number_parse(text, len, UINT16_MAX, &number)) return false;
    *ret = (uint16_t)number;
    return true;
}

/* Reads [LOCAL:]PORT. */
static int ports_read(struct forward *f, const char *text) {
    const char *colon = strchr(text, ':'), *inner = colon ? colon + 1 : text;
    if (port_read(inner, strlen(inner), &f->port) && f->port && port_read(text, strcspn(text, ":"), &f->local_port))
        return 0;
    return err_set(&f->c.err, ERR_INVALID, "invalid port '%.40s'; expected PORT or LOCAL:PORT, as in 5432 or 8080:80",
                   text);
}

/* Returns a copy that runs, and one that gets clients if there is one; or NULL. */
static const CopyRow *copy_choose(const struct forward *f, const ServiceView *view) {
    const CopyRow *ret = NULL;
    for (size_t i = 0; view && i < view->n_copies; i++) {
        const CopyRow *copy = view->copies[i];
        if (!copy->task || !copy->state || strcmp(copy->state, "TASK_RUNNING") != 0 || copy->silent) continue;
        if ((!f->slot || copy->slot == f->slot) && (!ret || (copy->ready && !ret->ready))) ret = copy;
    }
    return ret;
}

static int copy_enter(struct forward *f, int (*session)(const struct exec_wish *wish, struct err *err)) {
    ServiceView *view = NULL;
    if (service_look(&f->c, f->service, &f->c.arena, &view)) return f->c.err.code;
    const CopyRow *copy = copy_choose(f, view);
    if (!copy)
        return err_set(&f->c.err, ERR_NOT_FOUND, "no %scopy of %s is running: see conclave ps %s",
                       f->slot ? "such " : "", f->service, f->service);
    return exec_enter(&f->c.o, copy->task, view->services[0]->framework, (struct exec_wish){.port = f->port}, session,
                      &f->c.err);
}

/* Takes SERVICE, or a copy such as SERVICE.2. */
static int service_find(struct forward *f, const char *text) {
    const char *dot = strrchr(text, '.');
    ServiceView *view = NULL;
    bool names_copy = dot && number_parse(dot + 1, strlen(dot + 1), UINT64_MAX, &f->slot);
    int rc = names_copy ? service_need_of(&f->c, text, &view) : service_need(&f->c, text, &view);
    if (rc == 0) f->service = view->services[0]->name;
    return rc;
}

/* Returns the socket, or an error. */
static int listener_open(struct forward *f) {
    struct sockaddr_in address = {
        .sin_family = AF_INET, .sin_port = htons(f->local_port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
    socklen_t len = sizeof address;
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd >= 0 && setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)) == 0 &&
        bind(fd, (struct sockaddr *)&address, len) == 0 && listen(fd, SOMAXCONN) == 0 &&
        getsockname(fd, (struct sockaddr *)&address, &len) == 0) {
        f->local_port = ntohs(address.sin_port);
        return fd;
    }
    int rc = err_set(
        &f->c.err, ERR_IO,
        "cannot listen on 127.0.0.1:%u: %s; choose another local port with LOCAL:%u, or any free port with 0:%u",
        f->local_port, strerror(errno), f->port, f->port);
    if (fd >= 0) (void)close(fd);
    return rc;
}

static _Noreturn void connection_serve(struct forward *f, int fd, pid_t parent) {
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    if (getppid() != parent || dup2(fd, STDIN_FILENO) < 0 || dup2(fd, STDOUT_FILENO) < 0) _exit(1);
    _exit(copy_enter(f, exec_session_run) < 0 ? fail(&f->c.err) : 0);
}

static void connections_accept(struct forward *f, int listener) {
    pid_t self = getpid();
    for (unsigned open = 0; !interrupted();) {
        while (waitpid(-1, NULL, WNOHANG) > 0)
            open -= open > 0;
        if (poll(&(struct pollfd){.fd = listener, .events = POLLIN}, open < CONNECTIONS_MAX, TICK_MS) <= 0) continue;
        int fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
        if (fd < 0) continue;
        pid_t pid = fork();
        if (pid == 0) {
            (void)close(listener);
            connection_serve(f, fd, self);
        }
        if (pid < 0) fprintf(stderr, "conclave: closed a connection because fork failed: %s\n", strerror(errno));
        open += pid > 0;
        (void)close(fd);
    }
}

static int forward(struct forward *f, const char *service) {
    int rc = service_find(f, service);
    if (rc == 0) rc = copy_enter(f, exec_session_probe);
    int listener = rc ? rc : listener_open(f);
    if (listener < 0) return listener;
    interrupt_catch();
    if (f->c.o.output == OUTPUT_TABLE)
        printf("127.0.0.1:%u leads to port %u of %s; Ctrl-C ends that\n", f->local_port, f->port, service);
    else
        printf("{\"address\":\"127.0.0.1:%u\",\"service\":\"%s\",\"port\":%u}\n", f->local_port, f->service, f->port);
    (void)fflush(stdout);
    connections_accept(f, listener);
    (void)close(listener);
    return 0;
}

CLI_COMMAND(
    "forward", NULL, forward_main, "SERVICE [LOCAL:]PORT", .help = "forward a local port on 127.0.0.1 to a service",
    .about = "SERVICE can also be a single copy, such as web.2. LOCAL defaults to PORT; use 0 to pick a free port.",
    .like = "port-forward tunnel", .examples = "conclave forward web 8080:80\n");
int forward_main(int argc, char **argv) {
    struct forward f = {0};
    const struct flag table[] = {OPTION_FLAGS(f.c.o), STACK_FLAG(f.c, "project-name,p"), STACK_ROLE_FLAG(f.c), {0}};
    int rest, code;
    if (service_client_begin(&f.c, table, argc, argv, &rest, &code)) return code;
    return service_client_end(&f.c, ports_read(&f, argv[rest + 1]) ? usage_error(&f.c.err) : forward(&f, argv[rest]));
}
