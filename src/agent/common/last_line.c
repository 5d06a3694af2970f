/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/common/last_line.h"

#include <string.h>
#include <unistd.h>

#define TAIL_BYTES 2048

/* Go's tools write `time=... msg="TEXT"`, and crun writes `2030-01-01T00:00:00.0Z: TEXT`. */
static char *message_of(char *line) {
    char *at = strstr(line, " msg=\""), *to = line;
    if (!at) return line[0] == '2' && (at = strstr(line, "Z: ")) ? at + 3 : line;
    for (at += strlen(" msg=\""); *at && *at != '"'; at++) {
        if (at[0] == '\\' && at[1] == '"') at++;
        *to++ = *at;
    }
    *to = '\0';
    return line;
}

void last_line_read(int fd, char *ret, size_t size) {
    char tail[TAIL_BYTES + 1];
    off_t end = lseek(fd, 0, SEEK_END);
    ssize_t n = pread(fd, tail, TAIL_BYTES, end > TAIL_BYTES ? end - TAIL_BYTES : 0);
    while (n > 0 && (unsigned char)tail[n - 1] <= ' ')
        n--;
    char *line = tail + (n > 0 ? n : 0);
    for (*line = '\0'; line > tail && line[-1] != '\n'; line--)
        if (line[-1] < ' ' || line[-1] > '~') line[-1] = '?';
    line = message_of(line + strspn(line, " ?"));
    size_t len = strlen(line), head = size / 4;
    if (len >= size) {
        memset(line + head - 3, '.', 3);
        memmove(line + head, line + len + 1 - (size - head), size - head);
        len = size - 1;
    }
    memcpy(ret, line, len + 1);
}
