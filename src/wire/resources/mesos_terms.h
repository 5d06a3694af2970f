/* SPDX-License-Identifier: Apache-2.0
 * The terms of a part in a Resource message of Mesos. */
#ifndef CONCLAVE_WIRE_RESOURCES_MESOS_TERMS_H
#define CONCLAVE_WIRE_RESOURCES_MESOS_TERMS_H

#include "mesos/v1/mesos.pb-c.h"
#include "wire/arena.h"
#include "wire/resources/private.h"

/* As terms_make. */
const char *terms_from_mesos(const Mesos__V1__Resource *m, int64_t size, struct terms **ret);
/* Sets the fields of both formats. All texts are copied. False: the arena is full. */
bool terms_to_mesos(const struct terms *terms, struct arena *arena, Mesos__V1__Resource *m);

#endif
