/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/node/authenticate.h"

#include <stdio.h>

#include "base/clock.h"
#include "base/err_cause.h"
#include "base/released_text.h"
#include "scheduler/node/exposure.h"

bool refusal_set(struct refusal *ret, int status, const char *fmt, ...) {
    va_list ap;
    va_start(ap, fmt);
    (void)vsnprintf(ret->why, sizeof ret->why, fmt, ap);
    va_end(ap);
    ret->status = status;
    ret->cause = ERR_CAUSE_NONE;
    return false;
}

bool access_checked(const struct leader *lead) {
    return state_access_on(lead->state) || (lead->config->exposed && !exposure_is_open(lead));
}

const struct principal *principal_of(const struct state *state, const struct credential *credential) {
    const struct principal *p = state_principal(state, credential->name);
    if (!p) return NULL;
    if (credential_has_hash(credential, p->secret_hash))
        return !p->expires_wall_ms || clock_wall_ms() < p->expires_wall_ms ? p : NULL;
    return credential_has_hash(credential, p->old_secret_hash) && clock_wall_ms() < p->old_expires_wall_ms ? p : NULL;
}

static bool transport_allowed(const struct state *state, const struct evidence *e) {
    struct address peer;
    if (e->secure || e->loopback) return true;
    return e->mesos_api && e->credential.scheme != CREDENTIAL_BEARER &&
           address_parse(e->peer, 1, ADDRESS_NUMERIC, &peer, NULL) == 0 &&
           networks_contain(state_config(state)->plain_http, peer.host);
}

bool evidence_is_admissible(const struct leader *lead, const struct evidence *e, struct refusal *ret_refusal) {
    if (!state_config(lead->state)->set)
        return refusal_set(ret_refusal, 503,
                           "This master has no cluster state yet: try another master, or run conclave status as root "
                           "on this master's host");
    if (!state_access_on(lead->state))
        return refusal_set(ret_refusal, 401,
                           "This cluster requires authentication but has no users yet: run conclave user add NAME "
                           "admin as root on a master's host");
    if (!transport_allowed(lead->state, e)) {
        (void)refusal_set(ret_refusal, 403,
                          "Plain HTTP is not allowed: " RELEASED_HTTPS_REQUIRED
                          " on the same port. For frameworks without TLS support, use the plain_http setting");
        ret_refusal->cause = ERR_CAUSE_HTTPS_REQUIRED;
        return false;
    }
    if (e->credential.scheme == CREDENTIAL_NONE)
        return refusal_set(
            ret_refusal, 401,
            "Authentication required: run conclave login, or send the header 'Authorization: Bearer TOKEN'");
    return true;
}

bool authenticate(const struct leader *lead, const struct evidence *e, struct caller *ret,
                  struct refusal *ret_refusal) {
    if (!access_checked(lead)) {
        *ret = caller_unchecked;
        return true;
    }
    caller_init(ret, "", "");
    if (!evidence_is_admissible(lead, e, ret_refusal)) return false;
    const struct principal *p = principal_of(lead->state, &e->credential);
    if (!p)
        return refusal_set(ret_refusal, 401,
                           "The API token is invalid, expired or revoked: ask an administrator to create a new token "
                           "with conclave user token NAME");
    caller_init(ret, p->name, p->rights);
    return true;
}

bool caller_require(const struct caller *caller, enum right right, struct refusal *ret_refusal) {
    return caller_may(caller, right) ||
           refusal_set(
               ret_refusal, 403,
               "User '%s' does not have the '%s' permission: ask an administrator to grant it with conclave user grant",
               caller->name, right_name(right));
}
