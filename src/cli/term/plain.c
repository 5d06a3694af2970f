/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/term/plain.h"

#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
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

void print_plain(const char *text) {
    char *copy = strdup(text);
    CHECK(copy);
    text_plain(copy);
    (void)fputs(copy, stdout);
    free(copy);
}

static bool begins_letter(char c) {
    return ((uint8_t)c & 0xc0) != 0x80;
}

size_t text_letters(const char *text) {
    size_t n = 0;
    for (; *text; text++)
        n += begins_letter(*text);
    return n;
}

size_t print_cut(const char *text, size_t width) {
    size_t letters = text_letters(text), shown = letters <= width ? letters : width > 2 ? width - 2 : 0;
    const char *end = text;
    for (size_t n = 0; *end && (n += begins_letter(*end)) <= shown;)
        end++;
    printf("%.*s%s", (int)(end - text), text, letters <= width ? "" : "..");
    return letters <= width ? letters : width;
}
