/* SPDX-License-Identifier: Apache-2.0 */
#include "wire/docker_parameters.h"

#include <string.h>
#include <strings.h>

#include "base/number.h"
#include "base/size.h"
#include "wire/container_values.h"
#include "wire/resources_task.h"

#define ADDRESS_CHARACTERS "0123456789abcdefABCDEF.:"
#define DIGITS             "0123456789"
#define CPU_PERIOD_MAX_US  1000000
#define CPU_MILLI_MAX      100000000
#define YES                "||1|t|T|true|True|TRUE|"
#define NO                 "|0|f|F|false|False|FALSE|"

/* ---- values ---- */

/* `list` has each of its words between two '|'. */
static bool is_among(const char *word, const char *list) {
    size_t len = strlen(word);
    for (const char *at = list; at && at[1]; at = strchr(at + 1, '|'))
        if (strcspn(at + 1, "|") == len && !strncmp(at + 1, word, len)) return true;
    return false;
}

static const char *text_add(struct container_texts *list, const char *value) {
    if (list->n == CONTAINER_LIST_MAX) return "is specified more than 128 times";
    list->items[list->n++] = value;
    return NULL;
}

/* Reads the tmpfs size of a plain service, such as "64m". `apply` depends on exactly this syntax. */
static bool stored_size_read(const char *text, uint64_t *ret) {
    struct size size;
    return size_scan(text, SIZE_SUFFIX_B, &size) && size.shift <= SHIFT_GB &&
           decimal_scale(&size.number, size.shift, INT64_MAX, ret) && *ret > 0;
}

/* Reads a number such as "1.5" in thousandths, and returns the text behind it. NULL: it is missing or huge. */
static const char *thousandths_parse(const char *text, uint64_t *ret) {
    size_t digits = strspn(text, DIGITS);
    *ret = 0;
    if (digits ? !number_parse(text, digits, INT64_MAX / 1000 - 1, ret) : *text != '.') return NULL;
    *ret *= 1000;
    text += digits;
    if (*text != '.') return text;
    size_t decimals = strspn(++text, DIGITS);
    for (size_t i = 0, worth = 100; i < decimals && worth; i++, worth /= 10)
        *ret += (uint64_t)(text[i] - '0') * worth;
    return decimals ? text + decimals : NULL;
}

/* Reads a size as Docker does, such as "0", "64m" or "1.5GiB". `apply` depends on exactly this syntax and range, and
 * on the precision of three decimal places. */
static bool docker_size_read(const char *text, uint64_t *ret) {
    struct size size;
    if (!size_scan(text, SIZE_FRACTION | SIZE_SPACE | SIZE_SUFFIX_B | SIZE_SUFFIX_IB, &size)) return false;
    if (size.number.fraction_digits > 3) size.number.fraction_digits = 3;
    uint64_t limit = size.shift ? (uint64_t)INT64_MAX >> size.shift << size.shift : INT64_MAX / 1000;
    return decimal_scale(&size.number, size.shift, limit - 1, ret);
}

static bool whole_parse(const char *text, uint64_t max, uint64_t *ret) {
    return text && number_parse(text, strlen(text), max, ret);
}

static const char *switch_read(const char *value, bool *ret) {
    *ret = is_among(value, YES);
    return *ret || is_among(value, NO) ? NULL : "must be true or false";
}

static const char *capability_read(const char *value, uint64_t *set) {
    if (!strcasecmp(value, "ALL")) return *set = CAPABILITIES_ALL, NULL;
    if (!strncasecmp(value, "CAP_", 4)) value += 4;
    for (unsigned i = 0; i < CAPABILITY_COUNT; i++)
        if (!strcasecmp(value, capability_name(i))) return *set |= 1ull << i, NULL;
    return "is not a valid capability";
}

static bool is_address(const char *text) {
    return *text && strlen(text) < 46 && !text[strspn(text, ADDRESS_CHARACTERS)];
}

/* ---- mounts ---- */

static const char *read_device(struct container_request *r, char *value) {
    const char *source = strsep(&value, ":"), *target = strsep(&value, ":"), *access = value;
    if (target && *target != '/' && !access) access = target, target = NULL;
    if (!target) target = source;
    if (*target != '/' || (access && access[strspn(access, "rwm")])) return "must be DEVICE[:PATH][:rwm]";
    if (access && (!strchr(access, 'r') || !strchr(access, 'w')))
        return "must include both r and w, because device access cannot be restricted";
    return container_volume_add(r,
                                (struct container_volume){.kind = VOLUME_DEVICE, .source = source, .target = target});
}

/* Takes the options that a service may have too. */
static bool tmpfs_option_stored(const char *option, struct container_volume *v) {
    if (is_among(option, "|ro|rw|")) return v->read_only = option[1] == 'o', true;
    if (is_among(option, "|noexec|exec|")) return v->no_exec = option[0] == 'n', true;
    return is_among(option, "|nosuid|nodev|") ||
           (!strncmp(option, "size=", 5) && stored_size_read(option + 5, &v->bytes));
}

static const char *read_tmpfs_stored(struct container_request *r, char *value) {
    struct container_volume v = {.kind = VOLUME_TMPFS, .target = strsep(&value, ":")};
    for (const char *option; (option = strsep(&value, ",")) != NULL;)
        if (!tmpfs_option_stored(option, &v))
            return "only supports the options size, ro, rw, exec, noexec, nosuid and nodev";
    return container_volume_add(r, v);
}

static bool is_mode(const char *text) {
    return text && *text && strlen(text) <= 5 && !text[strspn(text, "01234567")];
}

static bool tmpfs_option(char *option, struct container_volume *v) {
    uint64_t id;
    if (tmpfs_option_stored(option, v) ||
        is_among(option, "||defaults|atime|noatime|relatime|strictatime|private|rprivate|"))
        return true;
    const char *name = strsep(&option, "=");
    if (!strcmp(name, "size")) return option && docker_size_read(option, &v->bytes);
    if (!strcmp(name, "mode")) return is_mode(v->mode = option);
    if (!strcmp(name, "uid")) return whole_parse(v->uid = option, INT32_MAX, &id);
    return !strcmp(name, "gid") && whole_parse(v->gid = option, INT32_MAX, &id);
}

static const char *read_tmpfs(struct container_request *r, char *value) {
    struct container_volume v = {.kind = VOLUME_TMPFS, .target = strsep(&value, ":")};
    for (char *option; (option = strsep(&value, ",")) != NULL;)
        if (!tmpfs_option(option, &v))
            return "only supports the options size, mode, uid, gid, ro, rw, exec, noexec, nosuid and nodev";
    return container_volume_add(r, v);
}

static struct container_volume volume_take(char **value) {
    struct container_volume v = {.kind = **value == '/' ? VOLUME_HOST : VOLUME_NAMED};
    v.source = strsep(value, ":");
    v.target = strsep(value, ":");
    return v;
}

static const char *read_volume_stored(struct container_request *r, char *value) {
    struct container_volume v = volume_take(&value);
    v.read_only = value && !strcmp(value, "ro");
    if (!v.target || *v.target != '/' || (value && !is_among(value, "|ro|rw|"))) return "must be SOURCE:/PATH[:ro]";
    return container_volume_add(r, v);
}

#define PROPAGATION_FAULT "requests mount propagation, which volumes do not guarantee: remove the option"

static const char *read_volume(struct container_request *r, char *value) {
    struct container_volume v = volume_take(&value);
    if (!v.target && v.kind == VOLUME_HOST) return NULL; /* as a VOLUME of the image: the files go with the task */
    if (!v.target || *v.target != '/') return "must be SOURCE:/PATH[:OPTIONS]";
    for (const char *option; (option = strsep(&value, ",")) != NULL;) {
        v.read_only |= !strcmp(option, "ro");
        v.no_copy |= !strcmp(option, "nocopy");
        if (is_among(option, "|shared|rshared|slave|rslave|")) return PROPAGATION_FAULT;
        if (!is_among(option, "|ro|rw|nocopy|z|Z|private|rprivate|consistent|cached|delegated|"))
            return "only supports the options ro, rw, nocopy, z, Z, private, rprivate, consistent, cached and "
                   "delegated";
    }
    return container_volume_add(r, v);
}

static const char *read_volume_driver(struct container_request *r, char *value) {
    (void)r;
    return is_among(value, "||local|") ? NULL : "must be local, which is the only driver";
}

static const char *mount_field(const char *key, const char *value, struct container_volume *v) {
    if (is_among(key, "|readonly|ro|")) return switch_read(value, &v->read_only);
    if (!strcmp(key, "volume-nocopy")) return switch_read(value, &v->no_copy);
    if (is_among(key, "|source|src|")) return v->source = value, NULL;
    if (is_among(key, "|target|dst|destination|")) return v->target = value, NULL;
    if (!strcmp(key, "tmpfs-size")) return docker_size_read(value, &v->bytes) ? NULL : "needs a tmpfs-size such as 64m";
    if (!strcmp(key, "tmpfs-mode")) return is_mode(v->mode = value) ? NULL : "needs a tmpfs-mode in octal";
    if (!strcmp(key, "bind-propagation")) return is_among(value, "|private|rprivate|") ? NULL : PROPAGATION_FAULT;
    if (!strcmp(key, "volume-driver")) return !strcmp(value, "local") ? NULL : "only supports the local driver";
    if (is_among(key, "|consistency|volume-label|")) return NULL;
    if (strcmp(key, "type") != 0)
        return "only supports type, source, target, readonly, volume-nocopy, tmpfs-size and tmpfs-mode";
    v->kind = !strcmp(value, "bind") ? VOLUME_HOST : !strcmp(value, "tmpfs") ? VOLUME_TMPFS : VOLUME_NAMED;
    return is_among(value, "|bind|tmpfs|volume|") ? NULL : "must have type bind, volume or tmpfs";
}

/* Takes the next field of a line of CSV, in which quotes may enclose commas. NULL: none is left. */
static char *field_take(char **rest) {
    char *end = *rest && **rest == '"' ? strchr(*rest + 1, '"') : NULL;
    if (!end || (end[1] && end[1] != ',')) return strsep(rest, ",");
    char *field = *rest + 1;
    *end = '\0';
    *rest = end[1] ? end + 2 : NULL;
    return field;
}

static const char *read_mount(struct container_request *r, char *value) {
    struct container_volume v = {.kind = VOLUME_NAMED, .source = ""};
    for (char *field; (field = field_take(&value)) != NULL;) {
        const char *key = strsep(&field, "="), *fault = mount_field(key, field ? field : "", &v);
        if (fault) return fault;
    }
    if (!v.target || *v.target != '/') return "requires an absolute target path";
    if (v.kind == VOLUME_NAMED && !*v.source) return NULL; /* as in read_volume */
    if (v.kind == VOLUME_TMPFS) v.source = NULL;
    return container_volume_add(r, v);
}

/* ---- limits ---- */

static const char *read_cpus(struct container_request *r, char *value) {
    const char *rest = thousandths_parse(value, &r->cpu_milli);
    return rest && !*rest && r->cpu_milli <= CPU_MILLI_MAX ? NULL : "must be a number such as 1.5";
}

static const char *read_cpu_period(struct container_request *r, char *value) {
    return whole_parse(value, CPU_PERIOD_MAX_US, &r->cpu_period_us) ? NULL : "must be at most 1000000 microseconds";
}

static const char *read_cpu_quota(struct container_request *r, char *value) {
    const char *number = strcmp(value, "-1") ? value : "0";
    return whole_parse(number, INT32_MAX, &r->cpu_quota_us) ? NULL : "must be a number of microseconds";
}

static const char *read_memory(struct container_request *r, char *value) {
    return docker_size_read(value, &r->mem_bytes) ? NULL : "must be a size such as 512m";
}

static const char *read_pids(struct container_request *r, char *value) {
    const char *number = strcmp(value, "-1") ? value : "0"; /* In Docker both mean that no limit is asked for. */
    return whole_parse(number, INT32_MAX, &r->pids) ? NULL : "must be a number";
}

static const char *read_shm(struct container_request *r, char *value) {
    return docker_size_read(value, &r->shm_bytes) ? NULL : "must be a size such as 64m";
}

static bool rlimit_parse(const char *text, uint64_t *ret) {
    *ret = UINT64_MAX;
    return text && (!strcmp(text, "-1") || number_parse(text, strlen(text), INT64_MAX, ret));
}

static const char *read_ulimit(struct container_request *r, char *value) {
    const char *name = strsep(&value, "="), *first = strsep(&value, ":");
    uint64_t soft, hard;
    if (!rlimit_parse(first, &soft) || !rlimit_parse(value ? value : first, &hard)) return "must be NAME=SOFT[:HARD]";
    return container_rlimit_set(r, name, soft, hard);
}

/* ---- network ---- */

static const char *read_add_host(struct container_request *r, char *value) {
    const char *fault = "must be NAME:ADDRESS";
    char *colon = strpbrk(value, "=:");
    if (!colon) return fault;
    char *address = colon + 1;
    size_t len = strlen(address);
    if (!strcmp(address, "host-gateway")) return "uses host-gateway, which is not supported: specify an IP address";
    if (*address == '[' && address[len - 1] == ']') ((char *)memmove(address, address + 1, len - 2))[len - 2] = '\0';
    *colon = '\0';
    if (!container_name_valid(value, "._-", 253) || !is_address(address)) return fault;
    *colon = ':';
    return text_add(&r->hosts, value);
}

static const char *read_dns(struct container_request *r, char *value) {
    return is_address(value) ? text_add(&r->dns, value) : "must be an IP address";
}

static const char *read_dns_option(struct container_request *r, char *value) {
    return container_name_valid(value, ":_-", 64) ? text_add(&r->dns_options, value)
                                                  : "must be a resolver option such as ndots:2";
}

static const char *read_dns_search(struct container_request *r, char *value) {
    bool valid = !strcmp(value, ".") || container_name_valid(value, "._-", 253);
    return valid ? text_add(&r->dns_search, value) : "must be a domain";
}

static const char *read_domainname(struct container_request *r, char *value) {
    r->domainname = *value ? value : NULL;
    return !*value || container_name_valid(value, "._-", 64) ? NULL : "must be a domain of at most 64 characters";
}

static const char *read_hostname(struct container_request *r, char *value) {
    r->hostname = *value ? value : NULL;
    return NULL;
}

static const char *read_network(struct container_request *r, char *value) {
    if (!strncmp(value, "container:", strlen("container:")))
        return "cannot refer to another container: to share a network, launch both as a task group";
    r->network = strcmp(value, "default") ? value : NETWORK_BRIDGE;
    return NULL;
}

static const char *read_publish(struct container_request *r, char *value) {
    const char *fault = "must be HOSTPORT:PORT[/udp], use a port from the task's resources and bind to all addresses";
    char *ports = strsep(&value, "/");
    uint64_t host, inside;
    if (!strncmp(ports, "0.0.0.0:", strlen("0.0.0.0:"))) ports += strlen("0.0.0.0:");
    if (!whole_parse(strsep(&ports, ":"), UINT16_MAX, &host) || !whole_parse(ports, UINT16_MAX, &inside)) return fault;
    return container_port_add(r, (uint32_t)host, (uint32_t)inside, value);
}

/* These are the names that Docker takes, because the kernel keeps them for each namespace. */
static const char *read_sysctl(struct container_request *r, char *value) {
    char *equals = strchr(value, '=');
    if (equals) *equals = '\0';
    if (!equals || !equals[1] || !container_name_valid(value, "._-", 128)) return "must be NAME=VALUE";
    bool of_network = !strncmp(value, "net.", strlen("net."));
    if (!of_network && strncmp(value, "fs.mqueue.", strlen("fs.mqueue.")) != 0 &&
        !is_among(value, "|kernel.msgmax|kernel.msgmnb|kernel.msgmni|kernel.sem|kernel.shmall|kernel.shmmax|"
                         "kernel.shmmni|kernel.shm_rmid_forced|"))
        return "would affect the whole host: only net.*, fs.mqueue.* and System V IPC limits can be set per task";
    *equals = '=';
    r->network_sysctl |= of_network;
    return text_add(&r->sysctls, value);
}

/* ---- the process and its rights ---- */

static const char *read_cap_add(struct container_request *r, char *value) {
    return capability_read(value, &r->added);
}

static const char *read_cap_drop(struct container_request *r, char *value) {
    return capability_read(value, &r->dropped);
}

static const char *read_entrypoint(struct container_request *r, char *value) {
    r->entrypoint = value;
    return NULL;
}

/* A name alone passes on the task's variable, which the container has anyway. */
static const char *read_env(struct container_request *r, char *value) {
    if (!*value || *value == '=') return "must be NAME=VALUE";
    return strchr(value, '=') ? text_add(&r->env, value) : NULL;
}

static const char *read_group_add(struct container_request *r, char *value) {
    bool valid = container_name_valid(value + (*value == '_'), "._-", 128);
    return valid ? text_add(&r->groups, value) : "must be a group name or ID";
}

static const char *read_privileged(struct container_request *r, char *value) {
    return switch_read(value, &r->privileged);
}

static const char *read_pull(struct container_request *r, char *value) {
    r->force_pull |= !strcmp(value, "always");
    return is_among(value, "|always|missing|")
               ? NULL
               : "must be 'always' or 'missing', because image pulls cannot be disabled";
}

static const char *read_read_only(struct container_request *r, char *value) {
    return switch_read(value, &r->read_only);
}

static const char *read_security(struct container_request *r, char *value) {
    const char *name = strsep(&value, "=:"), *setting = value ? value : "";
    if (!strcmp(name, "no-new-privileges")) return switch_read(setting, &r->no_new_privs);
    if (!strcmp(name, "seccomp") && is_among(setting, "|unconfined|builtin|"))
        return r->unconfined = *setting == 'u', NULL;
    if (!strcmp(name, "apparmor") && !strcmp(setting, "unconfined")) {
        r->no_apparmor = true;
        return NULL;
    }
    if (!strcmp(name, "label") && !strcmp(setting, "disable")) return NULL;
    return "must be no-new-privileges, seccomp=unconfined, apparmor=unconfined or label=disable: profiles are not "
           "loaded";
}

static const char *read_stop_signal(struct container_request *r, char *value) {
    r->stop_signal = signal_number(value);
    return r->stop_signal ? NULL : SIGNAL_RULE;
}

static const char *read_user(struct container_request *r, char *value) {
    r->user = value;
    return container_name_valid(value + (*value == '_'), "._-:", 128) ? NULL : "must be USER[:GROUP]";
}

static const char *read_workdir(struct container_request *r, char *value) {
    r->working_dir = value;
    return *value == '/' && container_path_valid(value) ? NULL : "must be an absolute path without '..'";
}

/* ---- the table ---- */

#define HONOURED(key, read)                                                                                            \
    { key, DOCKER_HONOURED, read, NULL, NULL }
#define NEEDLESS(key)                                                                                                  \
    { key, DOCKER_NEEDLESS, NULL, NULL, NULL }
#define WARNED(key, harmless)                                                                                          \
    { key, DOCKER_WARNED, NULL, harmless, NULL }
#define REFUSED(key, harmless, why)                                                                                    \
    { key, DOCKER_REFUSED, NULL, harmless, "is not supported: " why }

#define NO_IO_LIMITS "disk I/O cannot be limited"
#define NO_PINNING   "tasks cannot be pinned to CPUs or memory nodes; use 'cpus'"
#define NO_REALTIME  "real-time CPU scheduling is not available"
#define NO_ADDRESSES "task addresses are assigned automatically"
#define WINDOWS      "it only applies to Windows"

static const struct docker_parameter parameters[] = {
    HONOURED("add-host", read_add_host),
    NEEDLESS("annotation"),
    NEEDLESS("attach"),
    WARNED("blkio-weight", "|0|"),
    WARNED("blkio-weight-device", NULL),
    HONOURED("cap-add", read_cap_add),
    HONOURED("cap-drop", read_cap_drop),
    REFUSED("cgroup-parent", "||", "cgroups are managed by the agent"),
    REFUSED("cgroupns", "||private|", "a task can only see its own cgroups"),
    REFUSED("cidfile", "||", "the container ID is available in $MESOS_CONTAINER_ID"),
    REFUSED("cpu-count", "|0|", WINDOWS),
    REFUSED("cpu-percent", "|0|", WINDOWS),
    HONOURED("cpu-period", read_cpu_period),
    HONOURED("cpu-quota", read_cpu_quota),
    REFUSED("cpu-rt-period", "|0|", NO_REALTIME),
    REFUSED("cpu-rt-runtime", "|0|", NO_REALTIME),
    WARNED("cpu-shares", "|0|"),
    HONOURED(RESOURCES_CPUS_OPTION, read_cpus),
    REFUSED("cpuset-cpus", "||", NO_PINNING),
    REFUSED("cpuset-mems", "||", NO_PINNING),
    NEEDLESS("detach"),
    NEEDLESS("detach-keys"),
    HONOURED("device", read_device),
    NEEDLESS("device-cgroup-rule"),
    REFUSED("device-read-bps", NULL, NO_IO_LIMITS),
    REFUSED("device-read-iops", NULL, NO_IO_LIMITS),
    REFUSED("device-write-bps", NULL, NO_IO_LIMITS),
    REFUSED("device-write-iops", NULL, NO_IO_LIMITS),
    REFUSED("disable-content-trust", YES, "Notary signatures are not verified; pin the image by digest"),
    HONOURED("dns", read_dns),
    HONOURED("dns-opt", read_dns_option),
    HONOURED("dns-option", read_dns_option),
    HONOURED("dns-search", read_dns_search),
    HONOURED("domainname", read_domainname),
    HONOURED("entrypoint", read_entrypoint),
    HONOURED("env", read_env),
    REFUSED("env-file", NULL, "environment files on the agent are not read; use 'env'"),
    NEEDLESS("expose"),
    REFUSED(RESOURCES_GPUS_OPTION, NULL, "request GPUs in the task's resources"),
    HONOURED("group-add", read_group_add),
    WARNED("health-cmd", "||"),
    NEEDLESS("health-interval"),
    NEEDLESS("health-retries"),
    NEEDLESS("health-start-interval"),
    NEEDLESS("health-start-period"),
    NEEDLESS("health-timeout"),
    REFUSED("help", NO, "this option does not run a container"),
    HONOURED("hostname", read_hostname),
    NEEDLESS("init"),
    NEEDLESS("interactive"),
    REFUSED("io-maxbandwidth", "|0|", WINDOWS),
    REFUSED("io-maxiops", "|0|", WINDOWS),
    REFUSED("ip", "||", NO_ADDRESSES),
    REFUSED("ip6", "||", NO_ADDRESSES),
    REFUSED("ipc", "||private|shareable|", "each task has private shared memory; use 'shm-size' to increase its size"),
    REFUSED("isolation", "||default|", WINDOWS),
    NEEDLESS("kernel-memory"),
    NEEDLESS("label"),
    NEEDLESS("label-file"),
    REFUSED("link", NULL, "containers have no names; use 'add-host', or the DNS name of a service"),
    REFUSED("link-local-ip", NULL, NO_ADDRESSES),
    WARNED("log-driver", "||json-file|local|"),
    WARNED("log-opt", NULL),
    REFUSED("mac-address", "||", NO_ADDRESSES),
    HONOURED("memory", read_memory),
    WARNED("memory-reservation", "|0|"),
    WARNED("memory-swap", "|0|"),
    WARNED("memory-swappiness", "|-1|"),
    HONOURED("mount", read_mount),
    NEEDLESS("name"),
    HONOURED("net", read_network),
    WARNED("net-alias", NULL),
    HONOURED("network", read_network),
    WARNED("network-alias", NULL),
    NEEDLESS("no-healthcheck"),
    WARNED("oom-kill-disable", NO),
    WARNED("oom-score-adj", "|0|"),
    REFUSED("pid", "||", "a task sees only its own processes; mount the host's /proc as a volume instead"),
    HONOURED("pids-limit", read_pids),
    WARNED("platform", "||linux|"),
    HONOURED("privileged", read_privileged),
    HONOURED("publish", read_publish),
    REFUSED("publish-all", NO, "ports must be among the task's resources; use 'publish' or 'port_mappings'"),
    HONOURED("pull", read_pull),
    NEEDLESS("quiet"),
    HONOURED("read-only", read_read_only),
    WARNED("restart", "||no|"),
    NEEDLESS("rm"),
    REFUSED("runtime", "||runc|crun|io.containerd.runc.v2|", "select crun or runc with the agent's --runtime flag"),
    HONOURED("security-opt", read_security),
    HONOURED("shm-size", read_shm),
    NEEDLESS("sig-proxy"),
    HONOURED("stop-signal", read_stop_signal),
    WARNED("stop-timeout", NULL),
    WARNED("storage-opt", NULL),
    HONOURED("sysctl", read_sysctl),
    HONOURED("tmpfs", read_tmpfs),
    WARNED("tty", NO),
    HONOURED("ulimit", read_ulimit),
    REFUSED("use-api-socket", NO, "there is no Docker daemon"),
    HONOURED("user", read_user),
    REFUSED("userns", "||host|", "containers do not use user namespaces"),
    WARNED("uts", "||"),
    HONOURED("volume", read_volume),
    HONOURED("volume-driver", read_volume_driver),
    REFUSED("volumes-from", NULL, "containers have no names; mount the same named volume in both"),
    HONOURED("workdir", read_workdir),
};

const struct docker_parameter *docker_parameters(size_t *ret_count) {
    *ret_count = sizeof parameters / sizeof *parameters;
    return parameters;
}

static const struct docker_parameter *row_find(const char *key) {
    for (size_t i = 0; i < sizeof parameters / sizeof *parameters; i++)
        if (!strcmp(key, parameters[i].key)) return &parameters[i];
    return NULL;
}

enum docker_rule docker_parameter_rule(const char *key, const char *value) {
    const struct docker_parameter *row = row_find(key);
    return !row ? DOCKER_REFUSED : is_among(value, row->harmless) ? DOCKER_NEEDLESS : row->rule;
}

/* The request keeps a copy of the value, which `read` may cut up. */
static const char *copy_read(struct container_request *r, const char *value,
                             const char *(*read)(struct container_request *r, char *value)) {
    size_t size = strlen(value) + 1;
    if (size > sizeof r->text - r->text_len) return "makes the parameters longer than 16 KiB";
    char *copy = memcpy(r->text + r->text_len, value, size);
    r->text_len += size;
    return read(r, copy);
}

const char *docker_parameter_read(struct container_request *r, const char *key, const char *value) {
    const struct docker_parameter *row = row_find(key);
    if (!row) return "is not a docker run option: use the long name without leading dashes";
    if (row->read) return copy_read(r, value, row->read);
    return is_among(value, row->harmless) ? NULL : row->why;
}

const char *docker_parameter_read_stored(struct container_request *r, const char *key, const char *value) {
    return copy_read(r, value,
                     !strcmp(key, "user")     ? read_user
                     : !strcmp(key, "volume") ? read_volume_stored
                                              : read_tmpfs_stored);
}
