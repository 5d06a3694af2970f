/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/changes/member_attempt.h"

#include <string.h>

#include "scheduler/state/requests/idempotency.h"

enum { AT_CONFIGURATION = 0, AT_TERM = 8, AT_LEADER = 16 }; /* offsets in the draft */

static enum member_verdict transfer_judge(const struct replica_status *now, const uint8_t *then,
                                          struct replica_change *change) {
    if (change->id ? change->id == now->leader_id : now->leader_id != load_u64(then + AT_LEADER)) {
        change->id = now->leader_id;
        return MEMBER_IN_EFFECT;
    }
    bool has_term_between = now->term > load_u64(then + AT_TERM) + 1;
    return has_term_between ? MEMBER_OVERTAKEN : MEMBER_PROCEED;
}

static enum member_verdict change_judge(const struct replica_status *now, const uint8_t *then,
                                        struct replica_change *change) {
    const struct replica_peer_status *member = NULL;
    if (now->configuration_index == load_u64(then + AT_CONFIGURATION)) return MEMBER_PROCEED;
    for (const struct replica_peer_status *p = now->peers; p < now->peers + now->peer_count; p++)
        if (change->type == REPLICA_ADD ? !strcmp(p->address, change->address) : p->id == change->id) member = p;
    if (change->type == REPLICA_REMOVE) return member ? MEMBER_PROCEED : MEMBER_IN_EFFECT; /* IDs are never reused. */
    if (!member) return MEMBER_OVERTAKEN;
    change->id = member->id;
    bool has_role = change->type == REPLICA_ADD || member->voter == (change->type == REPLICA_PROMOTE);
    return has_role ? MEMBER_IN_EFFECT : MEMBER_OVERTAKEN;
}

enum member_verdict member_attempt_begin(const struct call *call, struct replica_change *change,
                                         struct member_attempt *ret) {
    struct replica_status now;
    ret->record = NULL;
    if (!request_key_of(call, &ret->key)) return MEMBER_PROCEED;
    for (size_t i = 0; i < sizeof ret->key.id;
         i++) /* The second key is specific to the user, the key and the request. */
        ret->key.id[i] ^= ret->key.fingerprint[i];
    replica_status(call->lead->replica, &now);
    const struct idempotency_key *earlier = state_idempotency_key(call->lead->state, ret->key.id);
    if (earlier && earlier->draft.len != sizeof ret->draft) return MEMBER_OVERTAKEN;
    if (earlier && change->type == REPLICA_TRANSFER) return transfer_judge(&now, earlier->draft.data, change);
    if (earlier) return change_judge(&now, earlier->draft.data, change);
    store_u64(ret->draft + AT_CONFIGURATION, now.configuration_index);
    store_u64(ret->draft + AT_TERM, now.term);
    store_u64(ret->draft + AT_LEADER, now.leader_id);
    ret->record = &ret->key.message;
    ret->record->has_draft = true;
    ret->record->draft = (ProtobufCBinaryData){sizeof ret->draft, ret->draft};
    return MEMBER_PROCEED;
}
