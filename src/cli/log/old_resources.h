/* SPDX-License-Identifier: Apache-2.0
 * The resources of 5b80e55, which had a field for each of five kinds, to and from the named sets of today. The names
 * come from its schema, conclave.old.Resources. Pure. */
#ifndef CONCLAVE_CLI_LOG_OLD_RESOURCES_H
#define CONCLAVE_CLI_LOG_OLD_RESOURCES_H

#include "conclave/old_log.pb-c.h"
#include "wire/names.h"
#include "wire/resources.h"

/* `holder` is a conclave.old.Resources, or the record of an agent or a task, which has fields of the same names.
 * ERR_CORRUPT. */
int old_resources_read(const ProtobufCMessage *holder, struct resources *ret, struct err *err);

/* Returns the part that stands for a field of conclave.old.Resources, or NULL. */
const Conclave__Log__Resource *old_resources_part(const Conclave__Log__Resources *from,
                                                  const ProtobufCFieldDescriptor *kind);

/* Returns the role that the resources of a packed TaskInfo were allocated to, in `scratch`, or NULL if it names
 * none. */
const char *old_task_role(ProtobufCBinaryData info, char scratch[ID_BYTES_MAX + 1]);

#endif
