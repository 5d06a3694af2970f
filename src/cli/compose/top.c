/* SPDX-License-Identifier: Apache-2.0
 * conclave compose top. */
#include <errno.h>
#include <inttypes.h>
#include <sys/mman.h>
#include <unistd.h>

#include "agent/common/spec.h"
#include "base/array.h"
#include "cli/compose/containers.h"
#include "cli/compose/listing.h"
#include "cli/task/exec.h"

static const struct listing_field fields[] = {{"Service", "SERVICE", false},
                                              {"Index", "#", false},
                                              {"UID", "UID", false},
                                              {"PID", "PID", false},
                                              {"PPID", "PPID", false},
                                              {"C", "C", false},
                                              {"STIME", "STIME", false},
                                              {"TTY", "TTY", false},
                                              {"TIME", "TIME", false},
                                              {"CMD", "CMD", false},
                                              {0}};

static int processes_add(struct service_client *c, const struct container *one, struct listing *to) {
    char *argv[] = {(char[]){SPEC_TOOL_PROCESSES}, NULL}, line[8192];
    int fd = memfd_create("processes", MFD_CLOEXEC);
    FILE *lines = fd < 0 ? NULL : fdopen(fd, "r");
    if (!lines) return err_sys(&c->err, errno, "creating a temporary file");
    const struct exec_wish wish = {.argv = argv, .tool = SPEC_TOOL_PROCESSES, .output_fd = fd, .no_stdin = true};
    int rc = exec_enter(&c->o, one->copy->task, one->service->framework, wish, exec_session_run, &c->err);
    if (rc == 0 && fseek(lines, 0, SEEK_SET) != 0) rc = err_sys(&c->err, errno, "reading the process list");
    while (rc == 0 && fgets(line, sizeof line, lines)) {
        char *rest = listing_text(&c->arena, "%s\t%" PRIu64 "\t%s", one->key, one->index, line);
        const char *row[ARRAY_SIZE(fields) - 1];
        for (size_t i = 0; i < ARRAY_SIZE(row); i++)
            row[i] = rest ? strsep(&rest, "\t\n") : "";
        listing_add(to, row);
    }
    (void)fclose(lines);
    return rc < 0 ? err_wrap(&c->err, "%s", one->name) : rc;
}

static int top(struct compose *c) {
    struct listing listing = {fields, .table = "{{.Service}}\t{{.Index}}\t{{.UID}}\t{{.PID}}\t{{.PPID}}\t{{.C}}\t{{."
                                               "STIME}}\t{{.TTY}}\t{{.TIME}}\t{{.CMD}}"};
    struct containers all;
    bool any = false;
    int rc = containers_find(c, c->operands, DEPLOYED_ORPHANS | DEPLOYED_DISABLED | DEPLOYED_ONE_OFFS, &all);
    for (size_t i = 0; rc == 0 && i < all.count; i++) {
        if (!all.items[i].is_running || !all.items[i].spec->image) continue;
        rc = processes_add(&c->client, &all.items[i], &listing);
        any |= rc == 0;
    }
    return any && listing_print(&listing, NULL, stdout, &c->client.err) ? c->client.err.code : rc;
}

CLI_COMMAND("compose", "top", compose_top_main, "[SERVICE...]", .help = "list the processes of containers");
int compose_top_main(int argc, char **argv) {
    struct compose c = {.client.shows_only = true};
    const struct flag table[] = {{0}};
    int code;
    if (compose_begin(&c, table, argc, argv, &code)) return code;
    return compose_end(&c, top(&c));
}
