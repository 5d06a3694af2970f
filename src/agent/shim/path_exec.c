/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/shim/path_exec.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define DEFAULT_PATH "/bin:/usr/bin"

/* A file that the kernel takes for no program is a script of the shell. */
static int file_exec(const char *path, const struct spec_command *command) {
    static const char *words[SPEC_STRINGS_MAX + 3];
    (void)execv(path, (char **)(void *)command->args);
    if (errno != ENOEXEC) return -1;
    words[0] = "/bin/sh";
    words[1] = path;
    for (size_t i = 1; i < command->arg_n; i++)
        words[i + 1] = command->args[i];
    return execv(words[0], (char **)(void *)words);
}

/* The last three come from network file systems that are away. */
static bool is_absence(int sys) {
    return sys == ENOENT || sys == ENOTDIR || sys == ESTALE || sys == ENODEV || sys == ETIMEDOUT;
}

int path_exec(const struct spec_command *command) {
    if (!*command->file || strchr(command->file, '/')) return file_exec(command->file, command);
    const char *dir = getenv("PATH");
    int sys = ENOENT;
    for (dir = dir ? dir : DEFAULT_PATH;; dir++) {
        char path[PATH_MAX];
        int len = (int)strcspn(dir, ":"); /* An empty entry is the working directory. */
        if (snprintf(path, sizeof path, "%.*s%s%s", len, dir, len ? "/" : "", command->file) < (int)sizeof path) {
            (void)file_exec(path, command);
            if (errno != EACCES && !is_absence(errno)) return -1;
            if (errno == EACCES) sys = EACCES;
        }
        dir += len;
        if (!*dir) return errno = sys, -1;
    }
}
