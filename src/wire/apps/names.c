/* SPDX-License-Identifier: Apache-2.0 */
#include "wire/app_names.h"

#include <stdio.h>
#include <string.h>

#define LABEL_MAX (APP_LABEL_BYTES - 1)
#define ID_MAX    255

static const struct {
    const char *name;
    enum app_address address;
} zones[] = {/* the first of each address is that of its lookups */
             {APP_ZONE, APP_ADDRESS_ROUTABLE},
             {"marathon.slave.mesos", APP_ADDRESS_MACHINE},
             {"marathon.containerip.dcos.thisdcos.directory", APP_ADDRESS_CONTAINER},
             {"marathon.autoip.dcos.thisdcos.directory", APP_ADDRESS_ROUTABLE},
             {"marathon.agentip.dcos.thisdcos.directory", APP_ADDRESS_MACHINE}};
#define ZONES (sizeof zones / sizeof *zones)

/* As in Mesos-DNS, dots become dashes, and a long label is cut. Dashes at the cut make way for what follows them. */
static bool label_make(const char *text, size_t len, char ret[APP_LABEL_BYTES]) {
    size_t kept = len < LABEL_MAX ? len : LABEL_MAX, at = kept;
    memcpy(ret, text, kept);
    while (len > LABEL_MAX && kept > 0 && strchr("-.", ret[kept - 1]))
        kept--;
    while (at < len && strchr("-.", text[at]))
        at++;
    while (at < len && kept < LABEL_MAX)
        ret[kept++] = text[at++];
    ret[kept] = '\0';
    for (char *dot = ret; (dot = strchr(dot, '.'));)
        *dot = '-';
    return kept > 0 && strspn(ret, "abcdefghijklmnopqrstuvwxyz0123456789-") == kept;
}

char *app_label(const char *id, char ret[APP_LABEL_BYTES]) {
    char reversed[ID_MAX + 1];
    size_t len = 0;
    for (size_t end = strnlen(id, ID_MAX), begin = end; begin-- > 0;) {
        if (id[begin] != '/') continue;
        if (len) reversed[len++] = '.';
        memcpy(reversed + len, id + begin + 1, end - begin - 1);
        len += end - begin - 1;
        end = begin;
    }
    (void)label_make(reversed, len, ret);
    return ret;
}

/* Takes the dot and the word off the end of the first *len bytes. */
static bool suffix_cut(const char *text, size_t *len, const char *word) {
    size_t more = strlen(word);
    if (*len < more + 2 || text[*len - more - 1] != '.' || memcmp(text + *len - more, word, more) != 0) return false;
    *len -= more + 1;
    return true;
}

bool app_name_read(const char *text, struct app_name *ret) {
    size_t len = strlen(text), zone = 0;
    while (zone < ZONES && !suffix_cut(text, &len, zones[zone].name))
        zone++;
    if (zone == ZONES) return false;
    *ret = (struct app_name){.zone = zones[zone].name, .address = zones[zone].address};
    ret->udp = suffix_cut(text, &len, "_udp");
    ret->of_ports = ret->udp || suffix_cut(text, &len, "_tcp");
    if (!ret->of_ports) return label_make(text, len, ret->label);
    ret->address = APP_ADDRESS_MACHINE; /* the ports are those of the machine */
    const char *end = text + len, *dot = memchr(text, '.', len),
               *app = dot && dot[1] == '_' && dot + 1 < end ? dot + 1 : text;
    if (*text != '_' || (app != text && !label_make(text + 1, (size_t)(dot - text - 1), ret->port))) return false;
    return label_make(app + 1, (size_t)(end - app - 1), ret->label);
}

void app_name_lookup(const struct app_name *name, char ret[APP_LOOKUP_BYTES]) {
    size_t zone = 0;
    while (zone + 1 < ZONES && zones[zone].address != name->address)
        zone++;
    (void)snprintf(ret, APP_LOOKUP_BYTES, "%s.%s", name->label, zones[zone].name);
}
