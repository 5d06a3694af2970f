/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/offsite/target_input.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define LINE_BYTES 256
#define UTF8_BOM   "\xef\xbb\xbf"

static const char *key_variable(void) {
    const char *value = getenv(RECOVERY_KEY_VARIABLE);
    return value && *value ? value : NULL;
}

bool recovery_key_is_given(const struct target_input *input) {
    return input->key_file || key_variable();
}

/* Editors add byte order marks and blank lines, which the user cannot see. Returns NULL at the end of the file. */
static char *first_line_read(FILE *stream, char line[LINE_BYTES]) {
    while (fgets(line, LINE_BYTES, stream)) {
        char *text = strncmp(line, UTF8_BOM, strlen(UTF8_BOM)) ? line : line + strlen(UTF8_BOM);
        if (text[strspn(text, " \t\r\n")]) return text;
    }
    return NULL;
}

static int stream_read(FILE *stream, char ret[BACKUP_KEY_BYTES], struct err *err) {
    char line[LINE_BYTES];
    char *text = isatty(fileno(stream)) ? getpass("Recovery key: ") : first_line_read(stream, line);
    if (!text)
        return err_set(err, ERR_INVALID,
                       "no recovery key provided: pass a file that contains it with --key-file, or set %s",
                       RECOVERY_KEY_VARIABLE);
    const char *label = strchr(text, ':'); /* as conclave backup setup prints it */
    int rc = backup_key_parse(label ? label + 1 : text, ret, err);
    explicit_bzero(text, strlen(text));
    return rc;
}

int recovery_key_read(const struct target_input *input, char ret[BACKUP_KEY_BYTES], struct err *err) {
    const char *variable = key_variable();
    if (!input->key_file && variable) return backup_key_parse(variable, ret, err);
    if (!input->key_file || !strcmp(input->key_file, "-")) return stream_read(stdin, ret, err);
    FILE *file = fopen(input->key_file, "re");
    /* The error omits the path, because the user may have passed the key itself. */
    if (!file) return err_sys(err, errno, "cannot open the file of --key-file");
    int rc = stream_read(file, ret, err);
    (void)fclose(file);
    return rc;
}
