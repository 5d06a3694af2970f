/* SPDX-License-Identifier: Apache-2.0
 * What a stack's file says about paths of the machines, and what its plan says about them. */
#ifndef CONCLAVE_SERVICES_COMPOSE_HOST_MOUNTS_H
#define CONCLAVE_SERVICES_COMPOSE_HOST_MOUNTS_H

#include "services/compose/reader.h"

/* Reads x-shared-paths. */
void stack_shared_paths_read(struct stack_reader *r, const struct tree_item *item);
/* The service has got a mount of this absolute path by that item. */
void stack_host_mount_follow(struct stack_reader *r, const struct tree_item *item, const char *path);
/* Notes which services stay with a path, and which follow them. */
void stack_host_mounts_step(struct stack_reader *r);

#endif
