/* SPDX-License-Identifier: Apache-2.0 */
#include "base/oom_score.h"

#include <fcntl.h>
#include <stdlib.h>

#include "base/text_file.h"

#define ADJUSTMENT "/proc/self/oom_score_adj"
/* The units say the same. With -1000 a process that leaks could never be killed, and would take its host down. */
#define PROTECTED "-900"

static long adjustment_read(void) {
    char text[16];
    (void)text_file_read(AT_FDCWD, ADJUSTMENT, text, sizeof text);
    return strtol(text, NULL, 10);
}

void oom_score_protect(void) {
    if (adjustment_read() == 0) (void)text_file_write(ADJUSTMENT, PROTECTED);
}

void oom_score_expose(void) {
    if (adjustment_read() < 0) (void)text_file_write(ADJUSTMENT, "0");
}
