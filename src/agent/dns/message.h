/* SPDX-License-Identifier: Apache-2.0
 * Reads DNS queries and writes replies (RFC 1035, with EDNS of RFC 6891). Pure. */
#ifndef CONCLAVE_AGENT_DNS_MESSAGE_H
#define CONCLAVE_AGENT_DNS_MESSAGE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define DNS_PORT         53
#define DNS_HEADER_BYTES 12 /* the name of the question follows */
#define DNS_LABEL_MAX    63
#define DNS_NAME_MAX     255
#define DNS_UDP_MAX      1232 /* a datagram of this size is not fragmented */
#define DNS_MESSAGE_MAX  65535
#define DNS_QUERY_MAX    288 /* of what dns_query_write writes */
#define DNS_CLASS_IN     1

enum dns_type {
    DNS_A = 1,
    DNS_SOA = 6,
    DNS_PTR = 12,
    DNS_AAAA = 28,
    DNS_SRV = 33,
    DNS_OPT = 41,
    DNS_IXFR = 251,
    DNS_AXFR = 252,
    DNS_ANY = 255
};
enum dns_code { DNS_NOERROR, DNS_FORMERR, DNS_SERVFAIL, DNS_NXDOMAIN, DNS_NOTIMP, DNS_REFUSED, DNS_BADVERS = 16 };
enum dns_section { DNS_ANSWER, DNS_AUTHORITY, DNS_ADDITIONAL };

struct dns_query {
    enum dns_code fault; /* what to answer if it cannot be served */
    uint16_t id, flags, type, class_code;
    uint8_t name[DNS_NAME_MAX]; /* as it was sent */
    size_t name_len;            /* 0: it has no question that can be read */
    char text[DNS_NAME_MAX];    /* in lower case, without the last dot; '?' stands for a byte that no host name has */
    bool stream;                /* it came by TCP */
    bool edns, dnssec;
    uint16_t udp_max; /* bytes of a reply by UDP */
};

/* False: the bytes are no query, and get no reply. */
bool dns_query_read(const uint8_t *data, size_t len, bool stream, struct dns_query *ret);
/* Writes the query for another server, with id 0, in lower case and without EDNS options. Returns the length. */
size_t dns_query_write(const struct dns_query *query, uint8_t ret[DNS_QUERY_MAX]);

/* Whether another server's message answers the query that was sent to it with `id`. */
bool dns_response_matches(const uint8_t *data, size_t len, uint16_t id, const struct dns_query *query);
/* Whether a matching response says that the server could not help, so that the next one should be asked. */
bool dns_response_failed(const uint8_t *data);
/* Gives a matching response the query's id and spelling. */
void dns_response_address(uint8_t *data, const struct dns_query *query);

struct dns_reply {
    const struct dns_query *query;
    enum dns_code code;
    size_t len;
    uint8_t data[DNS_MESSAGE_MAX];
};

struct dns_record {
    size_t name_at; /* offset of its name in the reply, for a compression pointer */
    enum dns_type type;
    uint32_t ttl_s;
    const void *data;
    size_t len;
};

/* The query is borrowed until dns_reply_end. */
void dns_reply_begin(struct dns_reply *reply, const struct dns_query *query, enum dns_code code);
/* Sections must be filled in their order. Returns where the record's data begins, or 0 if it has no room.
 * If a record of the answer section does not fit, the reply is marked as truncated. */
size_t dns_reply_add(struct dns_reply *reply, enum dns_section section, struct dns_record record);
void dns_reply_end(struct dns_reply *reply);
/* Marks an ended reply as a Stale Answer (RFC 8914), which dig shows. That needs EDNS and some room. */
void dns_reply_mark_stale(struct dns_reply *reply);
/* Reads a name such as 4.3.2.1.in-addr.arpa, in lower case. Returns false for any other. */
bool dns_reverse_read(const char *text, uint32_t *ret_address);
/* Writes a valid name, given with dots, as labels. Returns the length. */
size_t dns_name_write(const char *text, uint8_t *ret);

static inline uint16_t dns_load16(const uint8_t *at) {
    return (uint16_t)(at[0] << 8 | at[1]);
}

/* Returns the place behind the number. */
static inline uint8_t *dns_store16(uint8_t *at, size_t value) {
    at[0] = (uint8_t)(value >> 8);
    at[1] = (uint8_t)value;
    return at + 2;
}

#endif
