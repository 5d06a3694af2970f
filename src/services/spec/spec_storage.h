/* SPDX-License-Identifier: Apache-2.0
 * The named volumes of a service that lie on shared storage (docs/reference/SHARED-STORAGE.md). Pure.
 *
 * Each machine mounts such a volume for each task. So it has no record and no home, and is not in policy.mounts. */
#ifndef CONCLAVE_SERVICES_SPEC_SPEC_STORAGE_H
#define CONCLAVE_SERVICES_SPEC_SPEC_STORAGE_H

#include "base/err.h"
#include "conclave/services.pb-c.h"

#define CAPABILITY_MOUNTS_STORAGE 536870912 /* as in link.proto */

#define STORAGE_LEVEL       3
#define STORAGE_MAX         16 /* of one service */
#define STORAGE_TYPE_MAX    32
#define STORAGE_DEVICE_MAX  1024
#define STORAGE_OPTIONS_MAX 2048

/* `volume` is a name, or a mount that begins with one. Returns NULL if it does not lie on shared storage. */
const Conclave__Services__Storage *spec_storage(const Conclave__Services__Spec *spec, const char *volume);
/* Returns what is wrong with the arguments of mount, or NULL. */
const char *storage_fault(const Conclave__Services__Storage *storage);
/* Returns ERR_INVALID with the key named. */
int spec_storage_check(const Conclave__Services__Spec *spec, struct err *err);

#endif
