/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/prepare/cni.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <jansson.h>
#include <linux/sockios.h>
#include <net/if.h>
#include <sched.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/common/crash_point.h"
#include "agent/common/embedded.h"
#include "agent/prepare/tool.h"
#include "agent/common/preparer.h"
#include "agent/common/sealed.h"
#include "agent/network/kernel/forwards.h"
#include "base/clock.h"
#include "base/text_file.h"
#include "base/files/whole_file.h"

#define CONFIG_BYTES  (1u << 20)
#define INTERFACE     "eth0"
#define BRIDGE        INTERFACE_BRIDGE
#define FORWARDING    NAMESPACES "/ip_forward"
#define LEASES        "/run/conclave-bridge" /* All agents of a host share the bridge, and so its addresses. */
#define NAMESPACES    "/run/conclave-netns"  /* a link to its network for each container of a named one */
#define SHIM_NETWORK  "/proc/1/ns/net"
#define LOCK_WAIT_MS  10000
#define LOCK_PAUSE_MS 10

static const char *text_at(const json_t *object, const char *key) {
    const char *text = json_string_value(json_object_get(object, key));
    return text ? text : "";
}

/* Waits until no other preparer of this host makes the rules that containers share. Closing the result unlocks.
 * After LOCK_WAIT_MS it goes on without the lock, because a plugin that hangs must not keep back every other task.
 * By then the first holder has made those rules, unless it is the one that hangs. */
static int rules_lock(struct err *err) {
    (void)mkdir(LEASES, 0700);
    int fd = open(LEASES, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) return err_sys(err, errno, "opening " LEASES);
    for (uint64_t until = clock_mono_ms() + LOCK_WAIT_MS; flock(fd, LOCK_EX | LOCK_NB) != 0 && clock_mono_ms() < until;)
        (void)usleep(LOCK_PAUSE_MS * 1000);
    return fd;
}

/* ---- networks ---- */

static int is_configuration(const struct dirent *e) {
    const char *dot = strrchr(e->d_name, '.');
    return dot && *e->d_name != '.' && (!strcmp(dot, ".conflist") || !strcmp(dot, ".conf") || !strcmp(dot, ".json"));
}

/* Lists come first, then the files that end in .conf, and then those in .json. */
static int by_precedence(const struct dirent **a, const struct dirent **b) {
    const char *x = strrchr((*a)->d_name, '.'), *y = strrchr((*b)->d_name, '.');
    int by_kind = (strcmp(y, ".conflist") == 0) - (strcmp(x, ".conflist") == 0);
    if (by_kind == 0) by_kind = strcmp(x, y);
    return by_kind ? by_kind : strcmp((*a)->d_name, (*b)->d_name);
}

/* Returns the configuration list with this name, or NULL. */
static json_t *network_load(const char *directory, const char *name) {
    struct dirent **files;
    int n = scandir(directory, &files, is_configuration, by_precedence);
    for (int i = 0; i < n; i++) {
        static char text[CONFIG_BYTES];
        bool read = whole_file_read(text_of("%s/%s", directory, files[i]->d_name), text, sizeof text, NULL) == 0;
        json_t *config = read ? json_loads(text, 0, NULL) : NULL;
        if (strcmp(text_at(config, "name"), name) != 0) continue;
        if (json_object_get(config, "plugins")) return config;
        return json_pack("{ss ss s[o]}", "name", name, "cniVersion", text_at(config, "cniVersion"), "plugins", config);
    }
    return NULL;
}

static int masquerade_rule(const char *verb, const char *subnet, struct err *err) {
    return tool_run(&(struct tool){.argv = ARGV("iptables", "-w", "-t", "nat", verb, "POSTROUTING", "-s", subnet, "!",
                                                "-o", BRIDGE, "-j", "MASQUERADE")},
                    err);
}

/* The plugin portmap lets a network's interface route 127.0.0.0/8, which would open the host's loopback to tasks
 * (CVE-2020-8558). The rule names no interface, because only the plugins know theirs. This table comes before NAT, so
 * the answers of forwarded ports to 127.0.0.1 still pass. */
static int loopback_rule(const char *verb, struct err *err) {
    return tool_run(&(struct tool){.argv = ARGV("iptables", "-w", "-t", "mangle", verb, "PREROUTING", "!", "-i", "lo",
                                                "-d", "127.0.0.0/8", "-j", "DROP")},
                    err);
}

/* Adds the host's missing rules: the one for loopback and, unless `subnet` is NULL, the bridge's NAT rule. */
static int host_rules_add(const char *subnet, struct err *err) {
    if (loopback_rule("-C", err) == 0 && (!subnet || masquerade_rule("-C", subnet, err) == 0)) return 0;
    int lock = rules_lock(err), rc = 0;
    if (lock < 0) return lock;
    if (subnet && (rc = masquerade_rule("-C", subnet, err)) == ERR_IO) rc = masquerade_rule("-A", subnet, err);
    if (rc == 0 && (rc = loopback_rule("-C", err)) == ERR_IO) rc = loopback_rule("-I", err);
    (void)close(lock);
    return rc;
}

/* One NAT rule serves the whole bridge. The plugin's own rules per container are slower, and a crash can leak them. */
static int bridge_open(const char *subnet, json_t **ret, struct err *err) {
    json_t *ipam = json_pack("{ss ss ss}", "type", "host-local", "subnet", subnet, "dataDir", LEASES);
    json_t *plugin = json_pack("{ss ss sb sb so}", "type", "bridge", "bridge", BRIDGE, "isDefaultGateway", 1,
                               "hairpinMode", 1, "ipam", ipam);
    *ret = json_pack("{ss ss s[o]}", "name", "conclave", "cniVersion", "0.4.0", "plugins", plugin);
    return host_rules_add(subnet, err);
}

/* Gives the ports to the plugins that map ports. A network without one gets portmap. */
static void ports_add(const struct container_request *r, json_t *plugins) {
    json_t *ports = json_array(), *config = json_pack("{so}", "portMappings", ports);
    bool taken = false;
    for (size_t i = 0; i < r->port_n; i++)
        (void)json_array_append_new(ports,
                                    json_pack("{si si ss}", "hostPort", r->mappings[i].host, "containerPort",
                                              r->mappings[i].inside, "protocol", r->mappings[i].udp ? "udp" : "tcp"));
    for (size_t i = 0; i < json_array_size(plugins); i++) {
        json_t *plugin = json_array_get(plugins, i);
        const json_t *able = json_object_get(json_object_get(plugin, "capabilities"), "portMappings");
        if (json_is_true(able)) taken = json_object_set(plugin, "runtimeConfig", config) == 0;
    }
    if (!taken) (void)json_array_append_new(plugins, json_pack("{ss so}", "type", "portmap", "runtimeConfig", config));
}

/* ---- plugins ---- */

static const char *plugin_find(const char *directories, const char *type) {
    char *rest = text_of("%s", directories);
    for (const char *directory; *type && (directory = strsep(&rest, ":")) != NULL;) {
        const char *path = text_of("%s/%s", directory, type);
        if (access(path, X_OK) == 0) return path;
    }
    return NULL;
}

/* In ADD, two plugins look for their shared chains and then make them. Copies that run together fail or double the
 * rules. No other call takes turns, because a slow one would delay every container. */
static int plugin_exec(const char *type, const char *verb, const struct tool *tool, struct err *err) {
    bool makes_chains = !strcmp(verb, "ADD") && (!strcmp(type, "portmap") || !strcmp(type, "firewall"));
    if (!makes_chains) return tool_run(tool, err);
    int lock = rules_lock(err);
    if (lock < 0) return lock;
    int rc = tool_run(tool, err);
    (void)close(lock);
    return rc;
}

/* `network` is a configuration list with our keys "container", "path" and "result". ADD replaces the result. */
static int plugin_run(json_t *network, size_t index, const char *verb, const char *namespace, struct err *err) {
    json_t *config = json_copy(json_array_get(json_object_get(network, "plugins"), index));
    const char *type = text_at(config, "type"), *program = plugin_find(text_at(network, "path"), type);
    if (!program)
        return err_set(err, ERR_NOT_FOUND,
                       "CNI plugin '%.60s' is not installed on this agent: apt install containernetworking-plugins",
                       type);
    (void)json_object_update_new(config, json_pack("{ss ss sO*}", "name", text_at(network, "name"), "cniVersion",
                                                   text_at(network, "cniVersion"), "prevResult",
                                                   json_object_get(network, "result")));
    (void)setenv("CNI_COMMAND", verb, 1);
    (void)setenv("CNI_CONTAINERID", text_at(network, "container"), 1);
    (void)setenv("CNI_PATH", text_at(network, "path"), 1);
    (void)setenv("CNI_NETNS", namespace, 1);
    (void)setenv("CNI_IFNAME", INTERFACE, 1);
    const char *text = json_dumps(config, JSON_COMPACT);
    int input = text ? embedded_open("config", text, text + strlen(text)) : -1,
        output = memfd_create("result", MFD_CLOEXEC);
    if (input < 0 || output < 0 || lseek(input, 0, SEEK_SET) != 0) return err_sys(err, errno, "starting %.60s", type);
    int rc = plugin_exec(type, verb, &(struct tool){.argv = ARGV(program), .input = input, .output = output}, err);
    json_t *answer = json_load_file(text_of("/proc/self/fd/%d", output), 0, NULL);
    if (rc && *text_at(answer, "msg")) return err_set(err, rc, "%.60s: %s", type, text_at(answer, "msg"));
    if (rc == 0 && answer && !strcmp(verb, "ADD")) (void)json_object_set_new(network, "result", answer);
    return rc;
}

static int network_save(const struct job *job, const json_t *network, struct err *err) {
    const char *text = json_dumps(network, JSON_COMPACT);
    return text ? file_replace(job->dir_fd, PREPARER_NETWORK, text, strlen(text), true, err)
                : err_set(err, ERR_NOMEM, "out of memory");
}

static const char *address_of(const json_t *network) {
    const json_t *result = json_object_get(network, "result");
    const char *cidr = text_at(json_array_get(json_object_get(result, "ips"), 0), "address");
    if (!*cidr) cidr = text_at(json_object_get(result, "ip4"), "ip"); /* before CNI 0.3 */
    return text_of("%.*s", (int)strcspn(cidr, "/"), cidr);
}

/* Only a single word may go into resolv.conf. */
static void word_take(const json_t *value, struct container_texts *list) {
    const char *word = json_string_value(value), *at = word;
    while (at && isgraph((unsigned char)*at))
        at++;
    if (at != word && !*at && list->n < CONTAINER_LIST_MAX) list->items[list->n++] = word;
}

static void words_take(const json_t *array, struct container_texts *list) {
    for (size_t i = 0; i < json_array_size(array); i++)
        word_take(json_array_get(array, i), list);
}

/* A later plugin's settings replace those of an earlier one. Many plugins pass none on, which replaces nothing. */
static void dns_take(const json_t *network, struct cni_result *ret) {
    const json_t *dns = json_object_get(json_object_get(network, "result"), "dns");
    if (json_object_size(dns) == 0) return;
    ret->servers.n = ret->search.n = ret->options.n = 0;
    words_take(json_object_get(dns, "nameservers"), &ret->servers);
    words_take(json_object_get(dns, "search"), &ret->search);
    if (!ret->search.n) word_take(json_object_get(dns, "domain"), &ret->search);
    words_take(json_object_get(dns, "options"), &ret->options);
}

static int plugins_add(const struct job *job, json_t *network, const char *namespace, struct cni_result *ret,
                       struct err *err) {
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < json_array_size(json_object_get(network, "plugins")); i++) {
        rc = plugin_run(network, i, "ADD", namespace, err);
        if (rc == 0) rc = network_save(job, network, err);
        if (rc == 0) dns_take(network, ret);
    }
    return rc;
}

/* Returns the shim's pid as the host knows it, or 0. The host's /proc lies under ours. */
static long shim_host_pid(void) {
    char status[4096];
    if (umount2("/proc", MNT_DETACH) != 0) return 0;
    (void)text_file_read(AT_FDCWD, "/proc/self/status", status, sizeof status);
    const char *parent = strstr(status, "\nPPid:");
    if (mount("proc", "/proc", "proc", MS_NOSUID | MS_NODEV | MS_NOEXEC, NULL) != 0 || !parent) return 0;
    return strtol(parent + strlen("\nPPid:"), NULL, 10);
}

/* A plugin may hand the namespace's path to a daemon, which sees the host's /proc. The plugin itself needs the /proc of
 * its own PID namespace. So the path is a link that each of the two sees in a form of its own. */
static int namespace_publish(const char *path, struct err *err) {
    long shim = shim_host_pid();
    if (shim <= 0) return err_sys(err, errno, "looking up the host PID");
    (void)mkdir(NAMESPACES, 0700);
    (void)unlink(path);
    if (symlink(text_of("/proc/%ld/ns/net", shim), path) != 0 ||
        mount("netns", NAMESPACES, "tmpfs", MS_NOSUID | MS_NODEV, "mode=0700") != 0 || symlink(SHIM_NETWORK, path) != 0)
        return err_sys(err, errno, "making %s", path);
    return 0;
}

/* The plugin bridge writes ip_forward unless it reads 1 there. An agent without nft leaves forwarding to it. */
static int forwarding_pretend(struct err *err) {
    if (!forwards_await()) return 0;
    (void)mkdir(NAMESPACES, 0700);
    if (mount("netns", NAMESPACES, "tmpfs", MS_NOSUID | MS_NODEV, "mode=0700") != 0 ||
        mknod(FORWARDING, S_IFREG | 0600, 0) != 0 || text_file_write(FORWARDING, "1\n") != 0 ||
        mount(FORWARDING, "/proc/sys/net/ipv4/ip_forward", NULL, MS_BIND, NULL) != 0)
        return err_sys(err, errno, "masking ip_forward for the bridge plugin");
    return 0;
}

/* The plugins get a mount namespace of their own, so that the task sees nothing of this. */
static int plugins_add_apart(const struct job *job, json_t *network, bool configured, struct cni_result *ret,
                             struct err *err) {
    const char *path = configured ? text_of(NAMESPACES "/%s", job->order->container_id) : SHIM_NETWORK;
    int before = open("/proc/self/ns/mnt", O_RDONLY | O_CLOEXEC);
    if (before < 0 || unshare(CLONE_NEWNS) != 0) return err_sys(err, errno, "creating a mount namespace");
    int rc = configured ? namespace_publish(path, err) : forwarding_pretend(err);
    if (rc == 0) rc = plugins_add(job, network, path, ret, err);
    if (setns(before, CLONE_NEWNS) == 0 && fchdir(job->dir_fd) == 0) return rc;
    return err_sys(err, errno, "restoring the container's mount namespace");
}

static int configuration_missing(const struct job *job, struct err *err) {
    return err_set(err, ERR_NOT_FOUND, "no valid CNI configuration for this network found in %.150s on this agent",
                   job->order->cni_config);
}

int cni_check(const struct job *job, struct err *err) {
    const json_t *network = network_load(job->order->cni_config, job->request.network);
    if (!network && !strcmp(job->request.network, NETWORK_BRIDGE)) return 0;
    return json_array_size(json_object_get(network, "plugins")) ? 0 : configuration_missing(job, err);
}

int cni_add(const struct job *job, struct cni_result *ret, struct err *err) {
    const Conclave__Prepare__Order *o = job->order;
    json_t *network = network_load(o->cni_config, job->request.network);
    bool configured = network != NULL; /* The plugins of our own bridge have no daemon. */
    int rc = 0;
    if (!network && !strcmp(job->request.network, NETWORK_BRIDGE))
        rc = bridge_open(o->bridge_subnet, &network, err);
    else if (network && job->request.port_n)
        rc = host_rules_add(NULL, err);
    if (rc) return rc;
    json_t *plugins = json_object_get(network, "plugins");
    if (!json_array_size(plugins)) return configuration_missing(job, err);
    if (job->request.port_n) ports_add(&job->request, plugins);
    (void)json_object_update_new(network, json_pack("{ss ss}", "container", o->container_id, "path", o->cni_plugins));
    rc = network_save(job, network, err);
    if (rc) return rc;
    rc = plugins_add_apart(job, network, configured, ret, err);
    ret->address = address_of(network);
    return rc ? rc : file_replace(job->dir_fd, PREPARER_ADDRESS, ret->address, strlen(ret->address), false, err);
}

/* ---- release ---- */

static void interface_make(const char *address) {
    struct ifreq request = {.ifr_name = INTERFACE};
    struct sockaddr_in in = {.sin_family = AF_INET};
    int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0) return;
    if (inet_pton(AF_INET, address, &in.sin_addr) == 1 && ioctl(fd, SIOCBRADDBR, INTERFACE) == 0) {
        memcpy(&request.ifr_addr, &in, sizeof in);
        (void)ioctl(fd, SIOCSIFADDR, &request);
    }
    (void)close(fd);
}

/* With "ipMasq" a plugin removes its NAT rules only for addresses that it finds in the container's namespace. That has
 * ended with the shim, so the plugin gets a new namespace with the same address. */
static int stand_in_make(const json_t *network, const char **ret_path, struct err *err) {
    const json_t *masquerade = json_object_get(json_array_get(json_object_get(network, "plugins"), 0), "ipMasq");
    if (!json_is_true(masquerade)) return 0;
    int host = open("/proc/self/ns/net", O_RDONLY | O_CLOEXEC);
    if (host < 0 || unshare(CLONE_NEWNET) != 0) return err_sys(err, errno, "creating a network namespace");
    interface_make(address_of(network));
    *ret_path = text_of("/proc/%d/fd/%d", (int)getpid(), open("/proc/self/ns/net", O_RDONLY | O_CLOEXEC));
    return setns(host, CLONE_NEWNET) == 0 ? 0 : err_sys(err, errno, "restoring the host network namespace");
}

int cni_release(struct err *err) {
    const char *namespace = "";
    int fd = open(PREPARER_NETWORK, O_RDONLY | O_CLOEXEC);
    if (fd < 0) return errno == ENOENT ? 0 : err_sys(err, errno, "opening the record");
    (void)flock(fd, LOCK_EX); /* An earlier agent's release may still run. */
    json_t *network = json_loadfd(fd, 0, NULL);
    int rc =
        network ? stand_in_make(network, &namespace, err) : err_set(err, ERR_CORRUPT, "the network record is corrupt");
    if (rc) return rc;
    (void)unlink(text_of(NAMESPACES "/%s", text_at(network, "container")));
    for (size_t i = json_array_size(json_object_get(network, "plugins")); i-- > 0;) {
        int one = plugin_run(network, i, "DEL", namespace, err);
        if (one && one != ERR_NOT_FOUND) rc = one; /* A missing plugin has added nothing. */
    }
    if (rc == 0) (void)CRASH_POINT("network released", unlink(PREPARER_NETWORK));
    return rc;
}
