/* SPDX-License-Identifier: Apache-2.0
 * The backup commands that users give. None of them deletes anything at the target. */
#include "scheduler/apply/backups/apply_backup_target.h"

#include <string.h>

#include "scheduler/apply/backups/apply_backup_holds.h"
#include "scheduler/state/backups/backup_change.h"
#include "scheduler/state/backups/backup_holds.h"
#include "scheduler/state/backups/backup_status.h"
#include "scheduler/state/backups/cache_volumes.h"
#include "scheduler/state/backups/earlier_backups.h"
#include "scheduler/state/backups/restore_tests.h"
#include "scheduler/state/keys/seal_keys.h"
#include "scheduler/state/services/stack_change.h"

#define SEALED_MAX (128u << 10)
#define IN_USE     "A restore is reading from the backup target: try again when it has finished"

static const char *generation_of(const Conclave__Log__BackupTargetSet *c) {
    return c->generation ? c->generation : "";
}

static void settings_store(struct apply *a, struct backup_target *target, const Conclave__Log__BackupTargetSet *c) {
    const Conclave__Backup__Retention defaults = CONCLAVE__BACKUP__RETENTION__INIT;
    const Conclave__Backup__Retention *keep = c->retention ? c->retention : &defaults;
    const char *schedule = c->schedule ? c->schedule : "";
    if (!*target->url || strcmp(target->schedule, schedule) != 0) target->since_wall_ms = a->wall_ms;
    text_set(&target->url, c->url);
    text_set(&target->generation, generation_of(c));
    text_set(&target->schedule, schedule);
    memcpy(target->key_id, c->key_id.data, sizeof target->key_id);
    bytes_set(&target->sealed, c->sealed.data, c->sealed.len);
    target->keep_daily = keep->daily;
    target->keep_weekly = keep->weekly;
    target->keep_monthly = keep->monthly;
    target->keep_last = keep->last;
    target->append_only = c->append_only;
    target->pulled_images = c->pulled_images;
    backup_target_derive(target);
}

/* An append-only RETAIN leaves manifests that the state does not cover, so its result must never permit a prune. */
static void maintenance_revoke(struct state *state) {
    for (const struct backup_repository *r = NULL; (r = backup_repository_after(state, r));)
        if (r->lease && backup_work_is_maintenance(r->work)) backup_repository_change(state, r)->revoked = true;
}

static void target_forget(struct apply *a, bool rotates) {
    all_spares_withdraw(a);
    if (rotates) earlier_backups_add(a->state, a->wall_ms);
    backups_clear(a->state);
}

enum outcome_code backup_target_store(struct apply *a, const Conclave__Log__BackupTargetSet *c, bool rotates) {
    struct state *state = a->state;
    const struct backup_target *old = state_backup_target(state);
    bool replaces =
        old && (c->created || strcmp(old->url, c->url) != 0 || strcmp(old->generation, generation_of(c)) != 0);
    struct err err;
    if (backup_settings_check(c, &err)) return apply_refuse(a, "%.150s", err.text);
    if (c->key_id.len != 16 || c->sealed.len < SECRET_SEAL_BYTES || c->sealed.len > SEALED_MAX ||
        strlen(generation_of(c)) > BACKUP_GENERATION_MAX)
        return apply_refuse(a, "The sealed backup credentials are malformed");
    if (state->rehearsal || (replaces && old->restore_pending)) return apply_refuse(a, "%s", backups_suspension(state));
    if (replaces && backups_are_in_use(state, NULL)) return apply_refuse(a, IN_USE);

    /* The cluster must never take the repositories that it uses, or those at another URL, for expired ones. */
    earlier_backups_forget(state, old && !strcmp(old->url, c->url) ? generation_of(c) : NULL);
    if (replaces)
        target_forget(a, rotates);
    else if (old && old->append_only != (c->append_only != 0))
        maintenance_revoke(state);
    if (!state_backup_target(state)) (void)record_put(state, RECORD_BACKUP_TARGET, ++state->backup_target_last);
    struct backup_target *target = backup_target_change(state);
    struct backup_repository *cluster = backup_repository_use(a, CLUSTER_REPOSITORY);
    const uint64_t old_hold_ms = backup_hold_ms(target);
    settings_store(a, target, c);
    if (!replaces && backup_hold_ms(target) > old_hold_ms)
        earlier_backups_extend(state, backup_hold_ms(target) - old_hold_ms);
    const bool takes_over = c->incarnation > backups_incarnation(state);
    if (state_config(state)->level >= BACKUP_HOLDS_LEVEL && (takes_over || ((!old || replaces) && !c->created)))
        target->adopts_pins = true;
    if (takes_over) {
        target->incarnation = c->incarnation;
        target->unclaimed = true;
        maintenance_revoke(state);
    }
    target->superseded = false;
    target->reconciled = false;
    cluster->retry_ms = 0;
    cluster->maintenance_retry_ms = 0;
    bytes_set(&cluster->reserved, NULL, 0);
    cache_volumes_flag(state);
    for (const struct backup_repository *r = NULL; (r = backup_repository_after(state, r));)
        if (r->damaged) backup_repository_change(state, r)->damaged = false;
    return OUTCOME_OK;
}

/* A setup that began before a rotation would bring back the old recovery key, whose backups then get the new keys. */
enum outcome_code apply_backup_target_set(struct apply *a, const Conclave__Log__BackupTargetSet *c) {
    const enum seal_key_phase phase =
        c->key_id.len == 16 ? seal_key_phase(a->state, c->key_id.data) : SEAL_KEY_UNLISTED;
    if (phase != SEAL_KEY_UNLISTED && phase != SEAL_KEY_CURRENT) return apply_refuse(a, SEAL_KEY_OUTDATED);
    return backup_target_store(a, c, false);
}

/* A repository may already use the reserved key, so it is replaced only if the masters have lost its sealing key. */
enum outcome_code apply_backup_key_reserve(struct apply *a, const Conclave__Log__BackupKeyReserve *c) {
    const struct backup_repository *found = state_backup_repository(a->state, CLUSTER_REPOSITORY);
    if (c->key_id.len != 16 || c->sealed.len < SECRET_SEAL_BYTES || c->sealed.len > SEALED_MAX)
        return apply_refuse(a, "The sealed recovery key is malformed");
    if (!seal_key_is_usable(a->state, c->key_id.data)) return apply_refuse(a, SEAL_KEY_OUTDATED);
    if (state_backup_target(a->state) ||
        (found && found->reserved.len && !memcmp(found->reserved_key_id, c->key_id.data, 16)))
        return OUTCOME_NO_CHANGE;
    struct backup_repository *cluster = backup_repository_use(a, CLUSTER_REPOSITORY);
    memcpy(cluster->reserved_key_id, c->key_id.data, sizeof cluster->reserved_key_id);
    bytes_set(&cluster->reserved, c->sealed.data, c->sealed.len);
    return OUTCOME_OK;
}

enum outcome_code apply_backup_key_reveal(struct apply *a, const Conclave__Log__BackupKeyReveal *c) {
    (void)c;
    return state_backup_target(a->state) ? OUTCOME_OK : apply_refuse(a, "%s", backups_suspension(a->state));
}

static void stack_result_set(struct stack_record *stack, uint64_t wall_ms, uint64_t duration_ms, const char *error) {
    stack->tested_wall_ms = wall_ms;
    stack->test_duration_ms = duration_ms;
    text_set(&stack->test_error, error ? error : "");
}

static void shared_result_set(struct backup_target *target, uint64_t wall_ms, const Conclave__Log__BackupTested *c) {
    target->tested_wall_ms = wall_ms;
    target->test_duration_ms = c->duration_ms;
    text_set(&target->tested_role, c->role);
    text_set(&target->tested_stack, c->stack);
    text_set(&target->test_error, c->error ? c->error : "");
}

enum outcome_code apply_backup_target_remove(struct apply *a, const Conclave__Log__BackupTargetRemove *c) {
    (void)c;
    if (!state_backup_target(a->state)) return OUTCOME_NO_CHANGE;
    if (backups_are_in_use(a->state, NULL)) return apply_refuse(a, IN_USE);
    target_forget(a, false);
    earlier_backups_forget(a->state, NULL);
    for (const struct stack_record *s = NULL; (s = state_stack_next(a->state, s ? s->number : 0));)
        if (s->tested_wall_ms) stack_result_set(stack_change(a->state, s), 0, 0, NULL);
    return OUTCOME_OK;
}

enum outcome_code apply_backup_run(struct apply *a, const Conclave__Log__BackupRun *c) {
    const char *suspension = backups_suspension(a->state);
    (void)c;
    if (suspension) return apply_refuse(a, "%s", suspension);
    backup_target_change(a->state)->run = ++a->state->backup_run_last;
    backup_repository_use(a, CLUSTER_REPOSITORY)->retry_ms = 0;
    return OUTCOME_OK;
}

enum outcome_code apply_backup_resume(struct apply *a, const Conclave__Log__BackupResume *c) {
    const struct backup_target *found = state_backup_target(a->state);
    (void)c;
    if (!found || !found->restore_pending) return OUTCOME_NO_CHANGE;
    struct backup_target *target = backup_target_change(a->state);
    target->restore_pending = false;
    target->since_wall_ms = a->wall_ms;
    backup_target_derive(target);
    return OUTCOME_OK;
}

enum outcome_code apply_backup_tested(struct apply *a, const Conclave__Log__BackupTested *c) {
    if (!state_backup_target(a->state)) return apply_refuse(a, "%s", backups_suspension(a->state));
    if (strlen(c->role) > STATE_ID_MAX || !role_valid(c->role) || strlen(c->stack) > STATE_ID_MAX ||
        (c->error && (!*c->error || strlen(c->error) > BACKUP_ERROR_MAX)))
        return apply_refuse(a, "The result of the restore test is malformed");
    const struct backup_target *target = state_backup_target(a->state);
    const struct stack_record *stack = restore_test_record(a->state, c->role, c->stack);
    if (!stack) {
        shared_result_set(backup_target_change(a->state), a->wall_ms, c);
        return OUTCOME_OK;
    }
    stack_result_set(stack_change(a->state, stack), a->wall_ms ? a->wall_ms : 1, c->duration_ms, c->error);
    if (!strcmp(target->tested_role, c->role) && !strcmp(target->tested_stack, c->stack)) {
        const Conclave__Log__BackupTested none = {.role = (char *)"", .stack = (char *)""};
        shared_result_set(backup_target_change(a->state), 0, &none);
    }
    return OUTCOME_OK;
}
