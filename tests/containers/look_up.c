/* SPDX-License-Identifier: Apache-2.0
 * `look_up COUNT NAME...` looks each name up COUNT times, and prints each answer that differs from the one before.
 * test_resolvers.py builds it with musl. */
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void look_up(const char *name, char *ret, socklen_t size) {
    struct addrinfo *found;
    int rc = getaddrinfo(name, NULL, &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &found);
    if (rc) {
        (void)snprintf(ret, size, "%s", rc == EAI_NONAME ? "unknown" : "failed");
        return;
    }
    (void)getnameinfo(found->ai_addr, found->ai_addrlen, ret, size, NULL, 0, NI_NUMERICHOST);
    freeaddrinfo(found);
}

int main(int argc, char **argv) {
    for (int i = 2; i < argc; i++) {
        char before[64] = "", now[64] = "";
        for (long n = strtol(argv[1], NULL, 10); n > 0; n--) {
            look_up(argv[i], now, sizeof now);
            if (strcmp(now, before) != 0) printf("%s\n", now);
            memcpy(before, now, sizeof now);
        }
    }
    return 0;
}
