/* SPDX-License-Identifier: Apache-2.0
 * The operations of Mesos on reservations and persistent volumes, and how tasks get such volumes. Pure. */
#ifndef CONCLAVE_WIRE_RESOURCES_OPERATION_H
#define CONCLAVE_WIRE_RESOURCES_OPERATION_H

#include "mesos/v1/mesos.pb-c.h"
#include "wire/arena.h"
#include "wire/resources_reserved.h"

/* Who asks for a conversion. */
struct conversion_asker {
    const char *role;      /* of a framework's offers; NULL: it is an operator */
    const char *principal; /* that new reservations and volumes must name; "": any */
};

/* Reads what an operation whose type is a conversion takes and makes. ERR_INVALID or ERR_LIMIT with the reason.
 * Both sets are initialised, and are the caller's to free in any case. */
int conversion_from_mesos(const Mesos__V1__Offer__Operation *op, const struct conversion_asker *asker,
                          struct resources *ret_from, struct resources *ret_to, struct err *err);
/* The way back, for a framework's operation. NULL: the arena is full. */
Mesos__V1__Offer__Operation *conversion_to_mesos(uint32_t type, const struct resources *from,
                                                 const struct resources *to, const char *role, struct arena *arena);

/* An agent knows a persistent volume as a named volume of its role. This puts a new ContainerInfo into *container that
 * mounts those among the resources. For a task of a group, `parent` is its executor: a path of the parent's sandbox
 * that is one of its volumes becomes that volume. Where there is nothing to mount, *container stays. ERR_INVALID,
 * ERR_LIMIT. */
int persistent_mounts_add(size_t n, Mesos__V1__Resource *const *resources, const Mesos__V1__ExecutorInfo *parent,
                          Mesos__V1__ContainerInfo **container, struct arena *arena, struct err *err);

#endif
