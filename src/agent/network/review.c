/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/network/review.h"

#include <ifaddrs.h>
#include <string.h>
#include <unistd.h>

#include "agent/network/kernel/netlink.h"
#include "base/clock.h"
#include "base/log.h"

#define PERIOD_MS_MAX 20000
#define PIECE_MS      4
#define PAUSE_MS      1
#define PROLONGED_S   3600 /* For at least half of this, an idle connection outlasts an agent that is down. */

static void due_set(struct review *r, uint64_t due_ms) {
    if (!r->due_ms || due_ms < r->due_ms) r->due_ms = due_ms;
}

void review_change_note(struct review *r, const struct rules_change *change) {
    struct slab_table *departures = &r->verdicts.departures;
    uint64_t now_ms = clock_mono_ms();
    r->prepared = false;
    if (change->redirects) due_set(r, now_ms);
    for (size_t i = 0; i < change->gone_count; i++) {
        uint64_t *departed_ms = slab_get(departures, change->gone[i]);
        *(uint64_t *)(departed_ms ? departed_ms : slab_put(departures, change->gone[i])) = now_ms;
        due_set(r, now_ms + (verdicts_machine_lost(r->verdicts.topology, change->gone[i]) ? 0 : DEPARTURE_GRACE_MS));
    }
}

/* ---- one walk ---- */

static void own_addresses_find(struct slab_table *ret) {
    struct ifaddrs *all = NULL;
    if (getifaddrs(&all) != 0) return;
    slab_done(ret);
    for (const struct ifaddrs *i = all; i; i = i->ifa_next) {
        struct sockaddr_in in;
        if (!i->ifa_addr || i->ifa_addr->sa_family != AF_INET) continue;
        memcpy(&in, i->ifa_addr, sizeof in);
        if (!slab_get(ret, ntohl(in.sin_addr.s_addr))) (void)slab_put(ret, ntohl(in.sin_addr.s_addr));
    }
    freeifaddrs(all);
}

/* The kernel does not tell the numbers that a reset needs. So the client is prompted, and whoever gets its answer now,
 * another copy or the chain `refuse`, knows no such connection and resets it. */
static void on_connection(void *ctx, const struct connection *c) {
    struct review *r = ctx;
    enum verdict verdict = verdict_of(&r->verdicts, c, r->began_ms);
    if (verdict == VERDICT_KEEP && c->timeout_s < PROLONGED_S / 2) connection_prolong(r->change_fd, c, PROLONGED_S);
    if (verdict == VERDICT_FORGET || verdict == VERDICT_RESET) connection_forget(r->change_fd, c);
    if (verdict == VERDICT_RESET) connection_prompt(c);
    r->resets += verdict == VERDICT_RESET;
}

static void walk_stop(struct review *r) {
    (void)uv_timer_stop(&r->piece);
    if (r->walk_fd >= 0) (void)close(r->walk_fd);
    if (r->change_fd >= 0) (void)close(r->change_fd);
    r->walk_fd = r->change_fd = -1;
}

static bool walk_begin(struct review *r) {
    r->walk_fd = netlink_open(NETLINK_NETFILTER);
    r->change_fd = netlink_open(NETLINK_NETFILTER);
    if (r->walk_fd < 0 || r->change_fd < 0 || connections_walk_begin(r->walk_fd) != 0) {
        walk_stop(r);
        return false;
    }
    own_addresses_find(&r->verdicts.own_addresses);
    r->began_ms = clock_mono_ms();
    r->due_ms = r->resets = 0;
    return true;
}

static void walk_end(struct review *r) {
    const uint64_t *departed_ms;
    walk_stop(r);
    if (r->resets) log_event(LOG_INFO, "connections_reset", "count=%zu why=\"their copies are gone\"", r->resets);
    for (uint64_t copy = 0; (departed_ms = slab_next(&r->verdicts.departures, copy, &copy)); copy++)
        if (r->began_ms >= *departed_ms + DEPARTURE_GRACE_MS)
            slab_drop(&r->verdicts.departures, copy);
        else
            due_set(r, *departed_ms + DEPARTURE_GRACE_MS);
}

/* Returns false if the walk has ended. */
static bool piece_work(struct review *r) {
    if (!r->prepared) verdicts_prepare(&r->verdicts);
    r->prepared = true;
    for (uint64_t end_ms = clock_mono_ms() + PIECE_MS; connections_walk_step(r->walk_fd, on_connection, r);)
        if (clock_mono_ms() >= end_ms) return true;
    walk_end(r);
    return false;
}

static void on_piece(uv_timer_t *timer) {
    (void)piece_work(timer->data);
}

void review_tick(struct review *r) {
    uint64_t now_ms = clock_mono_ms(), period_ms = (uint64_t)connections_idle_timeout_s() * 1000 / 3;
    if (!period_ms || period_ms > PERIOD_MS_MAX) period_ms = PERIOD_MS_MAX;
    bool due = (r->due_ms && now_ms >= r->due_ms) || now_ms >= r->began_ms + period_ms;
    if (due && r->walk_fd < 0 && walk_begin(r)) (void)uv_timer_start(&r->piece, on_piece, 0, PAUSE_MS);
}

/* ---- life ---- */

void review_finish(struct review *r) {
    walk_stop(r);
    for (bool goes_on = walk_begin(r); goes_on;)
        goes_on = piece_work(r);
    verdicts_done(&r->verdicts);
    r->prepared = false;
}

void review_init(struct review *r, uv_loop_t *loop, const struct topology *topology) {
    *r = (struct review){.walk_fd = -1, .change_fd = -1};
    verdicts_init(&r->verdicts, topology);
    (void)uv_timer_init(loop, &r->piece);
    r->piece.data = r;
}

void review_close(struct review *r) {
    walk_stop(r);
    verdicts_done(&r->verdicts);
    uv_close((uv_handle_t *)&r->piece, NULL);
}
