/* SPDX-License-Identifier: Apache-2.0 */
#include "consensus/raft/border.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"

void border_connect(struct border *b, struct raft *core) {
    CHECK(core && !b->core);
    b->core = core;
}

uint64_t border_now(const struct border *b) {
    return b->config->now_ms(b->config->ctx);
}

bool border_silent(const struct border *b) {
    return b->dead || b->closing;
}

bool border_has_lost_entries(const struct border *b) {
    return b->config->has_lost_entries && b->config->has_lost_entries(b->config->ctx);
}

void border_close(struct border *b) {
    CHECK(!b->closing);
    b->closing = true;
}

void border_fail(struct border *b, enum guard_fatal kind, const char *fmt, ...) {
    if (b->dead) return;
    b->dead = true;
    char why[192];
    va_list ap;
    va_start(ap, fmt);
    vsnprintf(why, sizeof why, fmt, ap);
    va_end(ap);
    b->config->fatal(b->config->ctx, kind, why);
}

/* ---- in and out ---- */

/* A leader commits by counting only what it wrote in its own term. The only voter commits what is on its disk, a
 * follower no more than the request that it answers has verified. An installed snapshot is committed as it is. */
static bool commit_allowed(const struct border *b) {
    const struct raft *core = b->core;
    uint64_t commit = core_commit_index(core);
    if (commit <= b->seen_commit || core->state == RAFT_UNAVAILABLE) return true;
    if (b->request.kind != REQUEST_NONE) return commit <= b->request.commit_max;
    if (core_voters(core) == 1) return commit <= b->disk->last;
    return core_term_at(core, commit) == core_term(core);
}

void border_enter(struct border *b, const struct border_request *request) {
    CHECK(b->core && !b->inside);
    b->inside = true;
    b->request = request ? *request : (struct border_request){.kind = REQUEST_NONE};
}

void border_leave(struct border *b) {
    CHECK(b->inside);
    uint64_t commit = core_commit_index(b->core);
    if (CORRECTS(COMMIT_CHECK) && !b->dead && !commit_allowed(b))
        border_fail(b, GUARD_FATAL_BREACH,
                    "commit index %" PRIu64 " in term %" PRIu64 " is not justified (state %d, last %" PRIu64 ")",
                    commit, core_term(b->core), (int)b->core->state, b->seen_commit);
    if (commit > b->seen_commit) b->seen_commit = commit;
    b->inside = false;
    b->request = (struct border_request){.kind = REQUEST_NONE};
}

void border_settle(struct border *b) {
    b->settle(b->owner);
}

int border_start(struct border *b) {
    CHECK(b->core && !b->started);
    border_enter(b, NULL);
    /* What load finds is committed or not as the core decides. Only from here on can it be judged. */
    b->seen_commit = UINT64_MAX;
    int rc = raft_start(b->core);
    b->seen_commit = core_commit_index(b->core);
    b->seen_applied = core_applied_index(b->core);
    border_leave(b);
    b->started = rc == 0;
    return rc;
}

/* ---- what must hold ---- */

uint64_t border_apply_index(struct border *b) {
    uint64_t index = core_applied_index(b->core) + 1;
    if (b->dead) return 0;
    b->count.applies_checked++;
    if (!CORRECTS(COMMIT_CHECK)) return index;
    if (index <= core_commit_index(b->core) && commit_allowed(b)) return index;
    border_fail(b, GUARD_FATAL_BREACH,
                "apply of entry %" PRIu64 ": commit index %" PRIu64 " in term %" PRIu64 " is not justified", index,
                core_commit_index(b->core), core_term(b->core));
    return 0;
}

static const char *broken(const struct border *b) {
    const struct raft *core = b->core;
    uint64_t commit = core_commit_index(core), applied = core_applied_index(core), stored = core_stored_index(core);
    if (core_term(core) < b->seen_term) return "the term went back";
    if (core_term(core) != b->disk->term) return "the term differs from the disk's";
    if (core->voted_for != b->disk->vote) return "the vote differs from the disk's";
    if (b->disk->unstored && core->state != RAFT_CANDIDATE) return "term and vote are not stored";
    if (commit < b->seen_commit) return "the commit index went back";
    if (applied < b->seen_applied) return "the applied index went back";
    if (applied > commit) return "more is applied than committed";
    if (commit > core_last_index(core)) return "more is committed than the log has";
    if (stored > core_last_index(core)) return "more is stored than the log has";
    if (stored > b->disk->last) return "more is stored than the disk has";
    return NULL;
}

void border_check(struct border *b) {
    const struct raft *core = b->core;
    CHECK(!b->inside);
    if (!b->started || border_silent(b)) return;
    if (core->state == RAFT_UNAVAILABLE) {
        border_fail(b, GUARD_FATAL_UNAVAILABLE, "the core is unavailable: %s", core->errmsg);
        return;
    }
    if (!CORRECTS(INVARIANTS)) return;
    b->count.checks++;
    const char *what = broken(b);
    if (what) {
        border_fail(b, GUARD_FATAL_BREACH,
                    "%s (term %llu/%" PRIu64 " commit %llu/%" PRIu64 " applied %llu/%" PRIu64 " last %" PRIu64
                    " stored %llu/%" PRIu64 ")",
                    what, core->current_term, b->disk->term, core->commit_index, b->seen_commit, core->last_applied,
                    b->seen_applied, core_last_index(core), core->last_stored, b->disk->last);
        return;
    }
    b->seen_term = core_term(core);
    b->seen_applied = core_applied_index(core);
}

/* ---- what several modules do ---- */

int border_send(struct border *b, const struct raft_message *message) {
    return b->inner->send(b->inner, NULL, message, NULL);
}

void border_hurry(struct border *b) {
    CHECK(core_leads(b->core));
    for (unsigned i = 0; i < core_members(b->core)->n; i++)
        b->core->leader_state.progress[i].last_send = 0;
}

void border_clamp_commit(struct border *b, struct raft_append_entries *args) {
    uint64_t verified = args->prev_log_index + args->n_entries;
    if (args->leader_commit <= verified) return;
    args->leader_commit = verified;
    b->count.commits_clamped++;
}

static uint64_t id_at(const uint8_t *peer) {
    raft_id id;
    memcpy(&id, peer, sizeof id);
    return id;
}

void *border_peer(const struct border *b, void *peers, size_t size, uint64_t id) {
    uint8_t *found = NULL;
    if (id == 0 || id == b->core->id || !core_member(b->core, id)) return NULL;
    for (unsigned i = 0; i < BORDER_PEERS_MAX; i++) {
        uint8_t *peer = (uint8_t *)peers + i * size;
        uint64_t theirs = id_at(peer);
        if (theirs == id) return peer;
        if (!found && (theirs == 0 || !core_member(b->core, theirs))) found = peer;
    }
    if (!found) return NULL;
    memset(found, 0, size);
    memcpy(found, &id, sizeof id);
    return found;
}
