/* SPDX-License-Identifier: Apache-2.0
 * The variables $PORT, $PORTn and $PORTS, in which a copy gets its ports. Pure. */
#ifndef CONCLAVE_SERVICES_BODY_PORT_VARIABLES_H
#define CONCLAVE_SERVICES_BODY_PORT_VARIABLES_H

#include <stdbool.h>
#include <stddef.h>

struct port_use {
    const char *begin;
    size_t len; /* of "$PORT1" or "${PORT1}"; 0 for other forms, which only a shell understands */
    size_t index;
};
/* Finds the first $PORT or $PORTn of a text. */
bool port_variable_find(const char *text, struct port_use *ret);

/* Tells whether a name, without its dollar, is that of one of these variables. */
bool port_variable_is(const char *name);

#endif
