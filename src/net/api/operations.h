/* SPDX-License-Identifier: Apache-2.0
 * The directory net/api describes the HTTP API below /conclave/v1, for masters and for the CLI. operations.def declares
 * the operations, and this header makes them available as data. */
#ifndef CONCLAVE_NET_API_OPERATIONS_H
#define CONCLAVE_NET_API_OPERATIONS_H

#include <protobuf-c/protobuf-c.h>
#include <stdbool.h>

#define API_PREFIX      "/conclave/v1"
#define API_UNLIMITED   UINT64_MAX
#define API_ALLOW_BYTES 64

/* How masters serve an operation, or one of their other routes (scheduler/api/routes.c). Unless a flag says otherwise,
 * any master serves a read as its state stands, and the leader serves a change. */
enum route_flags {
    ROUTE_LEADER = 1 << 0,    /* only the leader responds; other masters return 307 or 503 */
    ROUTE_EXACT = 1 << 1,     /* deeper paths are not found; implied for operations */
    ROUTE_ANY = 1 << 2,       /* any master reads from its own state once it has caught up, and forwards changes */
    ROUTE_FORM = 1 << 3,      /* the body may be a form */
    ROUTE_PROBE = 1 << 4,     /* public, also over plain HTTP and before this master can check credentials */
    ROUTE_TAR = 1 << 5,       /* the body may be a tar archive */
    ROUTE_FRESH = 1 << 6,     /* with ROUTE_ANY: a read includes all changes that were acknowledged before it began */
    ROUTE_LASTS = 1 << 7,     /* with ROUTE_FRESH: without a leader, the read uses the local state */
    ROUTE_BYTES = 1 << 8,     /* the body may be a chunk of an image */
    ROUTE_URGENT = 1 << 9,    /* the change repairs the cluster, so it bypasses admission control */
    ROUTE_AGENT = 1 << 10,    /* with ROUTE_ANY: an agent serves it, so it is never relayed to another master */
    ROUTE_LOCAL = 1 << 11,    /* the change affects only the master that receives it */
    ROUTE_STRICT = 1 << 12,   /* unknown parameters are rejected, so that a mistyped condition changes nothing */
    ROUTE_NO_SLASH = 1 << 13, /* the path must not end with a slash */
    ROUTE_NO_HEAD = 1 << 14,  /* HEAD is not accepted in place of GET */
    ROUTE_ASKS_LEADER = 1 << 15, /* the read is relayed to the leader, and served locally if that fails */
    ROUTE_SLOW = 1 << 16,        /* the change may take long and may replace the leader, so a relay keeps waiting */
    ROUTE_LARGE = 1 << 17,       /* the handler limits the body, which may exceed the usual limit of a relay */
    ROUTE_STREAM = 1 << 18,      /* the response may never end */
};

/* Whether a client may send a request again after its response was lost. */
enum api_resend {
    API_RESEND_SAFE,  /* yes, because repeating it is harmless */
    API_RESEND_KEYED, /* with the same Idempotency-Key */
    API_RESEND_NEVER,
};

enum api_type { API_TEXT, API_NUMBER, API_FLAG, API_BOOL, API_CHOICE };

struct api_parameter {
    const char *name;
    enum api_type type;
    size_t max;                  /* bytes of an API_TEXT */
    const char *choices;         /* of an API_CHOICE, as "a|b" */
    size_t offset, given_offset; /* of its two members in struct api_args */
};

/* A query parameter of one operation. */
struct api_use {
    const struct api_parameter *parameter;
    bool required; /* the handler reports what it cannot do without the parameter */
    bool nonempty; /* an empty filter is an error, because it would select everything */
    bool raw;      /* the router does not parse it, because an agent or a shared parser does */
    size_t max;    /* overrides that of the parameter */
    uint64_t default_number;
    const char *default_text;
    const char *description; /* overrides that of the parameter */
};

enum api_id {
#define OPERATION(id, ...) API_##id,
#include "net/api/operations.def"
    API_OPERATION_COUNT
};

struct api_operation {
    enum api_id id;
    const char *method;
    const char *path; /* below API_PREFIX, such as "/services/{name}" */
    uint32_t level;
    enum api_resend resend;
    unsigned flags;                                       /* enum route_flags */
    const ProtobufCMessageDescriptor *request, *response; /* NULL unless the body is one message in JSON */
    const struct api_use *query;
    size_t query_count;
    size_t request_max;    /* bytes of the body, or 0 for the server's limit */
    bool request_optional; /* an empty body stands for an empty message */
    bool confidential;     /* the body may contain a secret, so no hash of it is stored */
    const char *summary;   /* begins with a verb in the imperative */

    /* For compatibility with releases. New operations do not need these. */
    const char *alias;   /* another method that reaches the same handler */
    const char *ignored; /* with ROUTE_STRICT: further accepted parameters, separated by spaces */

    /* Only for the documentation. */
    const char *notes;
    const char *handler_permission; /* a key of [permissions] in openapi.toml, if the handler is stricter */
    const char *other_response;     /* the schema of an alternative 200 response */
    int errors[4];                  /* statuses in addition to the common ones */
    struct {
        int status;
        const char *description;
    } success; /* a successful response other than 200 */
};

extern const struct api_operation api_operations[API_OPERATION_COUNT];
extern const struct api_parameter api_parameters[];
extern const size_t api_parameter_count;

/* Returns the operation that serves a request, or NULL. `path` begins with API_PREFIX, and has no query. */
const struct api_operation *api_match(const char *method, const char *path);
/* Iterates over the operations of a path, whatever their method. NULL begins and ends the iteration. */
const struct api_operation *api_next_on_path(const char *path, const struct api_operation *previous);
/* Writes the value of the Allow header, which is empty if the path has no operation. */
void api_allowed_methods(const char *path, char ret[API_ALLOW_BYTES]);

bool api_method_reads(const char *method); /* GET or HEAD */
bool api_accepts_method(const struct api_operation *operation, const char *method);
/* Returns the last segment of the operation's path, such as "hold" for /batches/{number}/hold. */
const char *api_verb(const struct api_operation *operation);

#endif
