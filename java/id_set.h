/* SPDX-License-Identifier: Apache-2.0
 * A set of byte strings, such as offer ids. Each may carry a second string. A zeroed set is empty. */
#ifndef CONCLAVE_JAVA_ID_SET_H
#define CONCLAVE_JAVA_ID_SET_H

#include "pb.h"

#define ID_SET_BYTES_MAX (64u << 20)

struct id_set {
    void *root;
    size_t bytes;
};

typedef void (*id_set_visitor)(void *ctx, struct span id, struct span value);

/* Copies both strings. It does nothing if the id is there already, or if the set is full. */
void id_set_add(struct id_set *set, struct span id, struct span value);
void id_set_remove(struct id_set *set, struct span id);
/* Returns the second string of an id, or an absent one. It is valid until the id is removed. */
struct span id_set_value(const struct id_set *set, struct span id);
/* The visitor must not change the set. */
void id_set_visit(const struct id_set *set, id_set_visitor visit, void *ctx);
/* Writes each id as a field with this number. */
void id_set_put(const struct id_set *set, struct buf *out, uint32_t number);
void id_set_clear(struct id_set *set);

#endif
