/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/client/settings.h"

#include <stdlib.h>

#include "base/flags.h"
#include "base/settings.h"
#include "net/address.h"
#include "net/ports.h"

const char *client_settings_path(void) {
    const char *path = getenv("CONCLAVE_CONFIG");
    return path && *path ? path : SETTINGS_PATH;
}

int client_settings_read(const char *path, struct client_settings *ret, struct err *err) {
    struct client_settings found = {0};
    const struct flag table[] = {
        {"master", FLAG_STRING, &found.master, .min = 1}, {"ca", FLAG_STRING, &found.ca, .min = 1}, {0}};
    struct address list[MASTERS_MAX];
    size_t n;
    int rc = flags_parse_file(table, path, "client", err);
    if (rc == 0 && found.master &&
        address_list_parse(found.master, MASTER_HTTP_PORT, ADDRESS_URL, list, MASTERS_MAX, &n, err))
        rc = err_wrap(err, "%.100s: master", path);
    if (rc == 0) *ret = found;
    return rc;
}

bool client_settings_of_member(void) {
    static struct settings file;
    struct err err;
    return settings_read(client_settings_path(), &file, &err) == 0 &&
           (settings_get(&file, "master", "peers", NULL) || settings_get(&file, "agent", "masters", NULL));
}
