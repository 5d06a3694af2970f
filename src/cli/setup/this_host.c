/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/setup/this_host.h"

#include <errno.h>
#include <fcntl.h>
#include <fts.h>
#include <inttypes.h>
#include <limits.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/domain_name.h"
#include "base/hex.h"
#include "base/number.h"
#include "base/files/whole_file.h"
#include "cli/client/api.h"
#include "cli/client/connection.h"
#include "cli/setup/unit.h"
#include "consensus/log/disk_file.h"
#include "consensus/log/identity.h"
#include "consensus/log/known_nodes.h"
#include "net/detected_address.h"
#include "net/host_file.h"
#include "net/own_address.h"
#include "net/tls_cert.h"

#define SETTINGS_DIR "/etc/conclave"
#define SECRET_PATH  HOST_TLS_DIR "/host-secret"
#define WORK_DIR     "/var/lib/conclave-agent"

/* ---- what the host has ---- */

static int host_lock(struct err *err) {
    if (geteuid() != 0) return err_set(err, ERR_FORBIDDEN, "this command sets up system services: run it as root");
    if (access("/run/systemd/system", F_OK) != 0)
        return err_set(
            err, ERR_NOT_FOUND,
            "this host does not run systemd: see Run without the package in INSTALL.md, or try conclave dev up");
    int fd = getpwnam(MASTER_USER) ? open(SETTINGS_DIR, O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
    if (fd < 0)
        return err_set(
            err, ERR_NOT_FOUND,
            "the package is not installed: install the .deb or the .rpm, or run install.sh from the tarball");
    if (flock(fd, LOCK_EX | LOCK_NB) == 0) return 0;
    (void)close(fd);
    return err_set(err, ERR_LOCKED,
                   "another conclave init or conclave join is running on this host: wait for it to finish");
}

static int directory_make(const char *path, mode_t mode, const char *user, struct err *err) {
    const struct passwd *owner = getpwnam(user);
    if (owner && (mkdir(path, mode) == 0 || errno == EEXIST) && chown(path, owner->pw_uid, owner->pw_gid) == 0 &&
        chmod(path, mode) == 0)
        return 0;
    return err_sys(err, errno, "making %.200s", path);
}

/* A directory that root has restored, or filled by a master of its own, passes to the user. Its top is changed last, so
 * the user cannot swap anything meanwhile. */
static int data_directory_give(const char *path, struct err *err) {
    const struct passwd *user = getpwnam(MASTER_USER);
    char *paths[] = {(char *)path, NULL}, identity[PATH_MAX];
    struct stat top;
    int rc = 0;
    (void)snprintf(identity, sizeof identity, "%s/" IDENTITY_FILE, path);
    bool roots = user && stat(path, &top) == 0 && top.st_uid == 0 && access(identity, F_OK) == 0;
    FTS *walk = roots ? fts_open(paths, FTS_PHYSICAL | FTS_COMFOLLOW | FTS_XDEV, NULL) : NULL;
    for (const FTSENT *file; walk && rc == 0 && (file = fts_read(walk));)
        if (file->fts_info != FTS_D && lchown(file->fts_accpath, user->pw_uid, user->pw_gid) != 0)
            rc = err_sys(err, errno, "changing the owner of %.200s to " MASTER_USER, file->fts_path);
    if (walk) (void)fts_close(walk);
    return rc ? rc : directory_make(path, 0700, MASTER_USER, err);
}

/* Files that root has copied from another master pass to the user. A link that the user has made gives it nothing. */
static int ca_give(struct err *err) {
    static const char *const paths[] = {HOST_MASTER_CA, HOST_CA_KEY};
    const struct passwd *user = getpwnam(MASTER_USER);
    int rc = 0;
    for (size_t i = 0; user && rc == 0 && i < sizeof paths / sizeof *paths; i++) {
        struct stat file;
        int fd = open(paths[i], O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
        if (fd < 0) continue;
        if (fstat(fd, &file) == 0 && file.st_nlink == 1 && fchown(fd, user->pw_uid, user->pw_gid) != 0)
            rc = err_sys(err, errno, "changing the owner of %s to " MASTER_USER, paths[i]);
        (void)close(fd);
    }
    return rc;
}

static int secret_read(struct this_host *h, struct err *err) {
    char hostname[256] = "", name[TLS_NAME_MAX + 1];
    int rc = whole_file_read(SECRET_PATH, h->secret, sizeof h->secret, err);
    if (rc == 0 && !join_secret_name(h->secret, name))
        return err_set(err, ERR_CORRUPT, SECRET_PATH " is damaged: remove it and the agent's work directory");
    if (rc != ERR_NOT_FOUND) return rc;
    (void)gethostname(hostname, sizeof hostname - 1);
    join_secret_make(hostname, h->secret);
    return whole_file_write(SECRET_PATH, 0600, h->secret, err);
}

static const char *setting_of_either(const struct this_host *h, const char *key) {
    return settings_get(&h->settings, "master", key, settings_get(&h->settings, "agent", key, NULL));
}

const char *this_host_data_dir(const struct this_host *h) {
    return settings_get(&h->settings, "master", "data-dir", DISK_DEFAULT_DIR);
}

/* The data directory decides, because it may have been restored, or kept through a purge. */
static int membership_read(struct this_host *h, struct err *err) {
    const char *dir = this_host_data_dir(h), *id = setting_of_either(h, "cluster-id");
    struct identity identity = {0};
    struct disk *disk = NULL;
    int rc = disk_file_open_readonly(dir, &disk, err);
    if (rc == 0) {
        rc = identity_read(disk, &identity, err);
        h->has_peers = rc == 0 && known_nodes_any(disk, &identity);
        disk_close(disk);
    }
    if (rc && rc != ERR_NOT_FOUND) return err_wrap(err, "%.100s", dir);
    if (rc && !id) return 0;
    if (rc && cluster_id_parse(id, identity.cluster_id, err)) return err_wrap(err, SETTINGS_PATH);
    hex16_text(identity.cluster_id, h->cluster_id);
    h->node = identity.node_id;
    return 0;
}

/* Takes an IPv6 address with or without brackets. */
static int host_parse(const char *text, struct address *ret, struct err *err) {
    char bracketed[ADDRESS_TEXT_MAX];
    bool bare = *text != '[' && strchr(text, ':') != strrchr(text, ':');
    (void)snprintf(bracketed, sizeof bracketed, bare ? "[%.200s]" : "%.200s", text);
    return address_parse(bracketed, 1, 0, ret, err);
}

static bool is_wildcard(const struct address *address) {
    return !strcmp(address->host, "0.0.0.0") || !strcmp(address->host, "::");
}

static bool is_local(const struct address *address) {
    return address_is_loopback(address) || !strcmp(address->host, "localhost");
}

static bool has_moved(const struct this_host *h, const char *known) {
    struct address old;
    return host_parse(known, &old, NULL) == 0 && own_address_lacks(&old) && !own_address_lacks(&h->address);
}

static int address_take(struct this_host *h, const char *known, const struct address *towards, struct err *err) {
    if (host_parse(h->advertise, &h->address, err)) return err_wrap(err, "--advertise");
    if (h->address.port != 1 || is_wildcard(&h->address))
        return err_set(err, ERR_INVALID, "--advertise: specify a single address or name for this host, without a port");
    bool serves_others = (towards && !is_local(towards)) || (h->node && known && has_moved(h, known));
    if (serves_others && is_local(&h->address))
        return err_set(
            err, ERR_INVALID,
            "--advertise: %s is not reachable from other hosts. Specify a different address, or omit the flag",
            h->address.host);
    if (h->node && known && strcmp(known, h->address.host) != 0 && !has_moved(h, known))
        return err_set(err, ERR_EXISTS,
                       "this master already has the address %.100s: see Change master addresses in OPERATING.md",
                       known);
    if (own_address_lacks(&h->address))
        fprintf(
            stderr,
            "conclave: note: no local interface has the address %s; make sure its traffic is forwarded to this host\n",
            h->address.host);
    return 0;
}

static int address_resume(struct this_host *h, const char *known, struct err *err) {
    struct detected_address detected;
    if (host_parse(known, &h->address, err)) return err_wrap(err, SETTINGS_PATH ": advertise");
    h->moved = detected_address_load(h->address.host, &detected) && detected_address_changed(&detected);
    if (h->moved && h->has_peers)
        return err_set(err, ERR_EXISTS,
                       "this host no longer has the address %.15s, which the other masters use. Restore it, or run "
                       "conclave init --advertise %.15s to move this master. If this host is a clone, shut it down",
                       h->address.host, detected.current.host);
    if (h->moved)
        detected_address_apply(&detected, &h->address);
    else if (h->node && own_address_lacks(&h->address)) /* NAT may forward it. */
        fprintf(stderr,
                "conclave: note: no local interface has the address %s; if this host's address has changed, run "
                "conclave init --advertise ADDRESS\n",
                h->address.host);
    return 0;
}

/* The old record stays as long as a section of conclave.conf depends on it. */
static int address_record_update(const struct this_host *h, struct err *err) {
    const char *host = h->address.host;
    if (strcmp(settings_get(&h->settings, "master", "advertise", host), host) != 0 ||
        strcmp(settings_get(&h->settings, "agent", "advertise", host), host) != 0)
        return 0;
    if (h->advertise) return detected_address_save(NULL, err);
    return h->moved ? detected_address_save(&h->address, err) : 0;
}

static int address_choose(struct this_host *h, const struct address *towards, struct err *err) {
    const char *known = setting_of_either(h, "advertise");
    if (h->advertise) return address_take(h, known, towards, err);
    if (known) return address_resume(h, known, err);
    bool routed = towards ? own_address_towards(towards, &h->address) : own_address_default(&h->address);
    if (!routed) own_address_first(&h->address);
    return address_is_loopback(&h->address)
               ? err_set(err, ERR_INVALID,
                         "cannot detect an IPv4 address that other hosts can reach: specify --advertise HOST. "
                         "An IPv6-only host can be part of a cluster, but cannot run stacks")
               : detected_address_save(&h->address, err);
}

int this_host_flags_check(const struct this_host *h, struct err *err) {
    return h->zone && !domain_name_valid(h->zone) ? err_set(err, ERR_INVALID, "--zone " DOMAIN_NAME_RULE) : 0;
}

int this_host_open(struct this_host *h, const struct address *towards, struct err *err) {
    int rc = host_lock(err);
    if (rc == 0 && h->no_agent && unit_enabled("conclave-agent"))
        return err_set(err, ERR_EXISTS,
                       "--no-agent does not remove this host's existing agent. First run conclave agent drain, and "
                       "then systemctl disable --now conclave-agent");
    if (rc == 0 && access(SETTINGS_PATH, F_OK) == 0) rc = settings_read(SETTINGS_PATH, &h->settings, err);
    if (rc == 0) rc = membership_read(h, err);
    if (rc == 0) rc = address_choose(h, towards, err);
    if (rc == 0) rc = directory_make(HOST_TLS_DIR, 0755, "root", err);
    if (rc == 0) rc = directory_make(HOST_AGENT_DIR, 0755, "root", err);
    if (rc == 0) rc = directory_make(HOST_MASTER_DIR, 0755, MASTER_USER, err);
    return rc ? rc : secret_read(h, err);
}

static uint16_t master_port(const struct this_host *h, const char *key, uint16_t usual) {
    const char *text = key ? settings_get(&h->settings, "master", key, "") : "";
    uint64_t port;
    return number_parse(text, strlen(text), UINT16_MAX, &port) ? (uint16_t)port : usual;
}

char *this_host_endpoint(const struct this_host *h, const char *key, uint16_t usual, char ret[ADDRESS_TEXT_MAX]) {
    struct address address = h->address;
    address.port = master_port(h, key, usual);
    (void)address_format(&address, ret);
    return ret;
}

/* ---- the configuration file ---- */

enum say { ALWAYS, UNLESS_SET, WITH_TLS };

struct wanted {
    const char *key, *value; /* a key of NULL ends a table; a value of NULL removes the key */
    enum say when;
};

/* *ret_changed, unless it is NULL, is set if the file said something else. */
static int section_write(struct this_host *h, const char *section, const struct wanted *table, bool *ret_changed,
                         struct err *err) {
    for (const struct wanted *w = table; w->key; w++) {
        const char *old = settings_get(&h->settings, section, w->key, NULL);
        const char *value = w->when == WITH_TLS && h->open ? NULL : w->value;
        if (old ? w->when == UNLESS_SET || (value && !strcmp(old, value)) : !value) continue;
        int rc = settings_set(&h->settings, section, w->key, value, err);
        if (rc) return rc;
        if (ret_changed) *ret_changed = true;
    }
    int rc = whole_file_write(SETTINGS_PATH, 0644, h->settings.text, err);
    return rc ? rc : address_record_update(h, err);
}

int this_host_forget(struct settings *settings, struct err *err) {
    static const char *const keys[] = {"advertise", "listen"};
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++) {
        const char *value = settings_get(settings, "agent", keys[i], NULL);
        struct address address;
        struct sockaddr_storage numeric;
        if (!value || host_parse(value, &address, NULL) != 0 || is_wildcard(&address)) continue;
        if (address_to_sockaddr(&address, &numeric, NULL) == 0 && !own_address_lacks(&address)) continue;
        int rc = settings_set(settings, "agent", keys[i], NULL, err);
        if (rc) return rc;
    }
    if (unlink(SECRET_PATH) != 0 && errno != ENOENT) return err_sys(err, errno, "removing " SECRET_PATH);
    return whole_file_write(SETTINGS_PATH, 0644, settings->text, err);
}

/* The link lets clients follow a change of the CA. */
static int ca_publish(const struct this_host *h, const char *bundle, struct err *err) {
    if (h->open) return 0;
    (void)unlink(HOST_PUBLIC_CA);
    return symlink(bundle, HOST_PUBLIC_CA) == 0 ? 0 : err_sys(err, errno, "making " HOST_PUBLIC_CA);
}

/* ---- master and agent ---- */

static int ready_await(const struct this_host *h, const char *section, uint16_t port, const char *hint,
                       struct err *err) {
    char unit[32], text[ADDRESS_TEXT_MAX];
    struct address listen;
    if (host_parse(settings_get(&h->settings, section, "listen", ""), &listen, err)) return ERR_INVALID;
    if (listen.port == 1) listen.port = port;
    if (is_wildcard(&listen))
        (void)snprintf(listen.host, sizeof listen.host, *listen.host == ':' ? "::1" : "127.0.0.1");
    (void)snprintf(unit, sizeof unit, "conclave-%s", section);
    return unit_await(unit, address_format(&listen, text), hint, err);
}

int this_host_master(struct this_host *h, bool begins, struct err *err) {
    char node[24], peer[ADDRESS_TEXT_MAX], peers[sizeof node + sizeof peer];
    (void)snprintf(node, sizeof node, "%" PRIu64, h->node);
    (void)snprintf(peers, sizeof peers, "%s=%s", node, this_host_endpoint(h, NULL, MASTER_PEER_PORT, peer));
    const struct wanted master[] = {{"cluster-id", h->cluster_id, ALWAYS},
                                    {"node", node, ALWAYS},
                                    {"peers", peers, ALWAYS},
                                    {"advertise", h->address.host, ALWAYS},
                                    {"listen", strchr(h->address.host, ':') ? "::" : "0.0.0.0", UNLESS_SET},
                                    {"data-dir", DISK_DEFAULT_DIR, UNLESS_SET},
                                    {"zone", h->zone, h->zone ? ALWAYS : UNLESS_SET},
                                    {"tls-ca", HOST_MASTER_CA, WITH_TLS},
                                    {"tls-ca-key", HOST_CA_KEY, WITH_TLS},
                                    {"tls-cert", HOST_MASTER_CERT, WITH_TLS},
                                    {"tls-key", HOST_MASTER_CERT, WITH_TLS},
                                    {"open", h->open ? "true" : NULL, ALWAYS},
                                    {"join", begins ? NULL : "true", ALWAYS},
                                    {0}};
    /* Without this key the first master would begin a second cluster, if it ever found its directory empty. */
    static const struct wanted begun[] = {{"join", "true", ALWAYS}, {0}};
    char hint[sizeof peer + 80];
    (void)snprintf(hint, sizeof hint, "the cluster must have a leader, and other masters must be able to reach %s",
                   peer);
    bool changed = false;
    int rc = data_directory_give(this_host_data_dir(h), err);
    if (rc == 0) rc = ca_give(err);
    if (rc == 0) rc = section_write(h, "master", master, &changed, err);
    if (rc == 0) rc = ca_publish(h, HOST_MASTER_CA, err);
    if (rc == 0) rc = unit_start("conclave-master", changed, err);
    if (rc == 0) rc = section_write(h, "master", begun, NULL, err);
    return rc ? rc : ready_await(h, "master", master_port(h, "http-port", MASTER_HTTP_PORT), hint, err);
}

static int agent_sign(const struct this_host *h, struct err *err) {
    struct tls_subject subject = {
        .identity.role = TLS_AGENT, .hosts = h->address.host, .validity.seconds = TLS_LIFETIME_S};
    struct tls_authority *ca = NULL;
    (void)join_secret_name(h->secret, subject.identity.name);
    int rc = cluster_id_parse(h->cluster_id, subject.identity.cluster_id, err);
    if (rc == 0) rc = tls_authority_open(HOST_MASTER_CA, HOST_CA_KEY, &ca, err);
    if (rc == 0) rc = whole_file_write(HOST_AGENT_CA, 0644, ca->bundle, err);
    if (rc == 0) rc = tls_cert_issue(ca, &subject, HOST_AGENT_CERT, err);
    tls_authority_close(ca);
    return rc;
}

int this_host_agent(struct this_host *h, const char *masters, bool sign, struct err *err) {
    char advertise[ADDRESS_TEXT_MAX];
    bool v6 = strchr(h->address.host, ':') != NULL;
    (void)snprintf(advertise, sizeof advertise, v6 ? "[%s]" : "%s", h->address.host);
    const struct agent_overrides *overrides = &h->overrides;
    const struct wanted agent[] = {
        {"cluster-id", h->cluster_id, ALWAYS},
        {"masters", masters, ALWAYS},
        {"advertise", advertise, h->advertise || h->moved ? ALWAYS : UNLESS_SET},
        {"listen", v6 ? "[::]" : "0.0.0.0", UNLESS_SET},
        {"work-dir", WORK_DIR, UNLESS_SET},
        {"zone", h->zone, h->zone ? ALWAYS : UNLESS_SET},
        {"attributes", overrides->attributes, overrides->attributes ? ALWAYS : UNLESS_SET},
        {"resources", overrides->resources, overrides->resources ? ALWAYS : UNLESS_SET},
        {"ephemeral", overrides->ephemeral ? "true" : NULL, overrides->ephemeral ? ALWAYS : UNLESS_SET},
        {"tls-ca", HOST_AGENT_CA, WITH_TLS},
        {"tls-cert", HOST_AGENT_CERT, WITH_TLS},
        {"tls-key", HOST_AGENT_CERT, WITH_TLS},
        {"tls-renew", "true", WITH_TLS},
        {0}};
    int rc = sign && !h->open ? agent_sign(h, err) : 0;
    if (rc == 0) rc = section_write(h, "agent", agent, NULL, err);
    if (rc == 0) rc = ca_publish(h, HOST_AGENT_CA, err);
    if (rc == 0) rc = unit_start("conclave-agent", true, err);
    return rc ? rc
              : ready_await(h, "agent", AGENT_HTTP_PORT, "the agent must be able to reach the masters on port 5061",
                            err);
}

int this_host_connect(const struct this_host *h, struct options *o, struct err *err) {
    struct host_cluster cluster = {.master_n = 0};
    char own[ADDRESS_TEXT_MAX];
    int rc = host_files_read(settings_get(&h->settings, "master", "run-dir", NULL), &cluster, err);
    if (rc) return rc;
    connection_set(&(struct connection){.socket = h->open ? NULL : cluster.socket});
    o->masters_by = MASTERS_BY_HOST;
    o->master_count = 1;
    (void)snprintf(o->masters[0], HOST_PORT_MAX, "%.127s", this_host_endpoint(h, "http-port", MASTER_HTTP_PORT, own));
    return 0;
}

int this_host_members(const struct options *o, struct arena *arena, Conclave__Admin__Members **ret, struct err *err) {
    return api_read(o, API(list_members, ret), 10000, arena, err);
}

bool this_host_is_agent(const struct this_host *h, const char *id) {
    char path[PATH_MAX], own[256] = "";
    (void)snprintf(path, sizeof path, "%s/meta/agent.id", settings_get(&h->settings, "agent", "work-dir", WORK_DIR));
    (void)whole_file_read(path, own, sizeof own, NULL);
    own[strcspn(own, "\n")] = '\0';
    return !strcmp(own, id);
}

void this_host_print(const struct this_host *h, bool master) {
    printf("This host, %s, is ", h->address.host);
    if (master) printf("master %" PRIu64 "%s", h->node, h->no_agent ? "" : " and ");
    printf("%s of cluster %s.\n", h->no_agent ? "" : "an agent", h->cluster_id);
    if (h->open) printf("The cluster is open: anyone who can reach port 5050 has root access to every agent.\n");
}
