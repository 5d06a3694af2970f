/* SPDX-License-Identifier: Apache-2.0
 * Checks the promise of x-failover: finds the services that would not recover from the loss of some machine. It uses
 * the predictions of `doctor --survives`, and it is the only place that turns them into a problem.
 *
 * Each cause is reported once per stack, on the service that has it. A cause among the masters is reported on the
 * stack's oldest serving service. The cluster is analyzed at most once per answer, and only on demand. */
#ifndef CONCLAVE_SCHEDULER_READER_SURVIVAL_RISKS_H
#define CONCLAVE_SCHEDULER_READER_SURVIVAL_RISKS_H

#include "base/slab.h"
#include "scheduler/reader/view.h"

struct risks { /* begins as all zero; private */
    bool analyzed;
    bool incomplete;              /* memory ran out, so the absence of a risk proves nothing */
    struct slab_table of_service; /* of struct risk */
};

enum risk_level {
    RISK_NONE,
    RISK_EXPECTED, /* the service is not protected, but nobody needs to act: a first sync, or a development cluster */
    RISK_PROBLEM
};

/* For a service with x-failover. Unless the result is RISK_NONE, appends the cause and its remedy to `ret_text`.
 * Requires `view->risks`. */
enum risk_level risk_of(const struct view *view, const struct service *service, struct buf *ret_text);
void risks_done(struct risks *risks);

#endif
