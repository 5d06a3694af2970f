/* SPDX-License-Identifier: Apache-2.0 */
#include "net/zookeeper/zookeeper_server.h"

#include <stdlib.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/rng.h"
#include "net/net_stream.h"

struct zk_server {
    struct net *net;
    uv_tcp_t listener;
    struct zk_tree tree;
    bool known;        /* the last tick had a node */
    uint64_t known_ms; /* of the last tick that had one */
    bool accept_waits; /* for memory; libuv accepts nothing meanwhile */
    struct queue clients;
    unsigned count, count_max;
};

struct client {
    struct net_stream stream;
    struct zk_server *server;
    struct queue on_list; /* until it is closed */
    uint64_t heard_ms;    /* of its last complete request */
    struct zk_conn conn;
};

static struct client *client_of(struct net_stream *stream) {
    return QUEUE_ENTRY(stream, struct client, stream);
}

static void client_close(struct client *c) {
    if (queue_empty(&c->on_list)) return;
    queue_remove(&c->on_list);
    c->server->count--;
    net_stream_close(&c->stream);
}

static void client_flush(struct net_stream *stream) {
    struct client *c = client_of(stream);
    if (!net_stream_sending(stream)) net_stream_send(stream, &c->conn.out);
    if (c->conn.ending) client_close(c);
}

static void on_received(struct net_stream *stream, const uint8_t *data, size_t len) {
    struct client *c = client_of(stream);
    uint64_t before = c->conn.requests;
    zk_conn_receive(&c->conn, &c->server->tree, data, len);
    if (c->conn.requests != before) c->heard_ms = clock_mono_ms();
    client_flush(stream);
}

static void on_ended(struct net_stream *stream, int status) {
    (void)status;
    client_close(client_of(stream));
}

static void on_closed(struct net_stream *stream) {
    struct client *c = client_of(stream);
    net_release(stream->net);
    zk_conn_done(&c->conn);
    free(c);
}

/* Closes the oldest connection without a handshake. There is always one: the newest. */
static void make_room(struct zk_server *server) {
    struct queue *at = server->clients.next;
    while (QUEUE_ENTRY(at, struct client, on_list)->conn.connected)
        at = at->next;
    client_close(QUEUE_ENTRY(at, struct client, on_list));
}

static void client_accept(struct zk_server *server) {
    static const struct net_stream_events events = {
        .received = on_received, .ended = on_ended, .sent = client_flush, .closed = on_closed};
    uint64_t session;
    struct client *c = malloc(sizeof *c);
    server->accept_waits = !c;
    if (!c) return;
    CHECK(net_stream_init(&c->stream, server->net, &events) == 0);
    net_hold(server->net);
    random_bytes(&session, sizeof session);
    zk_conn_init(&c->conn, session >> 1 | 1);
    c->server = server;
    c->heard_ms = clock_mono_ms();
    queue_push(&server->clients, &c->on_list);
    server->count++;
    if (uv_accept((uv_stream_t *)&server->listener, (uv_stream_t *)&c->stream.tcp) || !server->known ||
        net_stream_read(&c->stream, true)) {
        client_close(c);
        return;
    }
    net_stream_tune(&c->stream);
    if (server->count > server->count_max) make_room(server);
}

static void on_connection(uv_stream_t *listener, int status) {
    if (status == 0) client_accept(listener->data);
}

void zk_server_tick(struct zk_server *server, const struct zk_node *node, uint64_t now_ms) {
    bool replaced = node && node->zxid != server->tree.node.zxid;
    server->known = node != NULL;
    if (node) server->known_ms = now_ms;
    for (struct queue *at = server->clients.next, *next; at != &server->clients; at = next) {
        struct client *c = QUEUE_ENTRY(at, struct client, on_list);
        next = at->next;
        if (now_ms > server->known_ms + ZK_GRACE_MS || now_ms > c->heard_ms + c->conn.timeout_ms) {
            client_close(c);
        } else if (replaced) {
            zk_conn_node_ends(&c->conn, &server->tree);
            client_flush(&c->stream);
        }
    }
    if (replaced) server->tree.node = *node;
    if (server->accept_waits) client_accept(server);
}

int zk_server_open(uv_loop_t *loop, const struct address *address, const char *directory, unsigned clients_max,
                   struct zk_server **ret, struct err *err) {
    struct address bound;
    struct zk_server *server = calloc(1, sizeof *server);
    if (!server || !(server->net = net_open(loop))) {
        free(server);
        return err_set(err, ERR_NOMEM, "out of memory");
    }
    server->tree.directory = directory;
    server->count_max = clients_max;
    queue_init(&server->clients);
    CHECK(uv_tcp_init(loop, &server->listener) == 0);
    server->listener.data = server;
    int rc = net_listen(&server->listener, address, on_connection, &bound, err);
    if (rc)
        zk_server_close(server);
    else
        *ret = server;
    return rc;
}

static void on_listener_closed(uv_handle_t *handle) {
    free(handle->data);
}

void zk_server_close(struct zk_server *server) {
    if (!server) return;
    while (!queue_empty(&server->clients))
        client_close(QUEUE_ENTRY(server->clients.next, struct client, on_list));
    net_close(server->net, NULL, NULL);
    uv_close((uv_handle_t *)&server->listener, on_listener_closed);
}
