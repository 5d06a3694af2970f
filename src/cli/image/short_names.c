/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/image/short_names.h"

#include <limits.h>
#include <regex.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "base/files/whole_file.h"

#define VARIABLE   "CONTAINERS_REGISTRIES_CONF"
#define SETTING    "unqualified-search-registries"
#define DOCKER_HUB SETTING " = [\"docker.io\"]\n"

static bool is_replaced;
static char *original;

static void path_find(char ret[PATH_MAX]) {
    const char *given = getenv(VARIABLE), *home = getenv("HOME");
    if (!given || !*given) given = getenv("REGISTRIES_CONFIG_PATH");
    (void)snprintf(ret, PATH_MAX, "%s/.config/containers/registries.conf", home ? home : "");
    if (given && *given)
        (void)snprintf(ret, PATH_MAX, "%s", given);
    else if (access(ret, F_OK) != 0)
        (void)snprintf(ret, PATH_MAX, "/etc/containers/registries.conf");
}

static bool line_find(const char *text, const char *pattern, regmatch_t *ret) {
    regex_t compiled;
    CHECK(regcomp(&compiled, pattern, REG_EXTENDED | REG_NEWLINE) == 0);
    bool found = regexec(&compiled, text, 1, ret, 0) == 0;
    regfree(&compiled);
    return found;
}

/* The old format, with [registries.search], cannot be mixed with the setting. The builder reports an unreadable
 * file. */
int short_names_enable(const char *copy, struct err *err) {
    static char text[256u << 10];
    char path[PATH_MAX], *own = stpcpy(text, DOCKER_HUB);
    regmatch_t match;
    path_find(path);
    if (access(path, F_OK) == 0 && whole_file_read(path, own, sizeof text - sizeof DOCKER_HUB, NULL)) return 0;
    if (line_find(own, "^[ \t\"']*" SETTING "[ \t\"']*=[ \t]*\\[[[:space:]]*]", &match))
        memset(own + match.rm_so, ' ', (size_t)(match.rm_eo - match.rm_so));
    if (line_find(own, "^[ \t\"']*(" SETTING "|\\[registries[].])", &match)) return 0;
    int rc = whole_file_write(copy, 0600, text, err);
    if (rc) return rc;
    const char *given = getenv(VARIABLE);
    original = given ? strdup(given) : NULL;
    is_replaced = true;
    CHECK(setenv(VARIABLE, copy, 1) == 0);
    return 0;
}

void short_names_restore(void) {
    if (!is_replaced) return;
    CHECK((original ? setenv(VARIABLE, original, 1) : unsetenv(VARIABLE)) == 0);
    free(original);
    original = NULL;
    is_replaced = false;
}
