/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/role_waits.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "scheduler/reader/batches/waits.h"
#include "scheduler/reader/services/diagnosis.h"
#include "scheduler/state/holdings.h"
#include "scheduler/state/quota.h"

#define WAITERS_MAX 20 /* that are named of one role */

struct waiters {
    uint32_t count, named;
    struct waiter {
        char name[SERVICE_NAME_MAX + 1];
        struct buf reason;
    } * items; /* space for WAITERS_MAX, or NULL */
};

/* Takes the reason's text if the waiter is named. */
static void waiter_add(const struct question *q, const struct role *role, const char *name, struct buf *reason,
                       struct role_waits *ret) {
    struct waiters *of_role = slab_get(&ret->roles, role->number);
    if (!of_role) of_role = slab_put(&ret->roles, role->number);
    of_role->count++;
    if (*q->role && !of_role->items) of_role->items = malloc(WAITERS_MAX * sizeof *of_role->items);
    if (!of_role->items || of_role->named == WAITERS_MAX) return;
    struct waiter *waiter = &of_role->items[of_role->named++];
    (void)snprintf(waiter->name, sizeof waiter->name, "%s", name);
    waiter->reason = *reason;
    buf_init(reason, 0);
}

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
        if (d.waits) waiter_add(q, role, s->name, &d.reason, ret);
        diagnosis_done(&d);
    }
    for (const struct batch *b = NULL; ret->asked && (b = state_batch_next(state, b ? b->number : 0));) {
        const struct role *role = state_role_by_name(state, batch_role(state, b));
        char name[32];
        struct buf reason;
        if (batch_has_ended(b) || (*q->role && !role_within(role->name, q->role))) continue;
        (void)snprintf(name, sizeof name, "batch %" PRIu64, b->number);
        buf_init(&reason, BATCH_REASON_BYTES);
        if (batch_wait_say(view, b, &budget, &reason) >= BATCH_WAIT_LIMIT) waiter_add(q, role, name, &reason, ret);
        buf_done(&reason);
    }
}

void role_waits_write(struct json_writer *w, const struct role_waits *waits, const struct role *role) {
    const struct waiters *of_role = slab_get(&waits->roles, role->number);
    if (!waits->asked) return;
    member_u64(w, "waiting", of_role ? of_role->count : 0);
    member_array(w, "waiters");
    for (uint32_t i = 0; of_role && i < of_role->named; i++) {
        json_begin_object(w);
        member_string(w, "service", of_role->items[i].name);
        member_text(w, "reason", &of_role->items[i].reason);
        json_end_object(w);
    }
    json_end_array(w);
}

void role_waits_done(struct role_waits *waits) {
    struct waiters *of_role;
    for (uint64_t number = 0; (of_role = slab_next(&waits->roles, number, &number)); number++) {
        for (uint32_t i = 0; i < of_role->named; i++)
            buf_done(&of_role->items[i].reason);
        free(of_role->items);
    }
    slab_done(&waits->roles);
}
