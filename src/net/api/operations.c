/* SPDX-License-Identifier: Apache-2.0
 * Finds the operation of a request. */
#include "net/api/operations.h"

#include <stdio.h>
#include <string.h>

bool api_method_reads(const char *method) {
    return !strcmp(method, "GET") || !strcmp(method, "HEAD");
}

bool api_accepts_method(const struct api_operation *operation, const char *method) {
    if (!strcmp(method, "HEAD") && !(operation->flags & ROUTE_NO_HEAD)) method = "GET";
    return !strcmp(method, operation->method) || (operation->alias && !strcmp(method, operation->alias));
}

const char *api_verb(const struct api_operation *operation) {
    return strrchr(operation->path, '/') + 1;
}

static bool has_variables(const struct api_operation *operation) {
    return strchr(operation->path, '{') != NULL;
}

/* A variable matches one segment, which must not be empty. Without variables, a doubled slash cannot stand for a
 * missing value, so it is tolerated. */
static bool path_matches(const struct api_operation *operation, const char *path) {
    for (const char *pattern = operation->path; *pattern;) {
        if (*pattern == '{') {
            size_t len = strcspn(path, "/");
            if (len == 0) return false;
            path += len;
            pattern += strcspn(pattern, "/");
        } else if (*pattern == *path) {
            bool doubled = *path == '/' && path[1] == '/' && pattern != operation->path && !has_variables(operation);
            path += doubled ? strspn(path, "/") : 1;
            pattern++;
        } else {
            return false;
        }
    }
    if (!(operation->flags & ROUTE_NO_SLASH)) path += strspn(path, "/");
    return *path == '\0';
}

const struct api_operation *api_next_on_path(const char *path, const struct api_operation *previous) {
    const struct api_operation *with_variables = NULL;
    if (strncmp(path, API_PREFIX, strlen(API_PREFIX)) != 0) return NULL;
    for (size_t i = previous ? (size_t)previous->id + 1 : 0; i < API_OPERATION_COUNT; i++) {
        const struct api_operation *operation = &api_operations[i];
        if (!path_matches(operation, path + strlen(API_PREFIX))) continue;
        if (previous ? !strcmp(operation->path, previous->path) : !has_variables(operation)) return operation;
        /* A literal path wins: /volumes/archive does not name a volume. */
        if (!previous && !with_variables) with_variables = operation;
    }
    return with_variables;
}

const struct api_operation *api_match(const char *method, const char *path) {
    const struct api_operation *operation = api_next_on_path(path, NULL);
    while (operation && !api_accepts_method(operation, method))
        operation = api_next_on_path(path, operation);
    return operation;
}

void api_allowed_methods(const char *path, char ret[API_ALLOW_BYTES]) {
    *ret = '\0';
    for (const struct api_operation *operation = NULL; (operation = api_next_on_path(path, operation));) {
        bool has_head = api_method_reads(operation->method) && api_accepts_method(operation, "HEAD");
        size_t len = strlen(ret);
        (void)snprintf(ret + len, API_ALLOW_BYTES - len, "%s%s%s", len ? ", " : "", operation->method,
                       has_head ? ", HEAD" : "");
    }
}
