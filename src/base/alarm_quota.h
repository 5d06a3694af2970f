/* SPDX-License-Identifier: Apache-2.0
 * Limits how many volumes are listed with one alarm code. Beyond the limit, the first volume of each further role is
 * still listed, so that one role's volumes do not hide those of another. A user can create any number of child
 * roles, so the last places are reserved for further top-level roles. */
#ifndef CONCLAVE_BASE_ALARM_QUOTA_H
#define CONCLAVE_BASE_ALARM_QUOTA_H

#include <stdbool.h>
#include <string.h>

#define ALARM_QUOTA_SHARED 8
#define ALARM_QUOTA_ROLES  24
#define ALARM_QUOTA_MAX    32

struct alarm_quota { /* begins as all zero */
    const char *roles[ALARM_QUOTA_MAX];
    unsigned count;
};

static inline bool alarm_quota_same_top_level(const char *a, const char *b) {
    size_t len = strcspn(a, "/");
    return len == strcspn(b, "/") && !strncmp(a, b, len);
}

/* Returns whether a volume of this role is listed. Borrows `role`. */
static inline bool alarm_quota_take(struct alarm_quota *quota, const char *role) {
    if (quota->count == ALARM_QUOTA_MAX) return false;
    for (unsigned i = 0; quota->count >= ALARM_QUOTA_SHARED && i < quota->count; i++) {
        if (!strcmp(quota->roles[i], role)) return false;
        if (quota->count >= ALARM_QUOTA_ROLES && alarm_quota_same_top_level(quota->roles[i], role)) return false;
    }
    quota->roles[quota->count++] = role;
    return true;
}

#endif
