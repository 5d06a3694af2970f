/* SPDX-License-Identifier: Apache-2.0
 * Reads decimal numbers and durations strictly, so that a slip of the pen never becomes another number. */
#ifndef CONCLAVE_BASE_NUMBER_H
#define CONCLAVE_BASE_NUMBER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Reads text[0..len), which must be digits only. Returns false, and leaves *ret alone, for any other text and for a
 * number above `max`. */
bool number_parse(const char *text, size_t len, uint64_t max, uint64_t *ret);

#define NUMBER_DIGITS_MAX 20

/* Writes the digits without a NUL, and returns how many they are. It is for paths where printf costs too much. */
size_t number_print(uint64_t number, char *ret);

/* Reads a duration: whole numbers, each with one of ms, s, m, h, d, as in "90s" or "1h30m". Only 0 needs no unit.
 * Returns false, and leaves *ret_ms alone, for any other text and for one that does not fit. */
bool duration_parse(const char *text, uint64_t *ret_ms);

#endif
