/* SPDX-License-Identifier: Apache-2.0
 * Keeps the proof of the log's length (proof.h) close behind the log. No append waits for it. */
#include "consensus/log/store_private.h"

static void proof_work(void *data) {
    struct store *s = data;
    s->proof.status = proof_write(s->config.disk, &s->identity, &s->proof.next, NULL);
    if (s->proof.status == 0 && !s->proof.is_linked) s->proof.status = disk_sync_dir(s->config.disk, NULL);
    s->proof.is_linked |= s->proof.status == 0;
}

/* A failed write leaves the other slot intact, and is repeated. The disk probe reports a disk that keeps failing. */
static void proof_done(void *data) {
    struct store *s = data;
    s->proof.running = false;
    if (s->proof.status == 0) s->proof.stored = s->proof.next;
    s->proof.written(s);
}

static bool proof_lags(const struct store *s) {
    if (!s->config.repairs_itself || !s->loaded || s->dead) return false;
    return wal_last_records(s->wal).group > (s->proof.running ? s->proof.next : s->proof.stored).group;
}

static void proof_start(struct store *s) {
    struct store_proof *p = &s->proof;
    const struct wal_mark last = wal_last_records(s->wal);
    p->next = (struct log_proof){last.group, last.end, s->vote.version, .slot = p->stored.group ? !p->stored.slot : 0};
    p->running = true;
    p->due_ms = 0;
    p->job = (struct disk_job){.work = proof_work, .done = proof_done, .data = s};
    disk_run(s->config.disk, &p->job);
}

void store_proof_tick(struct store *s, uint64_t now_ms) {
    struct store_proof *p = &s->proof;
    if (!proof_lags(s)) return;
    if (p->due_ms == 0) p->due_ms = now_ms + PROOF_DELAY_MS;
    if (now_ms >= p->due_ms && !p->running) proof_start(s);
}

bool store_proof_finish(struct store *s) {
    struct store_proof *p = &s->proof;
    if (!p->running && !p->is_last && proof_lags(s)) {
        p->is_last = true;
        proof_start(s);
    }
    return !p->running;
}
