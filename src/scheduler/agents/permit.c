/* SPDX-License-Identifier: Apache-2.0
 * Tells an agent whether it may answer an HTTP request. Agents keep no principals. */
#include <stdio.h>

#include "scheduler/agents/private.h"
#include "scheduler/node/authenticate.h"
#include "scheduler/state/sight.h"
#include "wire/protobuf.h"

#define QUESTION_BYTES_MAX 1024

static bool is_permitted(const struct leader *lead, const Conclave__Link__PermitWanted *q, struct caller *caller,
                         struct refusal *ret) {
    struct evidence evidence = {.credential.scheme = (enum credential_scheme)q->scheme,
                                .secure = !q->plain_from,
                                .mesos_api = q->mesos_api,
                                .peer = q->plain_from};
    char framework[QUESTION_BYTES_MAX] = "";
    if (q->framework_id.len) memcpy(framework, q->framework_id.data, q->framework_id.len);
    (void)snprintf(evidence.credential.name, sizeof evidence.credential.name, "%s", q->principal);
    memcpy(evidence.credential.hash, q->secret_hash.data, sizeof evidence.credential.hash);
    enum right right = q->output_only && q->right == RIGHT_RUN ? RIGHT_LOGS : (enum right)q->right;
    if (!authenticate(lead, &evidence, caller, ret) || !caller_require(caller, right, ret)) return false;
    if (q->foreign_host && !*caller->name)
        return refusal_set(ret, 421, "This hostname is not allowed by the cluster: add it to the http_names setting");
    if (!q->has_framework_id) return true;
    const struct framework *f = state_framework_by_id(lead->state, framework);
    return (right == RIGHT_LOGS ? caller_reads_logs(caller, f) : caller_owns_framework(caller, f)) ||
           refusal_set(ret, 403,
                       "This resource does not belong to a task of '%s': only the owner and administrators have access",
                       caller->name);
}

void agents_permit_take(struct agents *a, struct agent_link *l, const uint8_t *payload, size_t len,
                        struct arena *arena) {
    Conclave__Link__Permit permit = CONCLAVE__LINK__PERMIT__INIT;
    ProtobufCMessage *message = NULL;
    struct refusal refusal = {0};
    struct caller caller = {0};
    if (len <= QUESTION_BYTES_MAX)
        (void)protobuf_parse(&conclave__link__permit_wanted__descriptor, payload, len, 0, arena, &message, NULL);
    const Conclave__Link__PermitWanted *q = (const Conclave__Link__PermitWanted *)message;
    if (!q || q->secret_hash.len != 16 || q->right > RIGHT_ADMIN) {
        agents_refuse(a, l, "malformed authorization request", false);
        return;
    }
    permit.key = q->key;
    permit.status = is_permitted(a->lead, q, &caller, &refusal) ? 200 : (uint32_t)refusal.status;
    permit.why = refusal.why;
    /* An owner is permitted by its rights. The agent compares them with a task that the owner wants to enter. */
    if (permit.status == 200 && q->has_framework_id)
        permit.why = caller_may(&caller, RIGHT_ADMIN) ? (char *)"admin" : caller.rights;
    (void)agents_send(a, l->link, LINK_BULK, FRAME(PERMIT), &permit.base);
}
