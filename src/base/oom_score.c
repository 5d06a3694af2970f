/* SPDX-License-Identifier: Apache-2.0 */
#include "base/oom_score.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/text_file.h"

#define ADJUSTMENT "/proc/self/oom_score_adj"
/* The units say the same. With -1000 a process that leaks could never be killed, and would take its host down. */
#define PROTECTED "-900"

static long adjustment_read(const char *path) {
    char text[16];
    (void)text_file_read(AT_FDCWD, path, text, sizeof text);
    return strtol(text, NULL, 10);
}

static void adjustment_write(const char *path, int adjustment) {
    char text[16];
    (void)snprintf(text, sizeof text, "%d", adjustment);
    (void)text_file_write(path, text);
}

void oom_score_protect(void) {
    if (adjustment_read(ADJUSTMENT) == 0) (void)text_file_write(ADJUSTMENT, PROTECTED);
}

void oom_score_expose(void) {
    if (adjustment_read(ADJUSTMENT) < 0) (void)text_file_write(ADJUSTMENT, "0");
}

void oom_score_raise(int adjustment) {
    if (adjustment_read(ADJUSTMENT) < adjustment) adjustment_write(ADJUSTMENT, adjustment);
}

void oom_score_set(pid_t pid, int adjustment) {
    char path[48];
    (void)snprintf(path, sizeof path, "/proc/%d/oom_score_adj", (int)pid);
    if (adjustment_read(path) >= 0) adjustment_write(path, adjustment);
}
