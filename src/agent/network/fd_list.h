/* SPDX-License-Identifier: Apache-2.0
 * Passes a list of file descriptors as one message on a Unix socket. No call blocks. */
#ifndef CONCLAVE_AGENT_NETWORK_FD_LIST_H
#define CONCLAVE_AGENT_NETWORK_FD_LIST_H

#include <stddef.h>

#define FD_LIST_MAX 253 /* the kernel's limit for one message */

struct fd_list {
    int fds[FD_LIST_MAX];
    size_t count;
};

/* Both return 0 or an errno, which is EPIPE if the peer has closed the connection. The list may be empty. */
int fd_list_send(int socket_fd, const struct fd_list *list);
int fd_list_receive(int socket_fd, struct fd_list *ret);
/* Closes the descriptors, and empties the list. */
void fd_list_close(struct fd_list *list);

#endif
