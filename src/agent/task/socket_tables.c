/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/task/socket_tables.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define STATE_LISTEN        "0A"
#define STATE_UNCONNECTED   "07"
#define UNIX_FLAGS_LISTEN   "00010000"
#define UNIX_TYPE_DATAGRAM  "0002"
#define EPHEMERAL_PORTS_MIN 32768 /* DNS clients also use unconnected UDP sockets, but on these ports. */

static uint64_t unix_listener(const char *line) {
    char flags[9], type[5], inode[21], path[2];
    int fields = sscanf(line, "%*s %*s %*s %8s %4s %*s %20[0-9] %1s", flags, type, inode, path);
    if (fields < 3) return 0;
    if (!strcmp(flags, UNIX_FLAGS_LISTEN) || (fields == 4 && !strcmp(type, UNIX_TYPE_DATAGRAM)))
        return strtoull(inode, NULL, 10);
    return 0;
}

uint64_t socket_table_listener(enum socket_table table, const char *line) {
    char port[5], state[3], inode[21];
    if (table == SOCKETS_UNIX) return unix_listener(line);
    if (sscanf(line, "%*s %*[0-9A-F]:%4[0-9A-F] %*s %2s %*s %*s %*s %*s %*s %20[0-9]", port, state, inode) != 3)
        return 0;
    if (strcmp(state, table == SOCKETS_TCP ? STATE_LISTEN : STATE_UNCONNECTED) != 0) return 0;
    if (table == SOCKETS_UDP && strtoul(port, NULL, 16) >= EPHEMERAL_PORTS_MIN) return 0;
    return strtoull(inode, NULL, 10);
}
