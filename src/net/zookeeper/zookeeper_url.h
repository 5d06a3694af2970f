/* SPDX-License-Identifier: Apache-2.0
 * The address by which Mesos finds its leader: zk://[USER:PASSWORD@]HOST[:PORT],.../PATH. Pure. */
#ifndef CONCLAVE_NET_ZOOKEEPER_ZOOKEEPER_URL_H
#define CONCLAVE_NET_ZOOKEEPER_ZOOKEEPER_URL_H

#include "net/address.h"
#include "net/ports.h"

bool zk_url_is(const char *text);
/* Writes each of its hosts once, with `port` in place of ZooKeeper's. ERR_INVALID, whose text has no password. */
int zk_url_hosts(const char *url, uint16_t port, struct address ret[MASTERS_MAX], size_t *ret_n, struct err *err);
/* Returns the part from the slash on, or "". */
const char *zk_url_path(const char *url);

#endif
