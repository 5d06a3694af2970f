/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/shim/terminal.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

void terminal_resize(int master, uint16_t rows, uint16_t columns) {
    (void)ioctl(master, TIOCSWINSZ, &(struct winsize){.ws_row = rows, .ws_col = columns});
}

int terminal_open(uint16_t rows, uint16_t columns, int *ret_slave) {
    int master = posix_openpt(O_RDWR | O_NOCTTY | O_NONBLOCK | O_CLOEXEC);
    if (master < 0) return -1;
    if (unlockpt(master) != 0 || (*ret_slave = ioctl(master, TIOCGPTPEER, O_RDWR | O_NOCTTY | O_CLOEXEC)) < 0) {
        (void)close(master);
        return -1;
    }
    terminal_resize(master, rows, columns);
    return master;
}

int terminal_receive(int listener) {
    _Alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof(int))];
    char name[256];
    struct iovec part = {name, sizeof name};
    struct msghdr message = {
        .msg_iov = &part, .msg_iovlen = 1, .msg_control = control, .msg_controllen = sizeof control};
    int master = -1, fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
    (void)close(listener);
    if (fd < 0) return -1;
    struct cmsghdr *head = recvmsg(fd, &message, MSG_DONTWAIT | MSG_CMSG_CLOEXEC) > 0 ? CMSG_FIRSTHDR(&message) : NULL;
    if (head && head->cmsg_type == SCM_RIGHTS) memcpy(&master, CMSG_DATA(head), sizeof master);
    (void)close(fd);
    return master;
}
