/* SPDX-License-Identifier: Apache-2.0 */
#include "base/hex.h"

#include <stddef.h>
#include <string.h>

static const char hex_digits[] = "0123456789abcdef";

void hex16_text(const uint8_t bytes[16], char ret[33]) {
    for (size_t i = 0; i < 16; i++) {
        ret[2 * i] = hex_digits[bytes[i] >> 4];
        ret[2 * i + 1] = hex_digits[bytes[i] & 15];
    }
    ret[32] = '\0';
}

bool hex16_parse(const char *text, uint8_t ret[16]) {
    uint8_t bytes[16];
    if (strlen(text) != 32) return false;
    for (unsigned i = 0; i < 16; i++) {
        const char *hi = strchr(hex_digits, text[2 * i]), *lo = strchr(hex_digits, text[2 * i + 1]);
        if (!hi || !lo) return false;
        bytes[i] = (uint8_t)((hi - hex_digits) << 4 | (lo - hex_digits));
    }
    memcpy(ret, bytes, 16);
    return true;
}

int cluster_id_parse(const char *text, uint8_t ret[16], struct err *err) {
    char digits[33];
    size_t n = 0;
    for (const char *p = text; *p && n < sizeof digits; p++)
        if (*p != '-') digits[n++] = (char)(*p >= 'A' && *p <= 'F' ? *p - 'A' + 'a' : *p);
    if (n < sizeof digits) digits[n] = '\0';
    if (n != 32 || !hex16_parse(digits, ret))
        return err_set(err, ERR_INVALID, "--cluster-id: must be 32 hexadecimal digits, got '%.40s'", text);
    return 0;
}
