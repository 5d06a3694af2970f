/* SPDX-License-Identifier: Apache-2.0
 * The name of the temporary stack of conclave backup test, which both the CLI and the masters must recognize. */
#ifndef CONCLAVE_SERVICES_SPEC_BACKUP_TEST_H
#define CONCLAVE_SERVICES_SPEC_BACKUP_TEST_H

#include <stdbool.h>
#include <string.h>

#define BACKUP_TEST_PREFIX "backup-test-"
#define BACKUP_TEST_DIGITS 8

static inline bool is_backup_test_stack(const char *name) {
    if (strncmp(name, BACKUP_TEST_PREFIX, strlen(BACKUP_TEST_PREFIX)) != 0) return false;
    const char *id = name + strlen(BACKUP_TEST_PREFIX);
    return strspn(id, "0123456789abcdef") == BACKUP_TEST_DIGITS && !id[BACKUP_TEST_DIGITS];
}

#endif
