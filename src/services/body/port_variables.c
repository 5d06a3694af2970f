/* SPDX-License-Identifier: Apache-2.0 */
#include "services/body/port_variables.h"

#include <string.h>

#include "base/number.h"

static size_t name_len(const char *text) {
    if (*text >= '0' && *text <= '9') return 0;
    return strspn(text, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_");
}

static bool is_port(const char *name, uint64_t *ret_index) {
    if (strncmp(name, "PORT", 4) != 0) return false;
    size_t len = name_len(name);
    *ret_index = 0;
    return len == 4 || number_parse(name + 4, len - 4, UINT16_MAX, ret_index);
}

bool port_variable_find(const char *text, struct port_use *ret) {
    for (const char *at = text; (at = strchr(at, '$')); at++) {
        bool braces = at[1] == '{';
        const char *name = at + 1 + braces;
        uint64_t index;
        if (!is_port(name, &index)) continue;
        size_t len = name_len(name);
        *ret = (struct port_use){at, !braces ? len + 1 : name[len] == '}' ? len + 3 : 0, index};
        return true;
    }
    return false;
}

bool port_variable_is(const char *name) {
    uint64_t index;
    return is_port(name, &index) || !strcmp(name, "PORTS");
}
