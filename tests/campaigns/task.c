/* SPDX-License-Identifier: Apache-2.0
 * campaign_task LEDGER MODE: the task of all campaigns. It appends its start and its end to the ledger (ledger.py).
 *
 *   serve  answers each HTTP request with its service and version, until SIGTERM ends it at once
 *   sick   the same, but with status 500
 *   exit   fails at once
 *   job    succeeds after a second */
#include <fcntl.h>
#include <netinet/in.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

static const char *variable(const char *name) {
    const char *value = getenv(name);
    return value ? value : "0";
}

static void note(int ledger, const char *what) {
    struct timespec now;
    (void)clock_gettime(CLOCK_REALTIME, &now);
    if (dprintf(ledger, "%s %lld.%09ld %s %d %s %s %s %s\n", what, (long long)now.tv_sec, now.tv_nsec,
                variable("MESOS_TASK_ID"), getpid(), variable("MESOS_AGENT_ENDPOINT"), variable("CONCLAVE_SERVICE"),
                variable("CONCLAVE_SERVICE_VERSION"), variable("CONCLAVE_DUE")) < 0)
        abort();
}

static void answer(int listener, const char *status) {
    char request[1024];
    struct pollfd client = {.fd = accept(listener, NULL, NULL), .events = POLLIN};
    if (client.fd < 0) return;
    if (poll(&client, 1, 5000) == 1 && read(client.fd, request, sizeof request) > 0)
        (void)dprintf(client.fd, "HTTP/1.0 %s\r\n\r\n%s %s", status, variable("CONCLAVE_SERVICE"),
                      variable("CONCLAVE_SERVICE_VERSION"));
    (void)close(client.fd);
}

static int serve(struct pollfd stop, const char *status) {
    const struct sockaddr_in address = {.sin_family = AF_INET,
                                        .sin_port = htons((uint16_t)strtol(variable("PORT"), NULL, 10))};
    int listener = socket(AF_INET, SOCK_STREAM, 0), on = 1;
    if (listener < 0 || setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) ||
        bind(listener, (const struct sockaddr *)&address, sizeof address) || listen(listener, 128)) {
        perror("campaign_task cannot listen");
        return 1;
    }
    struct pollfd waits[] = {stop, {.fd = listener, .events = POLLIN}};
    while (poll(waits, 2, -1) > 0 && !waits[0].revents)
        answer(listener, status);
    return 0;
}

int main(int argc, char **argv) {
    sigset_t term;
    int status = 1, ledger = argc == 3 ? open(argv[1], O_WRONLY | O_APPEND) : -1;
    if (ledger < 0) {
        (void)fputs("usage: campaign_task LEDGER serve|sick|exit|job; the ledger must exist\n", stderr);
        return 64;
    }
    (void)signal(SIGPIPE, SIG_IGN);
    (void)sigemptyset(&term);
    (void)sigaddset(&term, SIGTERM);
    (void)sigprocmask(SIG_BLOCK, &term, NULL);
    struct pollfd stop = {.fd = signalfd(-1, &term, 0), .events = POLLIN};
    note(ledger, "start");
    if (strcmp(argv[2], "serve") == 0) status = serve(stop, "200 OK");
    if (strcmp(argv[2], "sick") == 0) status = serve(stop, "500 Internal Server Error");
    if (strcmp(argv[2], "job") == 0) status = poll(&stop, 1, 1000);
    note(ledger, "end");
    return status;
}
