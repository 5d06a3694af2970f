/* SPDX-License-Identifier: Apache-2.0
 * One call of the operator API (POST /api/v1), and the answers that masters and agents give alike.
 * Their schemas have the same names with other numbers, so calls and fields are known here by name. */
#ifndef CONCLAVE_NET_OPERATOR_CALL_H
#define CONCLAVE_NET_OPERATOR_CALL_H

#include "net/http.h"
#include "wire/arena.h"
#include "wire/message_write.h"

#define OPERATOR_CALL_BYTES_MAX   (64u << 10) /* it is parsed on the loop */
#define OPERATOR_ANSWER_BYTES_MAX (64u << 20)

struct operator_schema {
    const ProtobufCMessageDescriptor *call, *response;
};

struct operator_call {
    struct http_exchange *x;
    const struct operator_schema *schema;
    const char *type;    /* "GET_STATE"; static */
    const void *message; /* the Call, with the body that its type needs; it lives as long as the arena */
    bool sent_as_json;
    enum encoding encoding; /* of the answer */
};

/* Checks and parses a request. False: it was refused, and is answered. */
bool operator_call_read(const struct http_request *request, const struct operator_schema *schema, struct arena *arena,
                        struct operator_call *ret);

/* The same for a body of any size. The executor API has calls of the same shape. */
bool operator_call_parse(const struct http_request *request, const struct operator_schema *schema, struct arena *arena,
                         struct operator_call *ret);

struct operator_response {
    struct buf body;
    struct message_writer writer;
};
/* Begins the Response of the call's type. Its body is the open field of the writer that is returned. */
struct message_writer *operator_response_begin(const struct operator_call *call, struct operator_response *ret);
void operator_response_send(const struct operator_call *call, struct operator_response *response);

/* Answers 501, and names the call or the address. */
void operator_reply_unbuilt(struct http_exchange *x, const char *name);
/* Answers 405, and names the methods that are allowed. */
void operator_reply_method(const struct http_request *request, const char *allowed);

#endif
