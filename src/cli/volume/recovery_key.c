/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/volume/recovery_key.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define LINE_BYTES 16384
#define LINES_MAX  1000
#define KEY_LABEL  "Recovery key:"
#define KEY_FIELD  "\"key\":"
#define NO_KEY     "no recovery key provided: pass its file with --key-file, or set " RECOVERY_KEY_VARIABLE
#define UTF8_BOM   "\xef\xbb\xbf"

static const char *key_variable(void) {
    const char *value = getenv(RECOVERY_KEY_VARIABLE);
    return value && *value ? value : NULL;
}

bool recovery_key_is_given(const char *key_file) {
    return key_file || key_variable();
}

/* Finds the key in a line of the output of conclave backup setup or conclave backup key, in text or JSON. */
static char *labeled_key_find(char *line) {
    char *label = strstr(line, KEY_LABEL);
    if (label) return label + strlen(KEY_LABEL);
    label = strstr(line, KEY_FIELD);
    char *value = label ? strchr(label + strlen(KEY_FIELD), '"') : NULL;
    if (!value) return NULL;
    value[1 + strcspn(value + 1, "\"")] = '\0';
    return value + 1;
}

/* Editors add byte order marks and blank lines, which the user cannot see. Only the first line may be a key without
 * that label, because a line of prose can have the right number of letters. */
static int lines_search(FILE *stream, char line[LINE_BYTES], char ret[BACKUP_KEY_BYTES], struct err *err) {
    int rc = 0;
    for (unsigned n = 0; n < LINES_MAX && fgets(line, LINE_BYTES, stream); n++) {
        char *text = strncmp(line, UTF8_BOM, strlen(UTF8_BOM)) ? line : line + strlen(UTF8_BOM);
        char *key = labeled_key_find(text);
        if (!key && (rc || !text[strspn(text, " \t\r\n")])) continue;
        if (!key) key = strchr(text, ':') ? strchr(text, ':') + 1 : text;
        rc = backup_key_parse(key, ret, err);
        if (rc == 0) return 0;
    }
    return rc ? rc : err_set(err, ERR_INVALID, NO_KEY);
}

static int prompt_read(char ret[BACKUP_KEY_BYTES], struct err *err) {
    char *text = getpass(KEY_LABEL " ");
    if (!text) return err_set(err, ERR_INVALID, NO_KEY);
    const char *label = strchr(text, ':');
    int rc = backup_key_parse(label ? label + 1 : text, ret, err);
    explicit_bzero(text, strlen(text));
    return rc;
}

static int stream_read(FILE *stream, char ret[BACKUP_KEY_BYTES], struct err *err) {
    char line[LINE_BYTES];
    int rc = isatty(fileno(stream)) ? prompt_read(ret, err) : lines_search(stream, line, ret, err);
    explicit_bzero(line, sizeof line);
    return rc;
}

int recovery_key_read(const char *key_file, char ret[BACKUP_KEY_BYTES], struct err *err) {
    const char *variable = key_variable();
    if (!key_file && variable) return backup_key_parse(variable, ret, err);
    if (!key_file || !strcmp(key_file, "-")) return stream_read(stdin, ret, err);
    FILE *file = fopen(key_file, "re");
    /* The error omits the path, because the user may have passed the key itself. */
    if (!file) return err_sys(err, errno, "cannot open the file of --key-file");
    int rc = stream_read(file, ret, err);
    (void)fclose(file);
    return rc;
}
