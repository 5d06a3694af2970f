/* SPDX-License-Identifier: Apache-2.0 */
#include "base/alarm_table/table.h"

#include <string.h>

#include "base/array.h"

#define LATEST_LEVEL 6

#define ALARM(code, ...) const char ALARM_##code[] = #code;
#include "base/alarm_table/alarms.def"

static const struct alarm_kind kinds[] = {
#define ALARM(code, level, severity, traits, meaning, remedy) {ALARM_##code, level, ALARM_SEVERITY_##severity, traits},
#include "base/alarm_table/alarms.def"
};

const struct alarm_kind *alarm_kind_after(const struct alarm_kind *kind) {
    if (!kind) return kinds;
    return kind + 1 < kinds + ARRAY_SIZE(kinds) ? kind + 1 : NULL;
}

const struct alarm_kind *alarm_kind_of(const char *code) {
    static const struct alarm_kind unknown = {"", LATEST_LEVEL, ALARM_SEVERITY_DEGRADES, 0};
    for (size_t i = 0; i < ARRAY_SIZE(kinds); i++)
        if (!strcmp(kinds[i].code, code)) return &kinds[i];
    return &unknown;
}

bool alarm_has_trait(const char *code, enum alarm_traits trait) {
    return (alarm_kind_of(code)->traits & trait) != 0;
}

bool alarm_only_warns(const char *code, uint32_t level) {
    const struct alarm_kind *kind = alarm_kind_of(code);
    return kind->severity == ALARM_SEVERITY_WARNS || (level != 0 && level < kind->level);
}
