/* SPDX-License-Identifier: Apache-2.0
 * Stores the package of an upgrade in an inbox, chunk by chunk. An inbox has at most one package, which is named after
 * its digest. step.sh verifies the digest before it uses the file. */
#ifndef CONCLAVE_WIRE_HOST_STEP_PACKAGE_FILE_H
#define CONCLAVE_WIRE_HOST_STEP_PACKAGE_FILE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "conclave/host_step.pb-c.h"

#define PACKAGE_BYTES_MAX (512u << 20)

typedef Conclave__HostStep__Package HostPackage;

bool package_is_valid(const char *sha256, uint64_t size);
/* Returns how many bytes of the package the directory has. */
uint64_t package_received(const char *dir, const HostPackage *package);
/* Offset 0 replaces any earlier package. Any other chunk is ignored unless it continues the file. */
int package_append(const char *dir, const HostPackage *package, uint64_t offset, ProtobufCBinaryData chunk,
                   struct err *err);
/* Reads exactly `len` bytes. */
int package_read(const char *dir, const HostPackage *package, uint64_t offset, uint8_t *ret, size_t len,
                 struct err *err);
void packages_remove(const char *dir);

#endif
