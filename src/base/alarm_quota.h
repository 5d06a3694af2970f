/* SPDX-License-Identifier: Apache-2.0
 * Limits how many volumes are listed with one alarm code. Beyond the limit, the first volume of each further role is
 * still listed, so that one role's volumes do not hide those of another. */
#ifndef CONCLAVE_BASE_ALARM_QUOTA_H
#define CONCLAVE_BASE_ALARM_QUOTA_H

#include <stdbool.h>
#include <string.h>

#define ALARM_QUOTA_SHARED 8
#define ALARM_QUOTA_MAX    24

struct alarm_quota { /* begins as all zero */
    const char *roles[ALARM_QUOTA_MAX];
    unsigned count;
};

/* Returns whether a volume of this role is listed. Borrows `role`. */
static inline bool alarm_quota_take(struct alarm_quota *quota, const char *role) {
    if (quota->count == ALARM_QUOTA_MAX) return false;
    for (unsigned i = 0; quota->count >= ALARM_QUOTA_SHARED && i < quota->count; i++)
        if (!strcmp(quota->roles[i], role)) return false;
    quota->roles[quota->count++] = role;
    return true;
}

#endif
