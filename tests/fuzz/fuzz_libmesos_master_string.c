/* SPDX-License-Identifier: Apache-2.0
 * Any text as a master string and as a Location. An accepted host must be safe in an HTTP header. */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "master_string.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len);

static void check_address(const struct address *address) {
    CHECK(address->port != 0 && address->host[0] && !strpbrk(address->host, " \r\n/@,"));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len) {
    char *text = calloc(1, len + 1);
    struct master_string masters;
    struct address location;
    struct err err = {0};
    CHECK(text);
    if (len) memcpy(text, data, len);
    if (master_string_parse(text, &masters, &err) == 0) {
        CHECK(masters.hosts.count >= 1 && masters.hosts.count <= MASTERS_MAX);
        CHECK(masters.zookeeper == (masters.path[0] == '/'));
        for (size_t i = 0; i < masters.hosts.count; i++)
            check_address(&masters.hosts.at[i]);
    } else {
        CHECK(err.text[0]);
    }
    if (location_parse(text, &location)) check_address(&location);
    free(text);
    return 0;
}
