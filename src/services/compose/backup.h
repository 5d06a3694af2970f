/* SPDX-License-Identifier: Apache-2.0
 * Reads x-backup, at the top level of a file and on a volume.
 *
 * Releases ignored this key, and files use its name for YAML anchors. An invalid value is therefore never an error: it
 * is ignored with a note. */
#ifndef CONCLAVE_SERVICES_COMPOSE_BACKUP_H
#define CONCLAVE_SERVICES_COMPOSE_BACKUP_H

#include "services/compose/reader.h"

#define STACK_BACKUP_KEY "x-backup"

/* Whether a top-level item is x-backup with the shape of the setting. Adds a note if it only resembles that. */
bool stack_backup_key_check(struct stack_reader *r, const struct tree_item *item);
/* Reads the key of `parent`, which may be NULL. `variables` is NULL if they have been replaced already. */
struct stack_backup stack_backup_read(struct stack_reader *r, const struct tree_item *parent,
                                      const struct scope *variables);
/* Sets `backup` of the stack and of its volumes. */
void stack_backup_step(struct stack_reader *r);

#endif
