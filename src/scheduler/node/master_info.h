/* SPDX-License-Identifier: Apache-2.0
 * The leader and other addresses as the messages of Mesos state them. */
#ifndef CONCLAVE_SCHEDULER_NODE_MASTER_INFO_H
#define CONCLAVE_SCHEDULER_NODE_MASTER_INFO_H

#include "mesos/v1/mesos.pb-c.h"
#include "scheduler/node/leader.h"
#include "wire/arena.h"

/* "host:port" split; host is copied to ret (size 256); port 0 if there is none. */
uint16_t address_split(const char *text, char ret_host[256]);
/* IPv4 of a host as MasterInfo.ip wants it; 0 when it is none. */
uint32_t address_ip(const char *host);
/* Returns NULL when the arena refuses. The message borrows `host`. */
Mesos__V1__Address *event_address(const char *host, uint16_t port, struct arena *arena);
/* Describes the leader. Any master may ask while leader_known. */
Mesos__V1__MasterInfo *event_master_info(const struct leader *lead, struct arena *arena);

#endif
