/* SPDX-License-Identifier: Apache-2.0
 * `conclave master`: flags to configuration. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/exit_status.h"
#include "base/flag_values.h"
#include "base/flags.h"
#include "base/hex.h"
#include "base/log.h"
#include "base/oom_score.h"
#include "consensus/log/disk_file.h"
#include "consensus/log/known_nodes.h"
#include "net/host_file.h"
#include "net/zookeeper/zookeeper_conn.h"
#include "net/tls_cert.h"
#include "net/operator/domain.h"
#include "net/operator/files.h"
#include "scheduler/api/webui.h"
#include "scheduler/node/exposure.h"
#include "scheduler/master_run.h"
#include "scheduler/peers_parse.h"
#include "scheduler/state/level.h"

struct master_flags {
    const char *data_dir, *cluster_id, *peers, *hostname, *advertise, *listen, *run_dir;
    uint64_t node, http_port, link_port, heartbeat_ms, election_ms, agent_timeout_ms, framework_timeout_ms,
        history_tasks, level;
    uint64_t segment_mb, snapshot_mb, history_keep_ms, history_mb, scrub_interval_ms;
    uint64_t zk_port, marathon_port, brake_percent, brake_ms, removal_interval_ms;
    const char *zk_path;
    const char *webui_dir;
    struct tls_files tls;
    struct domain_flags domain;
    const char *ca_key;
    uint64_t certificate_ms;
    struct log_options log;
    bool chaos, shared_links, reinstall, skip_hold, hold_ends, join, open;
};

static int listen_address(const char *host, uint64_t port, const char *what, struct address *ret, struct err *err) {
    char text[ADDRESS_TEXT_MAX + 16];
    bool v6 = strchr(host, ':') != NULL && host[0] != '[';
    (void)snprintf(text, sizeof text, v6 ? "[%.240s]:%u" : "%.240s:%u", host, (unsigned)port);
    int rc = address_parse(text, 0, ADDRESS_NUMERIC | ADDRESS_PORT_ZERO, ret, err);
    return rc ? err_wrap(err, "%s", what) : 0;
}

static int advertise_text(const char *host, uint16_t port, char ret[REPLICA_ADDRESS_MAX], struct err *err) {
    int n = snprintf(ret, REPLICA_ADDRESS_MAX, strchr(host, ':') ? "[%s]:%u" : "%s:%u", host, port);
    return n > 0 && n < REPLICA_ADDRESS_MAX ? 0 : err_set(err, ERR_INVALID, "--advertise: too long");
}

static bool is_only_master(const char *data_dir) {
    struct identity identity;
    struct disk *disk = NULL;
    struct err ignored;
    if (disk_file_open_readonly(data_dir, &disk, &ignored) != 0) return false;
    bool alone = identity_read(disk, &identity, &ignored) == 0 && !known_nodes_any(disk, &identity);
    disk_close(disk);
    return alone;
}

/* A master that has peers never changes its address by itself. Its disk may be a clone, which would take the original's
 * place in the Raft configuration. Without --join, the master is about to create a cluster of one. */
static void address_follow(const struct master_flags *f, struct master_config *c, struct address *peer) {
    struct detected_address address;
    char text[ADDRESS_TEXT_MAX];
    if (c->replica.member_count != 1 || !f->listen || strcmp(f->listen, "0.0.0.0") != 0) return;
    if (!f->advertise || strcmp(f->advertise, peer->host) != 0 || !detected_address_load(peer->host, &address)) return;
    if (!is_only_master(f->data_dir) && (f->join || detected_address_changed(&address))) return;
    c->address = address;
    detected_address_apply(&address, peer);
    (void)snprintf(c->replica.members[0].address, REPLICA_ADDRESS_MAX, "%.40s", address_format(peer, text));
}

/* This master's own entry in --peers gives its peer port, and its host unless a flag gives another one. */
static int config_make(const struct master_flags *f, struct master_config *ret, char *listen_peers, size_t size,
                       struct err *err) {
    struct replica_config *r = &ret->replica;
    int rc = cluster_id_parse(f->cluster_id, r->cluster_id, err);
    if (rc == 0) rc = peers_parse(f->peers, r->members, &r->member_count, err);
    if (rc) return rc;
    const struct replica_member *self = NULL;
    for (unsigned i = 0; i < r->member_count; i++)
        if (r->members[i].id == f->node) self = &r->members[i];
    if (!self) return err_set(err, ERR_INVALID, "--node: %llu is not listed in --peers", (unsigned long long)f->node);
    struct address peer;
    rc = address_parse(self->address, MASTER_PEER_PORT, 0, &peer, err);
    if (rc) return rc;
    const char *listen = f->listen ? f->listen : peer.host, *advertise = f->advertise ? f->advertise : peer.host;
    address_follow(f, ret, &peer);
    if (detected_address_changed(&ret->address)) advertise = peer.host;
    struct address peer_listen;
    rc = listen_address(listen, peer.port, "--listen", &peer_listen, err);
    if (rc == 0) rc = listen_address(listen, f->http_port, "--listen", &ret->http_listen, err);
    if (rc == 0) rc = listen_address(listen, f->link_port, "--listen", &ret->link_listen, err);
    if (rc == 0) rc = listen_address(listen, f->zk_port, "--listen", &ret->zk_listen, err);
    if (rc == 0) rc = listen_address(listen, f->marathon_port, "--listen", &ret->marathon_listen, err);
    if (rc == 0) rc = advertise_text(advertise, (uint16_t)f->http_port, ret->http_advertise, err);
    if (rc == 0) rc = advertise_text(advertise, (uint16_t)f->link_port, ret->link_advertise, err);
    if (rc == 0) rc = domain_flags_read(&f->domain, &ret->domain, err);
    if (rc) return rc;
    char text[ADDRESS_TEXT_MAX];
    (void)snprintf(listen_peers, size, "%s", address_format(&peer_listen, text));
    (void)snprintf(ret->hostname, sizeof ret->hostname, "%.255s", f->hostname ? f->hostname : advertise);
    r->data_dir = f->data_dir;
    r->node_id = f->node;
    r->listen = listen_peers;
    r->heartbeat_ms = (unsigned)f->heartbeat_ms;
    r->election_ms = (unsigned)f->election_ms;
    r->segment_bytes = f->segment_mb << 20;
    r->snapshot_bytes = f->snapshot_mb << 20;
    r->scrub_interval_ms = f->scrub_interval_ms;
    r->reinstall = f->reinstall;
    r->skip_hold = f->skip_hold;
    r->hold_ends = f->hold_ends;
    r->join = f->join;
    ret->agent_timeout_ms = f->agent_timeout_ms;
    ret->brake.percent = f->brake_percent;
    ret->brake.hold_ms = f->brake_ms;
    ret->brake.interval_ms = f->removal_interval_ms;
    ret->framework_reregister_timeout_ms = f->framework_timeout_ms;
    ret->history_tasks = f->history_tasks;
    ret->archive_keep_ms = f->history_keep_ms;
    ret->archive_bytes = f->history_mb << 20;
    ret->level = f->level;
    ret->open = f->open;
    ret->exposed = !address_is_loopback(&ret->http_listen);
    ret->tls = f->tls;
    ret->ca_key = f->ca_key;
    ret->certificate_s = (int64_t)(f->certificate_ms / 1000);
    if (f->ca_key && tls_cert_renewable(&f->tls, err)) return err_wrap(err, "--tls-ca-key");
    ret->webui_dir = f->webui_dir;
    ret->chaos = f->chaos;
    ret->shared_links = f->shared_links;
    ret->run_dir = f->run_dir;
    ret->zk_path = f->zk_path;
    if (!zk_directory_valid(f->zk_path))
        return err_set(err, ERR_INVALID, "--zk-path: invalid path '%.80s'; expected a path such as /mesos", f->zk_path);
    if (f->level > level_max())
        return err_set(err, ERR_INVALID, "--feature-level: this version supports levels 1 to %u", level_max());
    if (f->election_ms < 4 * f->heartbeat_ms)
        return err_set(err, ERR_INVALID, "--election-ms: must be at least four times --heartbeat-ms");
    return 0;
}

static int wrong_usage(const struct err *err) {
    fprintf(stderr, "conclave master: %s (see conclave master --help)\n", err->text);
    return EXIT_USAGE;
}

static bool has_file(const char *dir, const char *name) {
    char path[4096 + 32];
    (void)snprintf(path, sizeof path, "%s/%s", dir, name);
    return access(path, F_OK) == 0;
}

/* Whether a directory belongs to an agent. One that also has a master's identity belonged to the master first. */
static bool agents_directory(const char *dir) {
    return !has_file(dir, "identity") && has_file(dir, "meta/agent.uuid");
}

static const struct master_flags flag_defaults = {.http_port = MASTER_HTTP_PORT,
                                                  .link_port = MASTER_LINK_PORT,
                                                  .zk_path = "/mesos",
                                                  .heartbeat_ms = 50,
                                                  .election_ms = 300,
                                                  .brake_percent = 55,
                                                  .brake_ms = 600000,
                                                  .framework_timeout_ms = 600000,
                                                  .history_tasks = 10000,
                                                  .history_keep_ms = UINT64_C(7) * 86400000,
                                                  .history_mb = 4096,
                                                  .scrub_interval_ms = UINT64_C(12) * 3600000,
                                                  .certificate_ms = TLS_LIFETIME_S * 1000,
                                                  .segment_mb = 64};

/* `table` stores the parsed values in `f`. */
static int flags_apply(const struct flag *table, struct master_flags *f, int argc, char **argv,
                       struct master_config *ret, enum log_level *ret_level, struct err *err) {
    static char listen_peers[ADDRESS_TEXT_MAX];
    int rest = argc, rc = flags_parse(table, argc, argv, &rest, err);
    if (rc == 0) flag_values_keep(table);
    if (rc == 0 && rest < argc) rc = err_set(err, ERR_INVALID, "unexpected argument '%.60s'", argv[rest]);
    if (rc == 0) rc = config_make(f, ret, listen_peers, sizeof listen_peers, err);
    if (rc == 0 && !ret->open && exposure_needs_open(ret)) rc = err_set(err, ERR_INVALID, EXPOSURE_REFUSAL);
    return rc ? rc : log_level_read(&f->log, ret_level, err);
}

#define SCRUB_INTERVAL_HELP "how often to verify and repair the data directory; 0 means only on request (default: 12h)"

int master_config_read(int argc, char **argv, struct master_config *ret, enum log_level *ret_level, struct err *err) {
    struct master_flags f = flag_defaults;
    const struct flag table[] = {
        {"data-dir", FLAG_STRING, &f.data_dir, 0, 0, true, "DIR",
         "directory that stores the replicated log; created if it does not exist"},
        {"cluster-id", FLAG_STRING, &f.cluster_id, 0, 64, true, "HEX",
         "32-digit cluster ID, which must be the same on all masters"},
        {"node", FLAG_U64, &f.node, 1, UINT64_MAX, false, "ID", "ID of this master in --peers"},
        {"peers", FLAG_STRING, &f.peers, 0, 2000, true, "LIST",
         "addresses of all masters, as ID=HOST[:PORT],...; PORT is 5060 if omitted"},
        {"listen", FLAG_STRING, &f.listen, 0, 200, false, "IP",
         "address to listen on (default: this master's address in --peers)"},
        {"advertise", FLAG_STRING, &f.advertise, 0, 100, false, "HOST",
         "host to advertise to clients and agents (default: this master's address in --peers)"},
        {"hostname", FLAG_STRING, &f.hostname, 0, 255, false, "NAME",
         "hostname to display (default: the advertised host)"},
        DOMAIN_FLAGS(f.domain),
        {"http-port", FLAG_U64, &f.http_port, 1, 65535, false, "PORT",
         "HTTP API port for frameworks and operators (default: 5050)"},
        {"link-port", FLAG_U64, &f.link_port, 1, 65535, false, "PORT", "port for agent connections (default: 5061)"},
        {"marathon-port", FLAG_U64, &f.marathon_port, 0, 65535, false, "PORT",
         "additional HTTP port for Marathon clients, usually 8080; 0 means disabled (default: 0)"},
        {"zk-port", FLAG_U64, &f.zk_port, 0, 65535, false, "PORT",
         "leader discovery port for zk:// clients, usually 2181; 0 means disabled (default: 0)"},
        {"zk-path", FLAG_STRING, &f.zk_path, 0, ZK_PATH_MAX, false, "PATH",
         "path that clients use in their zk:// URL (default: /mesos)"},
        {"heartbeat-ms", FLAG_U64, &f.heartbeat_ms, 5, 10000, false, "MS",
         "heartbeat interval between masters (default: 50)"},
        {"election-ms", FLAG_U64, &f.election_ms, 50, 60000, false, "MS", "leader election timeout (default: 300)"},
        {"agent-timeout-ms", FLAG_U64, &f.agent_timeout_ms, 1000, 86400000, false, "MS",
         "time before an unresponsive agent is marked unreachable; only used when creating a cluster (default: 75000)"},
        {"agent-brake-percent", FLAG_U64, &f.brake_percent, 0, 100, false, "N",
         "pause marking agents unreachable while more than this percentage of agents are unresponsive; 100 means never "
         "pause (default: 55)"},
        {"agent-brake-ms", FLAG_U64, &f.brake_ms, 0, 604800000, false, "MS",
         "maximum extra time to wait before marking agents unreachable when many stop responding together (default: "
         "600000)"},
        {"agent-removal-interval-ms", FLAG_U64, &f.removal_interval_ms, 0, 604800000, false, "MS",
         "minimum interval between marking agents unreachable (default: 0)"},
        {"framework-reregister-timeout-ms", FLAG_U64, &f.framework_timeout_ms, 1000, 604800000, false, "MS",
         "time allowed for frameworks to reconnect after a leader change; only used when creating a cluster (default: "
         "600000)"},
        {"history-tasks", FLAG_U64, &f.history_tasks, 0, 10000000, false, "N",
         "number of completed tasks to retain; only used when creating a cluster (default: 10000)"},
        {"feature-level", FLAG_U64, &f.level, 1, UINT32_MAX, false, "N",
         "feature level of a new cluster; raise it later with `conclave config set level` (default: the latest)"},
        {"segment-mb", FLAG_U64, &f.segment_mb, 1, 1024, false, "MB", "log segment size (default: 64)"},
        {"snapshot-mb", FLAG_U64, &f.snapshot_mb, 1, 65536, false, "MB",
         "amount of log data written between snapshots (default: 64; lower on hosts with less than 2 GB of memory)"},
        {"history-keep", FLAG_TIME, &f.history_keep_ms, 0, 0, false, "TIME",
         "retention period for archived log entries; 0 means delete the archive (default: 7d)"},
        {"history-mb", FLAG_U64, &f.history_mb, 16, 65536, false, "MB", "log archive size limit (default: 4096)"},
        {"scrub-interval", FLAG_TIME, &f.scrub_interval_ms, 0, 0, false, "TIME", SCRUB_INTERVAL_HELP},
        {"webui-dir", FLAG_STRING, &f.webui_dir, 0, 0, false, "DIR",
         "directory to serve at /, such as the Apache Mesos web UI; the built-in UI remains at /page/"},
        {"join", FLAG_BOOL, &f.join, 0, 0, false, "",
         "start as a new member of an existing cluster, using the ID and flags printed by conclave members add; other "
         "masters can be omitted from --peers"},
        {"open", FLAG_BOOL, &f.open, 0, 0, false, "",
         "allow network access without TLS or authentication; the cluster must have been created as open"},
        {"reinstall", FLAG_BOOL, &f.reinstall, 0, 0, false, "",
         "set diverged data aside and resynchronize from the leader"},
        CONFIG_FLAG("master"),
        TLS_FLAGS(f.tls),
        {"tls-ca-key", FLAG_STRING, &f.ca_key, 1, 3000, false, "FILE",
         "CA private key, used to issue certificates to joining hosts and to renew certificates automatically"},
        {"tls-lifetime", FLAG_TIME, &f.certificate_ms, 10000, UINT64_C(86400000) * TLS_CERT_DAYS_MAX, false, "TIME",
         "lifetime of certificates issued by this master (default: 90d)"},
        RUN_DIR_FLAG(f.run_dir),
        {"skip-hold", FLAG_BOOL, &f.skip_hold, 0, 0, false, "",
         "retry a log entry that has crashed the master twice, instead of pausing log processing"},
        {"exit-on-hold", FLAG_BOOL, &f.hold_ends, 0, 0, false, "",
         "exit with status 4 instead of entering the hold state"},
        {"chaos", FLAG_BOOL, &f.chaos, 0, 0, false, "", "enable fault injection commands (for testing)"},
        {"shared-links", FLAG_BOOL, &f.shared_links, 0, 0, false, "",
         "allow multiple agents to share one connection (for testing)"},
        LOG_FLAGS(f.log),
        {0},
    };
    return flags_apply(table, &f, argc, argv, ret, ret_level, err);
}

int master_main(int argc, char **argv) {
    static struct master_config config;
    enum log_level level;
    struct err err = {0};
    int rc = master_config_read(argc, argv, &config, &level, &err);
    if (rc) return rc == FLAGS_HELP ? 0 : wrong_usage(&err);
    if (config.webui_dir && webui_load(config.webui_dir, &config.webui, &err)) return wrong_usage(&err);
    files_find_log();
    const char *data_dir = config.replica.data_dir;
    char who[32];
    (void)snprintf(who, sizeof who, "m%llu", (unsigned long long)config.replica.node_id);
    log_setup(level, who);
    if (mkdir(data_dir, 0700) != 0 && access(data_dir, W_OK) != 0) {
        fprintf(stderr, "conclave master: cannot use data directory %s: %s\n", data_dir, strerror(errno));
        return 1;
    }
    if (agents_directory(data_dir)) {
        fprintf(stderr,
                "conclave master: %s is an agent's work directory: specify a separate --data-dir for the master\n",
                data_dir);
        return EXIT_BAD_DATA;
    }
    oom_score_protect();
    return master_run(&config);
}
