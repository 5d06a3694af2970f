/* SPDX-License-Identifier: Apache-2.0 */
#include "base/ipv4.h"

#include <string.h>

#include "base/number.h"

/* A leading zero is refused, because other programs read it as octal. */
bool ipv4_parse(const char *text, size_t len, uint32_t *ret) {
    const char *end = text + len;
    uint32_t address = 0;
    for (int i = 0; i < 4; i++) {
        const char *dot = i < 3 ? memchr(text, '.', (size_t)(end - text)) : end;
        uint64_t part;
        if (!dot || !number_parse(text, (size_t)(dot - text), 255, &part)) return false;
        if (*text == '0' && dot - text > 1) return false;
        address = address << 8 | (uint32_t)part;
        if (i < 3) text = dot + 1;
    }
    *ret = address;
    return true;
}

bool ipv4_range_parse(const char *text, struct ipv4_range *ret) {
    const char *slash = strchr(text, '/');
    uint32_t base;
    uint64_t bits;
    if (!slash || !ipv4_parse(text, (size_t)(slash - text), &base)) return false;
    if (!number_parse(slash + 1, strlen(slash + 1), 32, &bits)) return false;
    const struct ipv4_range range = {base, (uint32_t)bits};
    if (base % ipv4_range_size(range) != 0) return false;
    *ret = range;
    return true;
}

int ipv4_order(const void *a, const void *b) {
    uint32_t x = *(const uint32_t *)a, y = *(const uint32_t *)b;
    return (x > y) - (x < y);
}
