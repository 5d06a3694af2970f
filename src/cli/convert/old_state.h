/* SPDX-License-Identifier: Apache-2.0
 * The state in a snapshot of 5b80e55, rewritten record by record as that of feature level 1. Pure.
 *
 * The old bytes are "CNCLSTA2", then records {kind (1), length (4), message of proto/conclave/old_state.proto}: the
 * globals first, the end last, and agents, frameworks and tasks in any order between them. */
#ifndef CONCLAVE_CLI_CONVERT_OLD_STATE_H
#define CONCLAVE_CLI_CONVERT_OLD_STATE_H

#include <stdbool.h>

#include "base/buf.h"
#include "base/err.h"

bool old_state_is(const uint8_t *data, size_t len);

/* Appends the bytes that state_restore takes. Only the form of each record is checked here; state_restore judges what
 * they say. `open` becomes the key of that name in the configuration. ERR_CORRUPT, ERR_LIMIT. */
int old_state_convert(const uint8_t *data, size_t len, bool open, struct buf *ret, struct err *err);

#endif
