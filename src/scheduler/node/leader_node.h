/* SPDX-License-Identifier: Apache-2.0
 * The leader as clients of Mesos look for it in ZooKeeper: a node json.info_NNNNNNNNNN with its MasterInfo in JSON. */
#ifndef CONCLAVE_SCHEDULER_NODE_LEADER_NODE_H
#define CONCLAVE_SCHEDULER_NODE_LEADER_NODE_H

#include "net/zookeeper/zookeeper_conn.h"
#include "scheduler/node/leader.h"

/* Brings *node (zeroed at first) up to date. It follows from the log, so all masters agree. False: no leader is
 * known. */
bool leader_node_update(const struct leader *lead, struct zk_node *node);

#endif
