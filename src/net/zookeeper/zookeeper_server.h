/* SPDX-License-Identifier: Apache-2.0
 * A listener for ZooKeeper clients (zookeeper_conn.h). It serves only while its owner vouches for a node. Otherwise it
 * closes connections, as a ZooKeeper without a quorum does, so that clients go on to another server. */
#ifndef CONCLAVE_NET_ZOOKEEPER_ZOOKEEPER_SERVER_H
#define CONCLAVE_NET_ZOOKEEPER_ZOOKEEPER_SERVER_H

#include <uv.h>

#include "net/address.h"
#include "net/zookeeper/zookeeper_conn.h"

#define ZK_GRACE_MS 2000 /* existing clients keep the last node so long, which spares them an ordinary election */

struct zk_server;

/* `directory` is borrowed. With `clients_max` connections, a new one displaces one without a handshake, or is
 * closed. */
int zk_server_open(uv_loop_t *loop, const struct address *address, const char *directory, unsigned clients_max,
                   struct zk_server **ret, struct err *err);
/* Publishes the current node, or NULL if it is not known, and closes silent connections. Call it often. */
void zk_server_tick(struct zk_server *server, const struct zk_node *node, uint64_t now_ms);
/* The loop frees it. NULL is harmless. */
void zk_server_close(struct zk_server *server);

#endif
