/* SPDX-License-Identifier: Apache-2.0
 * Parses single lines of the kernel's tables in /proc. Both functions change the line, and return false for a heading
 * or a malformed line. */
#ifndef CONCLAVE_AGENT_SHORTAGES_PROC_LINES_H
#define CONCLAVE_AGENT_SHORTAGES_PROC_LINES_H

#include <stdbool.h>
#include <stdint.h>

struct mount_line {     /* of mountinfo; the texts point into the line */
    const char *device; /* MAJOR:MINOR */
    const char *root;   /* the directory of the file system that is mounted */
    const char *point, *type;
    bool writable;
};
bool mount_line_parse(char *line, struct mount_line *ret);

struct socket_line { /* of net/tcp, net/udp and their IPv6 counterparts */
    uint64_t route;  /* a hash of both addresses and the remote port */
    uint64_t inode;  /* 0: its process has closed it */
    uint16_t port, remote_port;
    bool to_self; /* Both addresses are the same. */
};
bool socket_line_parse(char *line, struct socket_line *ret);

#endif
