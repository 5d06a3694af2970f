/* SPDX-License-Identifier: Apache-2.0
 * One client's side of the ZooKeeper protocol, without a socket: bytes in, bytes out.
 *
 * The tree is read-only. It has one directory with its ancestors, and one node in that directory. A session holds
 * nothing but watches, so any server takes any session id. Clients set their watches again when they reconnect. */
#ifndef CONCLAVE_NET_ZOOKEEPER_ZOOKEEPER_CONN_H
#define CONCLAVE_NET_ZOOKEEPER_ZOOKEEPER_CONN_H

#include "base/buf.h"

#define ZK_PATH_MAX    255
#define ZK_REQUEST_MAX 4096u       /* bytes of a request that are kept; the rest is skipped */
#define ZK_FRAME_MAX   (1u << 20)  /* a longer request ends the connection, as in ZooKeeper */
#define ZK_OUTPUT_MAX  (64u << 10) /* a client that lets more wait is cut */

struct zk_node {
    uint64_t zxid; /* the same at every server, and different for every node; not 0 */
    uint64_t wall_ms;
    char name[32];
    char data[2048];
};

struct zk_tree {
    const char *directory; /* zk_directory_valid */
    struct zk_node node;
};

struct zk_conn {
    struct buf out;      /* for the client; the owner sends and empties it */
    bool ending;         /* the owner closes the connection after sending */
    bool connected;      /* the handshake is done */
    uint32_t timeout_ms; /* the owner closes the connection after so long without a request */
    uint64_t requests;

    /* Private. */
    uint64_t session;
    bool watches_directory, watches_node;
    size_t received; /* of the current frame, with its length */
    uint8_t frame[4 + ZK_REQUEST_MAX];
};

/* Whether this is an absolute path below the root, such as "/mesos" or "/prod/mesos". */
bool zk_directory_valid(const char *path);

/* `session` is the id for a client that brings none. */
void zk_conn_init(struct zk_conn *c, uint64_t session);
void zk_conn_done(struct zk_conn *c);
/* Takes bytes in pieces of any size, and answers each complete request. */
void zk_conn_receive(struct zk_conn *c, const struct zk_tree *tree, const uint8_t *data, size_t len);
/* Fires the client's watches, because the tree's node is about to be replaced. */
void zk_conn_node_ends(struct zk_conn *c, const struct zk_tree *tree);

#endif
