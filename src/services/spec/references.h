/* SPDX-License-Identifier: Apache-2.0
 * Finds evidence that a service uses another one. Pure.
 *
 * A service refers to another one if it declares a dependency or a link, or if the other's name is a word in its
 * environment or command, as in the URL postgres://db/shop. References in images and mounted files cannot be seen, so
 * only preferences may rely on this. */
#ifndef CONCLAVE_SERVICES_SPEC_REFERENCES_H
#define CONCLAVE_SERVICES_SPEC_REFERENCES_H

#include "base/bits.h"
#include "conclave/services.pb-c.h"

#define REFERENCES_BYTES_MAX 8192 /* of a service's environment and command that are searched */

struct references { /* private */
    const Conclave__Services__Spec *spec;
    struct bits words; /* hashed */
};

/* `ret` borrows the specification. */
void references_find(const Conclave__Services__Spec *spec, struct references *ret);
/* `name` and `other` describe another service of the same role. */
bool references_have(const struct references *r, const char *name, const Conclave__Services__Spec *other);
void references_done(struct references *r);

#endif
