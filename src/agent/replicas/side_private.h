/* SPDX-License-Identifier: Apache-2.0
 * What the files behind side.h share. */
#ifndef CONCLAVE_AGENT_REPLICAS_SIDE_PRIVATE_H
#define CONCLAVE_AGENT_REPLICAS_SIDE_PRIVATE_H

#include "agent/replicas/side.h"

#define DOUBT_MS 10000 /* without a connection, before an incomplete primary tells the log that it waits */

static inline const struct replica_view *view_of(const struct side *s) {
    return &s->wanted.order.view;
}

/* The role in the log. `facts.primary` is the role in DRBD. */
static inline bool is_primary(const struct side *s) {
    return side_is_primary(&s->wanted, s->self);
}

static inline bool is_leaving(const struct side *s) {
    return s->facts.halts && !s->facts.in_use;
}

static inline uint64_t ordered_session(const struct side *s) {
    return session_of(load_u64(s->wanted.key), load_u64(s->wanted.order.peer_key));
}

/* Whether DRBD's bitmaps are known to cover every difference between the two disks. */
static inline bool is_proven(const struct side *s) {
    return s->wanted.proven_session == ordered_session(s);
}

static inline bool repair_is_pending(const struct side *s) {
    return s->wanted.order.repair && s->wanted.order.repair != s->file_system.repaired;
}

/* ---- side_state.c ---- */

bool side_is_saved(const struct side *s);
bool side_link_fits(const struct side *s);
bool side_link_is_as_ordered(const struct side *s);
bool side_wants_checksums(const struct side *s);
bool side_is_connected(const struct side *s);
bool side_is_in_sync(const struct side *s);
bool side_is_complete(const struct side *s);
bool side_is_usable(const struct side *s);
bool side_is_chosen(const struct side *s);
bool side_may_write_alone(const struct side *s);
bool side_begins_alone(const struct side *s);
bool side_serves_from_peer(const struct side *s);
bool side_needs_last_peer(const struct side *s);
bool side_drops_peer(const struct side *s);
bool side_grows_alone(const struct side *s);
bool side_wants_link(const struct side *s);
bool side_must_invalidate(const struct side *s);

/* ---- side_proof.c ---- */

/* Replaces the key. With `clean`, the proof may be carried over to the new one. */
void proof_rotate_key(struct side *s, const uint8_t random[16], bool clean);
void proof_take_order(struct side *s, const struct replica_order *order);
void proof_observe(struct side *s, uint64_t bytes_read);
/* The connection is about to be configured with the present keys. */
void proof_link(struct side *s);
bool proof_needs_verify(const struct side *s);
bool proof_needs_resync(const struct side *s);

#endif
