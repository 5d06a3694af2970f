/* SPDX-License-Identifier: Apache-2.0
 * What GET /conclave/v1/masters remembers between calls: the survey of the members that they share. */
#ifndef CONCLAVE_SCHEDULER_API_API_MASTERS_H
#define CONCLAVE_SCHEDULER_API_API_MASTERS_H

struct surveys *surveys_new(void); /* Returns NULL without memory. */
void surveys_free(struct surveys *surveys);

#endif
