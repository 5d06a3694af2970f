/* SPDX-License-Identifier: Apache-2.0 */
#include "net/own_address.h"

#include <netdb.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include <uv.h>

void own_address_first(struct address *ret) {
    uv_interface_address_t *list;
    int n = 0;
    (void)snprintf(ret->host, sizeof ret->host, "127.0.0.1");
    if (uv_interface_addresses(&list, &n) != 0) return;
    for (int i = 0; i < n; i++)
        if (!list[i].is_internal && list[i].address.address4.sin_family == AF_INET) {
            (void)uv_ip4_name(&list[i].address.address4, ret->host, sizeof ret->host);
            break;
        }
    uv_free_interface_addresses(list, n);
}

bool own_address_towards(const struct address *peer, struct address *ret) {
    struct addrinfo *found = NULL;
    struct sockaddr_storage own;
    socklen_t len = sizeof own;
    if (getaddrinfo(peer->host, "9", &(struct addrinfo){.ai_socktype = SOCK_DGRAM}, &found) != 0) return false;
    int fd = socket(found->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    bool known = fd >= 0 && connect(fd, found->ai_addr, found->ai_addrlen) == 0 &&
                 getsockname(fd, (struct sockaddr *)&own, &len) == 0;
    if (known) address_from_sockaddr((struct sockaddr *)&own, ret);
    if (fd >= 0) (void)close(fd);
    freeaddrinfo(found);
    return known;
}

bool own_address_lacks(const struct address *address) {
    struct sockaddr_storage numeric;
    struct address source;
    if (address_to_sockaddr(address, &numeric, NULL) != 0 || address_is_loopback(address)) return false;
    return !own_address_towards(address, &source) || strcmp(source.host, address->host) != 0;
}
