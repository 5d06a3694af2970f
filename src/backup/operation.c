/* SPDX-License-Identifier: Apache-2.0 */
#include "backup/operation.h"

#include <stdio.h>

#include "backup/cluster_repository.h"
#include "backup/discard.h"
#include "backup/role_repository.h"
#include "base/array.h"
#include "wire/names.h"

#define OPERATION(name) CONCLAVE__BACKUP__OPERATION__##name
#define DETAIL_MIN      24 /* A shorter part of restic's message is not worth printing. */

struct operation {
    int (*run)(struct restic *r, Conclave__Backup__Result *result);
    const char *verb;
    bool has_role;
};

static const struct operation operations[] = {
    [OPERATION(PROBE)] = {cluster_repository_probe, "open", false},
    [OPERATION(INIT)] = {cluster_repository_init, "set up", false},
    [OPERATION(LIST)] = {cluster_repository_list, "read", false},
    [OPERATION(WRITE)] = {cluster_repository_write, "write to", false},
    [OPERATION(FETCH)] = {cluster_repository_fetch, "read", false},
    [OPERATION(RETAIN)] = {cluster_repository_retain, "prune or check", false},
    [OPERATION(UPLOAD)] = {role_repository_upload, "write to", true},
    [OPERATION(DOWNLOAD)] = {role_repository_download, "restore from", true},
    [OPERATION(MAINTAIN)] = {role_repository_maintain, "prune or check", true},
    [OPERATION(DISCARD)] = {repository_discard, "delete", true},
};

/* Returns NULL if the repository does not fit the operation. MAINTAIN would empty the cluster repository. */
static const struct operation *operation_find(const Conclave__Backup__Request *request) {
    const Conclave__Backup__Repository *repository = request->repository;
    if ((size_t)request->operation >= ARRAY_SIZE(operations) || !repository || !repository->url) return NULL;
    const struct operation *operation = &operations[request->operation];
    if (request->operation == OPERATION(PROBE)) return operation;
    if (request->operation == OPERATION(DISCARD))
        return !repository->role || role_valid(repository->role) ? operation : NULL;
    if (!operation->run || !repository->password || !*repository->password) return NULL;
    if (operation->has_role) return repository->role && role_valid(repository->role) ? operation : NULL;
    return repository->role ? NULL : operation;
}

/* Adds what failed, and as much of the end of restic's message as fits. */
static void error_complete(struct restic *r, const struct operation *operation) {
    char name[BACKUP_REPOSITORY_NAME_BYTES];
    if (r->failure == FAILURE(NO_RESTIC)) return;
    (void)backup_generation_name(r->request->repository->generation,
                                 operation->has_role ? r->request->repository->role : NULL, name);
    (void)err_wrap(&r->err, "cannot %s repository '%s'", operation->verb, name);
    size_t used = strlen(r->err.text) + sizeof " (...)", len = strlen(r->detail);
    if (len == 0 || used + DETAIL_MIN > sizeof r->err.text) return;
    size_t room = sizeof r->err.text - used, cut = len > room ? len - room : 0;
    const struct err cause = r->err;
    (void)err_set(&r->err, cause.code, "%s (%s%s)", cause.text, cut ? "..." : "", r->detail + cut);
}

void backup_result_fail(Conclave__Backup__Result *result, Conclave__Backup__Failure failure, char *error) {
    for (char *at = error; *at; at++)
        if (*at < ' ' || *at > '~') *at = '?';
    result->has_failure = true;
    result->failure = failure;
    result->error = error;
}

int backup_execute(const Conclave__Backup__Request *request, const struct backup_monitor *monitor, struct arena *arena,
                   Conclave__Backup__Result *result, struct err *err) {
    struct restic r = {.request = request, .monitor = monitor, .arena = arena};
    const struct operation *operation = operation_find(request);
    int rc = 0;
    conclave__backup__result__init(result);
    if (operation) {
        rc = restic_open(&r);
        if (!rc) rc = operation->run(&r, result);
        restic_close(&r);
        if (rc) error_complete(&r, operation);
    } else {
        rc = restic_fail(&r, FAILURE(OTHER), "invalid backup request");
    }
    if (*r.version.text) result->restic_version = restic_format(&r, "%s", r.version.text);
    if (!rc) return 0;
    backup_result_fail(result, r.failure, restic_format(&r, "%s", r.err.text));
    return err_set(err, rc, "%s", *result->error ? result->error : r.err.text);
}
