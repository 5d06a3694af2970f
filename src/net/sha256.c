/* SPDX-License-Identifier: Apache-2.0 */
#include "net/sha256.h"

#include <string.h>

#include "base/hex.h"

bool sha256_finish(EVP_MD_CTX *hash, char ret[SHA256_TEXT_BYTES]) {
    uint8_t sum[EVP_MAX_MD_SIZE];
    if (!EVP_DigestFinal_ex(hash, sum, NULL)) return false;
    char *digits = stpcpy(ret, "sha256:");
    hex16_text(sum, digits);
    hex16_text(sum + 16, digits + 32);
    return true;
}
