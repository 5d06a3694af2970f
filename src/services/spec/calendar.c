/* SPDX-License-Identifier: Apache-2.0 */
#include "services/spec/calendar.h"

#define DAYS_BEFORE_1970 719162 /* since the year 1 began */

int64_t calendar_days(struct date date) {
    static const int before[] = {0, 31, 59, 90, 120, 151, 181, 212, 243, 273, 304, 334, 365};
    int64_t februaries = date.month > 2 ? date.year : date.year - 1; /* that are over */
    int64_t leap_days = februaries / 4 - februaries / 100 + februaries / 400;
    return (int64_t)(date.year - 1) * 365 + leap_days + before[date.month - 1] + date.day - 1 - DAYS_BEFORE_1970;
}

struct date calendar_date(int64_t days) {
    struct date date = {.year = (int)(1971 + days / 365), .month = 1, .day = 1};
    while (calendar_days(date) > days)
        date.year--;
    for (date.month = 12; date.month > 1 && calendar_days(date) > days;)
        date.month--;
    date.day += (int)(days - calendar_days(date));
    return date;
}

int calendar_weekday(int64_t days) {
    return (int)((days % 7 + 11) % 7); /* day 0 was a Thursday */
}
