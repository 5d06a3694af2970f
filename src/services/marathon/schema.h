/* SPDX-License-Identifier: Apache-2.0
 * The types, bounds and defaults of an app's fields, as Marathon's RAML has them. */
#ifndef CONCLAVE_SERVICES_MARATHON_SCHEMA_H
#define CONCLAVE_SERVICES_MARATHON_SCHEMA_H

#include "services/marathon/value.h"

/* Returns a new object with the fields that are right, and the defaults of the others. Like Marathon it takes null for
 * absent, and ignores a key that it does not know; that gets a note. */
json_t *schema_app_read(json_t *given, struct report *report);
/* Each takes `given` over, and returns an element of that list with its defaults. */
json_t *schema_port_definition(json_t *given);
json_t *schema_port_mapping(json_t *given);

#endif
