/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/prepare/sysctl.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <sched.h>
#include <string.h>
#include <unistd.h>

#include "base/array.h"
#include "base/text_file.h"

static int sysctl_set(struct job *job, const char *setting, struct err *err) {
    char *value = text_of("%s", setting), *name = strsep(&value, "=");
    job->step = text_of("set the sysctl %.150s", name);
    for (char *dot = name; (dot = strchr(dot, '.')) != NULL;)
        *dot = '/';
    return text_file_write(text_of("/proc/sys/%s", name), value) == 0 ? 0 : err_sys(err, errno, "writing %.60s", value);
}

/* The preparer shares the shim's namespaces, but for that of the network. */
int sysctls_set(struct job *job, struct err *err) {
    const struct container_request *r = &job->request;
    int rc = r->domainname ? sysctl_set(job, text_of("kernel.domainname=%s", r->domainname), err) : 0;
    if (rc || !r->sysctls.n) return rc;
    int host = open("/proc/self/ns/net", O_RDONLY | O_CLOEXEC), own = open("/proc/1/ns/net", O_RDONLY | O_CLOEXEC);
    if (host < 0 || own < 0 || setns(own, CLONE_NEWNET) != 0)
        return err_sys(err, errno, "entering the container's network namespace");
    for (size_t i = 0; rc == 0 && i < r->sysctls.n; i++)
        rc = sysctl_set(job, r->sysctls.items[i], err);
    return setns(host, CLONE_NEWNET) == 0 ? rc : err_sys(err, errno, "restoring the host network namespace");
}

/* Joining a network adds an interface, and may load kernel modules. */
static bool needs_network(const char *setting) {
    static const char *const patterns[] = {"net.*.conf.*", "net.*.neigh.*", "net.netfilter.*", "net.bridge.*"};
    if (strstr(setting, ".conf.all.") || strstr(setting, ".conf.default.")) return false;
    for (size_t i = 0; i < ARRAY_SIZE(patterns); i++)
        if (fnmatch(patterns[i], setting, 0) == 0) return true;
    return false;
}

int sysctls_check(struct job *job, struct err *err) {
    const struct container_texts *all = &job->request.sysctls;
    int rc = 0;
    if (!all->n || unshare(CLONE_NEWNET | CLONE_NEWIPC) != 0) return 0;
    /* This value limits the local port range, and may be lower in the task's network than in a new one. */
    (void)text_file_write("/proc/sys/net/ipv4/ip_unprivileged_port_start", "0");
    for (size_t i = 0; rc == 0 && i < all->n; i++)
        if (!needs_network(all->items[i])) rc = sysctl_set(job, all->items[i], err);
    return rc;
}
