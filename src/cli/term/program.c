/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/term/program.h"

#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

bool program_run(const char *const *words, int output) {
    posix_spawn_file_actions_t actions;
    pid_t pid;
    int status = 0;
    if (posix_spawn_file_actions_init(&actions)) return false;
    int rc = posix_spawn_file_actions_adddup2(&actions, output, STDOUT_FILENO);
    if (rc == 0) rc = posix_spawnp(&pid, words[0], &actions, NULL, (char *const *)words, environ);
    (void)posix_spawn_file_actions_destroy(&actions);
    return rc == 0 && waitpid(pid, &status, 0) == pid && status == 0;
}
