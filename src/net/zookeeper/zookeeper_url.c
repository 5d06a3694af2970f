/* SPDX-License-Identifier: Apache-2.0 */
#include "net/zookeeper/zookeeper_url.h"

#include <stdio.h>
#include <string.h>

#define SCHEME "zk://"

bool zk_url_is(const char *text) {
    return strncmp(text, SCHEME, strlen(SCHEME)) == 0;
}

/* A password may have a slash, so the login ends at the last '@'. */
static const char *hosts_of(const char *url) {
    const char *login_end = strrchr(url, '@');
    return login_end ? login_end + 1 : url + strlen(SCHEME);
}

const char *zk_url_path(const char *url) {
    return strchrnul(hosts_of(url), '/');
}

int zk_url_hosts(const char *url, uint16_t port, struct address ret[MASTERS_MAX], size_t *ret_n, struct err *err) {
    char list[MASTERS_MAX * ADDRESS_TEXT_MAX];
    struct address named[MASTERS_MAX];
    size_t count, n = 0, len = strcspn(hosts_of(url), "/");
    if (len >= sizeof list) return err_set(err, ERR_INVALID, "the list of hosts is too long");
    (void)snprintf(list, sizeof list, "%.*s", (int)len, hosts_of(url));
    int rc = address_list_parse(list, MASTER_ZK_PORT, 0, named, MASTERS_MAX, &count, err);
    if (rc) return rc;
    for (size_t i = 0; i < count; i++) {
        size_t k = 0;
        while (k < n && strcmp(ret[k].host, named[i].host) != 0)
            k++;
        ret[k] = named[i];
        ret[k].port = port;
        n += k == n;
    }
    *ret_n = n;
    return 0;
}
