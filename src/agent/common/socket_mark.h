/* SPDX-License-Identifier: Apache-2.0
 * A control group of version 2 can give a firewall mark to each socket that its processes make. Only CAP_NET_ADMIN and
 * CAP_NET_RAW change a mark, so the host's rules can tell by it whose packet they see. */
#ifndef CONCLAVE_AGENT_COMMON_SOCKET_MARK_H
#define CONCLAVE_AGENT_COMMON_SOCKET_MARK_H

#include <stdint.h>

/* Other programs route by the lower bits, so those stay 0. */
#define SOCKET_MARK_SHIFT 20
#define SOCKET_MARK_MASK  0xfff00000u

/* Makes the group with this directory give that mark, unless it has such a program. Returns 0 or an errno. */
int socket_mark_attach(int group_fd, uint32_t mark);
/* Makes the group give the mark that the caller's own sockets get, if they get one. Returns 0 or an errno. */
int socket_mark_pass(const char *group);

#endif
