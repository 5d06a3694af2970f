/* SPDX-License-Identifier: Apache-2.0
 * SHA-256 of a text, as sha256sum prints it. */
#ifndef CONCLAVE_BACKUP_DIGEST_H
#define CONCLAVE_BACKUP_DIGEST_H

#define BACKUP_DIGEST_BYTES 65

void backup_digest(const char *text, char ret[BACKUP_DIGEST_BYTES]);

#endif
