/* SPDX-License-Identifier: Apache-2.0 */
#include "backup/digest.h"

#include <openssl/sha.h>
#include <stdint.h>
#include <string.h>

#include "base/check.h"
#include "base/hex.h"

void backup_digest(const char *text, char ret[BACKUP_DIGEST_BYTES]) {
    uint8_t digest[SHA256_DIGEST_LENGTH];
    CHECK(SHA256((const uint8_t *)text, strlen(text), digest) != NULL);
    hex16_text(digest, ret);
    hex16_text(digest + 16, ret + 32);
}
