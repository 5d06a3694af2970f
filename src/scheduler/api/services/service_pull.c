/* SPDX-License-Identifier: Apache-2.0
 * POST services/NAME/pull has an agent pull the image of the service in the request body, and records the digest for
 * the service's stack (pulled_tags.h). The caller needs the permissions to deploy that service, which is not
 * changed. With check=1, the agent runs the start check after the pull, and nothing is recorded. */
#include <string.h>

#include "base/err_cause.h"
#include "base/hash.h"
#include "conclave/images.pb-c.h"
#include "scheduler/agents/images.h"
#include "scheduler/api/changes/proposal.h"
#include "scheduler/api/handlers.h"
#include "scheduler/api/services/service_writes.h"
#include "scheduler/planner/prepulls.h"
#include "scheduler/state/services/pulled_tags.h"
#include "services/body/compose.h"
#include "wire/names.h"

#define STATUS(name) CONCLAVE__IMAGES__PULL_STATUS__STATE__##name

static void digest_record(const struct call *call, const struct user_pull *wanted, char *digest) {
    Conclave__Images__Pull out = CONCLAVE__IMAGES__PULL__INIT;
    out.has_state = true;
    out.state = STATUS(READY);
    out.digest = digest;
    call_propose(call,
                 COMMAND(tag_pulled, .role = (char *)wanted->role, .stack = wanted->spec->stack,
                         .image = wanted->spec->image, .digest = digest, .has_ticket = call->args->ticket != 0,
                         .ticket = call->args->ticket),
                 &out.base);
}

static int body_read(const struct call *call, const char *name, struct user_pull *ret, struct err *err) {
    const struct service *known = state_service_by_name(call->lead->state, name);
    struct compose_service service = {0};
    Conclave__Log__ServicePut put;
    int rc = compose_body_read(call->request->body, call->request->body_len, call->arena, &service, err);
    service.name = name;
    if (rc == 0) rc = service_put_make(call, &service, (char *)"", &put, err);
    if (rc) return rc;
    ret->spec = put.spec;
    ret->service = known;
    ret->digest = put.digest && image_digest_valid(put.digest) ? put.digest : "";
    ret->role = known ? service_role(call->lead->state, known) : "*";
    if (put.role) ret->role = put.role;
    if (strlen(ret->role) > STATE_ID_MAX || !role_valid(ret->role))
        return err_set(err, ERR_INVALID, "Invalid role name: " ROLE_RULE);
    if (!put.spec->stack || !put.spec->image || image_name_fault(put.spec->image))
        return err_set(err, ERR_INVALID, "The request body must be a service of a stack, with a valid image");
    return 0;
}

/* Without a digest in the request, a deployment may keep the running image, which is not the one that was checked. */
static bool may_keep_other_image(const struct state *state, const struct user_pull *wanted, const char *checked) {
    const struct version *running = wanted->service ? state_version(state, wanted->service->version) : NULL;
    if (*wanted->digest || !running || !running->parsed->image || !*running->digest) return false;
    return !strcmp(running->parsed->image, wanted->spec->image) && strcmp(running->digest, checked) != 0;
}

static void progress_serve(const struct call *call, struct user_pull *wanted, bool dry_run, bool cached) {
    static const Conclave__Images__PullStatus__State states[] = {[PREPULL_PULLING] = STATUS(PULLING),
                                                                 [PREPULL_READY] = STATUS(READY),
                                                                 [PREPULL_FAILED] = STATUS(FAILED),
                                                                 [PREPULL_SKIPPED] = STATUS(SKIPPED)};
    const struct pulled_tag *tag =
        state_pulled_tag(call->lead->state, wanted->role, wanted->spec->stack, wanted->spec->image);
    Conclave__Images__Pull out = CONCLAVE__IMAGES__PULL__INIT;
    struct prepull pull = {0};
    if (tag && !*tag->digest) tag = NULL; /* It is only staged. */
    if (tag) {
        out.digest = tag->digest;
        out.has_pulled_wall_ms = true;
        out.pulled_wall_ms = tag->pulled_wall_ms;
    }
    if (!wanted->checked_name) wanted->digest = tag && cached ? tag->digest : "";
    if (!dry_run) {
        agents_user_pull(call->parts->agents, wanted, &pull);
        if (wanted->checked_name && pull.state == PREPULL_FAILED &&
            may_keep_other_image(call->lead->state, wanted, pull.digest))
            pull.state = PREPULL_SKIPPED;
        out.has_state = true;
        out.state = pull.state == PREPULL_FAILED && pull.machine_specific ? STATUS(UNFIT) : states[pull.state];
        out.message = pull.message;
    }
    if (pull.state == PREPULL_READY && *pull.digest && !*wanted->digest && !wanted->checked_name)
        digest_record(call, wanted, pull.digest);
    else
        reply_message(call->x, &out.base);
}

void serve_pull_service_image(struct call *call) {
    const struct api_args *args = call->args;
    char name[SERVICE_NAME_MAX + 1];
    struct user_pull wanted = {0};
    struct err err = {0};
    if (!call_service_name(call, name)) return;
    if (body_read(call, name, &wanted, &err)) {
        call_reply_text(call, err_http_status(err.code), err.text);
    } else {
        /* Only identical requests of one role share a pull. */
        const uint64_t parts[] = {args->attempt, args->cached, args->check, hash64_of(wanted.role, strlen(wanted.role)),
                                  hash64_of(call->request->body, call->request->body_len)};
        wanted.id = hash64_of(parts, sizeof parts);
        wanted.checked_name = args->check ? name : NULL;
        progress_serve(call, &wanted, args->dry_run, args->cached);
    }
}
