/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/shortages/proc_lines.h"

#include <stdlib.h>
#include <string.h>

#include "base/hash.h"

#define FIELDS_MAX 16

enum { MOUNT_DEVICE = 2, MOUNT_ROOT, MOUNT_POINT, MOUNT_OPTIONS };
enum { SOCKET_LOCAL = 1, SOCKET_REMOTE, SOCKET_INODE = 9 };

static size_t fields_split(char *line, char *ret[FIELDS_MAX]) {
    size_t count = 0;
    char *rest = NULL;
    for (char *field = strtok_r(line, " \n", &rest); field && count < FIELDS_MAX; field = strtok_r(NULL, " \n", &rest))
        ret[count++] = field;
    return count;
}

/* The kernel writes white space and backslashes as three octal digits. */
static const char *path_unescape(char *path) {
    char *to = path;
    for (const char *at = path; *at; to++) {
        if (*at == '\\' && strspn(at + 1, "01234567") >= 3) {
            *to = (char)((at[1] - '0') * 64 + (at[2] - '0') * 8 + (at[3] - '0'));
            at += 4;
        } else {
            *to = *at++;
        }
    }
    *to = '\0';
    return path;
}

bool mount_line_parse(char *line, struct mount_line *ret) {
    char *fields[FIELDS_MAX];
    size_t count = fields_split(line, fields), separator = MOUNT_OPTIONS + 1;
    while (separator < count && strcmp(fields[separator], "-") != 0)
        separator++;
    if (separator + 1 >= count) return false;
    *ret = (struct mount_line){.device = fields[MOUNT_DEVICE],
                               .root = path_unescape(fields[MOUNT_ROOT]),
                               .point = path_unescape(fields[MOUNT_POINT]),
                               .type = fields[separator + 1],
                               .writable = !strncmp(fields[MOUNT_OPTIONS], "rw", 2)};
    return *ret->root == '/' && *ret->point == '/';
}

bool socket_line_parse(char *line, struct socket_line *ret) {
    char *fields[FIELDS_MAX];
    if (fields_split(line, fields) <= SOCKET_INODE) return false;
    const char *local = fields[SOCKET_LOCAL], *remote = fields[SOCKET_REMOTE];
    size_t len = strcspn(local, ":");
    if (!local[len] || strcspn(remote, ":") != len || !remote[len]) return false;
    const uint64_t ends[] = {hash64_of(local, len), hash64_of(remote, strlen(remote))};
    *ret = (struct socket_line){.route = hash64_of(ends, sizeof ends),
                                .inode = strtoull(fields[SOCKET_INODE], NULL, 10),
                                .port = (uint16_t)strtoul(local + len + 1, NULL, 16),
                                .remote_port = (uint16_t)strtoul(remote + len + 1, NULL, 16),
                                .to_self = !strncmp(local, remote, len)};
    return true;
}
