/* SPDX-License-Identifier: Apache-2.0
 * conclave compose version. */
#include <stdio.h>

#include "cli/compose/compose.h"

static int version_print(const char *format, bool is_short) {
    if (is_short)
        puts(CONCLAVE_VERSION);
    else if (!strcmp(format, "json"))
        puts("{\"version\":\"v" CONCLAVE_VERSION "\"}");
    else
        puts("Conclave Compose version v" CONCLAVE_VERSION);
    return 0;
}

CLI_COMMAND("compose", "version", compose_version_main, .help = "print the version");
int compose_version_main(int argc, char **argv) {
    struct compose c = {.client.shows_only = true};
    const char *format = "pretty";
    bool is_short = false;
    const struct flag table[] = {COMPOSE_TEXT("format,f", format, "FORMAT", "pretty or json (default: pretty)"),
                                 COMPOSE_SWITCH("short", is_short, "print only the version number"),
                                 {0}};
    int code;
    if (compose_begin(&c, table, argc, argv, &code)) return code;
    return compose_end(&c, version_print(format, is_short));
}
