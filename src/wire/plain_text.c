/* SPDX-License-Identifier: Apache-2.0 */
#include "wire/plain_text.h"

#include "wire/utf8.h"

/* Returns the length of the character at `p`, or 0 if a terminal must not get it. */
static size_t plain_length(const uint8_t *p, const uint8_t *end) {
    uint32_t c = 0;
    size_t n = utf8_decode(p, end, &c);
    bool turns = (c >= 0x200e && c <= 0x200f) || (c >= 0x2028 && c <= 0x202e) || (c >= 0x2066 && c <= 0x2069);
    return c < 0x20 || (c >= 0x7f && c < 0xa0) || turns ? 0 : n;
}

void text_plain(char *text) {
    uint8_t *out = (uint8_t *)text;
    const uint8_t *p = out, *end = p + strlen(text);
    while (p < end) {
        size_t n = plain_length(p, end);
        if (n) {
            memmove(out, p, n);
            out += n;
            p += n;
            continue;
        }
        *out++ = '?';
        for (p++; p < end && (*p & 0xc0) == 0x80;) /* each character gives one '?' */
            p++;
    }
    *out = 0;
}
