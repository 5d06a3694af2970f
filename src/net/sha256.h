/* SPDX-License-Identifier: Apache-2.0
 * SHA-256 digests in the form that images have. */
#ifndef CONCLAVE_NET_SHA256_H
#define CONCLAVE_NET_SHA256_H

#include <openssl/evp.h>
#include <stdbool.h>

#define SHA256_TEXT_BYTES (sizeof "sha256:" + 64)

/* Ends a hash that was begun with EVP_sha256, and writes "sha256:" and its hex digits. */
bool sha256_finish(EVP_MD_CTX *hash, char ret[SHA256_TEXT_BYTES]);

#endif
