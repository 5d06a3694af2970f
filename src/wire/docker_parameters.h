/* SPDX-License-Identifier: Apache-2.0
 * The options of `docker run` that frameworks send as DockerInfo.parameters. One table has all that are known. Pure. */
#ifndef CONCLAVE_WIRE_DOCKER_PARAMETERS_H
#define CONCLAVE_WIRE_DOCKER_PARAMETERS_H

#include "wire/container_request.h"

/* Adds the parameter to the request. Returns what is wrong with it, or NULL. */
const char *docker_parameter_read(struct container_request *r, const char *key, const char *value);

#endif
