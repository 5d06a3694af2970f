/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/sites/resolver_retry.h"

#include <sys/param.h>

static bool may_get_certificate(const struct site_entry *site) {
    const struct site_findings *f = &site->findings;
    return site->needs_certificate && f->served.is_known && !f->served.expires_wall_ms &&
           f->dns != SITE_DNS(ELSEWHERE) && f->dns != SITE_DNS(UNRESOLVED);
}

bool resolver_retry_take(struct resolver_retry *r, const struct site_table *sites, uint64_t now_ms) {
    bool is_missing = false, has_moved = false;
    for (size_t i = 0; i < sites->count; i++) {
        if (!may_get_certificate(sites->entries[i])) continue;
        is_missing = true;
        has_moved |= sites->entries[i]->findings.has_moved;
    }
    if (!is_missing) {
        r->due_ms = r->pause_ms = 0;
        return false;
    }
    const bool is_early = has_moved && now_ms >= r->early_ms, is_due = is_early || (r->due_ms && now_ms >= r->due_ms);
    if (r->due_ms && !is_due) return false;
    r->pause_ms = is_early || !r->pause_ms ? RESOLVER_PAUSE_MIN_MS : MIN(2 * r->pause_ms, RESOLVER_PAUSE_MAX_MS);
    r->due_ms = now_ms + r->pause_ms;
    if (is_early) r->early_ms = r->due_ms;
    for (size_t i = 0; is_due && i < sites->count; i++)
        sites->entries[i]->findings.has_moved = false;
    return is_due;
}
