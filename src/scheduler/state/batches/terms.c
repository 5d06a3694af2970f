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
        return err_set(err, ERR_INVALID, "Array, input lines and gang are mutually exclusive: specify only one");
    if (terms->n_array > BATCH_RANGES_MAX)
        return err_set(err, ERR_INVALID, "An array can have at most %d ranges: pass the indices as input lines instead",
                       BATCH_RANGES_MAX);
    for (size_t i = 0; i < terms->n_array; i++) {
        const Conclave__Batches__Indices *r = terms->array[i];
        if (r->has_step && r->step == 0) return err_set(err, ERR_INVALID, "The step of a range must be 1 or more");
        if (r->first > r->last || (i > 0 && r->first <= terms->array[i - 1]->last))
            return err_set(err, ERR_INVALID,
                           "Invalid range %" PRIu32 "-%" PRIu32 ": array indices must be in ascending order", r->first,
                           r->last);
    }
    if (terms->gang > BATCH_GANG_MAX)
        return err_set(err, ERR_INVALID, "A gang can have at most %d members", BATCH_GANG_MAX);
    if (tasks_count(terms) == 0) return err_set(err, ERR_INVALID, "A batch needs at least one task");
    if (tasks_count(terms) > BATCH_TASKS_MAX)
        return err_set(err, ERR_INVALID, "A batch can have at most %d tasks: split it into smaller batches",
                       BATCH_TASKS_MAX);
    return 0;
}

static int numbers_check(const Conclave__Batches__Terms *terms, struct err *err) {
    if (terms->has_time_limit_ms && (terms->time_limit_ms == 0 || terms->time_limit_ms > BATCH_TIME_MAX_MS))
        return err_set(err, ERR_INVALID, "The time limit must be between 1 ms and 365 days: omit it for no limit");
    if (terms->spec->stop_grace_ms > EVICTION_GRACE_MAX_MS)
        return err_set(err, ERR_INVALID,
                       "A batch's grace period must not exceed 5 minutes, because it delays other tasks");
    if (terms->retries > BATCH_RETRIES_MAX)
        return err_set(err, ERR_INVALID, "A task can have at most %d retries", BATCH_RETRIES_MAX);
    if (terms->retries && terms->no_requeue)
        return err_set(err, ERR_INVALID,
                       "A batch that is never requeued cannot have retries: specify only one of the two");
    if (terms->priority > BATCH_PRIORITY_MAX || terms->priority < -BATCH_PRIORITY_MAX)
        return err_set(err, ERR_INVALID, "The priority must be between -%d and %d", BATCH_PRIORITY_MAX,
                       BATCH_PRIORITY_MAX);
    if (terms->max_running && terms->max_running < terms->gang)
        return err_set(err, ERR_INVALID,
                       "The concurrency limit cannot be lower than the gang size, because all members run together");
    return 0;
}

static int after_check(const Conclave__Batches__Terms *terms, struct err *err) {
    size_t same_index = 0;
    if (terms->n_after > BATCH_AFTER_MAX)
        return err_set(err, ERR_INVALID, "A batch can depend on at most %d other batches", BATCH_AFTER_MAX);
    for (size_t i = 0; i < terms->n_after; i++) {
        if (terms->after[i]->condition < AFTER(SUCCEEDED) || terms->after[i]->condition > AFTER(SAME_INDEX))
            return err_set(err, ERR_INVALID,
                           "A dependency must wait for another batch's success, completion or matching index");
        same_index += terms->after[i]->condition == AFTER(SAME_INDEX);
    }
    if (same_index && terms->gang)
        return err_set(
            err, ERR_INVALID,
            "A gang cannot have per-index dependencies because its members start together: depend on the whole batch");
    if (same_index > BATCH_SAME_INDEX_MAX)
        return err_set(err, ERR_INVALID, "A batch can have at most %d per-index dependencies", BATCH_SAME_INDEX_MAX);
    return 0;
}

/* Returns something in the specification that only a service can use, or NULL. */
static const char *service_part(const Conclave__Services__Spec *s) {
    if (s->health || s->readiness) return "health check";
    if (s->restart || s->update || s->rollback) return "restart or update policy";
    if (s->schedule) return "schedule";
    if (s->exclusive) return "x-exclusive";
    if (s->n_replicated) return "x-replicated";
    if (s->n_depends_on) return "depends_on";
    if (s->global || s->n_rules) return "placement rules other than constraints";
    if (s->stack || s->app || s->n_networks || s->network_of || s->n_public_ports) return "stack or app membership";
    return NULL;
}

int batch_terms_read(const Conclave__Batches__Terms *terms, struct policy *ret, struct err *err) {
    struct policy policy;
    if (indices_check(terms, err) || numbers_check(terms, err) || after_check(terms, err)) return ERR_INVALID;
    if (service_part(terms->spec))
        return err_set(err, ERR_INVALID, "Unsupported batch setting (%s): remove it", service_part(terms->spec));
    if (terms->gang && terms->spec->n_port_names == 0)
        return err_set(err, ERR_INVALID, "The members of a gang need a port");
    if (spec_read(terms->spec, &policy, err)) return ERR_INVALID;
    if (policy.mount_count > 0) {
        (void)err_set(err, ERR_INVALID,
                      "Volume %.40s would be local to one machine, but a batch runs on many: mount a host path instead",
                      policy.mounts[0].name);
        policy_done(&policy);
        return ERR_INVALID;
    }
    *ret = policy;
    return 0;
}
