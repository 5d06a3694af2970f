/* SPDX-License-Identifier: Apache-2.0
 * What a specification says of the order of services: depends_on, and the jobs that others await. Pure. */
#ifndef CONCLAVE_SERVICES_SPEC_SPEC_ORDER_H
#define CONCLAVE_SERVICES_SPEC_SPEC_ORDER_H

#include <stdbool.h>

#include "base/err.h"
#include "conclave/services.pb-c.h"

#define SPEC_DEPENDENCIES_MAX 64

enum condition { CONDITION_STARTED, CONDITION_HEALTHY, CONDITION_COMPLETED, CONDITION_UNKNOWN };

enum condition dependency_condition(const Conclave__Services__Dependency *dependency);
const char *condition_name(enum condition condition); /* "service_started" */

/* A migration is a job that runs with its deployment, or a service that is never restarted. */
bool spec_is_migration(const Conclave__Services__Spec *spec, bool has_no_copies);

static inline bool spec_is_awaited(const Conclave__Services__Spec *spec) {
    return spec->schedule && spec->schedule->awaited;
}

static inline bool spec_is_off(const Conclave__Services__Spec *spec) {
    return spec->schedule && spec->schedule->off;
}

/* A part of spec_read. */
int spec_order_check(const Conclave__Services__Spec *spec, struct err *err);

struct order_node {
    const char *name;
    const Conclave__Services__Spec *spec;
    size_t rank; /* from 1, and above that of every node that it depends on */
};

/* Ranks the nodes, whose names differ. Dependencies on other names do not count. Returns NULL, or the name of a node
 * that depends on itself, if only through others. */
const char *order_rank(struct order_node *nodes, size_t count);

#endif
