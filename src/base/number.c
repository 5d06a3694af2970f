/* SPDX-License-Identifier: Apache-2.0 */
#include "base/number.h"

#include <string.h>

bool number_parse(const char *text, size_t len, uint64_t max, uint64_t *ret) {
    uint64_t value = 0;
    if (len == 0) return false;
    for (size_t i = 0; i < len; i++) {
        if (text[i] < '0' || text[i] > '9') return false;
        uint64_t digit = (uint64_t)(text[i] - '0');
        if (value > (UINT64_MAX - digit) / 10) return false;
        value = value * 10 + digit;
    }
    if (value > max) return false;
    *ret = value;
    return true;
}

bool duration_parse(const char *text, uint64_t *ret_ms) {
    static const struct {
        const char *name;
        uint64_t ms;
    } units[] = {{"ms", 1}, {"s", 1000}, {"m", 60000}, {"h", 3600000}, {"d", 86400000}};
    size_t digits = strspn(text, "0123456789");
    uint64_t count;
    if (!number_parse(text, digits, UINT64_MAX, &count)) return false;
    for (size_t i = 0; i < sizeof units / sizeof *units; i++) {
        if (strcmp(text + digits, units[i].name) != 0 && (count || text[digits])) continue;
        if (count > UINT64_MAX / units[i].ms) return false;
        *ret_ms = count * units[i].ms;
        return true;
    }
    return false;
}

size_t number_print(uint64_t number, char *ret) {
    size_t count = 1;
    for (uint64_t rest = number; rest >= 10; rest /= 10)
        count++;
    for (size_t at = count; at-- > 0; number /= 10)
        ret[at] = (char)('0' + number % 10);
    return count;
}
