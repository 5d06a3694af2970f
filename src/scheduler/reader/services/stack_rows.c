/* SPDX-License-Identifier: Apache-2.0 */
#include "services/spec/spec_paths.h"
#include "scheduler/reader/services/stack_rows.h"

#include <stdlib.h>
#include <string.h>

#include "scheduler/reader/services/stack_details.h"
#include "scheduler/state/services/deployments.h"

#define REASON_BYTES 8192
#define VOLUMES_MAX  100 /* that one row names */

struct member {
    const struct version *version;
    const char *role;
    struct diagnosis d;
    bool stack_troubled;
};

static const char *stack_of(const struct member *m) {
    return m->version->parsed->stack;
}

static int stack_order(const struct member *a, const struct member *b) {
    int order = strverscmp(stack_of(a), stack_of(b));
    return order ? order : strcmp(a->role, b->role);
}

/* The higher, the more it says about the whole stack. */
static int urgency(const struct diagnosis *d) {
    static const char *const calm[] = {"finished", "stopped", "scheduled", "running"};
    int rank = 0;
    while (rank < 4 && strcmp(d->status, calm[rank]) != 0)
        rank++;
    return d->health.trouble ? 5 : rank;
}

static int member_order(const void *left, const void *right) {
    const struct member *a = left, *b = right;
    int order = a->stack_troubled != b->stack_troubled ? b->stack_troubled - a->stack_troubled : stack_order(a, b);
    if (!order) order = urgency(&b->d) - urgency(&a->d);
    return order ? order : strcmp(a->d.service->name, b->d.service->name);
}

static const struct member *stack_end(const struct member *first, const struct member *end) {
    const struct member *m = first;
    while (m < end && stack_order(m, first) == 0)
        m++;
    return m;
}

static void volume_names_write(struct json_writer *w, const struct member *first, const struct member *end) {
    const char *names[VOLUMES_MAX];
    size_t count = 0;
    member_array(w, "volumes");
    for (const struct member *m = first; m < end; m++)
        for (uint32_t i = 0; i < m->version->policy.mount_count && count < VOLUMES_MAX; i++) {
            size_t known = 0;
            names[count] = m->version->policy.mounts[i].name;
            if (is_host_path(names[count])) continue;
            while (strcmp(names[known], names[count]) != 0)
                known++;
            if (known == count) json_string(w, names[count++]);
        }
    json_end_array(w);
}

static void summary_write(struct json_writer *w, const struct member *first, const struct member *end) {
    const struct diagnosis *worst = &first->d;
    uint64_t count = 0, ready = 0, unconfirmed = 0;
    struct buf reason;
    for (const struct member *m = first; m < end; m++) {
        unconfirmed += m->d.unconfirmed;
        if (m->d.service->job || m->d.service->stopped || !strcmp(m->d.status, "finished")) continue;
        count += m->d.count;
        ready += m->d.ready;
    }
    buf_init(&reason, REASON_BYTES);
    if (worst->reason.len)
        (void)buf_printf(&reason, "%s: %.*s", worst->service->name, (int)worst->reason.len,
                         (const char *)worst->reason.data);
    member_string(w, "name", stack_of(first));
    member_string(w, "role", first->role);
    member_u64(w, "services", (uint64_t)(end - first));
    member_u64(w, "count", count);
    member_u64(w, "ready", ready);
    if (unconfirmed) member_u64(w, "unconfirmed", unconfirmed);
    member_string(w, "status", worst->status);
    member_bool(w, "trouble", worst->health.trouble);
    member_text(w, "reason", &reason);
    if (worst->reason_code) member_string(w, "reason_code", worst->reason_code);
    volume_names_write(w, first, end);
    member_array(w, "public_ports");
    for (const struct member *m = first; m < end; m++)
        for (size_t i = 0; i < m->version->parsed->n_public_ports; i++)
            json_string(w, m->version->parsed->public_ports[i]);
    json_end_array(w);
    buf_done(&reason);
}

static void details_write(struct json_writer *w, const struct view *view, struct service_outages *outages,
                          const struct member *first, const struct member *end) {
    struct stack_details details = {0};
    for (const struct member *m = first; m < end; m++)
        stack_details_add(&details, view, outages, &m->d);
    stack_details_write(w, &details);
}

void stacks_write(struct json_writer *w, const struct question *q, const struct view *view) {
    struct member *all = calloc(state_service_count(view->state) + 1, sizeof *all), *end = all;
    struct page page = question_page(q);
    int64_t budget = DIAGNOSIS_BUDGET;
    struct question any = *q;
    struct service_outages outages;
    if (!all) {
        view_fail(w);
        return;
    }
    any.search[0] = '\0'; /* that is for the names of stacks */
    for (const struct service *s = NULL; view_goes_on(view, w) && (s = question_service_after(&any, view->state, s));) {
        end->version = state_version(view->state, s->version);
        end->role = service_role(view->state, s);
        if (stack_of(end) && question_finds(q, stack_of(end))) diagnose(view, s, &budget, &end++->d);
    }
    qsort(all, (size_t)(end - all), sizeof *all, member_order);
    for (struct member *m = all; m < end; m++)
        m->stack_troubled = m->d.health.trouble || (m > all && m[-1].stack_troubled && stack_order(m - 1, m) == 0);
    qsort(all, (size_t)(end - all), sizeof *all, member_order);
    if (q->details && !service_outages_init(&outages, view)) view_fail(w);
    member_array(w, "stacks");
    for (const struct member *first = all, *next; first < end; first = next) {
        next = stack_end(first, end);
        if (!page_takes(&page)) continue;
        json_begin_object(w);
        summary_write(w, first, next);
        const char *phase = stack_phase_name(view->state, first->role, stack_of(first));
        if (phase) member_string(w, "phase", phase);
        if (q->details) details_write(w, view, &outages, first, next);
        json_end_object(w);
    }
    if (q->details) service_outages_done(&outages);
    json_end_array(w);
    member_u64(w, "left_out", page.left_out);
    while (end > all)
        diagnosis_done(&(--end)->d);
    free(all);
}
