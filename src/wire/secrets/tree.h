/* SPDX-License-Identifier: Apache-2.0
 * The directory wire/secrets has the forms in which the values of secrets reach a task. Masters, agents, the preparer
 * and the command line share them. Pure.
 *
 * This header has a directory that is one value: a conclave.secrets.Tree. */
#ifndef CONCLAVE_WIRE_SECRETS_TREE_H
#define CONCLAVE_WIRE_SECRETS_TREE_H

#include "conclave/secrets.pb-c.h"

#define SECRET_TREE_ENTRIES_MAX 2000
#define SHIPPED_FILE            "file" /* the only entry, where a single file stands for a directory */

/* An agent's answer to POST volumes/archive?compare=true has lines that begin with these words: */
#define SHIPPED_CHANGED "changed" /* and a path in the volume that a copy has changed */
#define SHIPPED_EDITED  "edited"  /* and a path in which the request's tree differs from what was shipped */
#define SHIPPED_UNKNOWN "unknown" /* the agent does not know what was shipped */

/* Returns NULL unless the bytes are a tree whose paths stay inside it. A NULL allocator is malloc. */
Conclave__Secrets__Tree *secret_tree_read(const uint8_t *data, size_t len, ProtobufCAllocator *allocator);

#endif
