/* SPDX-License-Identifier: Apache-2.0
 * The keys inside the entries of lists and mappings, such as a mount, a network or a port. */
#include "services/compose/key_rows.h"

static const struct stack_key bind_keys[] = {
    REFUSED("propagation", "|private|rprivate|", "mount propagation is not available, so remove this key"),
    LOOKED_UP("create_host_path"),
    REFUSED("recursive", "|enabled|", "submounts are always included, so remove this key"),
    NOTED("selinux", NULL, "SELinux labels are not applied"),
    {0},
};

#define NO_SUBPATH "use a separate volume for the subdirectory"

static const struct stack_key volume_mount_keys[] = {
    LOOKED_UP("nocopy"),
    NOTED("labels", NULL, "volumes have no labels"),
    REFUSED("subpath", NULL, NO_SUBPATH),
    {0},
};

static const struct stack_key tmpfs_keys[] = {LOOKED_UP("size"), LOOKED_UP("mode"), {0}};

const struct stack_key stack_mount_keys[] = {
    LOOKED_UP("type"),
    LOOKED_UP("source"),
    LOOKED_UP("target"),
    LOOKED_UP("read_only"),
    GROUP("bind", bind_keys),
    GROUP("volume", volume_mount_keys),
    GROUP("tmpfs", tmpfs_keys),
    NOTED("consistency", NULL, "it only applies to Docker Desktop"),
    REFUSED("image", NULL, "copy the files into the service's own image"),
    {0},
};

const struct stack_key stack_volume_keys[] = {
    LOOKED_UP("name"),
    LOOKED_UP("external"),
    LOOKED_UP("driver_opts"),
    LOOKED_UP("x-backup"),
    LOOKED_UP("x-keep"),
    LOOKED_UP("x-per-copy"),
    LOOKED_UP("x-replicated"),
    LOOKED_UP("x-size"),
    NOTED("labels", NULL, "volumes have no labels"),
    REFUSED("driver", "|local|",
            "remove this key to use a local volume; for shared storage, set type, device and o in driver_opts"),
    {0},
};

#define OWN_ADDRESSES "the cluster assigns addresses automatically, so remove this key and use the service name"

/* As in Docker, the key counts with any value or none. Only a plain no is taken at its word. */
bool stack_options_encrypt(const struct tree_item *options) {
    const struct tree_item *encrypted =
        options && options->value->kind == TREE_MAP ? tree_find(options->value, "encrypted") : NULL;
    return encrypted && !(encrypted->value->kind == TREE_TEXT && stack_is_among(encrypted->value->text, NO));
}

#define ENCRYPTED_ADVICE "to require encryption, set driver_opts: {encrypted: \"\"} on the network"

/* A slip here must not leave in the clear what was meant to be encrypted. */
static void network_options_read(struct stack_reader *r, const struct tree_item *item) {
    const struct tree_item *slip = item->value->kind == TREE_MAP ? item->value->first : NULL;
    while (slip && (!strcasestr(slip->key, "crypt") || !strcmp(slip->key, "encrypted")))
        slip = slip->next;
    if (slip)
        stack_mistake(r, item, "unknown option %.40s; " ENCRYPTED_ADVICE, slip->key);
    else if (!stack_options_encrypt(item))
        stack_note(r, item, "this has no effect, because all networks use the same driver");
    else if (item->value->first && item->value->first->next)
        stack_note(r, item, "only the encrypted option has an effect, because all networks use the same driver");
}

const struct stack_key stack_network_keys[] = {
    LOOKED_UP("name"),
    LOOKED_UP("external"),
    LOOKED_UP("internal"),
    NOTED_BY("driver_opts", network_options_read),
    NOTED("attachable", "|true|yes|y|on|", "any stack in the same role can join a network by name"),
    NOTED("enable_ipv6", NO, "copies have only IPv4 addresses"),
    NOTED("ipam", NULL, "the addresses come from the cluster's network_pool"),
    NOTED("labels", NULL, "networks have no labels"),
    REFUSED("driver", "|bridge|overlay|default|", "remove this key, or specify a CNI network in network_mode"),
    REFUSED("enable_ipv4", "|true|yes|y|on|", "copies only have IPv4 addresses, so remove this key"),
    {0},
};

const struct stack_key stack_attachment_keys[] = {
    LOOKED_UP("aliases"),
    NOTED("driver_opts", NULL, "all networks use the same driver"),
    NOTED("gw_priority", "|0|", "a copy has one interface for all its networks"),
    NOTED("priority", "|0|", "a copy has one interface for all its networks"),
    REFUSED("interface_name", "|eth0|", "each copy has a single interface named eth0, so remove this key"),
    REFUSED("ipv4_address", NULL, OWN_ADDRESSES),
    REFUSED("ipv6_address", NULL, OWN_ADDRESSES),
    REFUSED("link_local_ips", NULL, OWN_ADDRESSES),
    REFUSED("mac_address", NULL, OWN_ADDRESSES),
    {0},
};

const struct stack_key stack_port_keys[] = {
    LOOKED_UP("target"),
    LOOKED_UP("published"),
    LOOKED_UP("host_ip"),
    LOOKED_UP("protocol"),
    LOOKED_UP("mode"),
    NOTED("app_protocol", NULL, "packets are forwarded unchanged"),
    NOTED("name", NULL, "ports are identified by number"),
    {0},
};

const struct stack_key stack_need_keys[] = {
    LOOKED_UP("condition"),
    LOOKED_UP("required"),
    NOTED("restart", NO, "only conclave compose restarts dependents; the dependency keeps its address"),
    {0},
};

#define NO_DRIVERS   "secrets are always stored on the masters; use the file, environment or external key instead"
#define NO_LABELS    "these labels are not used for filtering"
#define NO_TEMPLATES "templates are not expanded, so use literal values"

const struct stack_key stack_secret_keys[] = {
    LOOKED_UP("file"),
    LOOKED_UP("environment"),
    LOOKED_UP("external"),
    LOOKED_UP("name"),
    NOTED("labels", NULL, NO_LABELS),
    REFUSED("driver", NULL, NO_DRIVERS),
    REFUSED("driver_opts", NULL, NO_DRIVERS),
    REFUSED("template_driver", NULL, NO_TEMPLATES),
    {0},
};

const struct stack_key stack_config_keys[] = {
    LOOKED_UP("file"),
    LOOKED_UP("environment"),
    LOOKED_UP("content"),
    LOOKED_UP("external"),
    LOOKED_UP("name"),
    NOTED("labels", NULL, NO_LABELS),
    REFUSED("template_driver", NULL, NO_TEMPLATES),
    {0},
};

const struct stack_key stack_use_keys[] = {
    LOOKED_UP("source"), LOOKED_UP("target"), LOOKED_UP("uid"), LOOKED_UP("gid"), LOOKED_UP("mode"), {0},
};

const struct stack_key stack_device_keys[] = {
    LOOKED_UP("source"),
    LOOKED_UP("target"),
    REFUSED("permissions", "|rw|rwm|mrw|", "device access is not restricted by cgroups, so remove this key"),
    {0}};
const struct stack_key stack_ulimit_keys[] = {LOOKED_UP("soft"), LOOKED_UP("hard"), {0}};
const struct stack_key stack_env_file_keys[] = {LOOKED_UP("path"), LOOKED_UP("required"), LOOKED_UP("format"), {0}};
const struct stack_key stack_extends_keys[] = {LOOKED_UP("service"), LOOKED_UP("file"), {0}};
const struct stack_key stack_include_keys[] = {
    LOOKED_UP("path"), LOOKED_UP("project_directory"), LOOKED_UP("env_file"), {0}};
