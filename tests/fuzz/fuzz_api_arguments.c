/* SPDX-License-Identifier: Apache-2.0
 * Any bytes as the path and query of an API request. Arguments that were parsed must survive being written again. */
#include <stdio.h>

#include "base/check.h"
#include "net/api/arguments.h"
#include "fuzz_text.h"

#define TARGET_MAX (1u << 20)

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len);

/* Returns the query that a client would send with the same arguments, or NULL if the query is invalid. */
static const char *rewrite(const struct api_operation *operation, const char *path, const char *query,
                           struct buf *ret) {
    struct api_args *args = malloc(api_args_size(path, query));
    struct err err;
    CHECK(args);
    buf_init(ret, TARGET_MAX);
    const char *target = api_args_parse(operation, path, query, args, &err) ? NULL : api_target(operation, args, ret);
    free(args);
    if (!target) return NULL;
    return strchr(target, '?') ? strchr(target, '?') + 1 : "";
}

static void round_trip(const struct api_operation *operation, const char *path, const char *query) {
    struct buf first, second;
    const char *written = rewrite(operation, path, query, &first);
    if (written) {
        const char *again = rewrite(operation, path, written, &second);
        CHECK(again && !strcmp(written, again));
        CHECK(!api_dry_run_unsupported(operation, written));
        buf_done(&second);
    }
    buf_done(&first);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len) {
    char *text = fuzz_text((const char *)data, len), *query = text + strcspn(text, "?"), *path = NULL;
    char allowed[API_ALLOW_BYTES];
    if (*query) *query++ = '\0';
    CHECK(asprintf(&path, API_PREFIX "%s", text) > 0);
    api_allowed_methods(path, allowed);
    for (const struct api_operation *operation = NULL; (operation = api_next_on_path(path, operation));) {
        CHECK(api_match(operation->method, path) == operation && strstr(allowed, operation->method));
        (void)api_dry_run_unsupported(operation, query);
        round_trip(operation, path, query);
    }
    free(path);
    free(text);
    return 0;
}
