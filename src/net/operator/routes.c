/* SPDX-License-Identifier: Apache-2.0 */
#include "net/operator/routes.h"

#include <string.h>

bool route_matches(const char *route, const char *path, bool exact) {
    size_t len = strlen(route);
    if (strncmp(path, route, len) != 0) return false;
    const char *rest = path + len;
    if (exact) return !rest[strspn(rest, "/")];
    if (!strncmp(rest, ".json", 5)) rest += 5;
    return !*rest || *rest == '/';
}
