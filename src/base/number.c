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
    const size_t unit_count = sizeof units / sizeof *units;
    uint64_t sum = 0;
    bool bare_zero = *text && !text[strspn(text, "0")];
    while (!bare_zero) {
        size_t digits = strspn(text, "0123456789"), i = 0;
        uint64_t count;
        while (i < unit_count && strncmp(text + digits, units[i].name, strlen(units[i].name)) != 0)
            i++;
        if (i == unit_count || !number_parse(text, digits, (UINT64_MAX - sum) / units[i].ms, &count)) return false;
        sum += count * units[i].ms;
        text += digits + strlen(units[i].name);
        if (!*text) break;
    }
    *ret_ms = sum;
    return true;
}

size_t number_print(uint64_t number, char *ret) {
    size_t count = 1;
    for (uint64_t rest = number; rest >= 10; rest /= 10)
        count++;
    for (size_t at = count; at-- > 0; number /= 10)
        ret[at] = (char)('0' + number % 10);
    return count;
}
