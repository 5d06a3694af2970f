/* SPDX-License-Identifier: Apache-2.0
 * The input is a socket table of /proc/net. Repeating a line must not add another listener. */
#include <stdlib.h>
#include <string.h>

#include "agent/task/socket_tables.h"
#include "agent/task/tcp_listeners.h"
#include "base/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len) {
    struct tcp_listeners listeners = {0};
    char *text = calloc(len + 1, 1);
    CHECK(text);
    if (len) memcpy(text, data, len);
    for (char *rest = text, *line; (line = strsep(&rest, "\n"));) {
        bool listens = tcp_listeners_add(&listeners, line);
        CHECK(!socket_table_listener(SOCKETS_TCP, line) || !socket_table_listener(SOCKETS_UDP, line));
        (void)socket_table_listener(SOCKETS_UNIX, line);
        size_t count = listeners.count;
        CHECK(tcp_listeners_add(&listeners, line) == listens);
        CHECK(listeners.count == count && count <= TCP_LISTENERS_MAX && (count || !listens));
    }
    free(text);
    return 0;
}
