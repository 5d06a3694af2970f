/* SPDX-License-Identifier: Apache-2.0
 * The key x-failover of a stack (services/spec/spec_failover.h). */
#ifndef CONCLAVE_SERVICES_COMPOSE_FAILOVER_H
#define CONCLAVE_SERVICES_COMPOSE_FAILOVER_H

#include "services/compose/reader.h"

#define STACK_FAILOVER_KEY  "x-failover"
#define STACK_FAILOVER_HINT "this key is ignored; to enable failover, set x-failover: true"

/* Whether a top-level key is ignored although it looks like x-failover: it is misspelled, or has no value. */
bool stack_key_resembles_failover(const struct tree_item *item);
/* Whether a top-level key asks for failover, or may do so once its variables are replaced. */
bool stack_key_asks_for_failover(const struct tree_item *item);
/* Reads the top-level key into r->failover_size. */
void stack_failover_read(struct stack_reader *r, const struct tree_item *item);
/* Marks the services, and replicates their volumes that have no x-replicated. It follows stack_replicas_step. */
void stack_failover_step(struct stack_reader *r);

#endif
