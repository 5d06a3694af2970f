/* SPDX-License-Identifier: Apache-2.0
 * What an agent has and a task takes: a set of named parts, sorted by kind and name.
 *
 *   kind      example              what can be taken of it
 *   scalar    cpus:4               any amount up to it
 *   items     racks:{a,b}          any of the items
 *   ranges    ports:[31000-32000]  any of the numbers
 *
 * Only src/wire/resources* knows names. Everywhere else a set is added, compared and printed as a whole, so that
 * whatever an agent declares can be offered and taken. resources_use.h answers what others ask by meaning.
 *
 * Amounts are whole thousandths, so that sums are exact and equal on every replica: no float enters here. Pure: no
 * I/O, no clock. Running out of memory ends the process (CHECK): a set is small and its size has a bound.
 *
 * A part may be reserved for a role, or be a persistent volume. These terms belong to its key, so the arithmetic keeps
 * such parts apart from plain ones of the same name. Sums over agents add them all up. See resources_reserved.h.
 *
 * Invariants: no part is empty, and no two have one key;
 * amounts are in 1..RESOURCES_MILLI_MAX; items are sorted and
 * differ; ranges are sorted and apart. An all-zero struct is the empty set. A function that fails changes nothing. */
#ifndef CONCLAVE_WIRE_RESOURCES_H
#define CONCLAVE_WIRE_RESOURCES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "conclave/log.pb-c.h"

#define RESOURCES_MILLI_MAX  INT64_C(1000000000000000000) /* 10^15 whole units; two of them still add up in 64 bits */
#define RESOURCES_PARTS_MAX  64                           /* names of an agent or a task */
#define RESOURCES_RANGES_MAX 1024                         /* of a part */
#define RESOURCES_ITEMS_MAX  256                          /* of a part */
#define RESOURCES_NAME_MAX   31                           /* bytes */
#define RESOURCES_ITEM_MAX   63                           /* bytes */

struct resource; /* a part; private: resources/private.h */

struct resources {
    struct resource *parts; /* private; owned */
    uint32_t count;         /* private */
};

/* ---- sets ---- */

void resources_done(struct resources *r); /* frees, and leaves it empty */
/* Makes `ret` (empty or not; its old content is freed) equal to `r`. */
void resources_copy(struct resources *ret, const struct resources *r);
bool resources_empty(const struct resources *r);
bool resources_equal(const struct resources *a, const struct resources *b);
/* True if `part` could be taken out of `whole`. */
bool resources_contains(const struct resources *whole, const struct resources *part);
/* The name of the first resource of `part` that `whole` has too little of; NULL: it has all of it. Borrowed. */
const char *resources_short(const struct resources *whole, const struct resources *part);
/* True if `wanted` could be taken out of what `used` leaves of `total`. What is overcommitted leaves nothing. */
bool resources_fit(const struct resources *total, const struct resources *used, const struct resources *wanted);
/* True if `part` has a share in something of which `used` is more than `total`. */
bool resources_exceed(const struct resources *total, const struct resources *used, const struct resources *part);

/* a += b. ERR_INVALID: an item or a number is in both; ERR_LIMIT: a bound above would be passed. */
int resources_add(struct resources *a, const struct resources *b);
/* Whether resources_add would succeed. */
bool resources_can_add(const struct resources *a, const struct resources *b);
/* Subtraction has two names. Exact, a -= b. ERR_INVALID: b is not contained in a; ERR_LIMIT: too many ranges. */
int resources_sub(struct resources *a, const struct resources *b);
/* What remains of a when b is taken out, part by part and never below nothing; b may have what a has not. Of too many
 * ranges the highest are left out. */
void resources_remain(struct resources *a, const struct resources *b);

/* How many ranges all parts have together: it bounds into how many pieces a set can be cut. */
uint32_t resources_range_count(const struct resources *r);
/* Thousandths of the scalar called `name`, whether it is reserved or not; 0: it has none. */
int64_t resources_amount(const struct resources *r, const char *name);
#define RESOURCES_MEMORY_MB(r) (resources_amount(r, "mem") / 1000)

/* ---- sums over agents: scalars alone, because items and numbers of different agents are different things ---- */

/* Adds scalars, each up to the largest amount. */
void resources_sum_add(struct resources *sum, const struct resources *r);
/* Whether resources_sum_add would add all of it, so that resources_sum_sub gives back exactly what was there. */
bool resources_sum_fits(const struct resources *sum, const struct resources *r);
/* CHECKs that the sum has them. */
void resources_sum_sub(struct resources *sum, const struct resources *r);

/* Dominant-resource fairness: the largest share that somebody holds of anything, as part / whole. */
struct resources_share {
    int64_t part, whole;
};
struct resources_share resources_share(const struct resources *held, const struct resources *total);
/* Below, at or above 0, by cross-multiplication: exact. */
int resources_share_compare(struct resources_share a, struct resources_share b);

/* ---- text ---- */

/* The text of flags: "cpus:4;mem:1024;licences:3;racks:{a,b};ports:[31000-32000,33000-33010]". Memory and disk are in
 * MB, or have a unit: 64M, 1.5G. Spaces are allowed around each part, "(*)" after a name; a fourth decimal is rounded
 * half up. Each name at most once. ERR_INVALID or ERR_LIMIT with the reason. `ret` need not be initialised. */
int resources_parse_text(const char *text, struct resources *ret, struct err *err);
/* The same form in the set's order, "" for nothing. */
int resources_print_text(const struct resources *r, struct buf *ret);
/* One amount as it stands there: "1.5" for 1500. */
void resources_print_milli(struct buf *ret, int64_t milli);

/* ---- bytes and messages of the log ---- */

/* The canonical bytes: those of a conclave.log.Resources in the set's order. One set has one byte string, which stands
 * in the log, in snapshots and on links, and is what is hashed. */
size_t resources_bytes_size(const struct resources *r);
/* How many of the first bytes are the same for two sets that differ in the numbers of their ranges alone, as copies of
 * a service do, each with a port of its own. */
size_t resources_bytes_shared(const struct resources *r);
/* Writes them at `p`, where the caller has made room, and returns where the next byte goes. */
uint8_t *resources_bytes_put(uint8_t *p, const struct resources *r);
/* Reads them. ERR_PARSE, ERR_INVALID or ERR_LIMIT: anything that resources_bytes_put does not write. `ret` need not be
 * initialised and is untouched on failure. */
int resources_bytes_take(const uint8_t *data, size_t len, struct resources *ret, struct err *err);

/* The same for bytes that this process wrote itself and kept in memory: in a third of the time, and CHECKed. */
void resources_bytes_load(const uint8_t *data, size_t len, struct resources *ret);

/* From a message of a command or a link; NULL is nothing. It must be plain: reservations, disks with an identity, and
 * what is shared or revocable are refused by name. ERR_INVALID, ERR_LIMIT. */
int resources_from_log(const Conclave__Log__Resources *from, struct resources *ret, struct err *err);
/* To a message in the allocator's memory, or malloc's for NULL (conclave__log__resources__free_unpacked frees it then).
 * NULL: there is no room. */
Conclave__Log__Resources *resources_to_log(const struct resources *r, ProtobufCAllocator *allocator);

#endif
