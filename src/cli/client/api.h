/* SPDX-License-Identifier: Apache-2.0
 * Typed calls of the operations in net/api/operations.def. A macro describes the call, and a function sends it:
 *
 *     Conclave__Admin__Tasks *tasks = NULL;
 *     int rc = api_read_leader(&o, API(list_tasks, &tasks, .live = true, .limit = 10), &arena, &err);
 *
 * The compiler checks the types of the body and the result, and `tools/lint calls` checks the argument names. */
#ifndef CONCLAVE_CLI_CLIENT_API_H
#define CONCLAVE_CLI_CLIENT_API_H

#include "cli/client/client.h"
#include "net/api/arguments.h"
#include "net/api/messages.h"

#define READ_LINEARIZABLE "Conclave-Read: linearizable" /* a header for struct request */

struct api_call {
    const struct api_operation *operation;
    struct api_args args;
    const void *body;                       /* a message of the operation's request type, or NULL */
    const char *json;                       /* the body as text instead, or NULL */
    void *result;                           /* see API */
    const ProtobufCMessageDescriptor *type; /* of the result; NULL if that is a struct answer */
};

/* Describes a call, which lives until the end of the enclosing block. The arguments are members of struct api_args; set
 * a flag such as has_limit to send a 0 or an empty text. `ret` is one of:
 *   the address of a pointer to the response message, which is NULL after a failure
 *   a struct answer *, for the unparsed response, which the caller frees after a success
 *   NULL, to discard the response */
#define API(id, ret, ...) API_CALL(id, ret, .args = {__VA_ARGS__})
/* The same with a request message. */
#define API_BODY(id, message, ret, ...)                                                                                \
    API_CALL(id, ret, .body = (const api_request_##id *){message}, .args = {__VA_ARGS__})
/* The same with a body in JSON, for requests that have no fixed message or are written piece by piece. */
#define API_JSON(id, text, ret, ...) API_CALL(id, ret, .json = (text), .args = {__VA_ARGS__})
/* Parses a response that the table declares as OTHER. `prefix` names a message, such as conclave__catalog__overview. */
#define API_AS(id, prefix, ret, ...)                                                                                   \
    (&(struct api_call){&api_operations[API_##id], .args = {__VA_ARGS__},                                              \
                        API_RESULT(API_TYPE(prefix), &prefix##__descriptor, ret)})

/* Returns the call, changed to another operation that has the same request and response types. */
struct api_call *api_variant(enum api_id id, struct api_call *call);

/* ---- calls to the cluster ----
 * These return the errors of client_ask. `arena` receives the response message, and may be NULL if there is none. */

/* `how` has the timeout and other options, but no method or path. */
int api_ask(const struct options *o, const struct api_call *call, const struct request *how, struct arena *arena,
            struct err *err);
/* Reads from any master that can respond. */
int api_read(const struct options *o, const struct api_call *call, unsigned timeout_ms, struct arena *arena,
             struct err *err);
/* Reads a message as client_ask_leader does, so there may be an outdated result after ERR_NO_QUORUM. */
int api_read_leader(const struct options *o, const struct api_call *call, struct arena *arena, struct err *err);
/* Sends a change to the leader, with the usual timeout. */
int api_change(const struct options *o, const struct api_call *call, struct arena *arena, struct err *err);

/* ---- calls to particular masters ---- */

/* Reads a message from one HOST:PORT. The result is NULL after any failure. */
void api_read_from(const char *master, const struct api_call *call, unsigned timeout_ms, struct arena *arena);
/* As client_request and client_request_all. The caller inspects the responses, and may pass them to api_parse. */
int api_send(const char *master, const struct api_call *call, const struct request *how, struct answer *ret);
void api_send_all(const struct options *o, const struct api_call *call, const struct request *how, struct answer *ret);
/* Parses a response into the call's result, with the errors of answer_message. */
int api_parse(const struct api_call *call, const struct answer *answer, struct arena *arena, struct err *err);

/* ---- other transports, such as streams ---- */

struct api_encoded {
    struct request request;
    struct buf target, body;
};

/* Completes `how` with the call's method, path and body, and clears the call's result. */
struct api_encoded api_encode(const struct api_call *call, const struct request *how);
void api_encoded_done(struct api_encoded *encoded);
/* Turns a successful response into the call's result, and takes ownership of it. */
int api_finish(const struct api_call *call, struct answer *answer, struct arena *arena, struct err *err);

/* ---- implementation of the macros ---- */

#define API_TYPE(prefix)                __typeof__(*prefix##__unpack(NULL, 0, NULL))
#define API_TYPE_JSON(package, message) API_TYPE(conclave__##package##__##message)
#define API_TYPE_OTHER(schema)          struct api_no_message
#define API_TYPE_EMPTY                  struct api_no_message
#define OPERATION(id, method, path, permission, level, resend, handler, flags, request, response, ...)                 \
    typedef API_TYPE_##request api_request_##id;                                                                       \
    typedef API_TYPE_##response api_response_##id;
#include "net/api/operations.def"

/* Returns `ret`. cppcheck sees an address escape into a function, but not into a compound literal. */
void *api_result(void *ret);

#define API_RESULT_TYPE(T, type, ret)                                                                                  \
    _Generic((ret), T * * : (type), const T ** : (type), struct answer * : NULL, void * : NULL)
#define API_RESULT(T, descriptor, ret) .result = api_result(ret), .type = API_RESULT_TYPE(T, descriptor, ret)
#define API_CALL(id, ret, ...)                                                                                         \
    (&(struct api_call){&api_operations[API_##id], __VA_ARGS__,                                                        \
                        API_RESULT(api_response_##id, api_operations[API_##id].response, ret)})

#endif
