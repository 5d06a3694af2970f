/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/backups/context.h"

#include <stdlib.h>

#include "base/clock.h"
#include "base/rng.h"

struct confirmation {
    struct backup_context *context;
    struct lease_request request;
    uint64_t term;
};

static void on_applied(void *ctx, int status, const struct outcome *outcome) {
    struct backup_context *context = ctx;
    context->proposals--;
    if (status == 0 && outcome->code == OUTCOME_OK) context->policy_ms = 0;
}

void backups_propose(void *context, const struct command *command) {
    struct backup_context *c = context;
    if (leader_propose(c->lead, NULL, command, on_applied, c) == 0) c->proposals++;
}

uint64_t backups_random_id(void) {
    uint64_t id;
    random_bytes(&id, sizeof id);
    return id | 1;
}

void backups_release(struct backup_context *context, const struct backup_repository *r, struct backup_end *end) {
    backup_lease_close(&context->leases, r, clock_mono_ms());
    backups_propose(context, COMMAND_OF(backup_end, &end->command));
}

void backups_fail(struct backup_context *context, const struct backup_repository *r, uint32_t failure,
                  const char *error) {
    struct backup_end end;
    backup_end_make(context->lead->state, r, failure, error, &end);
    backups_release(context, r, &end);
}

const struct backup_repository *backups_repository_of_lease(const struct state *state, uint64_t lease) {
    for (const struct backup_repository *r = NULL; lease && (r = backup_repository_after(state, r));)
        if (r->lease == lease) return r;
    return NULL;
}

/* A follower's read succeeds too, so the term must still be that of the request. */
static void on_confirmed(void *ctx, int status) {
    struct confirmation *c = ctx;
    const struct leader *lead = c->context->lead;
    bool is_confirmed = status == 0 && lead->current && lead->term == c->term;
    const struct backup_repository *r =
        is_confirmed ? backups_repository_of_lease(lead->state, c->request.lease) : NULL;
    if (r && backup_lease_renew(&c->context->leases, lead->state, r, clock_mono_ms()))
        c->request.granted(c->request.ctx, r, c->request.asked_ms);
    free(c);
}

void backups_renew(struct backup_context *context, struct lease_request request) {
    struct confirmation *c = malloc(sizeof *c);
    if (!c) return; /* the holder asks again */
    *c = (struct confirmation){context, request, context->lead->term};
    replica_read(context->lead->replica, on_confirmed, c);
}

uint32_t backups_status_failure(const Conclave__BackupLink__Status *status) {
    if (status->state == ORDER_STATE(DONE)) return 0;
    return status->has_failure ? status->failure : BACKUP_WORK_FAILURE(OTHER);
}
