/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/link/standby.h"

#define PAUSE_FIRST_MS 200
#define PAUSE_MAX_MS   3200
#define CROWD_PINGS    4 /* intervals, over which a crowd spreads its handshakes with a master that returns */

struct standby *standby_after(struct standbys *all, const struct standby *before) {
    for (size_t i = before ? (size_t)(before - all->items) + 1 : 0; i < all->end; i++)
        if (all->items[i].address.port) return &all->items[i];
    return NULL;
}

struct standby *standby_at(struct standbys *all, const struct address *address) {
    for (struct standby *s = NULL; (s = standby_after(all, s));)
        if (address_same(&s->address, address)) return s;
    return NULL;
}

static bool is_among(const struct address *address, const struct address *list, size_t count) {
    for (size_t i = 0; i < count; i++)
        if (address_same(address, &list[i])) return true;
    return false;
}

void standbys_follow(struct standbys *all, const struct master_list *list, void (*drop)(struct conn *conn)) {
    all->count = list->learned ? list->learned : list->count;
    for (struct standby *s = NULL; (s = standby_after(all, s));) {
        if (is_among(&s->address, list->items, all->count)) continue;
        if (s->conn) drop(s->conn);
        tls_ticket_done(&s->ticket);
        *s = (struct standby){0};
    }
    for (size_t i = 0, place = 0; i < all->count; i++) {
        if (standby_at(all, &list->items[i])) continue;
        while (all->items[place].address.port)
            place++;
        all->items[place].address = list->items[i];
        if (all->end <= place) all->end = place + 1;
    }
}

void standbys_done(struct standbys *all) {
    for (struct standby *s = NULL; (s = standby_after(all, s));)
        tls_ticket_done(&s->ticket);
}

/* A crowd loses a master all at once. It then keeps out of the way of the election for one interval. */
void standby_pause(struct standby *s, uint64_t now_ms, uint32_t crowd_ping_ms, struct rng *rng) {
    s->pause_ms = s->pause_ms == 0 ? PAUSE_FIRST_MS : s->pause_ms < PAUSE_MAX_MS ? s->pause_ms * 2 : PAUSE_MAX_MS;
    if (crowd_ping_ms)
        s->due_ms = now_ms + crowd_ping_ms + rng_below(rng, (uint64_t)crowd_ping_ms * CROWD_PINGS);
    else
        s->due_ms = now_ms + s->pause_ms / 2 + rng_below(rng, s->pause_ms / 2);
}
