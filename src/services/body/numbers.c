/* SPDX-License-Identifier: Apache-2.0 */
#include "services/body/numbers.h"

#include <string.h>
#include <strings.h>

#include "base/number.h"

#define DIGITS       "0123456789"
#define DIGITS_MAX   30
#define EXPONENT_MAX 30
#define PLAIN_BYTES  (DIGITS_MAX + EXPONENT_MAX + 3)

/* Writes the number at the start of the text without an exponent, and without zeros at the end of its fraction.
 * Returns what follows the number, or NULL if there is none. */
static const char *plain_write(const char *text, char ret[PLAIN_BYTES]) {
    size_t whole = strspn(text, DIGITS);
    const char *fraction = text + whole + (text[whole] == '.'), *rest = fraction + strspn(fraction, DIGITS);
    long count = (long)whole + (rest - fraction), point = (long)whole;
    if (count == 0 || count > DIGITS_MAX) return NULL;
    if (*rest == 'e' || *rest == 'E') {
        const char *digits = rest + 1 + (rest[1] == '-' || rest[1] == '+');
        uint64_t exponent;
        if (!number_parse(digits, strspn(digits, DIGITS), EXPONENT_MAX, &exponent)) return NULL;
        point += rest[1] == '-' ? -(long)exponent : (long)exponent;
        rest = digits + strspn(digits, DIGITS);
    }
    char *end = ret;
    for (long i = point > 0 ? 0 : point - 1; i < point || i < count; i++) {
        if (i == point) *end++ = '.';
        *end++ = (char)(i < 0 || i >= count ? '0' : i < (long)whole ? text[i] : fraction[i - (long)whole]);
    }
    while (point < count && end[-1] == '0')
        end--;
    end[end[-1] == '.' ? -1 : 0] = '\0';
    return rest;
}

bool compose_whole_read(const char *text, uint64_t max, uint64_t *ret) {
    char plain[PLAIN_BYTES];
    const char *rest = plain_write(text, plain);
    return rest && !*rest && number_parse(plain, strlen(plain), max, ret);
}

char *compose_amount_plain(char *text, struct arena *arena) {
    char plain[PLAIN_BYTES];
    const char *rest = strpbrk(text, "eE ") ? plain_write(text, plain) : NULL;
    if (!rest) return text;
    rest += *rest == ' ';
    if (strpbrk(rest, DIGITS " .")) return text;
    char *made = arena_alloc(arena, strlen(plain) + strlen(rest) + 1);
    if (made) (void)stpcpy(stpcpy(made, plain), rest);
    return made;
}

bool compose_size_read(const char *text, uint64_t *ret_bytes) {
    static const char units[] = "kKmMgGtT";
    char plain[PLAIN_BYTES];
    const char *rest = plain_write(text, plain);
    if (!rest) return false;
    rest += *rest == ' ';
    const char *unit = *rest ? strchr(units, *rest) : NULL;
    unsigned shift = unit ? (unsigned)(unit - units) / 2 * 10 + 10 : 0;
    rest += unit != NULL;
    size_t digits = strspn(plain, DIGITS);
    uint64_t whole, part = 0;
    if (*rest && strcasecmp(rest, "b") != 0 && (!unit || strcasecmp(rest, "ib") != 0)) return false;
    if (!number_parse(plain, digits, (uint64_t)INT64_MAX >> shift >> 1, &whole)) return false;
    for (size_t i = strlen(plain); i > digits + 1; i--)
        part = (part + ((uint64_t)(plain[i - 1] - '0') << shift)) / 10;
    *ret_bytes = (whole << shift) + part;
    return true;
}
