/* SPDX-License-Identifier: Apache-2.0
 * Regular expressions from untrusted clients, in the common part of RE2's syntax. They match a whole text, by bytes.
 *
 * TRE matches in time that is linear in the text, but a short pattern can make it build gigabytes of automaton. So a
 * pattern is first rewritten into TRE's simplest syntax, and the automaton's size is counted on the way. */
#ifndef CONCLAVE_WIRE_PATTERN_H
#define CONCLAVE_WIRE_PATTERN_H

#include <stdbool.h>
#include <stdint.h>

#include "base/err.h"

#define PATTERN_TEXT_MAX   255 /* bytes of a text to match */
#define PATTERN_COST_BYTES 128 /* of memory for each unit of cost, at most */

struct pattern;

/* ERR_INVALID: the syntax is wrong or not supported. ERR_LIMIT: the pattern costs more than `cost_max`. */
int pattern_compile(const char *source, uint32_t cost_max, struct pattern **ret, struct err *err);
void pattern_free(struct pattern *pattern);
/* The size of its automaton. Matching takes at most so many steps for each byte. */
uint32_t pattern_cost(const struct pattern *pattern);
/* The same without compiling it. Returns 0 for one that pattern_compile would refuse at once. */
uint32_t pattern_source_cost(const char *source, uint32_t cost_max);
bool pattern_matches(const struct pattern *pattern, const char *text);

#endif
