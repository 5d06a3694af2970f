/* SPDX-License-Identifier: Apache-2.0
 * conclave config check reads conclave.conf exactly as master, agent and commands do, and starts nothing. */
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <pwd.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "agent/config.h"
#include "agent/store/store.h"
#include "base/check.h"
#include "base/settings.h"
#include "cli/client/settings.h"
#include "cli/client/options.h"
#include "cli/setup/this_host.h"
#include "consensus/log/disk_file.h"
#include "consensus/log/identity.h"
#include "net/tls_cert.h"
#include "scheduler/master_run.h"

static int certificate_check(const struct tls_files *files, const struct tls_identity *self, struct err *err) {
    struct tls *tls = NULL;
    int rc = tls_open(files, self, &tls, err);
    tls_close(tls);
    return rc;
}

/* It takes any free port, because the process that runs holds the real one. */
static int listen_check(struct address address, struct err *err) {
    struct sockaddr_storage numeric;
    address.port = 0;
    if (address_to_sockaddr(&address, &numeric, NULL)) return 0;
    int fd = socket(numeric.ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0) return err_sys(err, errno, "listen");
    bool lacks = bind(fd, (struct sockaddr *)&numeric, sizeof numeric) != 0 && errno == EADDRNOTAVAIL;
    (void)close(fd);
    return lacks ? err_set(err, ERR_INVALID, "listen: address %s is not assigned to this host. Specify a local address",
                           address.host)
                 : 0;
}

static int work_dir_check(const char *path, struct err *err) {
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) return 0; /* the agent makes it */
    int rc = store_place_check(fd, path, err);
    (void)close(fd);
    return rc;
}

static int directory_check(const struct replica_config *c, struct err *err) {
    struct identity wanted = {.node_id = c->node_id};
    struct disk *disk = NULL;
    memcpy(wanted.cluster_id, c->cluster_id, sizeof wanted.cluster_id);
    int rc = disk_file_open_readonly(c->data_dir, &disk, err);
    if (rc == ERR_NOT_FOUND && !c->join) return 0; /* a new cluster begins */
    if (rc) return err_wrap(err, "data-dir");
    rc = identity_check(disk, &wanted, err);
    disk_close(disk);
    return rc && rc != ERR_NOT_FOUND ? err_wrap(err, "data-dir") : 0;
}

static int master_check(char *path, struct err *err) {
    static struct master_config c;
    char *argv[] = {(char[]){"master"}, (char[]){"--config"}, path};
    struct tls_authority *ca = NULL;
    enum log_level level;
    int rc = master_config_read(3, argv, &c, &level, err);
    if (rc == 0) rc = directory_check(&c.replica, err);
    if (rc == 0) rc = listen_check(c.http_listen, err);
    if (rc) return rc;
    if (c.replica.reinstall)
        return err_set(
            err, ERR_INVALID,
            "reinstall: this one-time option must be removed from the file. See Reinstall a master in RECOVERY.md");
    struct tls_identity self = {.role = TLS_MASTER, .node = c.replica.node_id};
    memcpy(self.cluster_id, c.replica.cluster_id, sizeof self.cluster_id);
    rc = c.ca_key ? tls_authority_open(c.tls.ca, c.ca_key, &ca, err) : certificate_check(&c.tls, &self, err);
    tls_authority_close(ca);
    return rc;
}

/* The package's unit runs the master as a user of its own, who cannot read all that root can. */
static int master_check_as_its_user(char *path, struct err *err) {
    const struct passwd *user = geteuid() == 0 && !strcmp(path, SETTINGS_PATH) ? getpwnam(MASTER_USER) : NULL;
    if (!user) return master_check(path, err);
    uid_t uid = user->pw_uid;
    gid_t gid = user->pw_gid;
    if (initgroups(MASTER_USER, gid) != 0 || setegid(gid) != 0 || seteuid(uid) != 0)
        return err_sys(err, errno, "switching to user " MASTER_USER);
    int rc = master_check(path, err);
    CHECK(seteuid(0) == 0 && setegid(getgid()) == 0);
    return rc ? err_wrap(err, "as the user " MASTER_USER) : 0;
}

static int agent_check(char *path, struct err *err) {
    static struct agent_config c;
    char *argv[] = {(char[]){"agent"}, (char[]){"--config"}, path};
    struct tls_identity self = {.role = TLS_AGENT};
    int rc = agent_config_read(3, argv, &c, err);
    if (rc) return rc;
    memcpy(self.cluster_id, c.cluster_id, sizeof self.cluster_id);
    rc = certificate_check(&c.tls, &self, err);
    if (rc == 0) rc = listen_check(c.listen, err);
    if (rc == 0) rc = work_dir_check(c.work_dir, err);
    agent_config_done(&c);
    return rc;
}

static int client_check(char *path, struct err *err) {
    struct client_settings c;
    struct tls_cert_info info;
    int rc = client_settings_read(path, &c, err);
    return rc == 0 && c.ca ? tls_cert_info(c.ca, &info, err) : rc;
}

CLI_COMMAND(
    "config", "check", config_check_main, "[FILE]", .help = "check this host's configuration file",
    .about = "FILE defaults to /etc/conclave/conclave.conf. Certificates referenced by the file are also checked.");
int config_check_main(int argc, char **argv) {
    static const struct {
        const char *name;
        int (*check)(char *path, struct err *err);
    } sections[] = {{"master", master_check_as_its_user}, {"agent", agent_check}, {"client", client_check}};
    static struct settings file;
    const struct flag table[] = {{0}};
    struct err err = {0};
    int rest, code = usage_parse(table, argc, argv, &rest, &err);
    if (code) return code == FLAGS_HELP ? 0 : usage_error(&err);
    char *path = rest < argc ? argv[rest] : (char *)client_settings_path();
    if (settings_read(path, &file, &err)) {
        (void)fail(&err);
        return 1;
    }
    for (size_t i = 0; i < sizeof sections / sizeof *sections; i++) {
        bool used = settings_has(&file, sections[i].name), wrong = used && sections[i].check(path, &err);
        printf("[%s] %s\n", sections[i].name, wrong ? err.text : used ? "is valid" : "sets nothing");
        if (wrong) code = 1;
    }
    return code;
}
