/* SPDX-License-Identifier: Apache-2.0
 * The defaults of an image that came with feature level 2: no limit of memory unless one is stated, and the stop signal
 * for the first process alone. A version keeps the meaning with which it was stored, so two fields of the specification
 * say whether they apply. No key sets them. The same holds for Spec.docker_names, which came with level 3. Pure. */
#ifndef CONCLAVE_SERVICES_SPEC_SPEC_DEFAULTS_H
#define CONCLAVE_SERVICES_SPEC_SPEC_DEFAULTS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "conclave/services.pb-c.h"

/* Notes whether memory is stated. Call it before a key or a flag changes `resources`: with `memory` true if that sets
 * or removes the memory, and `stated` true if it sets it. */
void spec_memory_note(Conclave__Services__Spec *spec, bool memory, bool stated);
/* Gives a specification that has all its keys the defaults of today. */
void spec_defaults_mark(Conclave__Services__Spec *spec);
/* Takes them back if the cluster's level does not have them, or if they are all that differs from `stored`, which may
 * be NULL. Applying an unchanged file after an upgrade then replaces no copy. */
void spec_defaults_settle(Conclave__Services__Spec *spec, const Conclave__Services__Spec *stored, uint32_t level);
/* The same for `docker_names`. Call it last, when all else is as it would be stored. */
void spec_names_settle(Conclave__Services__Spec *spec, const Conclave__Services__Spec *stored, uint32_t level);
/* Returns what a specification lacks without that field, as the start of a sentence; or NULL. */
const char *spec_names_lack(const Conclave__Services__Spec *spec);

#define SPEC_DEFAULTS_LEVEL     2
#define SPEC_DOCKER_NAMES_LEVEL 3
/* Whether both have the same bytes, so that a put of one makes no new version of the other. */
bool specs_equal(const Conclave__Services__Spec *a, const Conclave__Services__Spec *b);

#endif
