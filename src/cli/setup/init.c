/* SPDX-License-Identifier: Apache-2.0
 * conclave init begins a cluster of one master on this host. It also starts a data directory that was restored. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/hex.h"
#include "base/owner.h"
#include "base/rng.h"
#include "cli/client/api.h"
#include "cli/access/join_tokens.h"
#include "cli/backup/rehearsal.h"
#include "cli/setup/host_restore.h"
#include "cli/setup/this_host.h"
#include "cli/setup/tunnel_setup.h"
#include "cli/access/user.h"
#include "net/tls_cert.h"

#define CA_DAYS      3650
#define FIRST_USER   "admin"
#define MORE_MASTERS 2

/* A host that was set up before keeps its cluster. It never begins a second one under the same id. */
static int cluster_choose(struct this_host *h, struct err *err) {
    const struct settings *s = &h->settings;
    uint8_t id[16];
    if (!h->node && *h->cluster_id &&
        (settings_get(s, "master", "join", NULL) || settings_get(s, "agent", "masters", NULL)))
        return err_set(err, ERR_EXISTS,
                       "this host belongs to cluster %s, but has no master data. Use conclave join, restore a backup, "
                       "or see Remove Conclave from a host in INSTALL.md",
                       h->cluster_id);
    if (strcmp(settings_get(s, "master", "tls-ca", HOST_MASTER_CA), HOST_MASTER_CA) != 0)
        return err_set(err, ERR_EXISTS,
                       "this master uses a custom CA, which conclave init would replace. Start the master with "
                       "systemctl enable --now conclave-master");
    if (h->open && settings_get(s, "master", "tls-ca", NULL))
        return err_set(err, ERR_EXISTS, "cannot use --open: TLS is already enabled for the cluster on this host");
    h->open = h->open || !strcmp(settings_get(s, "master", "open", ""), "true");
    if (!h->node) h->node = 1;
    if (*h->cluster_id) return 0;
    random_bytes(id, sizeof id);
    hex16_text(id, h->cluster_id);
    return 0;
}

/* A new CA would cut a master off from the others, and would overwrite a key that is still in use. */
static int ca_make(const struct this_host *h, bool begins, struct err *err) {
    const struct tls_cert_request request = {.dir = HOST_MASTER_DIR, .days = CA_DAYS, .replace = true};
    struct owner owner;
    if (access(HOST_MASTER_CA, F_OK) == 0) return 0;
    if (!begins && (h->has_peers || access(HOST_MASTER_CERT, F_OK) == 0))
        return err_set(err, ERR_NOT_FOUND, HOST_CA_LOST);
    if (!begins)
        fprintf(stderr, "conclave: note: no CA found in " HOST_MASTER_DIR
                        ". Creating a new CA; all other hosts must join again\n");
    owner_become(HOST_MASTER_DIR, &owner);
    int rc = tls_cert_ca(&request, err);
    owner_leave(&owner);
    return rc;
}

/* Leaves the secret empty if the cluster has users already. One without users is new, also when an earlier command has
 * begun it, so it gets encryption too. */
static int first_user_make(const struct options *o, struct arena *arena, char ret_secret[CREDENTIAL_SECRET_BYTES],
                           struct err *err) {
    const Conclave__Admin__Principals *users = NULL;
    int rc = api_read(o, API(list_users, &users), 10000, arena, err);
    if (rc || users->n_principals) return rc;
    tunnel_encryption_begin(o);
    return user_create(o, FIRST_USER, "person", "admin", ret_secret, err);
}

static void user_print(const struct this_host *h, const char *secret) {
    char address[ADDRESS_TEXT_MAX];
    (void)this_host_endpoint(h, "http-port", MASTER_HTTP_PORT, address);
    printf("\nRoot on a master's host does not need to log in. The web page, https://%s, and\n`conclave login` require "
           "the CA in " HOST_PUBLIC_CA " and an API token.\n",
           address);
    if (*secret)
        printf("The secret of the user " FIRST_USER " is shown only now:\n  %s\n", secret);
    else
        printf("List users with `conclave user ls`. Create a new API token with `conclave user token NAME`.\n");
}

static int joins_print(const struct options *o, struct arena *arena, struct err *err) {
    Conclave__Join__Token *tokens[MORE_MASTERS];
    for (int i = 0; i < MORE_MASTERS; i++) {
        int rc = join_token_create(o, TOKEN_FOR_MASTER, 0, arena, &tokens[i], err);
        if (rc) return rc;
    }
    printf("\nA cluster with three masters tolerates one failure. To install the package and join,\nrun one of these "
           "commands as root on each of two more hosts within 24 hours:\n");
    for (int i = 0; i < MORE_MASTERS; i++)
        printf("  CONCLAVE_JOIN='%s %s' apt-get install -y --reinstall --install-recommends ./conclave.deb\n",
               tokens[i]->host, tokens[i]->token);
    printf("If the package is already installed, run this instead:\n");
    for (int i = 0; i < MORE_MASTERS; i++)
        printf("  conclave join %s %s\n", tokens[i]->host, tokens[i]->token);
    return 0;
}

static void restore_print(const struct host_restore *restore) {
    printf("\nWhen all hosts have joined, restore the volumes and images: conclave backup restore --missing\n");
    if (restore->rehearsal)
        printf("This is a rehearsal, so all services and jobs are stopped. To start one: conclave restart SERVICE\n");
}

static int master_begin(struct this_host *h, const struct host_restore *restore, struct err *err) {
    int rc = this_host_open(h, NULL, err);
    if (rc == 0 && restore->url) rc = host_restore_run(restore, h, err);
    bool begins = h->node == 0;
    if (rc == 0) rc = cluster_choose(h, err);
    if (rc == 0 && !h->open) rc = ca_make(h, begins || restore->rehearsal, err);
    return rc ? rc : this_host_master(h, begins, err);
}

static int init(struct this_host *h, const struct host_restore *restore, struct arena *arena, struct err *err) {
    char secret[CREDENTIAL_SECRET_BYTES] = "", link[ADDRESS_TEXT_MAX];
    Conclave__Admin__Members *members = NULL;
    struct options o = {0};
    int rc = master_begin(h, restore, err);
    if (rc == 0) rc = this_host_connect(h, &o, err);
    if (rc == 0 && !h->open) rc = first_user_make(&o, arena, secret, err);
    if (rc == 0 && !h->no_agent)
        rc = this_host_agent(h, this_host_endpoint(h, "link-port", MASTER_LINK_PORT, link), true, err);
    if (rc == 0) rc = this_host_members(&o, arena, &members, err);
    if (rc) return rc;
    const struct tunnel_terms terms = tunnel_terms_ask(&o, arena);
    this_host_print(h, true);
    tunnel_terms_print(terms, h->open);
    if (!h->no_agent) tunnel_host_check(h, terms);
    if (!h->open) user_print(h, secret);
    if (members->n_members == 1) rc = joins_print(&o, arena, err);
    if (rc) return rc;
    host_restore_finish();
    printf("\nTo add more hosts: conclave join-token create --agent\n");
    if (restore->url) restore_print(restore);
    return 0;
}

CLI_COMMAND("init", NULL, init_main, .help = "create a cluster with a master and an agent on this host",
            .about = "Creates the CA and the admin user, writes /etc/conclave/conclave.conf, starts the systemd units "
                     "and prints\nthe command for joining other hosts. An existing data directory is reused.\nIf the "
                     "command is interrupted, run it again.\nWith --restore, the state, users and CA come from a "
                     "backup. The old masters must be stopped for good.",
            .like = "setup bootstrap install",
            .examples = "conclave init --advertise 10.0.0.1\n"
                        "conclave init --restore s3:s3.example.com/backups\n");
int init_main(int argc, char **argv) {
    static struct this_host host;
    struct host_restore restore = {0};
    const struct flag table[] = {
        THIS_HOST_FLAGS(host),
        {"open", FLAG_BOOL, &host.open, 0, 0, false, "",
         "disable TLS and authentication; anyone who can reach port 5050 has root access to every agent"},
        {"restore", FLAG_STRING, &restore.url, 1, BACKUP_URL_MAX, false, "URL",
         "restore the cluster from the backups at this target"},
        {"from", FLAG_STRING, &restore.from, 1, 64, false, "BACKUP",
         "restore the backup with this ID, or the last one before this time (default: the latest)"},
        REHEARSAL_FLAG(restore.rehearsal),
        {"force", FLAG_BOOL, &restore.force, .help = "restore even if the address of an original master responds"},
        TARGET_INPUT_FLAGS(restore.input),
        {0}};
    struct err err = {0};
    struct arena arena;
    int rest, rc = usage_parse(table, argc, argv, &rest, &err);
    if (rc == 0) rc = this_host_flags_check(&host, &err);
    if (rc == 0) rc = host_restore_check(&restore, &err);
    if (rc) return rc == FLAGS_HELP ? 0 : usage_error(&err);
    arena_init(&arena, CLIENT_ANSWER_MAX);
    rc = init(&host, &restore, &arena, &err);
    arena_done(&arena);
    return rc ? fail(&err) : 0;
}
