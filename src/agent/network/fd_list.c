/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/network/fd_list.h"

#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

union control {
    char bytes[CMSG_SPACE(FD_LIST_MAX * sizeof(int))];
    struct cmsghdr header;
};

int fd_list_send(int socket_fd, const struct fd_list *list) {
    size_t size = list->count * sizeof(int);
    union control control = {{0}};
    struct iovec body = {&(char){0}, 1};
    const struct msghdr message = {
        .msg_iov = &body, .msg_iovlen = 1, .msg_control = &control, .msg_controllen = CMSG_SPACE(size)};
    control.header = (struct cmsghdr){.cmsg_len = CMSG_LEN(size), .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS};
    memcpy(control.bytes + CMSG_LEN(0), list->fds, size);
    return sendmsg(socket_fd, &message, MSG_DONTWAIT | MSG_NOSIGNAL) < 0 ? errno : 0;
}

int fd_list_receive(int socket_fd, struct fd_list *ret) {
    union control control = {{0}};
    struct iovec body = {&(char){0}, 1};
    struct msghdr message = {
        .msg_iov = &body, .msg_iovlen = 1, .msg_control = &control, .msg_controllen = sizeof control};
    ret->count = 0;
    ssize_t len = recvmsg(socket_fd, &message, MSG_DONTWAIT | MSG_CMSG_CLOEXEC);
    if (len <= 0) return len ? errno : EPIPE;
    if (control.header.cmsg_type == SCM_RIGHTS) ret->count = (control.header.cmsg_len - CMSG_LEN(0)) / sizeof(int);
    memcpy(ret->fds, control.bytes + CMSG_LEN(0), ret->count * sizeof(int));
    if (!(message.msg_flags & MSG_CTRUNC)) return 0;
    fd_list_close(ret);
    return EMFILE;
}

void fd_list_close(struct fd_list *list) {
    while (list->count)
        (void)close(list->fds[--list->count]);
}
