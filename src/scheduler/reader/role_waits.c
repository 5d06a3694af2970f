/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/role_waits.h"

#include <stdlib.h>

#include "scheduler/reader/diagnosis.h"
#include "scheduler/state/holdings.h"
#include "scheduler/state/quota.h"

#define WAITERS_MAX 20 /* that are named of one role */

struct waiters {
    uint32_t count, named;
    struct diagnosis *items; /* room for WAITERS_MAX, or NULL */
};

void role_waits_find(const struct question *q, const struct view *view, struct role_waits *ret) {
    const struct state *state = view->state;
    int64_t budget = DIAGNOSIS_BUDGET;
    slab_init(&ret->roles, sizeof(struct waiters));
    ret->asked = q->copies;
    for (const struct service *s = NULL; ret->asked && (s = state_service_next(state, s ? s->number : 0));) {
        const struct role *role = state_role_by_name(state, service_role(state, s));
        struct diagnosis d;
        if (*q->role && !role_within(role->name, q->role)) continue;
        diagnose(view, s, &budget, &d);
        struct waiters *of_role = slab_get(&ret->roles, role->number);
        if (!of_role) of_role = slab_put(&ret->roles, role->number);
        of_role->count += d.waits;
        if (d.waits && *q->role && !of_role->items) of_role->items = malloc(WAITERS_MAX * sizeof d);
        if (d.waits && of_role->items && of_role->named < WAITERS_MAX)
            of_role->items[of_role->named++] = d;
        else
            diagnosis_done(&d);
    }
}

void role_waits_write(struct json_writer *w, const struct role_waits *waits, const struct role *role) {
    const struct waiters *of_role = slab_get(&waits->roles, role->number);
    if (!waits->asked) return;
    member_u64(w, "waiting", of_role ? of_role->count : 0);
    member_array(w, "waiters");
    for (uint32_t i = 0; of_role && i < of_role->named; i++) {
        json_begin_object(w);
        member_string(w, "service", of_role->items[i].service->name);
        member_text(w, "reason", &of_role->items[i].reason);
        json_end_object(w);
    }
    json_end_array(w);
}

void role_waits_done(struct role_waits *waits) {
    struct waiters *of_role;
    for (uint64_t number = 0; (of_role = slab_next(&waits->roles, number, &number)); number++) {
        for (uint32_t i = 0; i < of_role->named; i++)
            diagnosis_done(&of_role->items[i]);
        free(of_role->items);
    }
    slab_done(&waits->roles);
}
