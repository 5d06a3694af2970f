/* SPDX-License-Identifier: Apache-2.0 */
/* Every application part of the campaigns `product` and `against`, as one small static program.
 *
 *   part db               stores rows in /data/rows: "put N" syncs a row, and "rows" lists them
 *   part web              "info" returns the release, build and secret; "HOST REQUEST" is forwarded to a database
 *   part migrate HOST     succeeds if that database responds
 *   part sleep SECONDS    a worker, a setup step or a batch task
 *   part check            the health check of a server
 *   part read FILE...     prints files
 *   part write FILE TEXT  replaces a file
 *   part fill FILE MB     allocates a file
 *   part watch FILE       runs while the file exists, and then fails
 *
 * A request is one line on a new TCP connection. A complete response ends with "ok". $DELAY postpones the start by that
 * many seconds, and $FLAW is "crash", "unhealthy" or "exit". Servers also answer HTTP requests that have no body, with
 * their task ID, and keep such connections open. */
#include <fcntl.h>
#include <netdb.h>
#include <netinet/in.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

enum { PORT = 8000, REQUEST_SECONDS = 60, SECONDS_BEFORE_EXIT = 4 };

static const char *variable(const char *name) {
    const char *value = getenv(name);
    return value ? value : "";
}

static bool has_flaw(const char *name) {
    return !strcmp(variable("FLAW"), name);
}

static void sleep_for(const char *seconds) {
    sleep((unsigned)strtoul(seconds, NULL, 10));
}

static void exit_cleanly(int signal_number) {
    (void)signal_number;
    _exit(0);
}

/* Copies everything from `from`, and closes it. */
static bool transfer(int from, int to) {
    if (from < 0) return false;
    char block[4096];
    ssize_t size = read(from, block, sizeof block);
    while (size > 0 && write(to, block, (size_t)size) == size)
        size = read(from, block, sizeof block);
    close(from);
    return size == 0;
}

static bool store(const char *path, int mode, const char *text) {
    int file = open(path, O_WRONLY | O_CREAT | mode, 0644);
    /* The leading newline separates this text from a write that a full disk has cut short. */
    bool stored = file >= 0 && dprintf(file, "\n%s\n", text) > 0 && fsync(file) == 0;
    if (!stored) perror(path);
    if (file >= 0) close(file);
    return stored;
}

static bool fill(const char *path, const char *megabytes) {
    int file = open(path, O_WRONLY | O_CREAT | O_TRUNC, 0644);
    if (file < 0) return false;
    int error = posix_fallocate(file, 0, (off_t)strtoul(megabytes, NULL, 10) << 20);
    if (error) dprintf(STDERR_FILENO, "%s: %s\n", path, strerror(error));
    close(file);
    return !error;
}

static int watch(const char *path) {
    while (access(path, F_OK) == 0)
        sleep(1);
    return 3;
}

static bool call(const char *host, const char *request, int output) {
    struct addrinfo hints = {.ai_family = AF_INET, .ai_socktype = SOCK_STREAM}, *found = NULL;
    if (getaddrinfo(host, NULL, &hints, &found)) {
        dprintf(output, "cannot resolve %s\n", host);
        return false;
    }
    struct sockaddr_in address;
    memcpy(&address, found->ai_addr, sizeof address);
    freeaddrinfo(found);
    address.sin_port = htons(PORT);
    int peer = socket(AF_INET, SOCK_STREAM, 0);
    if (peer < 0) return false;
    if (connect(peer, (struct sockaddr *)&address, sizeof address)) {
        dprintf(output, "cannot connect to %s\n", host);
        close(peer);
        return false;
    }
    dprintf(peer, "%s\n", request);
    return transfer(peer, output);
}

static void respond_as_database(int client, char *request) {
    if (!strncmp(request, "put ", 4) && !store("/data/rows", O_APPEND, request + 4)) return;
    if (!strcmp(request, "rows") && !transfer(open("/data/rows", O_RDONLY), client)) return;
    dprintf(client, "ok");
}

static void respond_as_web(int client, char *request) {
    char *space = strchr(request, ' ');
    if (space) {
        *space = '\0';
        call(request, space + 1, client);
        return;
    }
    dprintf(client, "%s,", variable("RELEASE"));
    transfer(open("/build", O_RDONLY), client);
    dprintf(client, ",");
    transfer(open("/run/secrets/token", O_RDONLY), client);
    dprintf(client, ",ok");
}

/* `head` has the first bytes of the first request. */
static void respond_to_http(int client, char *head, size_t capacity) {
    const char *task = variable("MESOS_TASK_ID");
    alarm(0);
    for (;;) {
        size_t length = strlen(head);
        if (strstr(head, "\r\n\r\n")) {
            dprintf(client, "HTTP/1.1 200 OK\r\nContent-Length: %zu\r\n\r\n%s", strlen(task), task);
            length = 0;
        }
        ssize_t size = read(client, head + length, capacity - length - 1);
        if (size <= 0) _exit(0);
        head[length + (size_t)size] = '\0';
    }
}

static int serve(void (*respond)(int, char *)) {
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(PORT)};
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    if (listener < 0 || bind(listener, (struct sockaddr *)&address, sizeof address) || listen(listener, 64)) return 1;
    if (has_flaw("exit")) alarm(SECONDS_BEFORE_EXIT);
    for (;;) {
        int client = accept(listener, NULL, NULL);
        if (client < 0) continue;
        if (fork() == 0) {
            char request[4096] = "";
            close(listener);
            alarm(REQUEST_SECONDS);
            if (read(client, request, sizeof request - 1) <= 0) _exit(0);
            if (strstr(request, " HTTP/1.1\r\n")) respond_to_http(client, request, sizeof request);
            request[strcspn(request, "\n")] = '\0';
            respond(client, request);
            _exit(0);
        }
        close(client);
    }
}

int main(int argc, char **argv) {
    const char *part = argc > 1 ? argv[1] : "";
    signal(SIGTERM, exit_cleanly);
    signal(SIGALRM, exit_cleanly);
    signal(SIGCHLD, SIG_IGN);
    if (!strcmp(part, "check")) return has_flaw("unhealthy") || !call("127.0.0.1", "info", STDOUT_FILENO);
    if (!strcmp(part, "write") && argc == 4) return !store(argv[2], O_TRUNC, argv[3]);
    if (!strcmp(part, "fill") && argc == 4) return !fill(argv[2], argv[3]);
    if (!strcmp(part, "watch") && argc == 3) return watch(argv[2]);
    if (!strcmp(part, "read")) {
        for (int i = 2; i < argc; i++)
            if (!transfer(open(argv[i], O_RDONLY), STDOUT_FILENO)) return 1;
        return 0;
    }
    if (has_flaw("crash")) return 3;
    sleep_for(variable("DELAY"));
    if (!strcmp(part, "web")) return serve(respond_as_web);
    if (!strcmp(part, "db")) return store("/data/rows", O_APPEND, "") ? serve(respond_as_database) : 1;
    if (!strcmp(part, "migrate") && argc == 3) return !call(argv[2], "info", STDOUT_FILENO);
    if (strcmp(part, "sleep") != 0 || argc != 3) return 64;
    sleep_for(argv[2]);
    return 0;
}
