/* SPDX-License-Identifier: Apache-2.0
 * Planted bugs in the detection and repair of damaged logs. */
#include <string.h>

#include "../../../mutants/mutant.h"
#include "base/array.h"
#include "base/check.h"
#include "consensus/log/progress.h"
#include "consensus/log/proof.h"
#include "consensus/log/store.h"
#include "consensus/replica/repair.h"
#include "consensus/replica/repair_verdict.h"

__typeof__(proof_read) __real_proof_read, __wrap_proof_read;
__typeof__(proof_write) __real_proof_write, __wrap_proof_write;
__typeof__(store_lost_extent) __real_store_lost_extent, __wrap_store_lost_extent;
__typeof__(repair_judge) __real_repair_judge, __wrap_repair_judge;
__typeof__(repair_trusts) __real_repair_trusts, __wrap_repair_trusts;
__typeof__(chain_plan) __real_chain_plan, __wrap_chain_plan;

int __wrap_proof_read(struct disk *disk, const struct identity *identity, struct log_proof *ret, struct err *err) {
    int rc = __real_proof_read(disk, identity, ret, err);
    if (MUTANT(PROOF_IGNORED)) *ret = (struct log_proof){0};
    return rc;
}

static int sync_skip(struct disk *disk, const char *name, struct err *err) {
    (void)disk, (void)name, (void)err;
    return 0;
}

int __wrap_proof_write(struct disk *disk, const struct identity *identity, const struct log_proof *proof,
                       struct err *err) {
    const struct disk_ops *ops = disk->ops;
    struct disk_ops lazy = *ops;
    lazy.sync = sync_skip;
    if (MUTANT(PROOF_UNSYNCED)) disk->ops = &lazy;
    int rc = __real_proof_write(disk, identity, proof, err);
    disk->ops = ops;
    return rc;
}

struct log_extent __wrap_store_lost_extent(const struct store *s) {
    return MUTANT(EXTENT_FORGOTTEN) ? (struct log_extent){{1, 1}, 0} : __real_store_lost_extent(s);
}

struct repair_verdict __wrap_repair_judge(const struct repair_member *members, size_t n, struct log_place end) {
    static struct repair_report reports[8];
    struct repair_member changed[ARRAY_SIZE(reports)];
    if (!MUTANT(SILENCE_IGNORED) && !MUTANT(BETTER_LOG_IGNORED)) return __real_repair_judge(members, n, end);
    CHECK(n <= ARRAY_SIZE(changed));
    for (size_t i = 0; i < n; i++) {
        changed[i] = members[i];
        if (MUTANT(SILENCE_IGNORED) && !members[i].report) changed[i].is_required = false;
        if (!MUTANT(BETTER_LOG_IGNORED) || !members[i].report) continue;
        memcpy(&reports[i], members[i].report, offsetof(struct repair_report, runs));
        reports[i].end = end;
        changed[i].report = &reports[i];
    }
    return __real_repair_judge(changed, n, end);
}

bool __wrap_repair_trusts(const struct repair *r, uint64_t candidate) {
    return MUTANT(CLAIM_UNCHECKED) || __real_repair_trusts(r, candidate);
}

bool __wrap_chain_plan(const struct chain_log *ours, const struct entry_runs *const *sources, size_t n_sources,
                       struct chain_step *ret) {
    if (MUTANT(BETTER_LOG_IGNORED)) n_sources = 1;
    bool found = __real_chain_plan(ours, sources, n_sources, ret);
    const struct entry_run *last = ours->runs->n ? &ours->runs->items[ours->runs->n - 1] : NULL;
    if (found && MUTANT(CHAIN_BY_INDEX) && last && last->last < ret->last && last->term <= ret->term)
        ret->prev = (struct log_place){last->last, last->term};
    return found;
}
