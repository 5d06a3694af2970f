/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/dns/message.h"

#include <string.h>

#include "base/ipv4.h"

#define FLAG_RESPONSE            0x8000u
#define FLAG_OPCODE              0x7800u
#define FLAG_AUTHORITATIVE       0x0400u
#define FLAG_TRUNCATED           0x0200u
#define FLAG_RECURSION_DESIRED   0x0100u
#define FLAG_RECURSION_AVAILABLE 0x0080u
#define FLAG_AUTHENTIC           0x0020u
#define FLAG_UNCHECKED           0x0010u
#define FLAG_CODE                0x000fu
#define EDNS_DNSSEC              0x8000u

#define AT_FLAGS          2
#define AT_QUESTIONS      4
#define AT_COUNT(section) (6 + 2 * (section))
#define UDP_PLAIN_MAX     512
#define OPT_BYTES         11
#define RECORD_HEAD_BYTES 12
#define POINTER           0xc000u
#define POINTER_REACH     0x4000u

static uint8_t lower(uint8_t c) {
    return c >= 'A' && c <= 'Z' ? (uint8_t)(c - 'A' + 'a') : c;
}

static size_t question_end(const struct dns_query *q) {
    return DNS_HEADER_BYTES + (q->name_len ? q->name_len + 4 : 0);
}

/* ---- reading ---- */

static char letter_of(uint8_t c) {
    bool plain = (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '-' || c == '_';
    return (char)(plain ? c : '?');
}

/* The first name of a message has nothing to point to, so compression is refused like a label that is too long. */
static bool question_read(const uint8_t *data, size_t len, struct dns_query *q) {
    size_t at = 0;
    while (at < len && data[at]) {
        size_t end = at + 1 + data[at];
        if (data[at] > DNS_LABEL_MAX || end >= len || end >= DNS_NAME_MAX) return false;
        if (at > 0) q->text[at - 1] = '.';
        for (at++; at < end; at++)
            q->text[at - 1] = letter_of(lower(data[at]));
    }
    if (at + 5 > len) return false;
    q->name_len = at + 1;
    memcpy(q->name, data, q->name_len);
    q->type = dns_load16(data + at + 1);
    q->class_code = dns_load16(data + at + 3);
    return true;
}

/* OPT is an empty name, the type, a size, the high bits of the code, a version, flags, and the length of options. */
static enum dns_code opt_read(const uint8_t *data, size_t len, struct dns_query *q) {
    if (len < OPT_BYTES || data[0] || dns_load16(data + 1) != DNS_OPT || dns_load16(data + 9) > len - OPT_BYTES)
        return DNS_FORMERR;
    uint16_t size = dns_load16(data + 3);
    if (size > UDP_PLAIN_MAX) q->udp_max = size < DNS_UDP_MAX ? size : DNS_UDP_MAX;
    q->edns = true;
    q->dnssec = dns_load16(data + 7) & EDNS_DNSSEC;
    return data[6] ? DNS_BADVERS : DNS_NOERROR;
}

static enum dns_code body_read(const uint8_t *data, size_t len, struct dns_query *q) {
    uint16_t additional = dns_load16(data + AT_COUNT(DNS_ADDITIONAL));
    if (dns_load16(data + AT_QUESTIONS) != 1 || !question_read(data + DNS_HEADER_BYTES, len - DNS_HEADER_BYTES, q) ||
        dns_load16(data + AT_COUNT(DNS_ANSWER)) || dns_load16(data + AT_COUNT(DNS_AUTHORITY)) || additional > 1)
        return DNS_FORMERR;
    return additional ? opt_read(data + question_end(q), len - question_end(q), q) : DNS_NOERROR;
}

bool dns_query_read(const uint8_t *data, size_t len, bool stream, struct dns_query *ret) {
    if (len < DNS_HEADER_BYTES || (dns_load16(data + AT_FLAGS) & FLAG_RESPONSE)) return false;
    *ret = (struct dns_query){
        .id = dns_load16(data), .flags = dns_load16(data + AT_FLAGS), .stream = stream, .udp_max = UDP_PLAIN_MAX};
    ret->fault = body_read(data, len, ret);
    if ((ret->flags & FLAG_OPCODE) || ret->type == DNS_AXFR || ret->type == DNS_IXFR) ret->fault = DNS_NOTIMP;
    return true;
}

/* ---- writing ---- */

static size_t question_write(const struct dns_query *q, uint16_t id, unsigned flags, uint8_t *ret) {
    memset(ret, 0, DNS_HEADER_BYTES);
    dns_store16(ret, id);
    dns_store16(ret + AT_FLAGS, flags);
    if (q->name_len) {
        dns_store16(ret + AT_QUESTIONS, 1);
        memcpy(ret + DNS_HEADER_BYTES, q->name, q->name_len);
        dns_store16(dns_store16(ret + DNS_HEADER_BYTES + q->name_len, q->type), q->class_code);
    }
    return question_end(q);
}

static void count_raise(uint8_t *message, enum dns_section section) {
    dns_store16(message + AT_COUNT(section), dns_load16(message + AT_COUNT(section)) + 1u);
}

/* Appends an OPT record if the query has one. Returns the new length. */
static size_t opt_write(const struct dns_query *q, uint16_t size, enum dns_code code, uint8_t *message, size_t len) {
    if (!q->edns) return len;
    uint8_t *opt = memset(message + len, 0, OPT_BYTES);
    dns_store16(opt + 1, DNS_OPT);
    dns_store16(opt + 3, size);
    opt[5] = (uint8_t)(code >> 4);
    dns_store16(opt + 7, q->dnssec ? EDNS_DNSSEC : 0);
    count_raise(message, DNS_ADDITIONAL);
    return len + OPT_BYTES;
}

size_t dns_query_write(const struct dns_query *q, uint8_t ret[DNS_QUERY_MAX]) {
    size_t len = question_write(q, 0, q->flags & (FLAG_RECURSION_DESIRED | FLAG_AUTHENTIC | FLAG_UNCHECKED), ret);
    for (size_t i = 0; i < q->name_len; i++)
        ret[DNS_HEADER_BYTES + i] = lower(q->name[i]);
    return opt_write(q, q->udp_max, DNS_NOERROR, ret, len);
}

void dns_reply_begin(struct dns_reply *r, const struct dns_query *q, enum dns_code code) {
    unsigned flags = FLAG_RESPONSE | FLAG_RECURSION_AVAILABLE | (code & FLAG_CODE);
    flags |= q->flags & (FLAG_OPCODE | FLAG_RECURSION_DESIRED | FLAG_UNCHECKED);
    if (code == DNS_NOERROR || code == DNS_NXDOMAIN) flags |= FLAG_AUTHORITATIVE;
    r->query = q;
    r->code = code;
    r->len = question_write(q, q->id, flags, r->data);
}

size_t dns_reply_add(struct dns_reply *r, enum dns_section section, struct dns_record record) {
    size_t max = r->query->stream ? DNS_MESSAGE_MAX : r->query->udp_max, data_at = r->len + RECORD_HEAD_BYTES;
    if (data_at + record.len + (r->query->edns ? OPT_BYTES : 0) > max || record.name_at >= POINTER_REACH) {
        if (section == DNS_ANSWER) dns_store16(r->data + AT_FLAGS, dns_load16(r->data + AT_FLAGS) | FLAG_TRUNCATED);
        return 0;
    }
    uint8_t *at = dns_store16(r->data + r->len, POINTER | record.name_at);
    at = dns_store16(dns_store16(at, record.type), DNS_CLASS_IN);
    at = dns_store16(dns_store16(at, record.ttl_s >> 16), record.ttl_s);
    memcpy(dns_store16(at, record.len), record.data, record.len);
    r->len = data_at + record.len;
    count_raise(r->data, section);
    return data_at;
}

void dns_reply_end(struct dns_reply *r) {
    r->len = opt_write(r->query, DNS_UDP_MAX, r->code, r->data, r->len);
}

void dns_reply_mark_stale(struct dns_reply *r) {
    enum { OPTION_EXTENDED_ERROR = 15, STALE_ANSWER = 3, OPTION_HEAD_BYTES = 4 };
    static const char text[] = "the agent reaches no leader";
    const size_t value_len = 2 + sizeof text - 1, len = OPTION_HEAD_BYTES + value_len;
    if (!r->query->edns || r->len + len > (r->query->stream ? DNS_MESSAGE_MAX : r->query->udp_max)) return;
    uint8_t *at = dns_store16(r->data + r->len - 2, len); /* the reply ends with the length of its OPT record's data */
    at = dns_store16(dns_store16(at, OPTION_EXTENDED_ERROR), value_len);
    memcpy(dns_store16(at, STALE_ANSWER), text, sizeof text - 1);
    r->len += len;
}

size_t dns_name_write(const char *text, uint8_t *ret) {
    size_t len = 0;
    while (*text) {
        size_t label = strcspn(text, ".");
        ret[len++] = (uint8_t)label;
        memcpy(ret + len, text, label);
        len += label;
        text += label + (text[label] == '.');
    }
    ret[len] = 0;
    return len + 1;
}

/* ---- responses of other servers ---- */

bool dns_response_matches(const uint8_t *data, size_t len, uint16_t id, const struct dns_query *q) {
    if (len < question_end(q) || dns_load16(data) != id || !(dns_load16(data + AT_FLAGS) & FLAG_RESPONSE) ||
        dns_load16(data + AT_QUESTIONS) != 1)
        return false;
    const uint8_t *name = data + DNS_HEADER_BYTES;
    for (size_t i = 0; i < q->name_len; i++)
        if (lower(name[i]) != lower(q->name[i])) return false;
    return dns_load16(name + q->name_len) == q->type && dns_load16(name + q->name_len + 2) == q->class_code;
}

bool dns_response_failed(const uint8_t *data) {
    unsigned code = dns_load16(data + AT_FLAGS) & FLAG_CODE;
    return code == DNS_SERVFAIL || code == DNS_NOTIMP || code == DNS_REFUSED;
}

void dns_response_address(uint8_t *data, const struct dns_query *q) {
    dns_store16(data, q->id);
    memcpy(data + DNS_HEADER_BYTES, q->name, q->name_len);
}

bool dns_reverse_read(const char *text, uint32_t *ret_address) {
    const char *domain = strstr(text, ".in-addr.arpa");
    uint32_t reversed;
    if (!domain || domain[strlen(".in-addr.arpa")] || !ipv4_parse(text, (size_t)(domain - text), &reversed))
        return false;
    *ret_address = __builtin_bswap32(reversed);
    return true;
}
