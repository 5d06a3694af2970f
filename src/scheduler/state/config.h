/* SPDX-License-Identifier: Apache-2.0
 * The configuration record: what apply depends on besides the rest of the state. Pure.
 *
 * CONFIG_KEYS and CONFIG_TEXTS in records.h have its keys, except for level, http_names, plain_http and region
 * (docs/internals/RECIPES.md).
 * ConfigSet changes the record, and flags only seed it when a cluster begins. It keeps the position of its last change,
 * which makes it a linearizable register with compare-and-set. */
#ifndef CONCLAVE_SCHEDULER_CONFIG_H
#define CONCLAVE_SCHEDULER_CONFIG_H

#include "base/err.h"
#include "conclave/log.pb-c.h"
#include "scheduler/state/state.h"

/* Every key that is set lies in its range, the level not counted: 0, or ERR_INVALID with the text for whoever asked. */
int config_check(const Conclave__Log__Config *config, struct err *err);

bool config_region_sound(const char *text); /* "" is none */

#define CONFIG_HTTP_NAMES_MAX 32

/* http_names, in the form of the state: up to 32 host names between commas, without a port; none is "". */
bool config_names_sound(const char *text);
/* From the form of a command, where a single "" is none, or ERR_INVALID with *ret untouched. */
int config_names_join(size_t n, char *const *names, char ret[STATE_HTTP_NAMES_MAX], struct err *err);
/* And back: cuts `text` at its commas. Returns how many there are. */
size_t config_names_split(char *text, char *ret[CONFIG_HTTP_NAMES_MAX]);

#endif
