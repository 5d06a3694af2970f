/* SPDX-License-Identifier: Apache-2.0
 * Keeps a resent membership change from being made twice.
 *
 * A change of the Raft configuration and a leadership transfer are not log commands, so they cannot carry a key. The
 * command before them therefore stores the current configuration index and term under a second key. If the leader dies
 * before it has stored the response, a resend uses that record to find out whether the change is still to be made. */
#ifndef CONCLAVE_SCHEDULER_API_CHANGES_MEMBER_ATTEMPT_H
#define CONCLAVE_SCHEDULER_API_CHANGES_MEMBER_ATTEMPT_H

#include "scheduler/api/changes/request_key.h"

struct member_attempt {                 /* must not be moved */
    Conclave__Log__Idempotency *record; /* for the first command, or NULL if nothing needs to be stored */
    /* private */
    struct request_key key;
    uint8_t draft[24];
};

enum member_verdict {
    MEMBER_PROCEED,   /* no earlier attempt has made the change */
    MEMBER_IN_EFFECT, /* change->id is now the ID of the affected member */
    MEMBER_OVERTAKEN, /* an earlier attempt may have made the change, and somebody may have reverted it */
};

enum member_verdict member_attempt_begin(const struct call *call, struct replica_change *change,
                                         struct member_attempt *ret);

#endif
