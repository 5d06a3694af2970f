/* SPDX-License-Identifier: Apache-2.0
 * The Gregorian calendar, in days since 1 January 1970. Pure. */
#ifndef CONCLAVE_SERVICES_SPEC_CALENDAR_H
#define CONCLAVE_SERVICES_SPEC_CALENDAR_H

#include <stdint.h>

#define HOUR_S         3600
#define DAY_S          86400
#define CALENDAR_END_S INT64_C(253402300800) /* the year 10000 begins */

struct date {
    int year, month, day; /* month and day count from 1 */
};

/* The year is 1 or later. Month 13 is January of the next year. */
int64_t calendar_days(struct date date);
struct date calendar_date(int64_t days);
int calendar_weekday(int64_t days); /* 0 is Sunday */

#endif
