/* SPDX-License-Identifier: Apache-2.0
 * Limits and guarantees by their definition, to judge the pool with. It shares no code with the pool's ledger, and has
 * no formula for what a role may take: it compares the world before a task with the world after it. */
#ifndef CONCLAVE_TESTS_QUOTA_MODEL_H
#define CONCLAVE_TESTS_QUOTA_MODEL_H

#include <stdbool.h>
#include <stdint.h>

#define MODEL_ROLES 64
#define MODEL_KINDS 3
#define MODEL_NONE  (-1) /* as a parent, and as a limit */

extern const char *const model_kinds[MODEL_KINDS]; /* "cpus", "mem", "gpus" */

struct model_amount { /* thousandths */
    int64_t of[MODEL_KINDS];
};

struct model {
    int count;
    struct model_role {
        int parent; /* stands before it */
        struct model_amount guarantee, limit;
        struct model_amount own;       /* what it holds without the roles below it */
        struct model_amount evictable; /* the part of that which counts for limits, but not for guarantees */
    } roles[MODEL_ROLES];
    struct model_amount free; /* on the machines that have enough for an offer; with all that is evictable */
    bool borrows;             /* what is judged can be evicted */
};

struct model_sums { /* of one kind, with the roles below */
    int64_t held[MODEL_ROLES];
    int64_t unmet[MODEL_ROLES], unmet_below[MODEL_ROLES], unmet_all; /* of the guarantees */
};
void model_sum(const struct model *model, int kind, struct model_sums *ret);

enum model_verdict {
    MODEL_ALLOWED,
    MODEL_OVER_LIMIT,
    MODEL_GUARANTEED /* less would be left for the guarantees of others than they need, and than there was */
};
/* Judges that the role takes so much of what is free. */
enum model_verdict model_judge(const struct model *model, int role, struct model_amount taken);
/* Returns the most that it may take of `whole`, kind by kind. */
struct model_amount model_most(const struct model *model, int role, struct model_amount whole);

#endif
