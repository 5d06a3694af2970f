/* SPDX-License-Identifier: Apache-2.0
 * Reads a time as people write it. Pure.
 *
 *   2026-12-18, 2026-12-18T10:30:15.250       a time in UTC, unless an offset such as +01:00 follows
 *   90m, 7d                                   so long ago */
#ifndef CONCLAVE_CLI_TERM_WHEN_H
#define CONCLAVE_CLI_TERM_WHEN_H

#include <stdbool.h>
#include <stdint.h>

bool when_parse(const char *text, uint64_t now_wall_ms, uint64_t *ret_wall_ms);

#endif
