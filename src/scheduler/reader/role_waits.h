/* SPDX-License-Identifier: Apache-2.0
 * The services and jobs of each role that wait, for the list of roles. */
#ifndef CONCLAVE_SCHEDULER_READER_ROLE_WAITS_H
#define CONCLAVE_SCHEDULER_READER_ROLE_WAITS_H

#include "base/slab.h"
#include "scheduler/reader/question.h"
#include "scheduler/reader/view.h"

struct role_waits {
    struct slab_table roles; /* private */
    bool asked;
};

/* Looks at the services of the roles that the question is about, if it asks for that. */
void role_waits_find(const struct question *q, const struct view *view, struct role_waits *ret);
/* Writes the members `waiting` and `waiters` of a Role of roles.proto. */
void role_waits_write(struct json_writer *w, const struct role_waits *waits, const struct role *role);
void role_waits_done(struct role_waits *waits);

#endif
