/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/backups/restore_tests.h"

#include <string.h>

#include "scheduler/state/backups/backup_status.h"
#include "scheduler/state/points/point_origin.h"
#include "scheduler/state/points/protections.h"
#include "scheduler/state/points/volume_jobs.h"
#include "scheduler/state/sight.h"
#include "services/spec/backup_test.h"

#define CONCURRENT_TESTS_MAX VOLUME_JOBS_OF_ROLE_MAX /* that one request examines */

const struct stack_record *restore_test_record(const struct state *state, const char *role, const char *stack) {
    return state_config(state)->level >= RESTORE_TESTS_LEVEL ? state_stack(state, role, stack) : NULL;
}

const struct service *tested_service_after(const struct state *state, const char *role, const char *stack,
                                           const struct service *s) {
    while ((s = state_service_next(state, s ? s->number : 0))) {
        const Conclave__Services__Spec *spec = state_version(state, s->version)->parsed;
        const char *name = spec->stack ? spec->stack : s->source;
        if (!s->removed && !spec->one_off && !strcmp(name, stack) && !strcmp(service_role(state, s), role)) return s;
    }
    return NULL;
}

/* ---- evidence ---- */

/* Returns the volume of the temporary stack that was restored from a backup of this name, or NULL. */
static const char *restored_name(const struct state *state, const struct protection *lease, const char *name) {
    for (const struct volume_job *job = NULL; (job = state_volume_job_next(state, job ? job->number : 0));) {
        if (job->phase != VOLUME_JOB_DONE || strcmp(job->role, lease->role) != 0) continue;
        const struct volume_job_item *item = volume_job_item(state, job, 0);
        if (!item || strncmp(item->name, lease->stack, strlen(lease->stack)) != 0) continue;
        if (volume_job_reads_backups(state, job) && !strcmp(state_point(state, item->point)->name, name))
            return item->name;
    }
    return NULL;
}

static bool is_written_by(const struct state *state, const char *role, const char *stack, const char *name) {
    for (const struct service *s = NULL; (s = tested_service_after(state, role, stack, s));) {
        const struct policy *policy = &state_version(state, s->version)->policy;
        for (uint32_t i = 0; !s->job && i < policy->mount_count; i++)
            if (policy->mounts[i].writes && !strcmp(policy->mounts[i].name, name)) return true;
    }
    return false;
}

static bool services_are_healthy(const struct state *state, const struct protection *lease) {
    for (const struct service *s = NULL; (s = tested_service_after(state, lease->role, lease->stack, s));) {
        const struct slot *slot = service_slot_after(s, NULL);
        if (!slot || (slot->result != SLOT_FINISHED && !copy_ready(state, slot->task, slot->version))) return false;
    }
    return true;
}

static bool has_tested(const struct state *state, const struct protection *lease, const char *stack) {
    bool has_restored = false;
    for (const struct volume *v = NULL; (v = state_volume_next(state, v ? v->number : 0));) {
        if (!volume_current(v) || strcmp(v->role, lease->role) != 0 || !volume_backup(state, v)) continue;
        const bool is_own = !strcmp(volume_stack_name(v), stack);
        if (!is_own && !is_written_by(state, v->role, stack, v->name)) continue;
        const char *restored = restored_name(state, lease, v->name);
        has_restored |= restored != NULL;
        if (!is_own || !volume_is_backed_up(state, v) || !is_written_by(state, v->role, stack, v->name)) continue;
        if (!restored || !is_written_by(state, v->role, lease->stack, restored)) return false;
    }
    return has_restored && services_are_healthy(state, lease);
}

bool restore_test_is_evident(const struct state *state, const char *role, const char *stack) {
    unsigned count = 0;
    for (const struct protection *p = NULL; (p = state_protection_next(state, p ? p->number : 0));) {
        if (!p->lease_ms || !is_backup_test_stack(p->stack) || strcmp(p->role, role) != 0) continue;
        if (++count > CONCURRENT_TESTS_MAX) break;
        if (has_tested(state, p, stack)) return true;
    }
    return false;
}

/* ---- results ---- */

bool restore_test_shared(const struct state *state, struct restore_test *ret) {
    const struct backup_target *t = state_backup_target(state);
    if (!t || !t->tested_wall_ms) return false;
    if (*t->test_error && !tested_service_after(state, t->tested_role, t->tested_stack, NULL)) return false;
    *ret = (struct restore_test){
        0, t->tested_role, t->tested_stack, t->test_error, t->tested_wall_ms, t->test_duration_ms};
    return true;
}

bool restore_test_next(const struct state *state, struct restore_test *test) {
    if (!test->stack && restore_test_shared(state, test)) return true;
    for (const struct stack_record *s = state_stack_next(state, test->record); s;
         s = state_stack_next(state, s->number)) {
        if (!s->tested_wall_ms || (*s->test_error && s->removed_wall_ms)) continue;
        *test =
            (struct restore_test){s->number, s->role, s->name, s->test_error, s->tested_wall_ms, s->test_duration_ms};
        return true;
    }
    return false;
}

static bool takes_precedence(const struct restore_test *a, const struct restore_test *b) {
    if (!*a->error != !*b->error) return *a->error != '\0';
    return a->wall_ms > b->wall_ms;
}

bool restore_test_summary(const struct state *state, const struct caller *caller, struct restore_test *ret) {
    *ret = (struct restore_test){0};
    for (struct restore_test test = {0}; restore_test_next(state, &test);)
        if (caller_sees_role(caller, test.role) && (!ret->stack || takes_precedence(&test, ret))) *ret = test;
    return ret->stack != NULL;
}
