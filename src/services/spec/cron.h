/* SPDX-License-Identifier: Apache-2.0
 * A cron entry, and the moments at which it is due in a time zone. Pure. Moments are seconds since 1970.
 *
 * An entry has the five fields of crontab(5), or six with the seconds first, or is a word such as @daily.
 * A time that daylight saving leaves out is due right after the gap, and a time that comes twice is due once.
 * But an entry whose hour begins with a star follows the clock, as in cron(8). So an hourly job stays hourly. */
#ifndef CONCLAVE_SERVICES_SPEC_CRON_H
#define CONCLAVE_SERVICES_SPEC_CRON_H

#include <stdbool.h>

#include "services/spec/zone.h"

#define CRON_NEVER UINT64_MAX

enum cron_field { CRON_SECOND, CRON_MINUTE, CRON_HOUR, CRON_DAY, CRON_MONTH, CRON_WEEKDAY, CRON_FIELDS };

struct cron {
    uint64_t values[CRON_FIELDS]; /* a bit for each */
    bool star[CRON_FIELDS];
};

/* ERR_INVALID with the field that is wrong; also for an entry that is never due, such as one for 30 February. */
int cron_read(const char *text, struct cron *ret, struct err *err);
/* Returns the first due moment after `after_s`, or CRON_NEVER. */
uint64_t cron_next(const struct cron *cron, const struct zone *zone, uint64_t after_s);
/* Returns the last due moment up to `now_s`. `due_s` is a due moment that is not later than that. */
uint64_t cron_latest(const struct cron *cron, const struct zone *zone, uint64_t due_s, uint64_t now_s);

#endif
