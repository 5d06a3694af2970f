/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/planner/backup_leases.h"

#include <stdio.h>

#include "base/array.h"
#include "base/check.h"
#include "base/lease.h"
#include "scheduler/state/backups/backup_status.h"
#include "wire/utf8.h"

struct entry {
    uint64_t lease, expiry_ms;
    bool is_closed;
};

void backup_leases_init(struct backup_leases *leases) {
    slab_init(&leases->entries, sizeof(struct entry));
}

void backup_leases_clear(struct backup_leases *leases) {
    slab_done(&leases->entries);
}

static struct entry *entry_of(struct backup_leases *leases, const struct backup_repository *r, uint64_t now_ms) {
    struct entry *entry = slab_get(&leases->entries, r->number);
    CHECK(r->lease);
    if (!entry) entry = slab_put(&leases->entries, r->number);
    if (entry->lease != r->lease)
        *entry = (struct entry){.lease = r->lease, .expiry_ms = now_ms + lease_wait_ms(BACKUP_LEASE_MS)};
    return entry;
}

bool backup_lease_is_wanted(const struct state *state, const struct backup_repository *r) {
    if (r->revoked || backups_suspension(state)) return false;
    if (r->work == BACKUP_WORK(UPLOAD_IMAGE)) return state_image(state, r->subject) != NULL;
    if (r->work == BACKUP_WORK(UPLOAD_VOLUME)) {
        const struct point *point = state_point(state, r->point);
        return point && point_is_usable(point) && state_volume(state, r->subject);
    }
    /* Only uploads outlive a term. The previous leader's worker is gone, and a prune needs a new reconciliation. */
    if (r->term != state_leader(state)->term) return false;
    return r->work != BACKUP_WORK(MAINTAIN) || !backups_are_in_use(state, r->role);
}

bool backup_lease_has_expired(struct backup_leases *leases, const struct backup_repository *r, uint64_t now_ms) {
    return now_ms >= entry_of(leases, r, now_ms)->expiry_ms;
}

bool backup_lease_renew(struct backup_leases *leases, const struct state *state, const struct backup_repository *r,
                        uint64_t now_ms) {
    struct entry *entry = entry_of(leases, r, now_ms);
    if (entry->is_closed || now_ms >= entry->expiry_ms || !backup_lease_is_wanted(state, r)) return false;
    entry->expiry_ms = now_ms + lease_wait_ms(BACKUP_LEASE_MS);
    return true;
}

void backup_lease_close(struct backup_leases *leases, const struct backup_repository *r, uint64_t now_ms) {
    entry_of(leases, r, now_ms)->is_closed = true;
}

uint64_t backup_retry_delay_ms(uint32_t earlier_failures) {
    static const uint64_t delays_ms[] = {5000, 15000, 60000, 300000, 900000, 1800000};
    return delays_ms[earlier_failures < ARRAY_SIZE(delays_ms) ? earlier_failures : ARRAY_SIZE(delays_ms) - 1];
}

void backup_end_make(const struct state *state, const struct backup_repository *r, uint32_t failure, const char *error,
                     struct backup_end *ret) {
    Conclave__Log__BackupEnd *c = &ret->command;
    conclave__log__backup_end__init(c);
    c->lease = r->lease;
    c->role = r->role;
    c->has_retry_ms = true;
    c->retry_ms = backup_retry_delay_ms(backup_work_is_maintenance(r->work) ? r->maintenance_failures : r->failures);
    if (!failure) return;
    c->has_failure = true;
    c->failure = (Conclave__Backup__Failure)failure;
    if (failure == BACKUP_WORK_FAILURE(EXPIRED) && !backup_lease_is_wanted(state, r)) return; /* an interruption */
    (void)snprintf(ret->error, sizeof ret->error, "on %.64s: %.400s", r->agent ? r->machine : "the leader",
                   error ? error : "unknown error");
    c->error = utf8_repair(ret->error);
}
