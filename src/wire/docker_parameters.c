/* SPDX-License-Identifier: Apache-2.0 */
#include "wire/docker_parameters.h"

#include <string.h>
#include <strings.h>

#include "base/number.h"
#include "wire/container_values.h"

#define ADDRESS_CHARACTERS "0123456789abcdefABCDEF.:"

static const char *text_add(struct container_texts *list, const char *value) {
    if (list->n == CONTAINER_LIST_MAX) return "is given more than 128 times";
    list->items[list->n++] = value;
    return NULL;
}

/* Reads "64m" and its like. */
static bool bytes_parse(const char *text, uint64_t *ret) {
    static const char *const units[] = {"", "b", "k", "kb", "m", "mb", "g", "gb"};
    size_t digits = strspn(text, "0123456789");
    for (unsigned i = 0; i < sizeof units / sizeof *units; i++) {
        unsigned shift = i / 2 * 10;
        if (strcasecmp(text + digits, units[i]) != 0 || !number_parse(text, digits, INT64_MAX >> shift, ret)) continue;
        *ret <<= shift;
        return *ret > 0;
    }
    return false;
}

static const char *switch_read(const char *value, bool *ret) {
    *ret = !*value || !strcmp(value, "true");
    return *ret || !strcmp(value, "false") ? NULL : "must be true or false";
}

static const char *capability_read(const char *value, uint64_t *set) {
    if (!strcasecmp(value, "ALL")) return *set = CAPABILITIES_ALL, NULL;
    if (!strncasecmp(value, "CAP_", 4)) value += 4;
    for (unsigned i = 0; i < CAPABILITY_COUNT; i++)
        if (!strcasecmp(value, capability_name(i))) return *set |= 1ull << i, NULL;
    return "names no capability";
}

static bool is_address(const char *text) {
    return *text && strlen(text) < 46 && !text[strspn(text, ADDRESS_CHARACTERS)];
}

static const char *read_add_host(struct container_request *r, char *value) {
    char *colon = strchr(value, ':');
    if (colon) *colon = '\0';
    if (!colon || !container_name_valid(value, "._-", 253) || !is_address(colon + 1)) return "must be NAME:ADDRESS";
    *colon = ':';
    return text_add(&r->hosts, value);
}

static const char *read_device(struct container_request *r, char *value) {
    const char *source = strsep(&value, ":"), *target = strsep(&value, ":");
    if (!target) target = source;
    if (*target != '/' || (value && strcmp(value, "rwm") != 0 && strcmp(value, "rw") != 0))
        return "must be DEVICE[:PATH[:rwm]]";
    return container_volume_add(r,
                                (struct container_volume){.kind = VOLUME_DEVICE, .source = source, .target = target});
}

static const char *read_security(struct container_request *r, char *value) {
    const char *name = strsep(&value, "=:");
    if (!strcmp(name, "no-new-privileges") && (!value || !strcmp(value, "true"))) return NULL; /* the default */
    r->unconfined = !strcmp(name, "seccomp") && value && !strcmp(value, "unconfined");
    return r->unconfined ? NULL : "must be no-new-privileges or seccomp=unconfined";
}

static const char *read_tmpfs(struct container_request *r, char *value) {
    struct container_volume v = {.kind = VOLUME_TMPFS, .target = strsep(&value, ":")};
    for (const char *option; (option = strsep(&value, ",")) != NULL;) {
        if (!strcmp(option, "ro") || !strcmp(option, "rw"))
            v.read_only = option[1] == 'o';
        else if (!strcmp(option, "noexec") || !strcmp(option, "exec"))
            v.no_exec = option[0] == 'n';
        else if (!strcmp(option, "nosuid") || !strcmp(option, "nodev"))
            continue;
        else if (strncmp(option, "size=", 5) != 0 || !bytes_parse(option + 5, &v.bytes))
            return "takes only the options size, ro, rw, exec, noexec, nosuid and nodev";
    }
    return container_volume_add(r, v);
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

static const char *read_volume(struct container_request *r, char *value) {
    struct container_volume v = {.kind = *value == '/' ? VOLUME_HOST : VOLUME_NAMED};
    v.source = strsep(&value, ":");
    v.target = strsep(&value, ":");
    v.read_only = value && !strcmp(value, "ro");
    if (!v.target || *v.target != '/' || (value && !v.read_only && strcmp(value, "rw") != 0))
        return "must be SOURCE:/PATH[:ro]";
    return container_volume_add(r, v);
}

static const char *read_cap_add(struct container_request *r, char *value) {
    return capability_read(value, &r->added);
}

static const char *read_cap_drop(struct container_request *r, char *value) {
    return capability_read(value, &r->dropped);
}

static const char *read_dns(struct container_request *r, char *value) {
    return is_address(value) ? text_add(&r->dns, value) : "must be an IP address";
}

static const char *read_dns_search(struct container_request *r, char *value) {
    return container_name_valid(value, "._-", 253) ? text_add(&r->dns_search, value) : "must be a domain";
}

static const char *read_entrypoint(struct container_request *r, char *value) {
    r->entrypoint = value;
    return NULL;
}

static const char *read_env(struct container_request *r, char *value) {
    return *value != '=' && strchr(value, '=') ? text_add(&r->env, value) : "must be NAME=VALUE";
}

static const char *read_hostname(struct container_request *r, char *value) {
    r->hostname = value;
    return NULL;
}

static const char *read_network(struct container_request *r, char *value) {
    r->network = value;
    return NULL;
}

static const char *read_pids(struct container_request *r, char *value) {
    const char *number = strcmp(value, "-1") ? value : "0"; /* In Docker both mean that no limit is asked for. */
    return number_parse(number, strlen(number), INT32_MAX, &r->pids) ? NULL : "must be a number";
}

static const char *read_read_only(struct container_request *r, char *value) {
    return switch_read(value, &r->read_only);
}

static const char *read_shm(struct container_request *r, char *value) {
    return bytes_parse(value, &r->shm_bytes) ? NULL : "must be a size such as 64m";
}

static const char *read_user(struct container_request *r, char *value) {
    r->user = value;
    return container_name_valid(value + (*value == '_'), "._-:", 128) ? NULL : "must be USER[:GROUP]";
}

static const char *read_workdir(struct container_request *r, char *value) {
    r->working_dir = value;
    return *value == '/' && container_path_valid(value) ? NULL : "must be an absolute path without '..'";
}

static const struct {
    const char *key;
    const char *(*read)(struct container_request *r, char *value); /* NULL: there is nothing to do */
} parameters[] = {
    {"add-host", read_add_host},
    {"cap-add", read_cap_add},
    {"cap-drop", read_cap_drop},
    {"device", read_device},
    {"dns", read_dns},
    {"dns-search", read_dns_search},
    {"entrypoint", read_entrypoint},
    {"env", read_env},
    {"hostname", read_hostname},
    {"init", NULL},  /* every container has an init */
    {"label", NULL}, /* it stays visible in the task */
    {"net", read_network},
    {"network", read_network},
    {"pids-limit", read_pids},
    {"read-only", read_read_only},
    {"security-opt", read_security},
    {"shm-size", read_shm},
    {"tmpfs", read_tmpfs},
    {"ulimit", read_ulimit},
    {"user", read_user},
    {"volume", read_volume},
    {"workdir", read_workdir},
};

const char *docker_parameter_read(struct container_request *r, const char *key, const char *value) {
    size_t size = strlen(value) + 1;
    for (size_t i = 0; i < sizeof parameters / sizeof *parameters; i++) {
        if (strcmp(key, parameters[i].key) != 0) continue;
        if (!parameters[i].read) return NULL;
        if (size > sizeof r->text - r->text_len) return "makes the parameters longer than 16 KiB";
        char *copy = memcpy(r->text + r->text_len, value, size);
        r->text_len += size;
        return parameters[i].read(r, copy);
    }
    return "is not supported: leave it out (docs/CONTAINERS.md lists those that are)";
}
