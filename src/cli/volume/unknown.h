/* SPDX-License-Identifier: Apache-2.0
 * The --unknown forms of conclave volume ls and conclave volume rm. */
#ifndef CONCLAVE_CLI_VOLUME_UNKNOWN_H
#define CONCLAVE_CLI_VOLUME_UNKNOWN_H

#include "cli/service/volume_find.h"

int unknown_replicas_print(struct service_client *c, const struct volume_query *q);
/* Deletes the one replica that the query selects, and waits until its agent has done so. */
int unknown_replica_remove(struct service_client *c, const struct volume_query *q);

#endif
