/* SPDX-License-Identifier: Apache-2.0
 * conclave upgrade convert finds out what it was given, and hands it to the conversion of that kind. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/convert/convert.h"
#include "cli/term/interrupt.h"
#include "consensus/log/identity.h"

#define GRACE_S_DEFAULT 10
#define SUFFIX_BYTES    64 /* that a temporary name adds to the target's */

static int target_check(const char *to, struct err *err) {
    struct stat st;
    if (!*to || strlen(to) > PATH_MAX - SUFFIX_BYTES)
        return err_set(err, ERR_INVALID, "invalid destination path (NEW)");
    if (lstat(to, &st) == 0)
        return err_set(err, ERR_EXISTS, "%.150s already exists and will not be overwritten: specify a new path", to);
    return errno == ENOENT ? 0 : err_sys(err, errno, "%.150s", to);
}

static int convert(const struct convert *c, struct err *err) {
    int fd = open(c->from, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) return errno == ENOTDIR ? convert_backup(c, err) : err_sys(err, errno, "%.150s", c->from);
    bool master = faccessat(fd, IDENTITY_FILE, F_OK, 0) == 0, agent = faccessat(fd, "meta", F_OK, 0) == 0;
    (void)close(fd);
    if (master) return convert_data_dir(c, err);
    if (agent) return convert_work_dir(c, err);
    return err_set(err, ERR_NOT_FOUND, "%.150s is not a master data directory or an agent work directory", c->from);
}

CLI_COMMAND("upgrade", "convert", upgrade_convert_main, "OLD NEW",
            .help = "convert a backup or directory from release 5b80e55",
            .about = "A backup or a stopped master's data directory is converted to a backup for conclave snapshot "
                     "restore.\nA stopped agent's work directory is converted to a new directory with the same "
                     "identity and sandboxes.\nAny tasks still running on the agent are stopped and listed. NEW must "
                     "not exist. The original files are\nnot modified.",
            .like = "migrate");
int upgrade_convert_main(int argc, char **argv) {
    struct options o = {0};
    struct convert c = {.grace_s = GRACE_S_DEFAULT};
    const struct flag table[] = {
        OPTION_FLAGS(o),
        {"old-program", FLAG_STRING, &c.old_program, 0, 0, false, "FILE",
         "conclave binary of release 5b80e55; required only for a master's data directory"},
        {"open", FLAG_BOOL, &c.open, 0, 0, false, "", "continue to allow unauthenticated access to the masters"},
        {"grace", FLAG_U64, &c.grace_s, 0, 86400, false, "S",
         "seconds between SIGTERM and SIGKILL for tasks still running on the agent (default: 10)"},
        {0}};
    struct err err = {0};
    int rest, code;
    if (options_parse(table, &o, argc, argv, &rest, &code)) return code;
    char *to = argv[rest + 1];
    for (size_t len = strlen(to); len > 1 && to[len - 1] == '/'; len--)
        to[len - 1] = '\0';
    c.from = argv[rest];
    c.to = to;
    c.output = o.output;
    interrupt_catch();
    int rc = target_check(c.to, &err);
    if (rc == 0) rc = convert(&c, &err);
    if (rc && interrupted()) return EXIT_INTERRUPTED;
    return rc ? fail(&err) : 0;
}
