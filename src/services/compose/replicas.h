/* SPDX-License-Identifier: Apache-2.0
 * The keys x-replicated and x-size of a top-level volume, which stacks and plain files share. */
#ifndef CONCLAVE_SERVICES_COMPOSE_REPLICAS_H
#define CONCLAVE_SERVICES_COMPOSE_REPLICAS_H

#include "services/compose/reader.h"

struct replication {
    const char *value;            /* what follows the name in an entry of spec_replicas.h; NULL: there is no entry */
    const char *fault;            /* NULL: there is none */
    const struct tree_item *item; /* the key that has the fault */
};

/* Reads the text of a key that has a size. */
struct replication stack_replica_size(struct stack_reader *r, const struct tree_item *item, const char *text);
/* `volume` may be NULL. `variables` are those of a plain file; a stack's are replaced already, so it gives NULL. */
struct replication stack_replication_of(struct stack_reader *r, const struct tree_item *volume,
                                        const struct scope *variables);
/* Gives the service the entry, unless it has one for that volume or does not mount it. */
void stack_replication_add(struct stack_reader *r, Conclave__Services__Spec *spec, const char *name, const char *value);
/* Does both for all volumes and services of a stack. */
void stack_replicas_step(struct stack_reader *r);

#endif
