/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/prepare/apparmor.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "agent/prepare/tool.h"
#include "base/text_file.h"

#define PROFILE      "conclave-default" /* A loaded profile is never replaced, so different rules need a new name. */
#define ATTRIBUTES   "/proc/self/attr/apparmor/"
#define LOAD_SECONDS 30

/* Without an `abi` line, newer parsers do not restrict the classes that they have added, such as user namespaces. */
static const char profile[] = "profile " PROFILE " flags=(attach_disconnected,mediate_deleted) {\n"
                              "  /{,**} rwlkmix,\n"
                              "  capability, network, unix, dbus, signal, ptrace,\n"
                              "  mount, remount, umount, pivot_root, change_profile,\n"
                              "}\n";

/* This is false without AppArmor. If the agent has a profile, that profile decides what its containers get. */
static bool is_unconfined(void) {
    char label[32] = "";
    (void)text_file_read(AT_FDCWD, ATTRIBUTES "current", label, sizeof label);
    label[strcspn(label, "\n")] = '\0';
    return !strcmp(label, "unconfined");
}

static int transition_request(void *ctx, struct err *err) {
    (void)ctx;
    int fd = open(ATTRIBUTES "exec", O_WRONLY | O_CLOEXEC);
    return fd >= 0 && dprintf(fd, "exec " PROFILE) > 0 ? 0 : err_sys(err, errno, "selecting the AppArmor profile");
}

/* A child makes the same request as the runtime, which would refuse to start the container if that failed. */
static bool is_usable(void) {
    struct err ignored;
    return tool_run(&(struct tool){.argv = ARGV("the AppArmor check"), .run = transition_request}, &ignored) == 0;
}

static void profile_load(void) {
    struct err ignored;
    const struct tool parser = {.argv = ARGV("/sbin/apparmor_parser", "--add", "--skip-cache", "--quiet"),
                                .input = memfd_create("profile", MFD_CLOEXEC),
                                .seconds = LOAD_SECONDS};
    if (parser.input < 0) return;
    if (dprintf(parser.input, "%s", profile) > 0 && lseek(parser.input, 0, SEEK_SET) == 0)
        (void)tool_run(&parser, &ignored);
    (void)close(parser.input);
}

/* As in Docker, a privileged container is unconfined, because it may manage profiles for containers of its own. */
const char *apparmor_profile_for(const struct container_request *request) {
    if (request->privileged || request->no_apparmor || !is_unconfined()) return NULL;
    if (is_usable()) return PROFILE;
    profile_load();
    return is_usable() ? PROFILE : NULL;
}
