/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/backups/role_work.h"

#include <stdio.h>

#include "base/clock.h"
#include "scheduler/node/backup_secrets.h"
#include "scheduler/node/keyring.h"
#include "scheduler/planner/backup_manifest.h"
#include "scheduler/state/backups/backup_holds.h"
#include "wire/utf8.h"

typedef Conclave__BackupLink__Order Order;

/* An agent that restarts during an upload leaves a lock without failing, so maintenance always unlocks. */
static bool maintenance_fill(const struct state *state, const struct backup_repository *r, struct arena *arena,
                             Order *order) {
    order->kind = ORDER_KIND(MAINTAIN);
    order->unlock = true;
    order->has_prune = true;
    order->prune = !state_backup_target(state)->append_only && r->term == state_leader(state)->term;
    order->keep = backup_keep_list(state, r, arena);
    order->n_keep = r->snapshots;
    order->has_check_parts = true;
    order->check_parts = BACKUP_CHECK_PARTS;
    order->has_check_round = true;
    order->check_round = r->checks;
    return order->keep != NULL;
}

static bool order_fill(void *ctx, struct arena *arena, Order *order) {
    const struct backup_context *context = ctx;
    const struct state *state = context->lead->state;
    const struct backup_repository *r = backups_repository_of_lease(state, order->id);
    order->repository =
        backup_repository_open(keyring_keys(context->lead->keyring), state_backup_target(state), r->role, arena, NULL);
    if (!order->repository) return false;
    order->has_incarnation = true;
    order->incarnation = backups_incarnation(state);
    order->has_unlock = true;
    order->unlock = r->unlock && !backup_target_is_shared(state_backup_target(state), state_cluster_ms(state));
    if (r->work == BACKUP_WORK(MAINTAIN)) return maintenance_fill(state, r, arena, order);
    order->has_read_back = order->read_back = r->damaged;
    order->has_verify = order->verify = r->verifies;
    if (r->verifies && r->snapshots) {
        order->keep = backup_keep_list(state, r, arena);
        order->n_keep = r->snapshots;
        if (!order->keep) return false;
    }
    if (r->work == BACKUP_WORK(UPLOAD_VOLUME)) {
        order->kind = ORDER_KIND(UPLOAD_VOLUME);
        order->has_point = true;
        order->point = r->point;
        return true;
    }
    const struct image *image = state_image(state, r->subject);
    order->kind = ORDER_KIND(UPLOAD_IMAGE);
    order->digest = image ? image->digest : NULL;
    return image != NULL;
}

/* Work that is no longer wanted stays listed, because a result frees the repository sooner than an expiry. */
void role_work_assign(struct backup_context *context, struct assignments *ret) {
    for (const struct backup_repository *r = NULL; (r = backup_repository_after(context->lead->state, r));)
        if (r->lease && r->agent && !r->revoked)
            assignments_add(ret, (struct assignment){r->agent, r->lease, order_fill, context});
}

static void lease_send(void *ctx, const struct backup_repository *r, uint64_t asked_ms) {
    const struct backup_context *context = ctx;
    Conclave__BackupLink__Lease lease = CONCLAVE__BACKUP_LINK__LEASE__INIT;
    lease.id = r->lease;
    lease.asked_ms = asked_ms;
    lease.lease_ms = BACKUP_LEASE_MS;
    agents_send_backup_lease(context->parts->agents, r->agent, lease);
}

static bool is_newly_absent(const struct state *state, const char *snapshot) {
    const uint64_t id = backup_point_id(snapshot);
    const struct point *point = state_point(state, id);
    return id && !(point && point->damaged);
}

void role_work_end_make(const struct state *state, const struct backup_repository *r,
                        const Conclave__BackupLink__Status *status, char *absent[COMMAND_POINTS_MAX],
                        struct backup_end *ret) {
    Conclave__Log__BackupEnd *c = &ret->command;
    backup_end_make(state, r, backups_status_failure(status), status->error, ret);
    if (status->snapshot && backup_point_id(status->snapshot)) c->snapshot = status->snapshot;
    c->has_bytes = status->has_bytes;
    c->bytes = status->bytes;
    c->has_added_bytes = status->has_added_bytes;
    c->added_bytes = status->added_bytes;
    c->has_repaired = c->repaired = status->repaired;
    c->absent = absent;
    /* The newest backups come last, and matter most. */
    for (size_t i = status->n_absent; i-- > 0 && c->n_absent < COMMAND_POINTS_MAX;)
        if (is_newly_absent(state, status->absent[i])) absent[c->n_absent++] = status->absent[i];
}

static void result_propose(struct backup_context *context, const struct backup_repository *r,
                           const Conclave__BackupLink__Status *status) {
    char *absent[COMMAND_POINTS_MAX];
    struct backup_end end;
    role_work_end_make(context->lead->state, r, status, absent, &end);
    backups_release(context, r, &end);
}

static void slowness_propose(struct backup_context *context, const struct backup_repository *r, const char *reported) {
    char reason[BACKUP_ERROR_MAX + 1];
    if (!*reported || *r->slowness || state_config(context->lead->state)->level < BACKUP_HOLDS_LEVEL) return;
    (void)snprintf(reason, sizeof reason, "%s", reported);
    backups_propose(context, COMMAND(backup_slow, .lease = r->lease, .role = r->role, .reason = utf8_repair(reason)));
}

void role_work_status(struct backup_context *context, uint32_t agent, const Conclave__BackupLink__Status *status,
                      uint64_t asked_ms) {
    const struct backup_repository *r = backups_repository_of_lease(context->lead->state, status->id);
    if (!r || r->agent != agent || backup_lease_has_expired(&context->leases, r, clock_mono_ms())) return;
    if (status->slowness && status->state == ORDER_STATE(RUNNING)) slowness_propose(context, r, status->slowness);
    if (status->state == ORDER_STATE(RUNNING))
        backups_renew(context, (struct lease_request){r->lease, asked_ms, lease_send, context});
    else
        result_propose(context, r, status);
}
