/* SPDX-License-Identifier: Apache-2.0
 * What is wrong with a definition, and what of it has no effect here. Reading goes on after a fault, so that one answer
 * names several. */
#ifndef CONCLAVE_SERVICES_MARATHON_REPORT_H
#define CONCLAVE_SERVICES_MARATHON_REPORT_H

#include <stdbool.h>
#include <stddef.h>

#include "wire/json_write.h"

#define REPORT_REMARKS  12 /* of each kind; further ones are only counted */
#define REPORT_PATH_MAX 160

struct remarks {
    size_t count;
    struct remark {
        char path[REPORT_PATH_MAX]; /* as Marathon writes them: "/container/volumes(0)/mode" */
        char text[256];
    } items[REPORT_REMARKS];
};

struct report { /* all zeros is empty */
    struct remarks faults, notes;
    bool malformed;               /* the text is no JSON, which is 400 and not 422 */
    bool mistyped;                /* a fault is against the schema */
    char within[REPORT_PATH_MAX]; /* stands before each path: the place of an app in its group */
};

__attribute__((format(printf, 3, 4))) void report_fault(struct report *r, const char *path, const char *fmt, ...);
__attribute__((format(printf, 3, 4))) void report_note(struct report *r, const char *path, const char *fmt, ...);

static inline size_t remarks_kept(const struct remarks *all) {
    return all->count < REPORT_REMARKS ? all->count : REPORT_REMARKS;
}

/* Writes Marathon's body for the faults, and returns its status. */
int report_write(struct json_writer *w, const struct report *r);

#endif
