/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/network/kernel/forwards.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/text_file.h"

#define PATH_BYTES 64
#define PAUSE_MS   5
#define WAIT_MS    5000

static const char *path_of(const char *interface, char ret[PATH_BYTES]) {
    (void)snprintf(ret, PATH_BYTES, "/proc/sys/net/ipv4/conf/%.15s/forwarding", interface);
    return ret;
}

enum forwards forwards_get(const char *interface) {
    char path[PATH_BYTES], value[16];
    if (!text_file_read(AT_FDCWD, path_of(interface, path), value, sizeof value) || *value == '0') return FORWARDS_NOT;
    return strcmp(value, "2\n") ? FORWARDS_FOR_HOST : FORWARDS_FOR_US;
}

int forwards_set(const char *interface, enum forwards value) {
    char path[PATH_BYTES];
    return text_file_write(path_of(interface, path), (char[]){(char)('0' + value), '\0'}) == 0 ? 0 : errno;
}

bool forwards_await(void) {
    if (forwards_get(FORWARDS_ALL) != FORWARDS_NOT) return true;
    for (unsigned ms = 0; forwards_get(FORWARDS_DEFAULT) == FORWARDS_NOT; ms += PAUSE_MS) {
        if (ms >= WAIT_MS) return false;
        (void)usleep(PAUSE_MS * 1000);
    }
    return true;
}
