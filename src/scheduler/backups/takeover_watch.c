/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/backups/takeover_watch.h"

#include "backup/worker.h"
#include "base/clock.h"
#include "scheduler/backups/target_check.h"
#include "scheduler/node/backup_secrets.h"
#include "scheduler/node/keyring.h"

#define INTERVAL_MS 60000
#define TIMEOUT_MS  300000
#define DEFER_MS    5000 /* If the target does not respond, the uploads themselves report why. */

void takeover_watch_clear(struct takeover_watch *watch) {
    backup_worker_stop(watch->worker);
    watch->context->policy.suspects_takeover = false;
    *watch = (struct takeover_watch){.context = watch->context};
}

static void on_result(void *ctx, const Conclave__Backup__Result *result) {
    struct takeover_watch *watch = ctx;
    const struct state *state = watch->context->lead->state;
    const bool is_superseded = result->n_entries && result->entries[0]->incarnation > backups_incarnation(state);
    watch->worker = NULL;
    watch->ended_ms = clock_mono_ms();
    watch->context->policy.suspects_takeover = is_superseded || target_ownership_fault(state, result);
    watch->context->policy_ms = 0;
}

static void read_start(struct takeover_watch *watch, const struct backup_target *target, uint64_t now_ms) {
    Conclave__Backup__Request request = CONCLAVE__BACKUP__REQUEST__INIT;
    const struct backup_worker_options options = {
        .request = &request, .deadline_ms = clock_boot_ms() + TIMEOUT_MS, .on_result = on_result, .ctx = watch};
    struct arena arena;
    struct err err;
    watch->begun_ms = watch->ended_ms = now_ms;
    watch->target = target->number;
    watch->incarnation = backups_incarnation(watch->context->lead->state);
    watch->run = target->run;
    arena_init(&arena, BACKUPS_ARENA_MAX);
    request.operation = WORKER_OPERATION(LIST);
    request.repository =
        backup_repository_open(keyring_keys(watch->context->lead->keyring), target, CLUSTER_REPOSITORY, &arena, &err);
    /* The next WRITE fails in the same way, and raises the alarm. */
    if (request.repository) (void)backup_worker_start(watch->context->parts->loop, &options, &watch->worker, &err);
    arena_done(&arena);
}

void takeover_watch_tick(struct takeover_watch *watch, uint64_t now_ms) {
    const struct state *state = watch->context->lead->state;
    const struct backup_target *target = backups_suspension(state) ? NULL : state_backup_target(state);
    struct backup_policy *policy = &watch->context->policy;
    if (!target || target->number != watch->target || backups_incarnation(state) != watch->incarnation)
        takeover_watch_clear(watch);
    if (!target) return;
    const bool is_due = !watch->target || watch->run != target->run || now_ms >= watch->ended_ms + INTERVAL_MS;
    const bool is_needed =
        policy->pass.pending || policy->pass.has_uploads || policy->pass.writer_count || policy->suspects_takeover;
    if (is_due && is_needed && !watch->worker) read_start(watch, target, now_ms);
    policy->defers_uploads = watch->worker ? now_ms < watch->begun_ms + DEFER_MS : is_due;
}
