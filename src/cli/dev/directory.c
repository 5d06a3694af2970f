/* SPDX-License-Identifier: Apache-2.0
 * The directory of a dev cluster: whether it may be used, how it is removed, and where its nodes are. */
#include "cli/dev/dev.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/files/tree.h"
#include "net/ports.h"

int dev_directory_free(const struct dev_cluster *c, struct err *err) {
    if (!c->fresh) return 0;
    DIR *dir = opendir(c->dir);
    if (!dir) return errno == ENOENT ? 0 : err_sys(err, errno, "--dir: %s", c->dir);
    int rc = 0;
    for (const struct dirent *e; rc == 0 && (e = readdir(dir));)
        if (strcmp(e->d_name, ".") != 0 && strcmp(e->d_name, "..") != 0)
            rc = err_set(err, ERR_EXISTS,
                         "%s is not a dev cluster directory and is not empty (found %.60s): set --dir to a new or "
                         "empty directory",
                         c->dir, e->d_name);
    (void)closedir(dir);
    return rc;
}

int dev_remove(const struct dev_cluster *c, bool *ret_others, struct err *err) {
    char path[600];
    *ret_others = false;
    (void)snprintf(path, sizeof path, "%s/tls", c->dir);
    int rc = tree_remove(AT_FDCWD, path, err);
    for (unsigned i = 0; i < DEV_NODES; i++) { /* what cannot be removed does not keep the rest */
        int failed = tree_remove(AT_FDCWD, c->nodes[i].dir, rc ? NULL : err);
        if (rc == 0) rc = failed;
        (void)snprintf(path, sizeof path, "%s.log", c->nodes[i].dir);
        if (unlink(path) && errno != ENOENT && rc == 0) rc = err_sys(err, errno, "removing %s", path);
    }
    if (rc) return rc;
    (void)snprintf(path, sizeof path, "%s/cluster.next", c->dir);
    (void)unlink(path); /* is there only if a write of the next file was interrupted */
    (void)snprintf(path, sizeof path, "%s/cluster", c->dir);
    if (unlink(path)) return err_sys(err, errno, "removing %s", path);
    if (rmdir(c->dir) == 0) return 0;
    *ret_others = errno == ENOTEMPTY || errno == EEXIST;
    return *ret_others ? 0 : err_sys(err, errno, "removing %s", c->dir);
}

void dev_node_http(const struct dev_node *node, char ret[HOST_PORT_MAX]) {
    (void)snprintf(ret, HOST_PORT_MAX, "%s:%d", node->host, node->master ? MASTER_HTTP_PORT : AGENT_HTTP_PORT);
}

const struct dev_node *dev_master(const struct dev_cluster *c, uint64_t id) {
    return &c->nodes[id >= 1 && id <= DEV_MASTERS ? id - 1 : 0];
}
