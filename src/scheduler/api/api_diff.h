/* SPDX-License-Identifier: Apache-2.0
 * What GET /conclave/v1/diff remembers between calls: whether a comparison runs. */
#ifndef CONCLAVE_SCHEDULER_API_API_DIFF_H
#define CONCLAVE_SCHEDULER_API_API_DIFF_H

struct diffs *diffs_new(void); /* Returns NULL without memory. */
void diffs_free(struct diffs *diffs);

#endif
