/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/term/shell_word.h"

#include <string.h>

#define PLAIN_LETTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_-+=.,:/@"

const char *shell_word(struct arena *arena, const char *text) {
    if (*text && !text[strspn(text, PLAIN_LETTERS)]) return text;
    char *word = arena_alloc(arena, 4 * strlen(text) + 3), *end = word;
    if (!word) return "''";
    *end++ = '\'';
    for (; *text; text++)
        end = stpcpy(end, *text == '\'' ? "'\\''" : (char[]){*text, '\0'});
    (void)stpcpy(end, "'");
    return word;
}
