/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/changes/resend.h"

#include <string.h>

#include "base/err_cause.h"
#include "base/number.h"
#include "net/master_headers.h"
#include "scheduler/api/changes/proposal.h"
#include "scheduler/api/changes/response.h"
#include "scheduler/state/requests/idempotency.h"

#define KEY_MAX    255
#define TRANSIT_MS 10000 /* that a resend may have spent in relays and queues */

/* Cluster time never runs faster than the client's clock, so this errs on the side of caution. */
static bool may_be_forgotten(const struct call *call, uint64_t age_ms) {
    uint64_t complete_ms = idempotency_complete_ms(call->lead->state, call->principal);
    return complete_ms > 0 && leader_cluster_ms(call->lead) < complete_ms + age_ms + TRANSIT_MS;
}

bool resend_serve(const struct call *call) {
    struct request_key key;
    if (!request_key_of(call, &key)) return false;
    const char *age = http_request_header(call->request, RESEND_AGE_HEADER);
    size_t key_len = strlen(request_key_header(call));
    uint64_t age_ms = 0;
    if (key_len == 0 || key_len > KEY_MAX)
        call_reply_format(call, 400, IDEMPOTENCY_KEY_HEADER ": must have 1 to %d characters, such as a UUID", KEY_MAX);
    else if (age && !number_parse(age, strlen(age), INT64_MAX, &age_ms))
        call_reply_text(call, 400, RESEND_AGE_HEADER ": must be a number of milliseconds");
    else if (state_idempotency_key(call->lead->state, key.id))
        response_repeat(call, &key);
    else if (leader_is_proposing(call->lead, key.id))
        call_propose(call, COMMAND(request_record, ), NULL); /* waits behind the first attempt in the log */
    else if (age && may_be_forgotten(call, age_ms))
        call_reply_cause(call, 409, ERR_CAUSE_IDEMPOTENCY_KEY_EXPIRED,
                         "The cluster has no idempotency keys from the time of the first attempt; the change may have "
                         "been applied, so check before retrying");
    else
        return false;
    return true;
}
