/* SPDX-License-Identifier: Apache-2.0 */
#include "zk_lookup.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/number.h"
#include "wire/json_lex.h"

#define PACKET_BYTES_MAX (1u << 20)
#define NODE_PREFIX      "json.info_"
#define SEQUENCE_DIGITS  10
#define SESSION_MS       10000
#define JSON_LEVELS_MAX  16

enum { OP_GET_DATA = 4, OP_GET_CHILDREN = 8, OP_CLOSE = -11, OP_AUTH = 100 };
enum { XID_AUTH = -4, CODE_NO_NODE = -101 };

struct lookup {
    struct channel *channel;
    uint64_t deadline_ms;
    int32_t xid;
    struct buf packet; /* the request, and then its reply */
    struct span rest;  /* of the reply; absent once a read went beyond its end */
};

/* ---- packets ---- */

static void put_int(struct lookup *l, int32_t value) {
    (void)buf_append(&l->packet, &(uint32_t){htobe32((uint32_t)value)}, 4);
}

static void put_text(struct lookup *l, const char *text) {
    put_int(l, (int32_t)strlen(text));
    (void)buf_append_str(&l->packet, text);
}

static void put_zeros(struct lookup *l, size_t count) {
    while (count--)
        (void)buf_append_byte(&l->packet, 0);
}

static struct span take(struct lookup *l, size_t len) {
    if (!l->rest.data || len > l->rest.len) return l->rest = (struct span){0};
    struct span taken = {l->rest.data, len};
    l->rest = (struct span){taken.data + len, l->rest.len - len};
    return taken;
}

static int32_t take_int(struct lookup *l) {
    struct span bytes = take(l, 4);
    return bytes.data ? (int32_t)__builtin_bswap32(load_u32(bytes.data)) : 0;
}

static struct span take_bytes(struct lookup *l) {
    return take(l, (uint32_t)take_int(l));
}

static int receive(struct lookup *l, size_t len, struct err *err) {
    buf_clear(&l->packet);
    uint8_t *room = len ? buf_reserve(&l->packet, len) : NULL;
    if (!room) return err_set(err, ERR_PARSE, "it does not speak the ZooKeeper protocol");
    for (size_t have = 0; have < len;) {
        ssize_t n = channel_read(l->channel, room + have, len - have, l->deadline_ms, err);
        if (n < 0) return (int)n;
        have += (size_t)n;
    }
    l->rest = (struct span){room, len};
    return 0;
}

static void packet_begin(struct lookup *l) {
    buf_clear(&l->packet);
    put_int(l, 0); /* round_trip fills in the length */
}

static int round_trip(struct lookup *l, struct err *err) {
    if (l->packet.failed) return err_set(err, ERR_NOMEM, "there is no memory for the request");
    memcpy(l->packet.data, &(uint32_t){htobe32((uint32_t)l->packet.len - 4)}, 4);
    int rc = channel_write(l->channel, span_of_buf(&l->packet), l->deadline_ms, err);
    if (rc == 0) rc = receive(l, 4, err);
    if (rc) return rc;
    if (span_equal(l->rest, span_of_text("HTTP"))) return err_set(err, ERR_INCOMPATIBLE, "it speaks HTTP");
    return receive(l, (uint32_t)take_int(l), err);
}

/* ---- requests ---- */

static void request_begin(struct lookup *l, int32_t operation) {
    packet_begin(l);
    put_int(l, operation == OP_AUTH ? XID_AUTH : ++l->xid);
    put_int(l, operation);
}

static int request_finish(struct lookup *l, const char *subject, struct err *err) {
    int rc = round_trip(l, err);
    if (rc) return rc;
    (void)take(l, 4 + 8); /* xid and zxid */
    int32_t code = take_int(l);
    if (!l->rest.data) return err_set(err, ERR_PARSE, "its ZooKeeper reply is too short");
    if (code == CODE_NO_NODE) return err_set(err, ERR_NOT_FOUND, "ZooKeeper has no node %s", subject);
    return code ? err_set(err, ERR_FORBIDDEN, "ZooKeeper refused %s with error %" PRId32, subject, code) : 0;
}

static int session_begin(struct lookup *l, const char *login, struct err *err) {
    packet_begin(l);
    put_zeros(l, 4 + 8); /* protocol version and last zxid */
    put_int(l, SESSION_MS);
    put_zeros(l, 8); /* session id */
    put_int(l, 16);
    put_zeros(l, 16);                     /* session password */
    (void)buf_append_byte(&l->packet, 1); /* a read-only server will do */
    int rc = round_trip(l, err);
    if (rc || !login[0]) return rc;
    request_begin(l, OP_AUTH);
    put_int(l, 0);
    put_text(l, "digest");
    put_text(l, login);
    return request_finish(l, "the login", err);
}

static int node_read(struct lookup *l, int32_t operation, const char *path, struct err *err) {
    request_begin(l, operation);
    put_text(l, path);
    put_zeros(l, 1); /* no watch */
    return request_finish(l, path, err);
}

/* Reads the list of children and keeps the lowest sequence numbers, in order. Returns their count. */
static size_t sequences_take(struct lookup *l, uint64_t ret[MASTERS_MAX + 1]) {
    size_t count = 0, prefix = strlen(NODE_PREFIX);
    for (int32_t left = take_int(l); left > 0 && l->rest.data; left--) {
        struct span name = take_bytes(l);
        uint64_t sequence;
        if (!name.data || name.len != prefix + SEQUENCE_DIGITS || memcmp(name.data, NODE_PREFIX, prefix) != 0) continue;
        if (!number_parse((const char *)name.data + prefix, SEQUENCE_DIGITS, UINT64_MAX, &sequence)) continue;
        size_t at = count;
        for (; at > 0 && ret[at - 1] > sequence; at--)
            ret[at] = ret[at - 1];
        ret[at] = sequence;
        if (count < MASTERS_MAX) count++;
    }
    return count;
}

/* ---- MasterInfo in JSON ---- */

/* Returns the text of a member of an object, without the quotes of a string. */
static struct span member_of(struct span object, const char *name) {
    if (!object.data) return object;
    struct json_lexer lex = {object.data, object.data + object.len};
    for (char before = '{'; json_take(&lex, before) && json_peek(&lex) == '"'; before = ',') {
        struct json_text key;
        if (json_lex_string(&lex, &key) || !json_take(&lex, ':')) break;
        size_t quote = json_peek(&lex) == '"';
        const uint8_t *start = lex.p + quote;
        if (json_skip(&lex, JSON_LEVELS_MAX)) break;
        if (span_equal((struct span){key.data, key.len}, span_of_text(name)))
            return (struct span){start, (size_t)(lex.p - start) - quote};
    }
    return (struct span){0};
}

static bool address_of(struct span object, const char *host_key, struct address *ret) {
    struct span host = member_of(object, host_key), port = member_of(object, "port");
    char text[ADDRESS_TEXT_MAX];
    if (!host.data || !port.data) return false;
    int len = snprintf(text, sizeof text, memchr(host.data, ':', host.len) ? "[%.*s]:%.*s" : "%.*s:%.*s", (int)host.len,
                       (const char *)host.data, (int)port.len, (const char *)port.data);
    return len < (int)sizeof text && address_parse(text, 0, 0, ret, NULL) == 0;
}

static bool master_info_parse(struct span info, struct address *ret) {
    struct span address = member_of(info, "address");
    return address_of(address, "hostname", ret) || address_of(address, "ip", ret) || address_of(info, "hostname", ret);
}

static int masters_read(struct lookup *l, const struct master_string *where, struct master_list *ret, struct err *err) {
    uint64_t sequences[MASTERS_MAX + 1];
    int rc = node_read(l, OP_GET_CHILDREN, where->path, err);
    if (rc) return rc;
    size_t count = sequences_take(l, sequences);
    for (size_t i = 0; i < count; i++) {
        char path[sizeof where->path + 32];
        (void)snprintf(path, sizeof path, "%s/" NODE_PREFIX "%0*" PRIu64, where->path, SEQUENCE_DIGITS, sequences[i]);
        rc = node_read(l, OP_GET_DATA, path, err);
        if (rc && rc != ERR_NOT_FOUND) return rc;
        if (rc == 0 && master_info_parse(take_bytes(l), &ret->at[ret->count])) ret->count++;
    }
    return ret->count ? 0 : err_set(err, ERR_NOT_FOUND, "ZooKeeper names no master below %s", where->path);
}

int zk_lookup(struct channel *channel, const struct master_string *where, uint64_t deadline_ms, struct master_list *ret,
              struct err *err) {
    struct lookup l = {.channel = channel, .deadline_ms = deadline_ms};
    buf_init(&l.packet, PACKET_BYTES_MAX);
    ret->count = 0;
    int rc = session_begin(&l, where->login, err);
    if (rc == 0) {
        rc = masters_read(&l, where, ret, err);
        request_begin(&l, OP_CLOSE);
        (void)round_trip(&l, NULL);
    }
    buf_done(&l.packet);
    return rc;
}
