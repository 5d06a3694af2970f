/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/term/plain.h"

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"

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
