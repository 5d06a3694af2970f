/* SPDX-License-Identifier: Apache-2.0
 * Collects the fields that record_diff (records.h) finds different, as rows of a message. */
#ifndef CONCLAVE_CLI_LOG_RECORD_CHANGES_H
#define CONCLAVE_CLI_LOG_RECORD_CHANGES_H

#include <stddef.h>

#include "conclave/tools.pb-c.h"
#include "wire/arena.h"

#define RECORD_CHANGES_MAX 64 /* no record has so many fields */

struct record_changes {
    struct arena arena; /* has the rows and their texts */
    Conclave__Tools__FieldChange *rows[RECORD_CHANGES_MAX];
    size_t n;
};

void record_changes_init(struct record_changes *c);
void record_changes_done(struct record_changes *c);
/* Adds one field. This is the `on_change` of a record_listener whose ctx is a struct record_changes. */
void on_record_change(void *ctx, const char *field, const char *before, const char *after);

#endif
