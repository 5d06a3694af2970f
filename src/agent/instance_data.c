/* SPDX-License-Identifier: Apache-2.0
 * Only the section v1 of the file is the same in all clouds, and it has no instance type. The section ds is whatever
 * the data source has fetched. That of Google Compute Engine does not fetch the type. */
#include "agent/instance_data.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/files/whole_file.h"
#include "wire/json.h"
#include "wire/json_lex.h"

#define AZURE "ds.meta_data.imds.compute."

static const char *const type_paths[] = {
    "ds.ec2_metadata.instance-type", /* OpenStack */
    "ds.meta-data.instance-type",    /* EC2 */
    "ds.meta_data.instance-type",    /* NoCloud, and others that follow EC2 */
    (AZURE "vmSize"),
};

/* Moves from an object to the value of its member. */
static bool member_find(struct json_lexer *lex, const char *name, size_t len) {
    struct json_text key;
    if (!json_take(lex, '{')) return false;
    while (json_peek(lex) == '"' && !json_lex_string(lex, &key) && json_take(lex, ':')) {
        if (key.len == len && memcmp(key.data, name, len) == 0) return true;
        if (json_skip(lex, JSON_DEPTH_MAX) || !json_take(lex, ',')) break;
    }
    return false;
}

static bool text_find(struct json_lexer lex, const char *path, char ret[INSTANCE_VALUE_BYTES]) {
    struct json_text text;
    *ret = '\0';
    for (size_t len; *path; path += len + (path[len] == '.'))
        if (!member_find(&lex, path, len = strcspn(path, "."))) return false;
    if (json_peek(&lex) != '"' || json_lex_string(&lex, &text) || text.len >= INSTANCE_VALUE_BYTES) return false;
    size_t len = json_unescape(&text, ret);
    ret[len] = '\0';
    for (size_t i = 0; i < len; i++)
        if ((uint8_t)ret[i] < ' ' || ret[i] == '\x7f' || ret[i] == ';') *ret = '\0';
    return *ret != '\0';
}

/* On Azure, v1 has the fault domain in place of the zone. A zone there is a number within its location. */
static void zone_find(struct json_lexer file, char ret[INSTANCE_VALUE_BYTES]) {
    char location[INSTANCE_VALUE_BYTES], number[INSTANCE_VALUE_BYTES];
    if (!text_find(file, AZURE "location", location))
        (void)text_find(file, "v1.availability_zone", ret);
    else if (!text_find(file, AZURE "zone", number) ||
             snprintf(ret, INSTANCE_VALUE_BYTES, "%s-%s", location, number) >= INSTANCE_VALUE_BYTES)
        *ret = '\0';
}

int instance_data_parse(const uint8_t *text, size_t len, struct instance_data *ret, struct err *err) {
    const struct json_lexer file = {text, text + len};
    struct json_lexer lex = file;
    const char *fault = json_peek(&lex) == '{' ? json_skip(&lex, JSON_DEPTH_MAX) : "expected an object";
    if (!fault && json_peek(&lex) != -1) fault = "unexpected trailing data";
    if (fault) return err_set(err, ERR_PARSE, "invalid JSON: %s", fault);
    zone_find(file, ret->zone);
    for (size_t i = 0; i < sizeof type_paths / sizeof *type_paths; i++)
        if (text_find(file, type_paths[i], ret->type)) break;
    return 0;
}

int instance_data_read(const char *path, struct instance_data *ret, struct err *err) {
    struct err why = {0};
    char *text = malloc(INSTANCE_DATA_BYTES_MAX);
    if (!text) return err_set(err, ERR_NOMEM, "out of memory");
    *ret = (struct instance_data){.zone = ""};
    int rc = whole_file_read(path, text, INSTANCE_DATA_BYTES_MAX, &why);
    if (rc == 0 && instance_data_parse((const uint8_t *)text, strlen(text), ret, &why))
        rc = err_wrap(&why, "%.100s", path);
    free(text);
    if (rc == 0 || (rc == ERR_NOT_FOUND && strcmp(path, INSTANCE_DATA_PATH) == 0)) return 0;
    *err = why;
    return rc;
}
