/* SPDX-License-Identifier: Apache-2.0 */
#include "wire/host_step/runner.h"

#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/exit_status.h"
#include "base/files/whole_file.h"

#define SCRIPT_PATH HOST_STEP_STATE_DIR "/step.sh"

__asm__(".pushsection .rodata\n.global host_step_script\nhost_step_script:\n.incbin \"" STEP_SCRIPT
        "\"\n.byte 0\n.popsection\n");
extern const char host_step_script[];

/* The script is a file on the host, so that it can finish an upgrade after a power cut without this program. */
static int script_run(char *inbox, struct err *err) {
    if (mkdir(HOST_STEP_STATE_DIR, 0700) != 0 && errno != EEXIST)
        return err_sys(err, errno, "cannot create " HOST_STEP_STATE_DIR);
    int rc = whole_file_write(SCRIPT_PATH, 0600, host_step_script, err);
    if (rc) return rc;
    (void)execv("/bin/sh", (char *[]){"sh", SCRIPT_PATH, inbox, NULL});
    return err_sys(err, errno, "cannot run /bin/sh");
}

int host_step_main(int argc, char **argv) {
    struct err err = {0};
    if (argc != 2 || argv[1][0] != '/') {
        (void)fputs("conclave: " HOST_STEP_COMMAND " is an internal command; see conclave maintenance roll --help\n",
                    stderr);
        return EXIT_USAGE;
    }
    (void)script_run(argv[1], &err);
    (void)fprintf(stderr, "conclave: %s\n", err.text);
    return 1;
}
