/* SPDX-License-Identifier: Apache-2.0
 * The router derives its errors from the operation table. Where releases returned another status or text, programs may
 * rely on that, so this module overrides the router. Pure. New operations need no entry here. */
#ifndef CONCLAVE_SCHEDULER_API_RELEASED_ERRORS_H
#define CONCLAVE_SCHEDULER_API_RELEASED_ERRORS_H

#include "base/err.h"
#include "net/api/operations.h"

/* For a request without an operation; `path` is below API_PREFIX. Returns the HTTP status and sets the text of `err`,
 * or returns 0 if the router's own response applies. */
int released_unmatched_error(const char *method, const char *path, struct err *err);

/* These replace the text of `err` if releases had their own. */
void released_unknown_parameter_error(const struct api_operation *operation, struct err *err);
void released_level_error(const struct api_operation *operation, uint32_t cluster_level, struct err *err);

#endif
