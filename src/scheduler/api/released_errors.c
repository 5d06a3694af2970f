/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/released_errors.h"

#include <fnmatch.h>
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/number.h"
#include "scheduler/state/level.h"
#include "services/spec/spec.h"
#include "services/spec/spec_secrets.h"

#define RELEASED_LEVEL_MAX 4

/* In each table, the first row whose two shell patterns match applies. GET stands for HEAD too. */
struct row {
    const char *method, *path;
    int status;
    const char *text;
};

static const struct row unmatched[] = {
    {"GET", "/services/*/?*", 404, "Invalid path: GET supports only /why and /endpoints; use POST to modify a service"},
    {"POST", "/services/*/?*", 404,
     "Invalid action: must be scale, restart, retry, rollback, pull, kill-replaced, stop or run"},
    {"*", "/services/?*", 405, "Use PUT or DELETE on services/NAME, or POST to services/NAME/VERB"},
    {"*", "/services*", 405, "A service name is required: PUT services/NAME"},
    {"*", "/stacks/?*", 404,
     "Invalid path: use GET or DELETE on stacks/NAME/history, or POST to stacks/NAME/rollback or stacks/NAME/abort"},
    {"*", "/stacks", 405, "Use GET to list stacks, or PUT services to deploy one"},
    {"*", "/deployments", 405, "Use POST to begin a deployment"},
    {"GET", "/batches/*/?*", 404,
     "Invalid path: GET supports only /why, /tasks and /tasks/INDEX; use POST to modify a batch"},
    {"POST", "/batches/*/?*", 404, "Invalid action: must be lines, hold, release, cancel or retry"},
    {"*", "/batches/?*", 405,
     "Use DELETE batches/NUMBER to remove a batch, or POST to batches/NUMBER/VERB to modify it"},
    {"*", "/batches*", 405, "Use POST to create a batch, or batches/NUMBER to modify an existing batch"},
    {"POST", "/volumes/*/?*", 404, "Invalid action: must be move, cancel, choose, abandon, verify or repair"},
    {"*", "/volumes/archive", 405, "Use GET to save a volume, POST to upload a chunk, or DELETE to cancel an upload"},
    {"*", "/volumes*", 405, "Use GET volumes?name=NAME, DELETE volumes/NUMBER, or POST to volumes/NUMBER/VERB"},
    {"*", "/secrets*", 405,
     "Use GET secrets to list secrets, or GET, PUT or DELETE on secrets/NAME to manage a secret"},
    {"*", "/reservations*", 405,
     "Use GET reservations to list reservations, or POST to reservations/add or reservations/release to change them"},
    {"POST", "/commands*", 404,
     "Invalid operator command: expected NOUN_VERB, such as agent_gone; see conclave --help"},
    {"*", "/users", 404, "Use GET users to list users, or POST to users/COMMAND, such as users/principal_add"},
    {"*", "/members", 405, "Use GET, or POST with a JSON MemberChange body"},
    {"*", "/config", 405, "Use GET, or PUT with a JSON Config body"},
    {"*", "/config/*_url", 405,
     "This URL setting is write-only. Use PUT or DELETE to change it, or GET config to check whether it is set"},
};

static const struct row unknown_parameter[] = {
    {"*", "/services", 400,
     "Unknown query parameter: supported parameters are take_route=1, shown_notes=HEX, source=FILE and dry_run=1"},
    {"*", "/services/*", 400,
     "Unknown query parameter: supported parameters are role=ROLE, source=FILE, pull=0|1, digest=DIGEST, rebalance=1, "
     "take_route=1, shown_notes=HEX, dry_run=1 and if_revision=N"},
    {"*", "/stacks/*", 400, "Unknown query parameter: only role=ROLE is supported; put options in the body"},
    {"*", "/batches*", 400, "Query parameters are not supported when modifying batches: use the request body"},
    {"*", "/volumes/*", 400, "Query parameters are not supported when modifying a volume"},
    {"*", "/secrets/*", 400, "Unknown query parameter: only role=ROLE and, for PUT, dry_run=1 are supported"},
    {"*", "/config/*", 400, "Query parameters are not supported: send the URL in the body as {\"text\": URL}"},
};

static const struct row level_too_low[] = {
    {"*", "/stacks/*", 409, "Stack revisions require feature level 4: see conclave upgrade check"},
    {"*", "/services/*/pull", 409, "Pulling without deploying requires feature level 4: see conclave upgrade check"},
    {"*", "/images*", 409, "Storing images in the cluster requires feature level 3: see conclave upgrade check"},
    {"*", "/config/*", 409, "This setting requires feature level 3: see conclave upgrade check"},
};

/* For these operations, the error names the command of the log that needs the level. */
static const char *const level_commands[API_OPERATION_COUNT] = {
    [API_begin_deployment] = "deployment_begin",
    [API_create_batch] = "batch_put",
    [API_put_secret] = "secret_put",
    [API_delete_secret] = "secret_remove",
    [API_schedule_maintenance] = "maintenance_schedule",
    [API_cancel_maintenance] = "maintenance_cancel",
    [API_start_maintenance] = "maintenance_down",
    [API_finish_maintenance] = "maintenance_up",
};

static int lookup(const struct row *rows, size_t count, const char *method, const char *path, struct err *err) {
    if (api_method_reads(method)) method = "GET";
    for (size_t i = 0; i < count; i++) {
        if (fnmatch(rows[i].method, method, 0) != 0 || fnmatch(rows[i].path, path, 0) != 0) continue;
        (void)err_set(err, ERR_INVALID, "%s", rows[i].text);
        return rows[i].status;
    }
    return 0;
}

/* Returns the part of `path` after `collection` and its slash, or NULL if there is none. */
static const char *path_below(const char *path, const char *collection) {
    if (strncmp(path, collection, strlen(collection)) != 0) return NULL;
    path += strlen(collection);
    path += *path == '/';
    return *path ? path : NULL;
}

/* Releases validate the name of an object before the method and the rest of the path. */
static int object_name_check(const char *path, struct err *err) {
    const char *service = path_below(path, "/services");
    const char *batch = path_below(path, "/batches");
    const char *secret = path_below(path, "/secrets");
    uint64_t number;
    if (service) {
        char name[SERVICE_NAME_MAX + 2]; /* a longer name stays too long */
        (void)snprintf(name, sizeof name, "%.*s", (int)strcspn(service, "/"), service);
        return service_name_check(name, err);
    }
    if (batch && !number_parse(batch, strcspn(batch, "/"), UINT64_MAX, &number))
        return err_set(err, ERR_INVALID, "The path must contain a batch number: look it up with GET batches?name=NAME");
    if (secret && !secret_name_valid(secret))
        return err_set(err, ERR_INVALID, "The name of a secret " SECRET_NAME_RULE);
    return 0;
}

static bool is_command_path(const char *path) {
    for (size_t i = 0; i < API_OPERATION_COUNT; i++)
        if (!strcmp(api_operations[i].path, path))
            return path_below(path, "/commands") || path_below(path, "/maintenance");
    return false;
}

int released_unmatched_error(const char *method, const char *path, struct err *err) {
    if (object_name_check(path, err)) return 400;
    if (is_command_path(path)) {
        (void)err_set(err, ERR_INVALID, "Use POST with the command's fields in a JSON body");
        return 405;
    }
    return lookup(unmatched, ARRAY_SIZE(unmatched), method, path, err);
}

void released_unknown_parameter_error(const struct api_operation *operation, struct err *err) {
    if (operation->level > RELEASED_LEVEL_MAX) return;
    (void)lookup(unknown_parameter, ARRAY_SIZE(unknown_parameter), operation->method, operation->path, err);
}

void released_level_error(const struct api_operation *operation, uint32_t cluster_level, struct err *err) {
    struct level_need need = {.level = operation->level, .message = "Command", .field = level_commands[operation->id]};
    if (need.field)
        level_refusal(&need, cluster_level, err->text, sizeof err->text);
    else if (operation->level <= RELEASED_LEVEL_MAX)
        (void)lookup(level_too_low, ARRAY_SIZE(level_too_low), operation->method, operation->path, err);
}
