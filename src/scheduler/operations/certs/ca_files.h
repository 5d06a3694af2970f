/* SPDX-License-Identifier: Apache-2.0
 * This master's CA files during a rotation. The key of the new CA waits beside the current one, in a file with the
 * suffix ".next". A crash between any two writes leaves files with which the master starts. */
#ifndef CONCLAVE_SCHEDULER_OPERATIONS_CERTS_CA_FILES_H
#define CONCLAVE_SCHEDULER_OPERATIONS_CERTS_CA_FILES_H

#include "conclave/rotation.pb-c.h"
#include "scheduler/node/parts.h"

/* Creates a CA, and stores its key as the next one. */
int ca_files_create(const struct master_parts *parts, char ret_certificate[TLS_PEM_MAX], struct err *err);
/* Finds the key of this CA, which may be the next one or the current one. */
bool ca_files_key(const struct master_parts *parts, const char *certificate, char ret[TLS_KEY_MAX]);
/* Changes the files. Returns 0 once new connections use them, and ERR_BUSY until then. */
int ca_files_follow(struct master_parts *parts, const Conclave__Rotation__CaOrder *order, struct err *err);

#endif
