/* SPDX-License-Identifier: Apache-2.0
 * Expands operations.def into arrays. */
#include "base/array.h"
#include "net/api/arguments.h"
#include "net/api/messages.h"

enum {
#define PARAMETER(field, ...) PARAMETER_##field,
#include "net/api/operations.def"
};

#define TEXT(bytes)   .type = API_TEXT, .max = (bytes)
#define NUMBER        .type = API_NUMBER
#define FLAG          .type = API_FLAG
#define BOOL          .type = API_BOOL
#define CHOICE(words) .type = API_CHOICE, .choices = (words), .max = 31

const struct api_parameter api_parameters[] = {
#define PARAMETER(field, key, kind, description)                                                                       \
    {.name = (key),                                                                                                    \
     kind,                                                                                                             \
     .offset = offsetof(struct api_args, field),                                                                       \
     .given_offset = offsetof(struct api_args, has_##field)},
#include "net/api/operations.def"
};
const size_t api_parameter_count = ARRAY_SIZE(api_parameters);

#define EMPTY                  NULL
#define OTHER(schema)          NULL
#define JSON(package, message) &conclave__##package##__##message##__descriptor
#define P(field)                                                                                                       \
    { .parameter = &api_parameters[PARAMETER_##field] }
#define WITH(field, ...)                                                                                               \
    { .parameter = &api_parameters[PARAMETER_##field], __VA_ARGS__ }
#define QUERY(...)                                                                                                     \
    .query = (const struct api_use[]){__VA_ARGS__},                                                                    \
    .query_count = sizeof((const struct api_use[]){__VA_ARGS__}) / sizeof(struct api_use)

const struct api_operation api_operations[API_OPERATION_COUNT] = {
#define OPERATION(id, method, path, permission, level, resend, handler, flags, request, response, ...)                 \
    {API_##id, #method, path, level, API_RESEND_##resend, flags, request, response, __VA_ARGS__},
#include "net/api/operations.def"
};
