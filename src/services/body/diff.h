/* SPDX-License-Identifier: Apache-2.0
 * Compares two services or two batches key by key, in the form that people write. compose_diff prints it. Pure. */
#ifndef CONCLAVE_SERVICES_BODY_DIFF_H
#define CONCLAVE_SERVICES_BODY_DIFF_H

#include "services/body/batch.h"

/* One key that differs, such as "deploy.replicas". A side that lacks it is NULL. The texts are borrowed. */
struct compose_change {
    const char *key, *before, *after;
    bool hidden; /* both values are CONCEALED (conceal.h) */
};

struct compose_comparison {
    bool values; /* variables and credentials are not hidden */
    void (*on_change)(void *ctx, const struct compose_change *change);
    void *ctx;
};

/* Either side may be NULL. They return the number of changes, or a negative code if a side is too large. */
int compose_compare(const struct compose_comparison *c, const struct compose_service *before,
                    const struct compose_service *after);
int compose_batch_compare(const struct compose_comparison *c, const struct compose_batch *before,
                          const struct compose_batch *after);
/* The same for any two objects of JSON. An empty buffer stands for none. */
int compose_json_compare(const struct compose_comparison *c, const struct buf *before, const struct buf *after);

#endif
