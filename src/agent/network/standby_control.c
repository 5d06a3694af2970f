/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/network/standby_control.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent/common/crash_point.h"
#include "agent/host/companion.h"
#include "agent/network/dns_standby.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/hash.h"
#include "base/log.h"
#include "wire/protobuf.h"

#define RESTART_MS  1000
#define HANDOVER_MS 5000
#define EXIT_MS     500
#define SOCKET_TYPE (SOCK_SEQPACKET | SOCK_NONBLOCK | SOCK_CLOEXEC)

typedef Conclave__Networks__StandbyState State;
typedef Conclave__Networks__StandbyState__Client Client;

/* ---- the process ---- */

void standby_control_close(struct standby_control *c) {
    if (c->fd >= 0) (void)close(c->fd);
    c->fd = -1;
    fd_list_close(&c->inherited);
}

/* The path of the work directory may be too long for a socket address. */
static struct sockaddr_un standby_address(const struct standby_control *c) {
    struct sockaddr_un at = {.sun_family = AF_UNIX};
    (void)snprintf(at.sun_path, sizeof at.sun_path, "/proc/self/fd/%d/" DNS_STANDBY_SOCKET, c->options->store->meta_fd);
    return at;
}

/* Returns 0 or an errno, as do standby_start and state_send. */
static int standby_connect(struct standby_control *c) {
    const struct sockaddr_un at = standby_address(c);
    c->stale = true;
    c->fd = socket(AF_UNIX, SOCKET_TYPE, 0);
    if (c->fd >= 0 && connect(c->fd, (const struct sockaddr *)&at, sizeof at) == 0) return 0;
    int sys = errno;
    standby_control_close(c);
    return sys;
}

/* The agent connects first, so the standby notices its death at any moment. */
static int standby_start(struct standby_control *c) {
    char *const argv[] = {(char[]){"conclave"}, (char[]){DNS_STANDBY_COMMAND}, (char[]){"--dir"},
                          c->options->store->work, NULL};
    const struct sockaddr_un at = standby_address(c);
    if (c->child || clock_mono_ms() < c->next_start_ms) return EAGAIN;
    c->next_start_ms = clock_mono_ms() + RESTART_MS;
    c->placed = false;
    (void)unlinkat(c->options->store->meta_fd, DNS_STANDBY_SOCKET, 0);
    int fd = socket(AF_UNIX, SOCKET_TYPE, 0);
    if (fd < 0) return errno;
    bool listens =
        fchmod(fd, 0600) == 0 && bind(fd, (const struct sockaddr *)&at, sizeof at) == 0 && listen(fd, 8) == 0;
    int sys = listens ? standby_connect(c) : errno;
    if (!sys) sys = companion_spawn(argv, fd, &c->child);
    (void)close(fd);
    if (sys) standby_control_close(c);
    return sys;
}

static bool is_readable(const struct standby_control *c, int timeout_ms) {
    return c->fd >= 0 && poll(&(struct pollfd){.fd = c->fd, .events = POLLIN}, 1, timeout_ms) > 0;
}

static void child_reap(struct standby_control *c) {
    if (c->child && waitpid(c->child, NULL, WNOHANG) != 0) c->child = 0;
}

void standby_control_stop(struct standby_control *c) {
    if (c->fd >= 0) {
        if (fd_list_send(c->fd, &(struct fd_list){0}) == 0) (void)is_readable(c, EXIT_MS);
        (void)unlinkat(c->options->store->meta_fd, DNS_STANDBY_SOCKET, 0);
        standby_control_close(c);
        c->next_start_ms = 0;
    }
    child_reap(c);
}

void standby_control_open(struct standby_control *c, const struct fabric_options *options, struct gateways *gateways) {
    *c = (struct standby_control){.options = options, .gateways = gateways, .fd = -1};
    gateways->inherited = &c->inherited;
    if (!options->host || standby_connect(c) != 0) return;
    if (!is_readable(c, HANDOVER_MS) || fd_list_receive(c->fd, &c->inherited) != 0) standby_control_stop(c);
}

/* ---- the state ---- */

static void clients_add(const struct topology *p, struct arena *arena, State *state) {
    size_t count = 0;
    for (const struct queue *q = p->copies.next; q != &p->copies; q = q->next)
        count++;
    state->clients = arena_alloc(arena, (count + 1) * sizeof(void *));
    CHECK(state->clients);
    for (struct queue *q = p->copies.next; q != &p->copies; q = q->next) {
        struct local_copy *copy = QUEUE_ENTRY(q, struct local_copy, in_topology);
        if (topology_copy_at(p, copy->attachment->address) != copy) continue;
        Client *client = arena_alloc(arena, sizeof *client);
        CHECK(client);
        conclave__networks__standby_state__client__init(client);
        client->attachment = copy->attachment;
        client->servers = copy->servers;
        client->n_servers = copy->server_count;
        state->clients[state->n_clients++] = client;
    }
}

static int state_print(const struct topology *p, State state, struct buf *ret) {
    struct arena arena;
    struct buf kept;
    arena_init(&arena, DNS_STANDBY_STATE_MAX);
    buf_init(&kept, DNS_STANDBY_STATE_MAX);
    clients_add(p, &arena, &state);
    int rc = topology_save(p, &kept);
    state.host = p->host;
    state.kept = (ProtobufCBinaryData){kept.len, kept.data};
    if (rc == 0) rc = protobuf_print(&state.base, ret);
    buf_done(&kept);
    arena_done(&arena);
    return rc;
}

static int state_send(struct standby_control *c, struct fd_list *list, int lock_fd) {
    const struct masters_source *source = &c->options->masters;
    uint32_t masters[MASTERS_MAX] = {0};
    State state = CONCLAVE__NETWORKS__STANDBY_STATE__INIT;
    struct buf packed;
    state.upstream = *c->options->standby_upstream ? (char *)c->options->standby_upstream : NULL;
    state.masters = masters;
    state.n_masters = source->addresses ? source->addresses(source->ctx, masters) : 0;
    uint64_t masters_hash = hash64_of(masters, sizeof masters);
    if (!c->stale && masters_hash == c->masters_hash) return fd_list_send(c->fd, &(struct fd_list){{lock_fd}, 1});
    int fd = memfd_create("dns-standby", MFD_CLOEXEC);
    if (fd < 0) return errno;
    list->fds[list->count++] = lock_fd;
    list->fds[list->count++] = fd;
    buf_init(&packed, DNS_STANDBY_STATE_MAX);
    bool written = state_print(c->gateways->topology, state, &packed) == 0 &&
                   CRASH_POINT("dns standby", write(fd, packed.data, packed.len)) == (ssize_t)packed.len;
    int sys = written ? fd_list_send(c->fd, list) : ENOMEM;
    buf_done(&packed);
    (void)close(fd);
    c->stale = sys != 0;
    c->masters_hash = masters_hash;
    return sys;
}

void standby_control_update(struct standby_control *c, int lock_fd) {
    struct fd_list list;
    gateways_sockets(c->gateways, FD_LIST_MAX - DNS_STANDBY_EXTRA_FDS, &list);
    if (!list.count || queue_empty(&c->gateways->topology->copies)) {
        standby_control_stop(c);
        return;
    }
    fd_list_close(&c->inherited);
    child_reap(c);
    if (is_readable(c, 0)) standby_control_close(c); /* The standby has exited. */
    int sys = c->fd < 0 ? standby_start(c) : 0;
    if (!sys) sys = state_send(c, &list, lock_fd);
    if (c->child && !c->placed && c->options->groups) c->placed = companion_place(c->options->groups, c->child);
    if (sys == EAGAIN) return;
    if (sys && !c->failing)
        log_event(LOG_WARN, "dns_standby_failed", "%s; DNS lookups in stacks may fail while the agent is down",
                  strerror(sys));
    c->failing = sys != 0;
}
