/* SPDX-License-Identifier: Apache-2.0
 * The id of a container follows from its launch, so masters know it without being told. Pure. */
#ifndef CONCLAVE_WIRE_CONTAINER_ID_H
#define CONCLAVE_WIRE_CONTAINER_ID_H

#include <stdint.h>

#define CONTAINER_ID_TEXT 37

/* Writes it in the form of a UUID. The launch is INDEX.N.K. */
void container_id_of(const char *framework_id, uint64_t index, uint32_t n, uint32_t k, char ret[CONTAINER_ID_TEXT]);

#endif
