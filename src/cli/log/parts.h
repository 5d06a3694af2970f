/* SPDX-License-Identifier: Apache-2.0
 * The subject of a command, as parts such as service=web and count=3. A command that names a task, a framework or an
 * agent has these from log_subject (item.h). Every other one has them in descriptions.c. Pure. */
#ifndef CONCLAVE_CLI_LOG_PARTS_H
#define CONCLAVE_CLI_LOG_PARTS_H

#include "cli/log/item.h"

/* A record that the command names by its number has the value "#N". A part that is only a word has the value NULL.
 * Both texts are borrowed. */
typedef void (*log_part_cb)(void *ctx, const char *key, const char *value);

/* Calls cb for each part, those of one key in a row. No part holds what may be secret. */
void log_parts(const struct log_item *item, log_part_cb cb, void *ctx);

#endif
