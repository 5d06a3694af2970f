/* SPDX-License-Identifier: Apache-2.0 */
#include "wire/system_paths.h"

#include <string.h>

/* These directories and everything under them belong to the system. */
static const char system_trees[] =
    "/bin:/boot:/dev:/lib:/lib32:/lib64:/proc:/sbin:/sys:/etc/pki:/etc/ssl/certs:/etc/systemd:/etc/udev:"
    "/run/containerd:/run/dbus:/run/lock:/run/log:/run/systemd:/run/udev:/run/user:/tmp/.X11-unix:"
    "/usr/bin:/usr/include:/usr/lib:/usr/lib64:/usr/libexec:/usr/local/bin:/usr/local/sbin:/usr/sbin:"
    "/usr/share/ca-certificates:/usr/share/fonts:/usr/share/zoneinfo:"
    "/var/lib/containerd:/var/lib/dbus:/var/lib/docker:/var/lib/kubelet:/var/lock:/var/log/journal:/var/run";

/* People keep data below some of these, as in /etc/pihole, /run/media, /usr/share/appdata and /var/lib/mysql. */
static const char system_paths[] =
    "/:/etc:/run:/tmp:/usr:/usr/local:/usr/share:/usr/src:/var:/var/lib:/var/log:/var/tmp:"
    "/etc/group:/etc/hostname:/etc/hosts:/etc/localtime:/etc/machine-id:/etc/mtab:/etc/nsswitch.conf:"
    "/etc/os-release:/etc/passwd:/etc/resolv.conf:/etc/shadow:/etc/ssl:/etc/timezone:"
    "/var/log/auth.log:/var/log/syslog";

bool host_path_is_system(const char *path) {
    for (const char *at = system_trees; *at; at += strcspn(at, ":"), at += *at == ':') {
        size_t len = strcspn(at, ":");
        if (!strncmp(path, at, len) && (path[len] == '/' || !path[len])) return true;
    }
    return host_paths_have(system_paths, path);
}

bool host_paths_have(const char *list, const char *path) {
    size_t len = strlen(path);
    for (const char *at = list; *at; at += strcspn(at, ":"), at += *at == ':')
        if (strcspn(at, ":") == len && !memcmp(at, path, len)) return true;
    return false;
}
