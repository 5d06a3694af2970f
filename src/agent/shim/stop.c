/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/shim/stop.h"

#include <fcntl.h>
#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "agent/common/descendants.h"
#include "base/text_file.h"

#define TEXT_BYTES           8192
#define STATX_FROM_CACHE     0x4000 /* AT_STATX_DONT_SYNC */
#define STATX_TYPE_AND_INODE 0x101

/* Returns the length. The text is empty if the process has gone. */
static size_t proc_read(pid_t pid, const char *name, char ret[TEXT_BYTES]) {
    char path[64];
    (void)snprintf(path, sizeof path, "/proc/%d/%s", (int)pid, name);
    return text_file_read(AT_FDCWD, path, ret, TEXT_BYTES);
}

static bool catches(pid_t pid, int signal) {
    char status[TEXT_BYTES];
    (void)proc_read(pid, "status", status);
    const char *line = strstr(status, "\nSigCgt:");
    return line && strtoull(line + strlen("\nSigCgt:"), NULL, 16) >> (signal - 1) & 1;
}

static bool is_shell(const char *program) {
    static const char *const shells[] = {"sh", "dash", "bash", "ash", "ksh", "mksh", "zsh"};
    for (size_t i = 0; i < sizeof shells / sizeof *shells; i++)
        if (strcmp(basename(program), shells[i]) == 0) return true;
    return false;
}

/* Reading the command line waits while any thread maps a file whose server hangs. A shell has only one thread, and maps
 * no files once it runs. */
static bool may_be_shell(pid_t pid) {
    char path[48], text[TEXT_BYTES] = "";
    (void)snprintf(path, sizeof path, "/proc/%d/exe", (int)pid);
    if (readlink(path, text, sizeof text - 1) > 0 && (is_shell(text) || !strcmp(basename(text), "busybox")))
        return true;
    (void)proc_read(pid, "status", text);
    return strstr(text, "\nThreads:\t1\n") && !strstr(text, "\nState:\tD");
}

/* With -c a shell catches SIGINT for purposes of its own. Only its line then tells whether it has a trap. */
static bool is_shell_without_trap(pid_t pid, int signal) {
    char words[TEXT_BYTES];
    if (!may_be_shell(pid)) return false;
    const char *end = words + proc_read(pid, "cmdline", words);
    bool applet = strcmp(basename(words), "busybox") == 0 && words + strlen(words) < end;
    if (!is_shell(applet ? words + strlen(words) + 1 : words)) return false;
    if (!catches(pid, signal)) return true;
    for (const char *word = words; signal == SIGINT && word < end; word += strlen(word) + 1)
        if (word[0] == '-' && word[1] != '-' && strchr(word, 'c'))
            return !memmem(word, (size_t)(end - word), "trap ", strlen("trap "));
    return false;
}

/* Returns the inode of the process's stdin if that is a pipe, or else 0. It asks no file server. */
static ino_t input_pipe(pid_t pid) {
    char path[48];
    struct { /* struct statx, which musl lacks */
        uint32_t before[7];
        uint16_t mode;
        uint64_t inode, after[27];
    } st;
    _Static_assert(sizeof st == 256, "as in the kernel");
    (void)snprintf(path, sizeof path, "/proc/%d/fd/0", (int)pid);
    long rc = syscall(SYS_statx, AT_FDCWD, path, STATX_FROM_CACHE, STATX_TYPE_AND_INODE, &st);
    return rc == 0 && S_ISFIFO(st.mode) ? st.inode : 0;
}

/* A filter such as tee would die of the signal. Left alone, it ends with its input. */
static bool is_filter(pid_t pid, ino_t shell_input, int signal) {
    ino_t input = input_pipe(pid);
    return input && input != shell_input && !catches(pid, signal);
}

static bool reach(struct stop *stop, pid_t pid) {
    for (size_t i = 0; i < stop->reached_n; i++)
        if (stop->reached[i] == pid) return false;
    if (stop->reached_n == STOP_REACHED_MAX) return false;
    stop->reached[stop->reached_n++] = pid;
    return true;
}

/* Lists the children that are new, and marks in `spared` those whose turn is left out. */
static void children_reach(struct stop *stop, pid_t parent, bool spare_filters, bool spared[STOP_REACHED_MAX]) {
    char name[48], text[TEXT_BYTES], *at = text;
    ino_t input = input_pipe(parent);
    (void)snprintf(name, sizeof name, "task/%d/children", (int)parent);
    (void)proc_read(parent, name, text);
    for (long pid; (pid = strtol(at, &at, 10)) > 0 && *at == ' ';)
        if (reach(stop, (pid_t)pid))
            spared[stop->reached_n - 1] = spare_filters && is_filter((pid_t)pid, input, stop->signal);
}

/* Signals the processes from that place of the list on. A shell's children are listed while it still has them. */
static void reached_signal(struct stop *stop, size_t from, bool spared[STOP_REACHED_MAX]) {
    bool known = descendants_known();
    for (size_t i = from; i < stop->reached_n; i++) {
        pid_t pid = stop->reached[i];
        if (spared[i]) continue;
        if (known && is_shell_without_trap(pid, stop->signal)) children_reach(stop, pid, true, spared);
        (void)kill(pid, stop->signal);
    }
}

void stop_first(struct stop *stop, pid_t first, int signal) {
    bool spared[STOP_REACHED_MAX] = {0};
    stop->signal = signal;
    stop->reached_n = 0;
    (void)reach(stop, first);
    reached_signal(stop, 0, spared);
}

void stop_orphans(struct stop *stop, pid_t reaper) {
    bool spared[STOP_REACHED_MAX] = {0};
    size_t from = stop->reached_n;
    if (descendants_known()) children_reach(stop, reaper, false, spared);
    reached_signal(stop, from, spared);
}
