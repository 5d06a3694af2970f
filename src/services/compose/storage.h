/* SPDX-License-Identifier: Apache-2.0
 * The driver_opts of a stack's volumes. As for Docker's driver `local`, they are the arguments of mount. */
#ifndef CONCLAVE_SERVICES_COMPOSE_STORAGE_H
#define CONCLAVE_SERVICES_COMPOSE_STORAGE_H

#include "services/compose/reader.h"

enum volume_place { VOLUME_ON_MACHINE, VOLUME_AT_PATH, VOLUME_IN_MEMORY, VOLUME_ON_STORAGE };

/* In these three, `volume` is an entry of the top-level volumes. */
enum volume_place stack_volume_place(struct stack_reader *r, const struct tree_item *volume);
void stack_driver_options_check(struct stack_reader *r, const struct tree_item *volume);
/* Tells the service that is being read where its volume of that name lies. */
void stack_storage_add(struct stack_reader *r, const struct tree_item *volume, const char *name);

/* Makes each single copy that writes shared storage exclusive, unless its file decides that. */
void stack_storage_step(struct stack_reader *r);

#endif
