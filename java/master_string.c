/* SPDX-License-Identifier: Apache-2.0 */
#include "master_string.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>

#include "base/text_file.h"

enum { DEFAULT_MASTER_PORT = 5050, DEFAULT_ZOOKEEPER_PORT = 2181 };

static bool prefix_take(char **text, const char *prefix) {
    if (strncmp(*text, prefix, strlen(prefix)) != 0) return false;
    *text += strlen(prefix);
    return true;
}

static char *trim(char *text, const char *characters) {
    for (size_t len = strlen(text); len > 0 && strchr(characters, text[len - 1]);)
        text[--len] = '\0';
    return text + strspn(text, " \t\r\n");
}

static bool text_copy(char *to, size_t size, const char *from, size_t len) {
    if (len >= size) return false;
    memcpy(to, from, len);
    to[len] = '\0';
    return true;
}

static int zookeeper_parse(char *text, struct master_string *ret, struct err *err) {
    char *at = strrchr(text, '@'), *hosts = at ? at + 1 : text, *path = strchr(hosts, '/');
    ret->zookeeper = true;
    if (at && !text_copy(ret->login, sizeof ret->login, text, (size_t)(at - text)))
        return err_set(err, ERR_INVALID, "the ZooKeeper login is longer than 255 bytes");
    if (!path) return err_set(err, ERR_INVALID, "zk:// needs a path, such as /mesos");
    if (!text_copy(ret->path, sizeof ret->path, path, strlen(path)))
        return err_set(err, ERR_INVALID, "the ZooKeeper path is longer than 255 bytes");
    *path = '\0';
    return address_list_parse(hosts, DEFAULT_ZOOKEEPER_PORT, 0, ret->hosts.at, MASTERS_MAX, &ret->hosts.count, err);
}

static int hosts_parse(char *text, struct master_string *ret, struct err *err) {
    const char *last_at = strrchr(text, '@');
    if (last_at && (last_at - text < 6 || strncmp(last_at - 6, "master", 6) != 0))
        return err_set(err, ERR_INVALID, "it contains a login, which belongs into the framework's Credential");
    bool plain = false;
    for (char *host; (host = strsep(&text, ","));) {
        host = trim(host, " /");
        if (prefix_take(&host, "https://"))
            ret->https = true;
        else if (prefix_take(&host, "http://"))
            plain = true;
        (void)prefix_take(&host, "master@");
        if (ret->hosts.count == MASTERS_MAX)
            return err_set(err, ERR_INVALID, "it names more than %d masters", MASTERS_MAX);
        int rc = address_parse(host, DEFAULT_MASTER_PORT, 0, &ret->hosts.at[ret->hosts.count++], err);
        if (rc) return rc;
    }
    return plain && ret->https ? err_set(err, ERR_INVALID, "it mixes http and https") : 0;
}

int master_string_parse(const char *text, struct master_string *ret, struct err *err) {
    char copy[MASTER_STRING_MAX];
    if (!text_copy(copy, sizeof copy, text, strlen(text)))
        return err_set(err, ERR_INVALID, "it is longer than %d bytes", MASTER_STRING_MAX - 1);
    char *rest = trim(copy, " \t\r\n/");
    *ret = (struct master_string){0};
    if (strcmp(rest, "local") == 0)
        return err_set(err, ERR_INVALID, "'local' is not supported; conclave dev up starts a cluster on this machine");
    return prefix_take(&rest, "zk://") ? zookeeper_parse(rest, ret, err) : hosts_parse(rest, ret, err);
}

int master_string_load(const char *text, struct master_string *ret, struct err *err) {
    char content[MASTER_STRING_MAX + 1];
    if (strncmp(text, "file://", strlen("file://")) == 0) {
        const char *path = text + strlen("file://");
        if (text_file_read(AT_FDCWD, path, content, sizeof content) == 0)
            return err_set(err, ERR_INVALID, "The file with the master string is empty or cannot be read: %s", path);
        text = content;
    }
    if (master_string_parse(text, ret, err) == 0) return 0;
    return err_wrap(err, "The master string must be [https://]HOST:PORT,... or zk://HOST:PORT,.../PATH");
}

bool location_parse(const char *location, struct address *ret) {
    char host[ADDRESS_TEXT_MAX];
    const char *slashes = location ? strstr(location, "//") : NULL;
    return slashes && text_copy(host, sizeof host, slashes + 2, strcspn(slashes + 2, "/")) &&
           address_parse(host, DEFAULT_MASTER_PORT, 0, ret, NULL) == 0;
}
