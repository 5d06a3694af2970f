/* SPDX-License-Identifier: Apache-2.0
 * Reads from an agent's metrics which limits its tasks do not get, and why. Pure. */
#ifndef CONCLAVE_CLI_CLUSTER_CONTROLLERS_H
#define CONCLAVE_CLI_CLUSTER_CONTROLLERS_H

#include <stdbool.h>

#define CONTROLLERS_TEXT_MAX 32

/* A reason why an agent does not use a controller of control groups. */
struct controller_lack {
    const char *state; /* the label `use` of the metric conclave_agent_controllers */
    const char *why;   /* continues a sentence after "because" */
    const char *next;
};

/* The list ends with {0}. */
extern const struct controller_lack controller_lacks[];

/* Writes the controllers that are in this state, as in "memory and pids". Returns false if there is none. */
bool controllers_in_state(const char *metrics, const char *state, char ret[CONTROLLERS_TEXT_MAX]);

#endif
