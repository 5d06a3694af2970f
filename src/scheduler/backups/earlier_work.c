/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/backups/earlier_work.h"

#include <stdio.h>

#include "backup/worker.h"
#include "base/log.h"
#include "scheduler/node/backup_secrets.h"
#include "scheduler/node/keyring.h"
#include "scheduler/state/backups/earlier_backups.h"
#include "wire/utf8.h"

#define PASS_MS 3600000

void earlier_work_clear(struct earlier_work *work) {
    backup_worker_stop(work->worker);
    *work = (struct earlier_work){.context = work->context};
}

static const struct earlier_backups *record_of(const struct earlier_work *work) {
    return state_earlier_backups(work->context->lead->state, work->number);
}

static bool is_due(const struct earlier_work *work, const struct earlier_backups *earlier) {
    const uint64_t cluster_ms = leader_cluster_ms(work->context->lead);
    return cluster_ms >= earlier->expires_ms &&
           !earlier_backups_obstacle(work->context->lead->state, earlier, cluster_ms);
}

static void attempt_stop(struct earlier_work *work) {
    backup_worker_stop(work->worker);
    work->worker = NULL;
    work->order = 0;
    work->step = EARLIER_IDLE;
}

/* `error` is NULL if the backups are gone. */
static void attempt_end(struct earlier_work *work, const char *error) {
    const struct earlier_backups *earlier = record_of(work);
    char text[BACKUP_ERROR_MAX + 1];
    (void)snprintf(text, sizeof text, "%s", error ? error : "");
    attempt_stop(work);
    if (!earlier || (error && !work->deletes)) return;
    if (error)
        log_event(LOG_WARN, "earlier_backups_kept", "generation=%s why=\"%s\"", earlier->generation, utf8_repair(text));
    else
        log_event(LOG_INFO, "earlier_backups_deleted", "generation=%s", earlier->generation);
    backups_propose(work->context, COMMAND(earlier_backups_end, .number = work->number, .error = error ? text : NULL));
}

/* The repository has the current credentials, and no password. */
static Conclave__Backup__Repository *repository_make(const struct earlier_work *work, const char *role,
                                                     struct arena *arena, struct err *err) {
    const struct leader *lead = work->context->lead;
    Conclave__Backup__Repository *repository =
        backup_repository_open(keyring_keys(lead->keyring), state_backup_target(lead->state), role, arena, err);
    char *generation = record_of(work)->generation;
    if (!repository) return NULL;
    repository->generation = *generation ? generation : NULL;
    repository->password = (char *)"";
    return repository;
}

/* ---- the cluster repository ---- */

static void on_result(void *ctx, const Conclave__Backup__Result *result) {
    struct earlier_work *work = ctx;
    work->worker = NULL;
    if (result->has_failure) {
        attempt_end(work, result->error ? result->error : "unknown error");
    } else if (!result->discarded) {
        attempt_stop(work);
    } else if (work->deletes) {
        work->step = EARLIER_ROLES;
        work->role = 0;
    } else {
        attempt_end(work, NULL);
    }
}

static int worker_start(struct earlier_work *work, struct arena *arena, struct err *err) {
    Conclave__Backup__Request request = CONCLAVE__BACKUP__REQUEST__INIT;
    const struct backup_worker_options options = {
        .request = &request, .deadline_ms = BACKUP_NO_DEADLINE, .on_result = on_result, .ctx = work};
    const Conclave__Log__EarlierContents *contents = earlier_backups_contents(record_of(work), arena);
    request.keep = contents ? arena_alloc(arena, (contents->n_backups + 1) * sizeof *request.keep) : NULL;
    if (!request.keep) return err_set(err, ERR_NOMEM, "out of memory");
    for (; request.n_keep < contents->n_backups; request.n_keep++)
        request.keep[request.n_keep] = contents->backups[request.n_keep]->snapshot;
    request.operation = WORKER_OPERATION(DISCARD);
    request.has_prune = request.prune = work->deletes;
    request.current_generation = state_backup_target(work->context->lead->state)->generation;
    request.repository = repository_make(work, CLUSTER_REPOSITORY, arena, err);
    if (!request.repository) return ERR_IO;
    return backup_worker_start(work->context->parts->loop, &options, &work->worker, err);
}

/* A pass begins every hour, and after each backup run. */
static void attempt_start(struct earlier_work *work, uint64_t now_ms) {
    const struct state *state = work->context->lead->state;
    const struct backup_target *target = state_backup_target(state);
    const struct earlier_backups *next = earlier_backups_after(state, NULL);
    struct arena arena;
    struct err err;
    if (!work->number) {
        if (now_ms < work->pass_ms && target->finished_run == work->runs) return;
        work->pass_ms = now_ms + PASS_MS;
        work->runs = target->finished_run;
    }
    while (next && next->number <= work->number)
        next = earlier_backups_after(state, next);
    work->number = next ? next->number : 0;
    if (!next) return;
    work->deletes = is_due(work, next);
    /* An interrupted deletion has left the roles' repositories, so the record stays until it can continue. */
    const bool has_expired = leader_cluster_ms(work->context->lead) >= next->expires_ms;
    if (!work->deletes && has_expired && !earlier_backups_are_kept(state, next)) return;
    work->step = EARLIER_CLUSTER;
    arena_init(&arena, BACKUPS_ARENA_MAX);
    if (worker_start(work, &arena, &err)) attempt_end(work, err.text);
    arena_done(&arena);
}

/* ---- the repositories of the roles ---- */

static bool order_fill(void *ctx, struct arena *arena, Conclave__BackupLink__Order *order) {
    struct earlier_work *work = ctx;
    const Conclave__Log__EarlierContents *contents = earlier_backups_contents(record_of(work), arena);
    struct err err;
    if (!contents || work->role >= contents->n_roles) return false;
    order->kind = ORDER_KIND(DISCARD);
    order->current_generation = state_backup_target(work->context->lead->state)->generation;
    order->repository = repository_make(work, contents->roles[work->role], arena, &err);
    if (!order->repository) attempt_end(work, err.text);
    return order->repository != NULL;
}

static void order_start(struct earlier_work *work) {
    const struct backup_context *context = work->context;
    struct arena arena;
    arena_init(&arena, BACKUPS_ARENA_MAX);
    const Conclave__Log__EarlierContents *contents = earlier_backups_contents(record_of(work), &arena);
    const struct agent *agent = backup_agent_after(&context->policy, context->lead->state, work->agent);
    if (!contents) {
        attempt_end(work, "out of memory");
    } else if (work->role >= contents->n_roles) {
        attempt_end(work, NULL);
    } else if (!agent) {
        attempt_end(work, "no agent is available to delete the repositories of the roles");
    } else {
        work->order = backups_random_id();
        work->agent = agent->number;
    }
    arena_done(&arena);
}

void earlier_work_status(struct earlier_work *work, uint32_t agent, const Conclave__BackupLink__Status *status) {
    if (!work->order || status->id != work->order || agent != work->agent || status->state == ORDER_STATE(RUNNING))
        return;
    work->order = 0;
    work->role++;
    if (backups_status_failure(status)) attempt_end(work, status->error ? status->error : "unknown error");
}

void earlier_work_assign(struct earlier_work *work, uint64_t now_ms, struct assignments *ret) {
    const struct backup_context *context = work->context;
    if (backups_suspension(context->lead->state)) {
        earlier_work_clear(work);
        return;
    }
    const struct earlier_backups *earlier = record_of(work);
    if (work->step != EARLIER_IDLE && (!earlier || (work->deletes && !is_due(work, earlier)))) attempt_stop(work);
    if (work->step == EARLIER_IDLE) attempt_start(work, now_ms);
    if (work->step != EARLIER_ROLES) return;
    if (!work->order || !agents_can_back_up(context->parts->agents, work->agent)) order_start(work);
    if (work->order) assignments_add(ret, (struct assignment){work->agent, work->order, order_fill, work});
}
