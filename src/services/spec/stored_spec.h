/* SPDX-License-Identifier: Apache-2.0
 * The unpacked specification of a version, which never changes. It lies in a few blocks of memory, and one that differs
 * from another only in the versions of its secrets shares them. Pure; running out of memory ends the process. */
#ifndef CONCLAVE_SERVICES_SPEC_STORED_SPEC_H
#define CONCLAVE_SERVICES_SPEC_STORED_SPEC_H

#include "services/spec/spec.h"

/* Returns NULL if the bytes are no specification. */
Conclave__Services__Spec *stored_spec_unpack(const uint8_t *data, size_t len);
void stored_spec_free(Conclave__Services__Spec *spec); /* may be NULL */

/* Returns one that has this version of the secret, wherever it is not a seed. */
Conclave__Services__Spec *stored_spec_with_secret(const Conclave__Services__Spec *spec, const char *name,
                                                  uint32_t version);
/* Packs such a one, given the bytes of the one that it came from. Returns its length, or 0 if that is too large. */
size_t stored_spec_repack(const Conclave__Services__Spec *spec, const uint8_t *before, size_t len,
                          uint8_t ret[SPEC_PACKED_MAX]);

/* `from` has no volumes of an image. */
void policy_copy(struct policy *ret, const struct policy *from);

#endif
