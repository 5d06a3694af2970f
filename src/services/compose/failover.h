/* SPDX-License-Identifier: Apache-2.0
 * The key x-failover of a stack (services/spec/spec_failover.h). */
#ifndef CONCLAVE_SERVICES_COMPOSE_FAILOVER_H
#define CONCLAVE_SERVICES_COMPOSE_FAILOVER_H

#include "services/compose/reader.h"

#define STACK_FAILOVER_KEY "x-failover"

/* Whether a top-level key asks for failover, or may do so once its variables are replaced. */
bool stack_key_asks_for_failover(const struct tree_item *item);
/* Reads the top-level key into r->failover_size. */
void stack_failover_read(struct stack_reader *r, const struct tree_item *item);
/* Marks the services, and replicates their volumes that have no x-replicated. It follows stack_replicas_step. */
void stack_failover_step(struct stack_reader *r);

#endif
