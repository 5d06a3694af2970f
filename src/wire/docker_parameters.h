/* SPDX-License-Identifier: Apache-2.0
 * The options of `docker run` that frameworks send as DockerInfo.parameters. One table has them all: each is honoured,
 * accepted as without effect, or refused with its reason. A test compares it with docs/reference/DOCKER-PARAMETERS.md.
 * Pure.
 *
 * Functions that return a text return what is wrong with the parameter, or NULL. */
#ifndef CONCLAVE_WIRE_DOCKER_PARAMETERS_H
#define CONCLAVE_WIRE_DOCKER_PARAMETERS_H

#include "wire/container_request.h"

enum docker_rule {
    DOCKER_HONOURED,
    DOCKER_NEEDLESS, /* it would change nothing under Mesos either, or it asks for what is so anyway */
    DOCKER_WARNED,   /* the task runs without it, and its TASK_RUNNING says so */
    DOCKER_REFUSED
};

struct docker_parameter {
    const char *key;
    enum docker_rule rule;
    const char *(*read)(struct container_request *r, char *value); /* HONOURED */
    const char *harmless; /* WARNED and REFUSED: the values that are needless instead, each between two '|' */
    const char *why;      /* REFUSED */
};

/* The table, in the order of its keys. */
const struct docker_parameter *docker_parameters(size_t *ret_count);
/* Tells what becomes of this value. An unknown key is refused. */
enum docker_rule docker_parameter_rule(const char *key, const char *value);
/* Adds the parameter to the request. */
const char *docker_parameter_read(struct container_request *r, const char *key, const char *value);
/* The same for `user`, `volume` and `tmpfs` of a service. `apply` decides by this, so it takes no further forms. */
const char *docker_parameter_read_stored(struct container_request *r, const char *key, const char *value);

#endif
