/* SPDX-License-Identifier: Apache-2.0
 * An agent's BACKUP_REPORT frame. Any result that the leader accepts must release the lease and keep the state
 * valid. */
#include "backup_random.h"
#include "base/check.h"
#include "base/rng.h"
#include "scheduler/backups/role_work.h"
#include "scheduler/state/command.h"

#define WORK_KINDS BACKUP_WORK(MAINTAIN) /* those of agents */

static enum outcome_code command_apply(struct state *state, struct made command) {
    static struct outcome outcome;
    struct command_batch *batch = command_batch_new();
    struct effects effects = {0};
    CHECK(state_follow(state, batch, state_applied_index(state) + 1, 0, command.data, command.len, &outcome, &effects,
                       NULL) == 0);
    effects_done(&effects);
    command_batch_free(batch);
    return outcome.code;
}

static const struct backup_repository *lease_find(const struct state *state, uint32_t work) {
    for (const struct backup_repository *r = NULL; (r = backup_repository_after(state, r));)
        if (r->lease && !r->revoked && r->work == work) return r;
    return NULL;
}

static uint32_t below(void *rng, uint32_t n) {
    return (uint32_t)rng_below(rng, n);
}

/* Searches random histories for a state in which an agent holds a lease for this work. */
static void state_prepare(uint32_t work, struct buf *ret) {
    buf_init(ret, 64u << 20);
    for (uint64_t seed = 1; ret->len == 0; seed++) {
        struct rng rng;
        struct draw draw = {.below = below, .ctx = &rng, .cluster_ms = 1000};
        struct state *state = state_new();
        CHECK(seed < 200);
        rng_seed(&rng, seed);
        for (int step = 0; step < 3000 && !lease_find(state, work); step++)
            (void)command_apply(state, backup_random(&draw, state));
        if (lease_find(state, work)) CHECK(state_snapshot(state, ret) == 0);
        state_free(state);
    }
}

static void status_apply(const Conclave__BackupLink__Status *status) {
    static struct buf prepared[WORK_KINDS];
    struct buf *saved = &prepared[status->id % WORK_KINDS];
    const uint32_t work = 1 + (uint32_t)(status->id % WORK_KINDS);
    char *absent[COMMAND_POINTS_MAX];
    struct backup_end end;
    if (!saved->len) state_prepare(work, saved);
    struct state *state = state_new();
    CHECK(state_restore(state, saved->data, saved->len, NULL) == 0);
    const struct backup_repository *r = lease_find(state, work);
    role_work_end_make(state, r, status, absent, &end);
    make_time(state_cluster_ms(state), 1);
    CHECK(command_apply(state, make_packed(COMMAND_OF(backup_end, &end.command)->message)) == OUTCOME_OK);
    CHECK(!r->lease && state_check(state, NULL) == 0);
    state_free(state);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct arena arena;
    arena_init(&arena, BACKUPS_ARENA_MAX);
    const Conclave__BackupLink__Report *report = backup_report_parse(data, size, &arena);
    for (size_t i = 0; report && i < report->n_orders; i++)
        if (report->orders[i]->state != ORDER_STATE(RUNNING)) status_apply(report->orders[i]);
    arena_done(&arena);
    return 0;
}
