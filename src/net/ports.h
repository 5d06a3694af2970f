/* SPDX-License-Identifier: Apache-2.0
 * The ports that are used when an address names none, and the longest list of masters. Masters, agents and tools share
 * them, so that an address without a port means the same everywhere. */
#ifndef CONCLAVE_NET_PORTS_H
#define CONCLAVE_NET_PORTS_H

#define MASTER_HTTP_PORT 5050 /* frameworks and operators */
#define MASTER_PEER_PORT 5060 /* other masters */
#define MASTER_LINK_PORT 5061 /* agents */
#define MASTER_ZK_PORT   2181 /* ZooKeeper clients, in `conclave dev` */
#define AGENT_HTTP_PORT  5051 /* files of tasks, and the agent's state */

/* Every agent resolves it to a living master, and every master's certificate has it. It lies outside the domain
 * "conclave", in which each label is the name of a service. */
#define MASTERS_NAME "masters.conclave.internal"

#define MASTERS_MAX 16 /* addresses in a list of masters, as agents and tools are given */

#endif
