/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/shim/output_pipes.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/common/mount_calls.h"
#include "agent/common/preparer.h"

#define BLOCK_BYTES  65536
#define DRAIN_BLOCKS 1024 /* A process of the host may have opened a pipe too, and go on writing. */

static const char *const names[OUTPUT_FILES] = {RUNTIME_OUTPUT "/1", RUNTIME_OUTPUT "/2"};

int output_pipes_make(struct output_pipe ret[OUTPUT_FILES], const struct output_trim *files) {
    static const char *const directories[] = {RUNTIME_BUNDLE "/proc", RUNTIME_BUNDLE "/proc/1", RUNTIME_OUTPUT};
    for (size_t i = 0; i < sizeof directories / sizeof *directories; i++)
        if (mkdir(directories[i], 0755) != 0) return -1;
    for (int i = 0; i < OUTPUT_FILES; i++) {
        if (mkfifo(names[i], 0600) != 0 || chmod(names[i], 0666) != 0) return -1;
        ret[i] = (struct output_pipe){open(names[i], O_RDWR | O_NONBLOCK | O_CLOEXEC), files->files[i].log};
        if (ret[i].from < 0) return -1;
    }
    return 0;
}

/* They are opened through a mount of the bundle that is attached nowhere. The link /proc/self/fd/1 then reads
 * "/proc/1/fd/1", which is right in the container, and so a program that resolves /dev/stdout itself finds the pipe. */
int output_pipes_attach(void) {
    int bundle = sys_open_tree(AT_FDCWD, SHIM_DIRECTORY RUNTIME_BUNDLE, OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC);
    if (bundle < 0) return -1;
    for (int i = 0; i < OUTPUT_FILES; i++) {
        int fd = openat(bundle, names[i] + sizeof RUNTIME_BUNDLE, O_WRONLY | O_CLOEXEC);
        if (fd < 0 || dup2(fd, STDOUT_FILENO + i) < 0) return -1;
    }
    return 0;
}

bool output_pipe_copy(const struct output_pipe *pipe) {
    static char block[BLOCK_BYTES];
    ssize_t n = read(pipe->from, block, sizeof block);
    if (n <= 0) return false;
    output_log_append(&pipe->to, block, (size_t)n);
    return true;
}

void output_pipes_drain(const struct output_pipe pipes[OUTPUT_FILES]) {
    for (int i = 0; i < OUTPUT_FILES; i++)
        for (int n = 0; n < DRAIN_BLOCKS && output_pipe_copy(&pipes[i]); n++) {
        }
}
