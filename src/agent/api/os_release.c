/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/api/os_release.h"

#include <fcntl.h>
#include <stdbool.h>
#include <string.h>

#include "base/text_file.h"

#define WORD_CHARACTERS "abcdefghijklmnopqrstuvwxyz0123456789._-"

/* Copies the value if the line begins with `prefix`. The value may be in quotes. */
static void word_take(const char *line, const char *prefix, char ret[OS_RELEASE_WORD_BYTES]) {
    if (strncmp(line, prefix, strlen(prefix)) != 0) return;
    const char *value = line + strlen(prefix);
    const bool is_quoted = *value == '"' || *value == '\'';
    const char *word = value + is_quoted;
    size_t len = strspn(word, WORD_CHARACTERS);
    const bool is_complete = is_quoted ? word[len] == *value : word[len] == '\n' || word[len] == '\0';
    if (!is_complete || len >= OS_RELEASE_WORD_BYTES) len = 0;
    memcpy(ret, word, len);
    ret[len] = '\0';
}

void os_release_parse(const char *text, struct os_release *ret) {
    char code_name[OS_RELEASE_WORD_BYTES] = "";
    *ret = (struct os_release){0};
    for (const char *line = text; *line; line += strspn(line, "\n")) {
        word_take(line, "ID=", ret->id);
        word_take(line, "VERSION_ID=", ret->version);
        word_take(line, "VERSION_CODENAME=", code_name);
        line += strcspn(line, "\n");
    }
    if (!ret->version[0]) memcpy(ret->version, code_name, sizeof code_name);
}

const struct os_release *os_release_of_host(void) {
    static struct os_release host;
    static bool is_read;
    if (!is_read) {
        char text[4096];
        if (!text_file_read(AT_FDCWD, "/etc/os-release", text, sizeof text))
            (void)text_file_read(AT_FDCWD, "/usr/lib/os-release", text, sizeof text);
        os_release_parse(text, &host);
        is_read = true;
    }
    return &host;
}
