/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/dispatch.h"

#include <ctype.h>
#include <string.h>

#include "base/err_cause.h"
#include "base/released_text.h"
#include "conclave/stacks.pb-c.h"
#include "scheduler/api/changes/resend.h"
#include "scheduler/api/relay.h"
#include "scheduler/api/released_errors.h"
#include "wire/json.h"

#define OPTIONS_BODY_MAX 1024

/* Programs may rely on what releases return for these methods, even where no operation has them. */
static bool has_released_status(const char *method) {
    return api_method_reads(method) || !strcmp(method, "POST");
}

/* A request without an operation gets 405 if its path exists, and 404 otherwise, except where releases differ. */
static void reply_unmatched(const struct http_request *r) {
    const char *path = route_path(r->path);
    char allowed[API_ALLOW_BYTES];
    struct err err;
    api_allowed_methods(path, allowed);
    int status = released_unmatched_error(r->method, path + strlen(API_PREFIX), &err);
    if (*allowed && (status == 0 || (status != 405 && !has_released_status(r->method)))) {
        status = 405;
        (void)err_set(&err, ERR_INVALID, "This path does not support %.20s: use %s", r->method, allowed);
    } else if (status == 0) {
        status = 404;
        (void)err_set(&err, ERR_NOT_FOUND, "Invalid path: see the API reference for the supported operations");
    }
    const struct http_field fields[] = {{"Content-Type", "text/plain"}, {"Allow", allowed}};
    http_reply(r->exchange, status, fields, status == 405 ? 2 : 1, err.text, strlen(err.text));
}

/* A stack rollback takes dry_run in its body, so users try that elsewhere too. A change that ignores its body, or the
 * unknown fields in it, must not be applied then. Changes with larger bodies reject unknown fields themselves. */
static bool has_misplaced_dry_run(const struct api_operation *operation, const struct http_request *r) {
    if (api_method_reads(operation->method) || (operation->flags & ROUTE_AGENT)) return false;
    if (r->body_len > OPTIONS_BODY_MAX || !memmem(r->body, r->body_len, "dry_run", strlen("dry_run"))) return false;
    if (operation->request && protobuf_c_message_descriptor_get_field_by_name(operation->request, "dry_run"))
        return false;
    ProtobufCMessage *body = NULL;
    struct arena arena;
    arena_init(&arena, CALL_ANSWER_MAX);
    int rc = json_parse(&conclave__stacks__rollback__descriptor, r->body, r->body_len, &arena, &body, NULL);
    /* A deletion has no use for free text, so a malformed value such as 1 counts too. */
    bool found = rc != 0 ? !strcmp(operation->method, "DELETE") : ((const Conclave__Stacks__Rollback *)body)->dry_run;
    arena_done(&arena);
    return found;
}

bool dispatch_admits(const struct http_request *request, const struct route *route) {
    const struct api_operation *operation = route_operation(route, request->method);
    if (!operation && !has_released_status(request->method) && api_next_on_path(route_path(request->path), NULL)) {
        reply_unmatched(request);
        return false;
    }
    if (operation && api_dry_run_unsupported(operation, request->query)) {
        http_reply_text(request->exchange, 400,
                        "dry_run: this operation does not support a dry run, and nothing was changed; remove the "
                        "parameter to apply the change");
        return false;
    }
    if (operation && has_misplaced_dry_run(operation, request)) {
        http_reply_text(
            request->exchange, 400,
            "dry_run: this operation does not read it from the body, and nothing was changed; try ?dry_run=1");
        return false;
    }
    return true;
}

static void reply_level_too_low(const struct call *call, uint32_t level) {
    const struct api_operation *operation = call->operation;
    struct err err;
    (void)err_set(&err, ERR_INCOMPATIBLE,
                  "Cannot %c%s: this" RELEASED_LEVEL_TOO_LOW "%u, the cluster has %u: run conclave upgrade check, "
                  "then conclave config set level %u",
                  tolower((unsigned char)*operation->summary), operation->summary + 1, operation->level, level,
                  operation->level);
    released_level_error(operation, level, &err);
    call_reply_cause(call, 409, ERR_CAUSE_LEVEL_TOO_LOW, err.text);
}

static void reply_invalid_arguments(const struct call *call, struct err *err) {
    if (err->code == ERR_NOT_FOUND) released_unknown_parameter_error(call->operation, err);
    call_reply_text(call, 400, err->text);
}

static void operation_dispatch(struct call *call, const struct route *route) {
    const struct http_request *r = call->request;
    const char *path = route_path(r->path);
    uint32_t level = state_config(call->lead->state)->level;
    struct api_args *args = http_request_arguments(r, api_args_size(path, r->query));
    struct err err = {0};
    call->args = args;
    if (!args)
        reply_unavailable(call->x, "Out of memory");
    else if (api_args_parse(call->operation, path, r->query, args, &err))
        reply_invalid_arguments(call, &err);
    else if (call->operation->level > 1 && level < call->operation->level)
        reply_level_too_low(call, level);
    else if (route->flags & ROUTE_ASKS_LEADER)
        relay_read(call, route->handler);
    else if (!resend_serve(call))
        route->handler(call);
}

void dispatch(struct call *call, const struct route *route) {
    if (call->operation)
        operation_dispatch(call, route);
    else if (route_is_of_api(route))
        reply_unmatched(call->request);
    else
        route->handler(call);
}
