/* SPDX-License-Identifier: Apache-2.0 */
#include "consensus/replica/repair_verdict.h"

static bool is_damaged(const struct repair_member *m) {
    return m->report && m->report->non_voting != 0;
}

/* Returns the lowest term of the required reports, or 0 if one of them is not from a term after all losses. */
static uint64_t term_after_losses(const struct repair_member *members, size_t n) {
    uint64_t last_loss = 0, lowest = UINT64_MAX;
    for (const struct repair_member *m = members; m < members + n; m++) {
        if (!m->is_required) continue;
        if (m->report->non_voting > last_loss) last_loss = m->report->non_voting;
        if (m->report->term < lowest) lowest = m->report->term;
    }
    return lowest > last_loss ? lowest : 0;
}

/* Follows rule 3. *ret is zero at first, and gets the latest known extent that `end` does not reach. */
static bool missing_find(const struct repair_member *members, size_t n, unsigned voters, struct log_place end,
                         struct log_extent *ret) {
    unsigned unknown = 0;
    bool found = false;
    for (const struct repair_member *m = members; m < members + n; m++) {
        if (m->report && m->report->accepts_loss) return false;
        if (!m->is_required || !is_damaged(m) || log_extent_reached(&m->report->lost, end)) continue;
        if (m->report->lost.end.index == 0) {
            unknown++;
        } else if (log_place_before(ret->end, m->report->lost.end)) {
            *ret = m->report->lost;
            found = true;
        }
    }
    return found || 2 * unknown >= voters;
}

struct repair_verdict repair_judge(const struct repair_member *members, size_t n, struct log_place end) {
    struct repair_verdict verdict = {.kind = REPAIR_COMPLETE};
    unsigned voters = 0, damaged = 0;
    for (const struct repair_member *m = members; m < members + n; m++) {
        voters += m->is_voter;
        damaged += m->is_voter && is_damaged(m);
    }
    if (voters - damaged > voters / 2) return (struct repair_verdict){.kind = REPAIR_ELECTABLE};
    for (const struct repair_member *m = members; m < members + n; m++)
        if (m->is_required && !m->report) return (struct repair_verdict){.kind = REPAIR_SILENT, .member = m->id};
    for (const struct repair_member *m = members; m < members + n; m++)
        if (m->report && log_place_before(end, m->report->end)) return (struct repair_verdict){.kind = REPAIR_PENDING};
    verdict.claim = voters > 0 ? term_after_losses(members, n) : 0;
    if (verdict.claim == 0) return (struct repair_verdict){.kind = REPAIR_PENDING};
    if (missing_find(members, n, voters, end, &verdict.extent)) verdict.kind = REPAIR_MISSING;
    return verdict;
}
