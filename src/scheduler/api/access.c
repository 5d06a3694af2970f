/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/access.h"

#include <inttypes.h>
#include <pwd.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/hash.h"
#include "base/user_share.h"
#include "scheduler/api/job_access.h"
#include "scheduler/node/job_token.h"

#define LOCAL "local:" /* no principal's name has a colon */

struct pass { /* the note on an exchange */
    struct caller caller;
    struct credential credential; /* CREDENTIAL_NONE: the socket or a master vouches for the caller */
};

bool access_ready(const struct master_parts *parts) {
    return !parts->tls || parts->freshness.ever || parts->lead->current;
}

static void local_identify(uint32_t uid, struct caller *ret) {
    char name[sizeof ret->name];
    const struct passwd *user = getpwuid(uid);
    if (user && principal_name_valid(user->pw_name))
        (void)snprintf(name, sizeof name, LOCAL "%.50s", user->pw_name);
    else
        (void)snprintf(name, sizeof name, LOCAL "%" PRIu32, uid);
    caller_init(ret, name, "admin");
}

/* A removed master's certificate is still valid, but gives no right in this API. Agents still accept it. */
static bool is_member(const struct leader *lead, const struct tls_identity *identity) {
    struct replica_status status;
    if (identity->role != TLS_MASTER) return false;
    replica_status(lead->replica, &status);
    for (unsigned i = 0; i < status.peer_count; i++)
        if (status.peers[i].id == identity->node) return true;
    return false;
}

/* A master in hold has not read its log, and a reinstalled one may have none yet. Neither knows the members, so
 * each tells its status to any master of the cluster. That has its alarms, and nothing of the state. */
static bool is_master_asking_status(const struct leader *lead, const struct http_request *r) {
    struct replica_status status;
    if (r->identity.role != TLS_MASTER || strcmp(r->path, "/conclave/v1/status") != 0) return false;
    replica_status(lead->replica, &status);
    return status.peer_count == 0;
}

void access_user_find(const struct leader *lead, const char *name, struct caller *ret) {
    const struct principal *p = state_principal(lead->state, name);
    if (!strncmp(name, LOCAL, strlen(LOCAL)) || !access_checked(lead))
        caller_init(ret, name, "admin");
    else
        caller_init(ret, name, p ? p->rights : "");
}

static bool master_identify(const struct leader *lead, const struct http_request *r, struct caller *ret,
                            struct refusal *ret_refusal) {
    const char *name = http_request_header(r, CREDENTIAL_ACTING_FOR);
    if (name && job_name_task(name)) return job_caller_find(lead, job_name_task(name), ret, ret_refusal);
    if (name)
        access_user_find(lead, name, ret);
    else
        caller_init(ret, "", "view"); /* it asks for itself */
    return true;
}

static bool is_of_job(const struct leader *lead, const struct credential *credential) {
    return job_name_task(credential->name) && access_checked(lead);
}

bool access_identify(const struct master_parts *parts, const struct http_request *r, bool mesos_api,
                     struct refusal *ret_refusal) {
    const struct leader *lead = parts->lead;
    if (!parts->tls && !r->local && !access_checked(lead)) return true;
    struct pass *pass = http_request_note(r, sizeof *pass);
    CHECK(pass);
    pass->credential.scheme = CREDENTIAL_NONE;
    caller_init(&pass->caller, "", "");
    if (r->local) {
        local_identify(r->uid, &pass->caller);
        return true;
    }
    if (is_member(lead, &r->identity)) return master_identify(lead, r, &pass->caller, ret_refusal);
    if (is_master_asking_status(lead, r)) {
        caller_init(&pass->caller, "", "view");
        return true;
    }
    if (!access_ready(parts))
        return refusal_set(ret_refusal, 503,
                           "This master cannot authenticate requests until it first connects to a leader: try another "
                           "master, or run conclave status as root on this master");
    const struct evidence evidence = {credential_of(r), r->secure, r->loopback, mesos_api, r->peer};
    pass->credential = evidence.credential;
    if (is_of_job(lead, &evidence.credential))
        return evidence_is_admissible(lead, &evidence, ret_refusal) &&
               job_authenticate(lead, &evidence.credential, &pass->caller, ret_refusal);
    return authenticate(lead, &evidence, &pass->caller, ret_refusal);
}

const struct caller *access_caller(const struct http_request *request) {
    return request->note ? &((const struct pass *)request->note)->caller : &caller_unchecked;
}

struct review {
    const struct leader *lead;
    bool cut_off;
};

static bool job_pass_holds(const struct review *review, const struct caller_job *job) {
    struct caller now;
    struct refusal refusal;
    return !review->cut_off && job_caller_find(review->lead, job->task, &now, &refusal) &&
           now.job.identity >= job->identity;
}

static bool pass_holds(void *ctx, const void *note) {
    const struct review *review = ctx;
    const struct pass *pass = note;
    if (caller_is_job(&pass->caller)) return job_pass_holds(review, &pass->caller.job);
    if (!strncmp(pass->caller.name, LOCAL, strlen(LOCAL))) return true;
    const struct principal *p = pass->credential.scheme == CREDENTIAL_NONE
                                    ? state_principal(review->lead->state, pass->caller.name)
                                    : principal_of(review->lead->state, &pass->credential);
    return p && !review->cut_off && rights_kept(pass->caller.rights, p->rights);
}

void access_review(const struct master_parts *parts, struct http_server *server, bool cut_off) {
    struct review review = {parts->lead, cut_off};
    if (parts->tls && access_checked(parts->lead)) http_server_review(server, pass_holds, &review);
}

bool access_is_limited(const struct caller *caller) {
    return *caller->name && !caller_may(caller, RIGHT_OPERATE);
}

static uint64_t owner_of(const struct caller *caller) {
    bool is_nobody = !*caller->name && !caller_may(caller, RIGHT_VIEW);
    return is_nobody || access_is_limited(caller) ? hash64_of(caller->name, strlen(caller->name)) | 1 : 0;
}

uint64_t access_body_owner(const struct leader *lead, const struct http_request *head) {
    if (head->local || !access_checked(lead)) return 0;
    const struct credential credential = credential_of(head);
    const struct principal *p = principal_of(lead->state, &credential);
    struct caller caller;
    struct refusal refusal;
    caller_init(&caller, p ? p->name : "", p ? p->rights : "");
    if (is_member(lead, &head->identity)) {
        caller_init(&caller, "", "");
        (void)master_identify(lead, head, &caller, &refusal);
    } else if (is_of_job(lead, &credential)) {
        (void)job_authenticate(lead, &credential, &caller, &refusal);
    }
    return owner_of(&caller);
}

bool access_connection_take(const struct http_request *r) {
    if (!r->note) return true; /* the cluster has no users */
    http_share_assign(r->exchange, owner_of(access_caller(r)));
    return !access_is_limited(access_caller(r)) || http_share_connection_fits(r->exchange);
}

bool call_share_take(const struct call *call, unsigned kind, size_t amount, size_t used, size_t limit) {
    return !access_is_limited(call->caller) ||
           http_share_take(call->x, kind, amount, user_share_available(used, limit));
}

unsigned call_streams_max(const struct call *call, unsigned max) {
    unsigned quarter = call->parts->shares.http / 4;
    return quarter < max ? quarter : max;
}

bool authorise(const struct call *call, enum right right) {
    CHECK(right != RIGHT_NONE);
    return caller_may(call->caller, right);
}

bool call_require(const struct call *call, enum right right) {
    struct refusal refusal;
    if (caller_require(call->caller, right, &refusal)) return true;
    call_reply_text(call, refusal.status, refusal.why);
    return false;
}
