/* SPDX-License-Identifier: Apache-2.0
 * The key x-replicated of a service. Each entry is NAME:SIZE, as in "rows:20G", or NAME:false. Pure. */
#ifndef CONCLAVE_SERVICES_SPEC_SPEC_REPLICAS_H
#define CONCLAVE_SERVICES_SPEC_SPEC_REPLICAS_H

#include "services/spec/spec.h"
#include "wire/arena.h"

#define REPLICA_SIZE_TEXT  24
#define REPLICA_SIZE_RANGE "between 64M and 16T"

/* Writes a size as an entry has it, rounded up to whole MiB. */
const char *replica_size_text(uint64_t bytes, char ret[REPLICA_SIZE_TEXT]);
bool replica_size_valid(uint64_t bytes);
/* Reads the size of a stored entry: an integer with M, G or T. `apply` depends on exactly this syntax. */
bool replica_size_read_stored(const char *text, uint64_t *ret);
bool replica_entry_is_false(const char *entry);
/* Returns the entry of a volume, or NULL. A colon ends `name` too, so it may be a mount or another entry. */
const char *spec_replica_entry(const Conclave__Services__Spec *spec, const char *name);
/* Whether the service mounts a volume of this name that may have an entry. */
bool spec_may_replicate(const Conclave__Services__Spec *spec, const char *name);
/* Returns the first mount that writes a volume and asks for its replication, or NULL. */
const struct spec_mount *policy_replicated_mount(const struct policy *policy);

/* Checks the entries, and fills them into the mounts that the policy has by now. Errors are those of spec_read. */
int spec_replicas_read(const Conclave__Services__Spec *spec, struct policy *policy, struct err *err);
/* Settles the entries of a new specification. `stored` is the one that it replaces, or NULL. Older clients drop keys
 * that they do not know, so a volume without an entry keeps its stored one. They come in the order of the mounts.
 * False: the arena is full. */
bool spec_replicas_settle(Conclave__Services__Spec *spec, const Conclave__Services__Spec *stored, struct arena *arena);
/* Whether the entries differ, but only in the sizes of volumes that are already at least as large as both versions say.
 * `size_of` takes an entry. It returns the size of the smallest volume of that name, or 0 if there is none, or one is
 * being converted or waits to grow. */
bool spec_sizes_have_no_effect(const Conclave__Services__Spec *spec, const Conclave__Services__Spec *stored,
                               uint64_t (*size_of)(void *ctx, const char *entry), void *ctx);

#endif
