/* SPDX-License-Identifier: Apache-2.0 */
#include "services/body/duration.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/number.h"

#define DIGITS    "0123456789"
#define WHOLE_MAX 1000000000 /* its thousandths times the milliseconds of an hour fit into 64 bits */

static const struct {
    const char *name;
    uint64_t ms;
} time_units[] = {{"ms", 1}, {"s", 1000}, {"m", 60000}, {"h", 3600000}};
#define TIME_UNITS (sizeof time_units / sizeof *time_units)

bool compose_time_read(const char *text, uint64_t *ret_ms) {
    uint64_t sum = 0;
    if (duration_parse(text, ret_ms)) return true;
    do {
        size_t len = strspn(text, DIGITS), unit = 0;
        uint64_t milli = 0;
        bool bare = *text == '.' && strspn(text + 1, DIGITS); /* ".5s" */
        if ((!bare && !number_parse(text, len, WHOLE_MAX, &milli)) || sum > UINT64_MAX / 2) return false;
        milli *= 1000;
        text += len + (text[len] == '.');
        for (uint64_t weight = 100; *text >= '0' && *text <= '9'; weight /= 10)
            milli += weight * (uint64_t)(*text++ - '0');
        while (unit < TIME_UNITS && strncmp(text, time_units[unit].name, strlen(time_units[unit].name)) != 0)
            unit++;
        if (unit == TIME_UNITS) return false;
        text += strlen(time_units[unit].name);
        sum += milli * time_units[unit].ms / 1000;
    } while (*text);
    *ret_ms = sum;
    return true;
}

const char *compose_time_text(uint64_t ms, char ret[32]) {
    size_t unit = ms ? TIME_UNITS - 1 : 1;
    while (unit > 0 && ms % time_units[unit].ms)
        unit--;
    (void)snprintf(ret, 32, "%" PRIu64 "%s", ms / time_units[unit].ms, time_units[unit].name);
    return ret;
}
