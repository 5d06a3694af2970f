/* SPDX-License-Identifier: Apache-2.0
 * Finds the sockets of servers in the tables of /proc/net. Pure. */
#ifndef CONCLAVE_AGENT_TASK_SOCKET_TABLES_H
#define CONCLAVE_AGENT_TASK_SOCKET_TABLES_H

#include <stdint.h>

enum socket_table { SOCKETS_TCP, SOCKETS_UDP, SOCKETS_UNIX };

/* Returns the inode of the socket in this line if it waits for clients, and otherwise 0. */
uint64_t socket_table_listener(enum socket_table table, const char *line);

#endif
