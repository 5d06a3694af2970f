/* SPDX-License-Identifier: Apache-2.0 */
#include "wire/container_id.h"

#include <stdio.h>
#include <string.h>

#include "base/buf.h"
#include "base/hash.h"

#define HEAD_BYTES 17

void container_id_of(const char *framework_id, uint64_t index, uint32_t n, uint32_t k, char ret[CONTAINER_ID_TEXT]) {
    uint8_t bytes[HEAD_BYTES + UINT8_MAX];
    char hex[33];
    size_t len = strnlen(framework_id, UINT8_MAX);
    store_u64(bytes, index);
    store_u32(bytes + 8, n);
    store_u32(bytes + 12, k);
    bytes[16] = (uint8_t)len;
    memcpy(bytes + HEAD_BYTES, framework_id, len);
    hash128_hex(hash128_of(bytes, HEAD_BYTES + len), hex);
    (void)snprintf(ret, CONTAINER_ID_TEXT, "%.8s-%.4s-%.4s-%.4s-%.12s", hex, hex + 8, hex + 12, hex + 16, hex + 20);
}
