/* SPDX-License-Identifier: Apache-2.0 */
#include "wire/uri.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "wire/container_values.h"
#include "wire/networks.h"

/* Linux takes an unspecified address for the loopback. The last is where EC2 has its metadata in IPv6. */
#define LOCAL_NETWORKS "127.0.0.0/8,0.0.0.0/8,169.254.0.0/16,::/96,fe80::/10,fd00:ec2::/32"

static bool source_read(const char *value, struct uri *ret) {
    static const struct {
        const char *prefix;
        enum uri_source source;
    } schemes[] = {{"/", URI_FILE},          {"file:///", URI_FILE},    {"file://localhost/", URI_FILE},
                   {"http://", URI_NETWORK}, {"https://", URI_NETWORK}, {"ftp://", URI_NETWORK},
                   {"ftps://", URI_NETWORK}, {"hdfs://", URI_HADOOP},   {"hftp://", URI_HADOOP},
                   {"s3://", URI_HADOOP},    {"s3a://", URI_HADOOP},    {"s3n://", URI_HADOOP}};
    for (size_t i = 0; i < sizeof schemes / sizeof *schemes; i++) {
        size_t len = strlen(schemes[i].prefix);
        if (strncasecmp(value, schemes[i].prefix, len) != 0) continue;
        ret->source = schemes[i].source;
        ret->from = ret->source == URI_FILE ? value + len - 1 : value;
        return true;
    }
    return false;
}

static enum uri_packing packing_of(const char *name) {
    static const char *const ends[] = {".tar",    ".tgz",  ".tar.gz",  ".tbz2", ".tar.bz2", ".txz",
                                       ".tar.xz", ".tzst", ".tar.zst", ".zip",  ".gz"};
    size_t len = strlen(name);
    for (size_t i = 0; i < sizeof ends / sizeof *ends; i++)
        if (len > strlen(ends[i]) && !strcmp(name + len - strlen(ends[i]), ends[i]))
            return strcmp(ends[i], ".gz") ? URI_ARCHIVE : URI_GZIP;
    return URI_PLAIN;
}

static void shown_write(const char *value, struct uri *ret) {
    const char *slashes = strstr(value, "://"), *host = slashes ? slashes + 3 : value;
    const char *at = memrchr(host, '@', strcspn(host, "/")), *rest = at ? at + 1 : host;
    (void)snprintf(ret->shown, sizeof ret->shown, "%.*s%.*s", (int)(host - value), value, (int)strcspn(rest, "?"),
                   rest);
    for (char *c = ret->shown; *c; c++)
        if (*c < ' ' || *c > '~') *c = '?';
}

bool uri_address_is_local(const char *address) {
    return !networks_contain("::/0", address) || networks_contain(LOCAL_NETWORKS, address);
}

bool uri_is_output(const char *path) {
    while (*path == '/' || !strncmp(path, "./", 2))
        path++;
    return strcspn(path, "/") == 6 && (!strncmp(path, "stdout", 6) || !strncmp(path, "stderr", 6));
}

static bool target_read(const char *output_file, struct uri *ret) {
    const char *name = output_file;
    size_t len = name ? strlen(name) : 0;
    if (len == 0) {
        size_t end = strcspn(ret->from, ret->source == URI_NETWORK ? "?#" : "");
        name = (const char *)memrchr(ret->from, '/', end) + 1;
        len = (size_t)(ret->from + end - name);
    }
    if (len == 0 || len >= sizeof ret->to) return false;
    memcpy(ret->to, name, len);
    return container_path_valid(ret->to) && *name != '/' && name[len - 1] != '/' && !uri_is_output(ret->to);
}

int uri_read(const Mesos__V1__CommandInfo__URI *from, struct uri *ret, struct err *err) {
    *ret = (struct uri){.executable = from->executable};
    shown_write(from->value, ret);
    if (!source_read(from->value, ret))
        return err_set(
            err, ERR_INVALID,
            "Task's URI '%s' must be an absolute path, or use file, http(s), ftp(s), hdfs, hftp, s3, s3a or s3n",
            ret->shown);
    if (!target_read(from->output_file, ret))
        return err_set(err, ERR_INVALID,
                       "Task's URI '%s' needs an 'output_file' inside the sandbox, other than stdout and stderr",
                       ret->shown);
    ret->cache = from->cache && ret->source != URI_FILE;
    if (from->extract && !ret->executable) ret->packing = packing_of(ret->to);
    return 0;
}
