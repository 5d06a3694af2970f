/* SPDX-License-Identifier: Apache-2.0
 * A master's metrics under the keys of Mesos. A key whose value this master does not know is left out. */
#ifndef CONCLAVE_SCHEDULER_API_METRICS_H
#define CONCLAVE_SCHEDULER_API_METRICS_H

#include "net/operator/process.h"

/* `call` is the struct call that asks. */
void master_figures(struct figures *figures, const void *call);

#endif
