/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/backups/restore_tests.h"

#include <string.h>

#include "scheduler/state/backups/backups.h"
#include "scheduler/state/sight.h"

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
