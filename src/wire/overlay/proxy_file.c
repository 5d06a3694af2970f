/* SPDX-License-Identifier: Apache-2.0 */
#include "wire/overlay/proxy_file.h"

#include <stdlib.h>

#include "base/ipv4.h"

struct server { /* positions in the routes */
    const char *begin, *mark, *rest, *end;
    uint32_t address;
};

static bool server_read(const char *from, const char *mark, const char *end, struct server *ret) {
    const char *rest = memchr(mark, ':', (size_t)(end - mark));
    const char *last = rest ? memchr(rest, '}', (size_t)(end - rest)) : NULL;
    const char *begin = memrchr(from, '{', (size_t)(mark - from));
    if (!begin || !last || memchr(rest, PROXY_FILE_MARK, (size_t)(last - rest))) return false;
    *ret = (struct server){begin, mark, rest, last + 1, 0};
    return ipv4_parse(mark + 1, (size_t)(rest - mark - 1), &ret->address);
}

static void server_append(const struct server *s, uint32_t address, struct buf *ret) {
    (void)buf_append(ret, s->begin, (size_t)(s->mark - s->begin));
    (void)buf_printf(ret, IPV4_FORMAT, IPV4_PARTS(address));
    (void)buf_append(ret, s->rest, (size_t)(s->end - s->rest));
}

bool proxy_file_expand(const char *routes, size_t len, proxy_file_copies copies, const void *ctx, struct buf *ret) {
    const char *at = routes, *end = routes + len;
    for (const char *mark; !ret->failed && (mark = memchr(at, PROXY_FILE_MARK, (size_t)(end - at)));) {
        uint32_t addresses[PROXY_FILE_COPIES_MAX];
        struct server server;
        if (!server_read(at, mark, end, &server)) return false;
        (void)buf_append(ret, at, (size_t)(server.begin - at));
        size_t count = copies(ctx, server.address, addresses);
        if (count == 0) server_append(&server, server.address, ret);
        qsort(addresses, count, sizeof *addresses, ipv4_order);
        for (size_t i = 0; i < count; i++) {
            if (i) (void)buf_append_byte(ret, ',');
            server_append(&server, addresses[i], ret);
        }
        at = server.end;
    }
    (void)buf_append(ret, at, (size_t)(end - at));
    return !ret->failed;
}
