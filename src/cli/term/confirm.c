/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/term/confirm.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

bool confirm(const char *question) {
    char answer[16];
    fprintf(stderr, "%s [y/N] ", question);
    if (!fgets(answer, sizeof answer, stdin)) return false;
    answer[strcspn(answer, "\r\n")] = '\0';
    return !strcasecmp(answer, "y") || !strcasecmp(answer, "yes");
}
