/* SPDX-License-Identifier: Apache-2.0
 * A cron entry, a NUL, and a zone file. Whatever is accepted must give due moments that move forward. */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "services/spec/calendar.h"
#include "services/spec/cron.h"
#include "fuzz_text.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len) {
    static const uint64_t moments[] = {0, 1711846700, 1729990700, CALENDAR_END_S - 2};
    struct zone *zone = NULL;
    struct cron cron;
    struct err err;
    char *text = fuzz_text((const char *)data, len);
    CHECK(text);
    size_t used = strlen(text) + 1;
    if (used < len) (void)zone_read(data + used, len - used, &zone, &err);
    bool valid = cron_read(text, &cron, &err) == 0;
    for (size_t i = 0; i < sizeof moments / sizeof *moments; i++) {
        CHECK(abs(zone_offset(zone, (int64_t)moments[i])) <= ZONE_OFFSET_MAX_S);
        uint64_t next = valid ? cron_next(&cron, zone, moments[i]) : CRON_NEVER;
        CHECK(next > moments[i]);
        if (next != CRON_NEVER) CHECK(cron_latest(&cron, zone, next, next + HOUR_S) - next <= HOUR_S);
    }
    zone_free(zone);
    free(text);
    return 0;
}
