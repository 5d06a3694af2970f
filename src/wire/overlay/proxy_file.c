/* SPDX-License-Identifier: Apache-2.0 */
#include "wire/overlay/proxy_file.h"

#include <stdlib.h>
#include <string.h>

#include "base/ipv4.h"
#include "base/map.h"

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

/* ---- certificates that the agent keeps ---- */

static bool has_same_hash(const void *ctx, const void *key, uint64_t value) {
    (void)ctx, (void)key, (void)value;
    return true;
}

static bool is_listed(const struct map *names, const char *name, const char *end) {
    return map_get(names, hash64_of(name, (size_t)(end - name)), has_same_hash, NULL, NULL) != 0;
}

static void names_read(const char *mark, const char *end, struct map *ret) {
    for (const char *next; mark < end; mark = next) {
        next = memchr(mark + 1, PROXY_FILE_MARK, (size_t)(end - mark - 1));
        if (!next) next = end;
        if (!is_listed(ret, mark + 1, next)) map_put(ret, hash64_of(mark + 1, (size_t)(next - mark - 1)), 1);
    }
}

static bool suffix_remove(const char *text, size_t *len, const char *suffix) {
    if (*len < strlen(suffix) || memcmp(text + *len - strlen(suffix), suffix, strlen(suffix)) != 0) return false;
    *len -= strlen(suffix);
    return true;
}

/* Returns whether the list of certificates has been opened. PEM text contains no braces. */
static bool listed_append(const struct map *names, const struct buf *previous, bool is_open, struct buf *ret) {
    static const char begin[] = PROXY_CERTIFICATE_BEGIN "\"";
    if (!previous->len) return is_open;
    const char *at = (const char *)previous->data, *end = at + previous->len;
    while ((at = memmem(at, (size_t)(end - at), begin, strlen(begin)))) {
        const char *name = at + strlen(begin), *last = memchr(name, '}', (size_t)(end - name));
        const char *name_end = last ? memchr(name, '\\', (size_t)(last - name)) : NULL;
        if (!name_end) break;
        if (is_listed(names, name, name_end)) {
            (void)buf_append_str(ret, is_open ? "," : PROXY_CERTIFICATES_BEGIN);
            (void)buf_append(ret, at, (size_t)(last + 1 - at));
            is_open = true;
        }
        at = last;
    }
    return is_open;
}

bool proxy_file_keep_certificates(const struct buf *part, const struct buf *previous, struct buf *ret) {
    const char *text = (const char *)part->data, *mark = part->len ? memchr(text, PROXY_FILE_MARK, part->len) : NULL;
    if (!mark) return !part->len || buf_append(ret, text, part->len) == 0;
    struct map names = {0};
    size_t len = (size_t)(mark - text);
    if (!suffix_remove(text, &len, PROXY_DOCUMENT_END)) return false;
    bool is_open = suffix_remove(text, &len, PROXY_CERTIFICATES_END);
    names_read(mark, text + part->len, &names);
    (void)buf_append(ret, text, len);
    is_open = listed_append(&names, previous, is_open, ret);
    (void)buf_printf(ret, "%s" PROXY_DOCUMENT_END, is_open ? PROXY_CERTIFICATES_END : "");
    map_done(&names);
    return !ret->failed;
}
