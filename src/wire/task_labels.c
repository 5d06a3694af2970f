/* SPDX-License-Identifier: Apache-2.0 */
#include "wire/task_labels.h"

#include <signal.h>
#include <string.h>

#define PATH_BYTES_MAX 4095

int label_signal(const char *name) {
    static const struct {
        const char *name;
        int number;
    } signals[] = {{"TERM", SIGTERM}, {"INT", SIGINT},   {"QUIT", SIGQUIT},   {"HUP", SIGHUP},
                   {"USR1", SIGUSR1}, {"USR2", SIGUSR2}, {"WINCH", SIGWINCH}, {"KILL", SIGKILL}};
    if (!strncmp(name, "SIG", 3)) name += 3;
    for (size_t i = 0; i < sizeof signals / sizeof *signals; i++)
        if (!strcmp(name, signals[i].name)) return signals[i].number;
    return 0;
}

bool label_working_dir_valid(const char *path) {
    return *path == '/' && strlen(path) <= PATH_BYTES_MAX;
}
