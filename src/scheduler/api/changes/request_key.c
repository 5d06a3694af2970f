/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/changes/request_key.h"

#include <string.h>

#include "base/hash.h"
#include "base/hex.h"
#include "net/credential.h"
#include "net/master_headers.h"
#include "scheduler/state/requests/idempotency.h"

_Static_assert(IDEMPOTENCY_HEADERS_LEVEL == IDEMPOTENCY_LEVEL, "clients rely on the level of the state");

const char *request_key_header(const struct call *call) {
    if (!call->operation || call->operation->resend != API_RESEND_KEYED || call->args->dry_run) return NULL;
    if (state_config(call->lead->state)->level < IDEMPOTENCY_LEVEL) return NULL;
    return http_request_header(call->request, IDEMPOTENCY_KEY_HEADER);
}

/* The only sealed part of a batch is its inherited environment. */
static bool is_confidential(const struct call *call) {
    static const char sealed[] = "inherited_environment";
    if (call->operation->id != API_create_batch) return call->operation->confidential;
    return memmem(call->request->body, call->request->body_len, sealed, sizeof sealed - 1) != NULL;
}

/* A client may choose a guessable key. A hash of a confidential body would then let a reader of the log test guesses of
 * the secret, so only the length of such a body counts. */
static void fingerprint_make(const struct call *call, const char *key, uint8_t ret[16]) {
    const struct http_request *r = call->request;
    const struct hash128 parts[] = {hash128_of(r->method, strlen(r->method)),
                                    hash128_of(r->target, strlen(r->target)),
                                    hash128_of(r->body, is_confidential(call) ? 0 : r->body_len),
                                    {.lo = r->body_len}};
    char digits[33];
    hash128_hex(hash128_of(parts, sizeof parts), digits);
    credential_hash(digits, key, ret);
}

/* The user's name is hashed first, so that no other pair of a name and a key gives the same text. */
static void id_make(const char *user, const char *key, uint8_t ret[16]) {
    char digits[33];
    credential_hash(user, "", ret);
    hex16_text(ret, digits);
    credential_hash(digits, key, ret);
}

bool request_key_of(const struct call *call, struct request_key *ret) {
    const char *key = request_key_header(call);
    if (!key) return false;
    id_make(call->principal, key, ret->id);
    fingerprint_make(call, key, ret->fingerprint);
    conclave__log__idempotency__init(&ret->message);
    ret->message.id = (ProtobufCBinaryData){sizeof ret->id, ret->id};
    ret->message.fingerprint = (ProtobufCBinaryData){sizeof ret->fingerprint, ret->fingerprint};
    return true;
}
