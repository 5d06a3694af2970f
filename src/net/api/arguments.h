/* SPDX-License-Identifier: Apache-2.0
 * Converts between the arguments of an operation and the path and query of its request. */
#ifndef CONCLAVE_NET_API_ARGUMENTS_H
#define CONCLAVE_NET_API_ARGUMENTS_H

#include "base/buf.h"
#include "base/err.h"
#include "net/api/operations.h"

struct api_choice {
    const char *word;
    unsigned index; /* among the declared choices, from 0; clients set only the word */
};

#define API_MEMBER_TEXT(max)       const char *
#define API_MEMBER_NUMBER          uint64_t
#define API_MEMBER_FLAG            bool
#define API_MEMBER_BOOL            bool
#define API_MEMBER_CHOICE(choices) struct api_choice

/* Two members for each parameter in operations.def: its value, such as `role`, and its presence, such as `has_role`.
 *
 * After parsing, a missing parameter has its declared default, or else is 0 or "". A client sends the values that are
 * not 0, NULL or "", and those that are marked as present. It also sends "" where omitting it has another meaning. */
struct api_args {
#define PARAMETER(field, name, type, description) API_MEMBER_##type field;
#include "net/api/operations.def"
#define PARAMETER(field, ...) bool has_##field;
#include "net/api/operations.def"
    const char *last_variable; /* after parsing: the text of the path's last variable, for error messages */
};

/* Returns the number of bytes that api_args_parse needs for the arguments and their texts. */
size_t api_args_size(const char *path, const char *query);
/* Parses a request whose decoded path matches the operation. `ret` must have api_args_size bytes.
 *
 * Returns ERR_NOT_FOUND for a parameter that a strict operation does not have, and ERR_INVALID for an invalid value.
 * The variables of the path name objects, so their handlers validate them:
 * a text can have any length, and a malformed number counts as missing. */
int api_args_parse(const struct api_operation *operation, const char *path, const char *query, struct api_args *ret,
                   struct err *err);
/* Returns whether the query asks for a dry run of a change that does not support one. */
bool api_dry_run_unsupported(const struct api_operation *operation, const char *query);

/* Appends the path and query of a request, and a terminator. `args` may be NULL. Aborts if it has an argument that the
 * operation does not declare. Returns the text, or NULL if it does not fit into the buffer. */
const char *api_target(const struct api_operation *operation, const struct api_args *args, struct buf *ret);

#endif
