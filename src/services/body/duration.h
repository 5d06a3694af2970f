/* SPDX-License-Identifier: Apache-2.0
 * Durations as Compose writes them. */
#ifndef CONCLAVE_SERVICES_BODY_DURATION_H
#define CONCLAVE_SERVICES_BODY_DURATION_H

#include <stdbool.h>
#include <stdint.h>

/* Reads "1m30s", "1.5s" or "0". */
bool compose_time_read(const char *text, uint64_t *ret_ms);
const char *compose_time_text(uint64_t ms, char ret[32]);

#endif
