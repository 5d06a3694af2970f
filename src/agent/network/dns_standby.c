/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/network/dns_standby.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/network/gateways.h"
#include "agent/store/container_dir.h"
#include "agent/store/store.h"
#include "base/check.h"
#include "base/descriptors.h"
#include "base/exit_status.h"

#define TICK_MS           100
#define UNREAD_CHECK_MS   250
#define UNREAD_CHECKS_MAX 3
#define LOCK_CHECK_TICKS  10
#define LOCKED_CHECKS_MAX 5 /* An older agent waits 10 seconds for the lock of the networks. */

struct standby {
    struct store store;              /* only its descriptors */
    int agent_fd, lock_fd, state_fd; /* each may be -1 */
    struct fd_list sockets;
    unsigned ticks, locked_checks, unread_checks;
    uv_loop_t loop;

    /* while it serves */
    Conclave__Networks__StandbyState *state;
    struct local_copy *copies;
    struct topology topology;
    struct gateways gateways;
};

static void fd_replace(int *fd, int next) {
    if (*fd >= 0) (void)close(*fd);
    *fd = next;
}

/* ---- serving ---- */

static size_t masters_list(void *ctx, uint32_t ret[MASTERS_MAX]) {
    const Conclave__Networks__StandbyState *state = ctx;
    size_t count = 0;
    for (; count < state->n_masters && count < MASTERS_MAX; count++)
        ret[count] = state->masters[count];
    return count;
}

static Conclave__Networks__StandbyState *state_read(int fd) {
    struct stat st;
    if (fd < 0 || fstat(fd, &st) != 0) return NULL;
    void *data = mmap(NULL, (size_t)st.st_size, PROT_READ, MAP_PRIVATE, fd, 0);
    if (data == MAP_FAILED) return NULL;
    Conclave__Networks__StandbyState *state = conclave__networks__standby_state__unpack(NULL, (size_t)st.st_size, data);
    (void)munmap(data, (size_t)st.st_size);
    return state;
}

/* Without a state the process exits, which closes the port so that clients fail without a timeout. */
static void serving_start(struct standby *s) {
    struct err err;
    if (s->state) return;
    s->state = state_read(s->state_fd);
    if (!s->state) _exit(1);
    topology_init(&s->topology, s->state->host);
    s->copies = calloc(s->state->n_clients + 1, sizeof *s->copies);
    if (!s->copies || topology_load(&s->topology, s->state->kept.data, s->state->kept.len, &err) != 0) _exit(1);
    for (size_t i = 0; i < s->state->n_clients; i++) {
        const Conclave__Networks__StandbyState__Client *client = s->state->clients[i];
        struct local_copy *copy = &s->copies[i];
        copy->attachment = client->attachment;
        for (; copy->server_count < client->n_servers && copy->server_count < COPY_SERVERS_MAX; copy->server_count++)
            copy->servers[copy->server_count] = client->servers[copy->server_count];
        topology_copy_add(&s->topology, copy, true);
    }
    topology_settle(&s->topology);
    gateways_init(&s->gateways, &s->loop, &s->topology, s->state->upstream,
                  (struct masters_source){masters_list, s->state});
    s->gateways.inherited = &s->sockets;
    gateways_follow(&s->gateways, true);
}

static void serving_stop(struct standby *s) {
    if (!s->state) return;
    gateways_follow(&s->gateways, false);
    (void)uv_run(&s->loop, UV_RUN_DEFAULT);
    gateways_reap(&s->gateways);
    for (size_t i = 0; i < s->state->n_clients; i++)
        topology_copy_remove(&s->topology, &s->copies[i]);
    topology_done(&s->topology);
    free(s->copies);
    conclave__networks__standby_state__free_unpacked(s->state, NULL);
    s->state = NULL;
}

/* ---- the agent ---- */

static void agent_accept(struct standby *s) {
    s->agent_fd = accept4(STDIN_FILENO, NULL, NULL, SOCK_CLOEXEC);
    if (s->agent_fd < 0) _exit(1);
    s->locked_checks = 0;
    fd_replace(&s->lock_fd, -1);
    if (s->sockets.count) (void)fd_list_send(s->agent_fd, &s->sockets);
}

static void agent_read(struct standby *s) {
    struct fd_list list;
    int sys = fd_list_receive(s->agent_fd, &list);
    if (sys == EAGAIN) return;
    if (sys) {
        fd_replace(&s->agent_fd, -1);
        if (s->lock_fd >= 0) (void)listen(s->lock_fd, 1);
        serving_start(s);
        return;
    }
    serving_stop(s);
    s->unread_checks = 0;
    if (list.count == 1) {
        fd_list_close(&list);
        return;
    }
    fd_list_close(&s->sockets);
    fd_replace(&s->lock_fd, -1);
    if (list.count < DNS_STANDBY_EXTRA_FDS) _exit(0);
    fd_replace(&s->state_fd, list.fds[--list.count]);
    s->lock_fd = list.fds[--list.count];
    s->sockets = list;
}

/* Taking over from an agent that is only slow is harmless, because both give the same answers. */
static void unread_check(struct standby *s) {
    struct pollfd sockets[FD_LIST_MAX] = {{0}};
    for (size_t i = 0; i < s->sockets.count; i++)
        sockets[i] = (struct pollfd){.fd = s->sockets.fds[i], .events = POLLIN};
    s->unread_checks = poll(sockets, s->sockets.count, 0) > 0 ? s->unread_checks + 1 : 0;
    if (s->unread_checks >= UNREAD_CHECKS_MAX) serving_start(s);
}

/* ---- lifetime ---- */

static int shim_find(void *ctx, const char *path) {
    const struct store *store = ctx;
    return container_dir_shim(store->work_fd, path) > 0 ? ERR_EXISTS : 0;
}

static bool directory_is_locked(const struct standby *s) {
    int fd = openat(s->store.meta_fd, "lock", O_RDONLY | O_CLOEXEC);
    if (fd < 0) return false;
    bool locked = flock(fd, LOCK_SH | LOCK_NB) != 0;
    (void)close(fd);
    return locked;
}

static void on_tick(uv_timer_t *timer) {
    struct standby *s = timer->data;
    if (s->agent_fd >= 0) return;
    if (++s->ticks % LOCK_CHECK_TICKS == 0) s->locked_checks = directory_is_locked(s) ? s->locked_checks + 1 : 0;
    bool deleted = faccessat(s->store.meta_fd, DNS_STANDBY_SOCKET, F_OK, 0) != 0 && errno == ENOENT;
    int rc = store_scan(&s->store, shim_find, &s->store, NULL);
    if (deleted || rc == 0 || rc == ERR_NOT_FOUND || s->locked_checks >= LOCKED_CHECKS_MAX) _exit(0);
}

/* The event loop is embedded, so that serving_stop can run it until the servers' handles are closed. */
static _Noreturn void standby_run(struct standby *s) {
    for (;;) {
        bool connected = s->agent_fd >= 0;
        struct pollfd events[] = {{.fd = connected ? s->agent_fd : STDIN_FILENO, .events = POLLIN},
                                  {.fd = connected ? -1 : s->lock_fd, .events = POLLIN},
                                  {.fd = s->state ? uv_backend_fd(&s->loop) : -1, .events = POLLIN}};
        int timeout_ms = s->state ? uv_backend_timeout(&s->loop) : UNREAD_CHECK_MS;
        if (poll(events, sizeof events / sizeof *events, timeout_ms) == 0 && !s->state) unread_check(s);
        if (events[1].revents) _exit(0);
        if (events[0].revents && connected) agent_read(s);
        if (events[0].revents && !connected) agent_accept(s);
        (void)uv_run(&s->loop, UV_RUN_NOWAIT);
    }
}

int dns_standby_main(int argc, char **argv) {
    static struct standby s = {.agent_fd = -1, .lock_fd = -1, .state_fd = -1};
    static uv_timer_t tick = {.data = &s};
    if (argc != 3 || strcmp(argv[1], "--dir") != 0) {
        (void)fputs("usage: conclave " DNS_STANDBY_COMMAND " --dir DIR (started by an agent)\n", stderr);
        return EXIT_USAGE;
    }
    (void)close_range(STDERR_FILENO + 1, ~0U, 0);
    (void)dup2(STDOUT_FILENO, STDERR_FILENO); /* The agent's log must end with the agent. */
    (void)prctl(PR_SET_NAME, "conclave-dns");
    (void)signal(SIGPIPE, SIG_IGN);
    (void)descriptors_raise();
    s.store.work_fd = open(argv[2], O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (s.store.work_fd < 0) return 1;
    s.store.meta_fd = openat(s.store.work_fd, "meta", O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (s.store.meta_fd < 0) return 1;
    CHECK(uv_loop_init(&s.loop) == 0);
    (void)uv_timer_init(&s.loop, &tick);
    (void)uv_timer_start(&tick, on_tick, TICK_MS, TICK_MS);
    uv_unref((uv_handle_t *)&tick);
    standby_run(&s);
}
