/* SPDX-License-Identifier: Apache-2.0 */
#include "consensus/replica/handover.h"

#include <string.h>

#include "consensus/peers/peers.h"
#include "wire/utf8.h"

#define NOTE_MARK 4 /* no protobuf message starts with this byte */
#define CAUSE_AT  1
#define TERM_AT   2
#define USER_AT   10

void handover_announce(const struct local *local, const struct replica_change *change) {
    const struct raft_configuration *members = core_members(&local->core);
    uint8_t note[USER_AT + ELECTION_USER_BYTES] = {NOTE_MARK, (uint8_t)change->cause};
    const char *user = change->user ? change->user : "";
    size_t user_len = strnlen(user, ELECTION_USER_BYTES - 1);
    store_u64(note + TERM_AT, core_term(&local->core));
    memcpy(note + USER_AT, user, user_len);
    for (unsigned i = 0; i < members->n; i++)
        if (members->servers[i].id != local->id)
            peers_note(local->peers, members->servers[i].id, note, USER_AT + user_len);
}

bool handover_receive(struct handover *handover, const uint8_t *data, size_t len) {
    if (len < USER_AT || len >= USER_AT + ELECTION_USER_BYTES || data[0] != NOTE_MARK) return false;
    bool known = data[CAUSE_AT] > ELECTION_TRANSFER && data[CAUSE_AT] < ELECTION_CAUSES;
    *handover = (struct handover){load_u64(data + TERM_AT), {.cause = known ? data[CAUSE_AT] : ELECTION_TRANSFER}};
    memcpy(handover->reason.user, data + USER_AT, len - USER_AT);
    (void)utf8_repair(handover->reason.user);
    return true;
}

/* A leader that shuts down exits even if its transfer fails. */
struct election_reason handover_explain(const struct handover *handover, const struct guard_view *view) {
    bool applies = view->cause == ELECTION_TRANSFER || handover->reason.cause == ELECTION_SHUTDOWN;
    if (applies && handover->term != 0 && handover->term + 1 == view->term) return handover->reason;
    return (struct election_reason){.cause = view->cause};
}
