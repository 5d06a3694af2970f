/* SPDX-License-Identifier: Apache-2.0
 * Takes out of log entries what may be secret: commands, environments, labels, URIs, messages, data and hashes.
 *
 * A value becomes its hash under a random salt. So equal values stay equal, and the entries can still be replayed. */
#ifndef CONCLAVE_CLI_LOG_REDACT_H
#define CONCLAVE_CLI_LOG_REDACT_H

#include "base/buf.h"
#include "base/err.h"

/* Appends the redacted form of an entry of commands. ERR_CORRUPT: it cannot be decoded. */
int log_redact_entry(const char *salt, uint64_t index, const uint8_t *data, size_t len, struct buf *ret,
                     struct err *err);

#endif
