/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/network/kernel/netlink.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

#include "base/check.h"

#define ANSWER_BYTES 32768 /* The kernel fills no larger datagram. */

static size_t aligned(size_t len) {
    return (len + 3) & ~(size_t)3;
}

int netlink_open(int protocol) {
    return socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, protocol);
}

/* ---- requests ---- */

static void append(struct netlink_request *r, const void *data, size_t len) {
    CHECK(r->head.nlmsg_len + aligned(len) <= sizeof r->bytes);
    if (len) memcpy(r->bytes + r->head.nlmsg_len, data, len);
    r->head.nlmsg_len += (uint32_t)aligned(len);
}

void netlink_begin(struct netlink_request *r, uint16_t type, unsigned flags, const void *fixed, size_t len) {
    memset(r, 0, sizeof *r);
    r->head.nlmsg_len = sizeof r->head;
    r->head.nlmsg_type = type;
    r->head.nlmsg_flags = (uint16_t)(NLM_F_REQUEST | NLM_F_ACK | flags);
    append(r, fixed, len);
}

void netlink_put(struct netlink_request *r, unsigned type, const void *data, size_t len) {
    const struct nlattr head = {.nla_len = (uint16_t)(sizeof head + len), .nla_type = (uint16_t)type};
    append(r, &head, sizeof head);
    append(r, data, len);
}

void netlink_put_u32(struct netlink_request *r, unsigned type, uint32_t value) {
    netlink_put(r, type, &value, sizeof value);
}

void netlink_put_address(struct netlink_request *r, unsigned type, uint32_t address) {
    netlink_put_u32(r, type, htonl(address));
}

void netlink_put_text(struct netlink_request *r, unsigned type, const char *text) {
    netlink_put(r, type, text, strlen(text) + 1);
}

size_t netlink_nest(struct netlink_request *r, unsigned type, const void *fixed, size_t len) {
    size_t nest = r->head.nlmsg_len;
    netlink_put(r, type, fixed, len);
    return nest;
}

void netlink_nest_end(struct netlink_request *r, size_t nest) {
    const uint16_t len = (uint16_t)(r->head.nlmsg_len - nest);
    memcpy(r->bytes + nest + offsetof(struct nlattr, nla_len), &len, sizeof len);
}

/* Returns an errno or 0 at the last answer, and -1 if more are to come. */
static int answers_take(struct netlink_bytes rest, uint32_t sequence, void (*each)(void *, struct netlink_bytes),
                        void *ctx) {
    for (struct nlmsghdr head; rest.len >= sizeof head;) {
        memcpy(&head, rest.data, sizeof head);
        if (head.nlmsg_len < sizeof head || head.nlmsg_len > rest.len) return EBADMSG;
        const struct netlink_bytes payload = {rest.data + sizeof head, head.nlmsg_len - sizeof head};
        size_t step = aligned(head.nlmsg_len) < rest.len ? aligned(head.nlmsg_len) : rest.len;
        int code = 0;
        rest = (struct netlink_bytes){rest.data + step, rest.len - step};
        if (head.nlmsg_seq != sequence) continue; /* of a call that ended early */
        if (head.nlmsg_type == NLMSG_ERROR || head.nlmsg_type == NLMSG_DONE) {
            (void)netlink_split(payload, &code, sizeof code);
            return code < 0 ? -code : 0;
        }
        if (each) each(ctx, payload);
    }
    return -1;
}

int netlink_send(int fd, const struct netlink_request *r) {
    return send(fd, r->bytes, r->head.nlmsg_len, 0) < 0 ? errno : 0;
}

int netlink_receive(int fd, uint32_t sequence, void (*each)(void *ctx, struct netlink_bytes payload), void *ctx) {
    uint8_t answer[ANSWER_BYTES];
    ssize_t len = recv(fd, answer, sizeof answer, 0);
    if (len < 0) return errno == EINTR ? -1 : errno;
    return answers_take((struct netlink_bytes){answer, (size_t)len}, sequence, each, ctx);
}

int netlink_call(int fd, struct netlink_request *r, void (*each)(void *ctx, struct netlink_bytes payload), void *ctx) {
    static uint32_t sequence;
    r->head.nlmsg_seq = ++sequence;
    int code = netlink_send(fd, r);
    if (code) return code;
    do
        code = netlink_receive(fd, r->head.nlmsg_seq, each, ctx);
    while (code < 0);
    return code;
}

/* The kernel has done all when `send` returns. These requests have the sequence number 0, which no call has. */
int netlink_batch(int fd, const uint8_t *requests, size_t len) {
    uint8_t answer[ANSWER_BYTES];
    int failed = send(fd, requests, len, 0) < 0 ? errno : 0;
    for (;;) {
        ssize_t got = recv(fd, answer, sizeof answer, MSG_DONTWAIT);
        if (got < 0 && errno != ENOBUFS) return failed || errno == EAGAIN ? failed : errno;
        int code = got < 0 ? ENOBUFS : answers_take((struct netlink_bytes){answer, (size_t)got}, 0, NULL, NULL);
        if (!failed && code > 0) failed = code;
    }
}

/* ---- answers ---- */

struct netlink_bytes netlink_split(struct netlink_bytes payload, void *ret_fixed, size_t len) {
    memset(ret_fixed, 0, len);
    if (payload.len < aligned(len)) return (struct netlink_bytes){0};
    memcpy(ret_fixed, payload.data, len);
    return (struct netlink_bytes){payload.data + aligned(len), payload.len - aligned(len)};
}

struct netlink_bytes netlink_next(struct netlink_bytes *rest, unsigned type) {
    for (struct nlattr head; rest->len >= sizeof head;) {
        memcpy(&head, rest->data, sizeof head);
        if (head.nla_len < sizeof head || head.nla_len > rest->len) break;
        const struct netlink_bytes found = {rest->data + sizeof head, head.nla_len - sizeof head};
        size_t step = aligned(head.nla_len) < rest->len ? aligned(head.nla_len) : rest->len;
        *rest = (struct netlink_bytes){rest->data + step, rest->len - step};
        if ((unsigned)(head.nla_type & NLA_TYPE_MASK) == type) return found;
    }
    return (struct netlink_bytes){0};
}

struct netlink_bytes netlink_find(struct netlink_bytes attributes, unsigned type) {
    return netlink_next(&attributes, type);
}

uint32_t netlink_u32(struct netlink_bytes attributes, unsigned type) {
    const struct netlink_bytes found = netlink_find(attributes, type);
    uint32_t value = 0;
    if (found.len == sizeof value) memcpy(&value, found.data, sizeof value);
    return value;
}

uint64_t netlink_big_endian(struct netlink_bytes attributes, unsigned type) {
    const struct netlink_bytes found = netlink_find(attributes, type);
    uint64_t value = 0;
    for (size_t i = 0; found.len <= sizeof value && i < found.len; i++)
        value = value << 8 | found.data[i];
    return value;
}

void netlink_text(struct netlink_bytes attributes, unsigned type, char *ret, size_t size) {
    const struct netlink_bytes found = netlink_find(attributes, type);
    (void)snprintf(ret, size, "%.*s", (int)found.len, found.data ? (const char *)found.data : "");
}
