/* SPDX-License-Identifier: Apache-2.0
 * Lines of the kernel's mount and socket tables. A task chooses the paths in its own mount table. */
#include <stdlib.h>
#include <string.h>

#include "agent/shortages/proc_lines.h"
#include "base/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len) {
    struct mount_line mount;
    struct socket_line socket;
    if (len == 0) return 0;
    char *line = calloc(len + 1, 1);
    CHECK(line);
    if (mount_line_parse(memcpy(line, data, len), &mount))
        CHECK(*mount.root == '/' && *mount.point == '/' && strlen(mount.root) + strlen(mount.point) < len);
    (void)socket_line_parse(memcpy(line, data, len), &socket);
    free(line);
    return 0;
}
