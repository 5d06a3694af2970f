/* SPDX-License-Identifier: Apache-2.0
 * Parts of a set that are kept for somebody. Pure.
 *
 *   a reservation   keeps a part for a role and the roles below it. A static one comes from an agent's flags, and a
 *                   dynamic one from an operation. A part has a stack of them, each for a role below the one before.
 *   a volume        is reserved disk with an id. It is taken whole, and by one task at a time unless it is shared.
 *
 * Two parts are the same thing only if their roles, principals and labels are equal, and the ids and sizes of their
 * volumes. Where a volume is mounted does not count. */
#ifndef CONCLAVE_WIRE_RESOURCES_RESERVED_H
#define CONCLAVE_WIRE_RESOURCES_RESERVED_H

#include "wire/resources.h"

#define RESERVATIONS_DEPTH_MAX       8
#define RESERVATION_LABELS_MAX       32
#define RESOURCES_TERMS_BYTES_MAX    4096         /* of the reservations and the volume of one part */
#define RESOURCES_RESERVED_PARTS_MAX 512          /* of a set that has any */
#define RESOURCES_RESERVED_BYTES_MAX (256u << 10) /* likewise */
#define PERSISTENT_NAME_MAX          200

/* As resources_from_log and resources_parse_text, but they take reservations too. A text has static ones, as in
 * "cpus:4;cpus(ads):8". */
int resources_from_log_reserved(const Conclave__Log__Resources *from, struct resources *ret, struct err *err);
int resources_parse_reserved(const char *text, struct resources *ret, struct err *err);

/* ---- single parts ---- */

struct resources_part { /* all of it is borrowed from the set */
    struct resources alone;
    const char *name;
    const Conclave__Log__Reservation *last; /* NULL: it is not reserved */
    const char *role, *refined_from;        /* of the last reservation, and of the one before; NULL: none */
    const char *volume;                     /* its id; NULL: it is none */
    bool dynamic, labelled, shared;
};

uint32_t resources_count(const struct resources *r);
struct resources_part resources_part(const struct resources *r, uint32_t i);
/* Only its `alone`, which is much cheaper, because the reservations are not read. */
struct resources resources_alone(const struct resources *r, uint32_t i);
/* Whether two parts have the same stack of reservations. */
bool resources_same_reservation(const struct resources_part *a, const struct resources_part *b);

/* Whether `role` is `above`, or a role below it. */
bool role_is_within(const char *role, const char *above);
/* Whether a task of the role may take the part. A volume is only for its very role, whose directory it lies in. */
bool resources_part_serves(const struct resources_part *part, const char *role);

/* The name that a persistent volume has among the named volumes of its role: "mesos.ID". */
void persistent_volume_name(const char *id, char ret[PERSISTENT_NAME_MAX + 1]);

/* ---- whole sets. Each `ret` is initialised, is not the same set, and its old content is freed. ---- */

bool resources_have_reserved(const struct resources *r);
bool resources_have_volumes(const struct resources *r);
/* Whether every part serves the role. */
bool resources_serve(const struct resources *r, const char *role);
/* Moves the reserved parts of `r` into `ret`. */
void resources_split(struct resources *r, struct resources *ret);
/* Takes out what does not serve the role. */
void resources_keep_for(struct resources *r, const char *role);
/* What is in both. */
void resources_common(const struct resources *a, const struct resources *b, struct resources *ret);
/* Takes plain amounts out of parts of any terms, the most refined ones first. False: they are not there. */
bool resources_draw(const struct resources *from, const struct resources *amounts, struct resources *ret);

enum resources_mapping {
    RESOURCES_PLAIN,      /* without any terms */
    RESOURCES_SANDBOX,    /* the same, and volumes are left out: what a container is held to */
    RESOURCES_UNDERLYING, /* each volume as the reserved disk that it was made of */
    RESOURCES_POPPED,     /* the same, and without the last reservation where that is dynamic */
    RESOURCES_BASE,       /* the same without any dynamic one: as the agent has declared it */
    RESOURCES_DYNAMIC     /* as RESOURCES_UNDERLYING, but only what has a dynamic reservation */
};
void resources_map(const struct resources *r, enum resources_mapping mapping, struct resources *ret);
/* Gives every part one more reservation. ERR_INVALID or ERR_LIMIT with the reason. */
int resources_push_reservation(const struct resources *r, const Conclave__Log__Reservation *reservation,
                               struct resources *ret, struct err *err);

/* These two change no value. They let equal reservations share their memory, so that they compare by address and stay
 * in the processor's cache. The first takes those of the same parts of `whole`. In the second, part `i` takes that of
 * the one part of `sample`, or else becomes the sample. */
void resources_share_terms(struct resources *r, const struct resources *whole);
void resources_share_sample(struct resources *r, uint32_t i, struct resources *sample);

/* These two have no bit in common if nothing in the set is reserved for the role. */
uint64_t resources_roles_mask(const struct resources *r);
uint64_t role_lineage_mask(const char *role);

/* ---- conversions: what an operation makes of resources ---- */

enum conversion { /* the numbers of mesos.v1.Offer.Operation.Type */
                  CONVERSION_RESERVE = 2,
                  CONVERSION_UNRESERVE = 3,
                  CONVERSION_CREATE = 4,
                  CONVERSION_DESTROY = 5,
                  CONVERSION_GROW = 11,
                  CONVERSION_SHRINK = 12
};

/* "RESERVE". NULL: the type is no conversion. */
const char *conversion_name(uint32_t type);
/* Returns NULL, or why this operation cannot make `to` of `from`. An operator may also turn one dynamic reservation
 * into another. For a framework, `role` is that of its offers, and else NULL. */
const char *conversion_fault(uint32_t type, const struct resources *from, const struct resources *to, const char *role);

#endif
