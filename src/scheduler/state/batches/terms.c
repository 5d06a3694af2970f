/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/batches/terms.h"

#include <inttypes.h>

static uint64_t range_count(const Conclave__Batches__Indices *range) {
    return (uint64_t)(range->last - range->first) / batch_indices_step(range) + 1;
}

uint32_t batch_indices_count(const Conclave__Batches__Indices *range) {
    return (uint32_t)range_count(range);
}

static uint64_t tasks_count(const Conclave__Batches__Terms *terms) {
    uint64_t count = terms->has_lines ? terms->lines : terms->has_gang ? terms->gang : terms->n_array == 0;
    for (size_t i = 0; i < terms->n_array; i++)
        count += range_count(terms->array[i]);
    return count;
}

uint32_t batch_terms_count(const Conclave__Batches__Terms *terms) {
    return (uint32_t)tasks_count(terms);
}

bool batch_text_valid(const char *text) {
    for (size_t i = 0; text[i]; i++)
        if (i == BATCH_TEXT_MAX || (unsigned char)text[i] < ' ' || text[i] == 0x7f) return false;
    return true;
}

static int indices_check(const Conclave__Batches__Terms *terms, struct err *err) {
    if ((terms->n_array > 0) + (terms->has_lines != 0) + (terms->has_gang != 0) > 1)
        return err_set(err, ERR_INVALID, "A batch is an array, or has lines of input, or is a gang: choose one");
    if (terms->n_array > BATCH_RANGES_MAX)
        return err_set(err, ERR_INVALID, "An array has at most %d ranges: give the numbers as lines of input",
                       BATCH_RANGES_MAX);
    for (size_t i = 0; i < terms->n_array; i++) {
        const Conclave__Batches__Indices *r = terms->array[i];
        if (r->has_step && r->step == 0) return err_set(err, ERR_INVALID, "The step of a range must be 1 or more");
        if (r->first > r->last || (i > 0 && r->first <= terms->array[i - 1]->last))
            return err_set(err, ERR_INVALID,
                           "The indices of an array must ascend, but %" PRIu32 "-%" PRIu32 " does not", r->first,
                           r->last);
    }
    if (terms->gang > BATCH_GANG_MAX) return err_set(err, ERR_INVALID, "A gang has at most %d members", BATCH_GANG_MAX);
    if (tasks_count(terms) == 0) return err_set(err, ERR_INVALID, "A batch needs at least one task");
    if (tasks_count(terms) > BATCH_TASKS_MAX)
        return err_set(err, ERR_INVALID, "A batch has at most %d tasks: split it", BATCH_TASKS_MAX);
    return 0;
}

static int numbers_check(const Conclave__Batches__Terms *terms, struct err *err) {
    if (terms->has_time_limit_ms && (terms->time_limit_ms == 0 || terms->time_limit_ms > BATCH_TIME_MAX_MS))
        return err_set(err, ERR_INVALID, "A time limit lies between 1 ms and 365 days: leave it out for none");
    if (terms->spec->stop_grace_ms > EVICTION_GRACE_MAX_MS)
        return err_set(err, ERR_INVALID,
                       "The grace period of a batch is at most 5 minutes, because others wait for it");
    if (terms->retries > BATCH_RETRIES_MAX)
        return err_set(err, ERR_INVALID, "A task has at most %d retries", BATCH_RETRIES_MAX);
    if (terms->priority > BATCH_PRIORITY_MAX || terms->priority < -BATCH_PRIORITY_MAX)
        return err_set(err, ERR_INVALID, "A priority lies between -%d and %d", BATCH_PRIORITY_MAX, BATCH_PRIORITY_MAX);
    if (terms->max_running && terms->max_running < terms->gang)
        return err_set(err, ERR_INVALID, "All members of a gang run at once, so it takes no lower bound on that");
    return 0;
}

static int after_check(const Conclave__Batches__Terms *terms, struct err *err) {
    size_t same_index = 0;
    if (terms->n_after > BATCH_AFTER_MAX)
        return err_set(err, ERR_INVALID, "A batch waits for at most %d others", BATCH_AFTER_MAX);
    for (size_t i = 0; i < terms->n_after; i++) {
        if (terms->after[i]->condition < AFTER(SUCCEEDED) || terms->after[i]->condition > AFTER(SAME_INDEX))
            return err_set(err, ERR_INVALID, "A batch waits for another's success, its end, or the same index");
        same_index += terms->after[i]->condition == AFTER(SAME_INDEX);
    }
    if (same_index && terms->gang)
        return err_set(err, ERR_INVALID,
                       "A gang starts whole, so let it wait for a whole batch and not for its indices");
    if (same_index > BATCH_SAME_INDEX_MAX)
        return err_set(err, ERR_INVALID, "A batch waits for the same index in at most %d others", BATCH_SAME_INDEX_MAX);
    return 0;
}

/* Returns something in the specification that only a service can use, or NULL. */
static const char *service_part(const Conclave__Services__Spec *s) {
    if (s->health || s->readiness) return "health check";
    if (s->restart || s->update || s->rollback) return "policy for restarts or updates";
    if (s->schedule) return "schedule";
    if (s->exclusive) return "x-exclusive";
    if (s->n_replicated) return "x-replicated";
    if (s->n_depends_on) return "depends_on";
    if (s->global || s->n_rules) return "rule of placement but constraints";
    if (s->stack || s->app || s->n_networks || s->network_of || s->n_public_ports) return "part in a stack or an app";
    return NULL;
}

int batch_terms_read(const Conclave__Batches__Terms *terms, struct policy *ret, struct err *err) {
    struct policy policy;
    if (indices_check(terms, err) || numbers_check(terms, err) || after_check(terms, err)) return ERR_INVALID;
    if (service_part(terms->spec))
        return err_set(err, ERR_INVALID, "A batch has no %s: leave it out", service_part(terms->spec));
    if (terms->gang && terms->spec->n_port_names == 0)
        return err_set(err, ERR_INVALID, "The members of a gang need a port");
    if (spec_read(terms->spec, &policy, err)) return ERR_INVALID;
    if (policy.mount_count > 0) {
        (void)err_set(err, ERR_INVALID,
                      "The volume %.40s would lie on one machine, but a batch runs on many: mount a path of the hosts",
                      policy.mounts[0].name);
        policy_done(&policy);
        return ERR_INVALID;
    }
    *ret = policy;
    return 0;
}
