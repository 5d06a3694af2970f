/* SPDX-License-Identifier: Apache-2.0
 * Replaces the cluster's CA, and keeps this client's copy of it current. */
#include <stdio.h>
#include <string.h>

#include "cli/client/ca_fetch.h"
#include "cli/client/connection.h"
#include "cli/client/login_file.h"
#include "cli/operation/operation_client.h"
#include "cli/service/stack_client.h"

struct cert_rotation {
    struct operation_client client; /* first, so that a pointer to it is a pointer to this */
    bool clients_ready;
    char ca_path[PATH_MAX]; /* that the command began with; "": it does not depend on a CA file */
};

static int bundle_get(struct service_client *c, char ret[TLS_PEM_MAX]) {
    struct tls_cert_info info;
    struct answer answer;
    int rc = api_read(&c->o, API(get_ca_bundle, &answer), 10000, NULL, &c->err);
    if (rc) return rc;
    const bool fits = answer.body.len > 0 && answer.body.len < TLS_PEM_MAX;
    (void)snprintf(ret, TLS_PEM_MAX, "%.*s", fits ? (int)answer.body.len : 0, fits ? (char *)answer.body.data : "");
    answer_done(&answer);
    if (tls_cert_describe(ret, &info) == 0 && info.ca) return 0;
    return err_set(&c->err, ERR_PARSE, "the master's response contains no CA certificate");
}

static void ca_path_get(char ret[PATH_MAX]) {
    const struct connection *connection = connection_get();
    (void)snprintf(ret, PATH_MAX, "%s", *connection->socket ? "" : connection->ca);
}

/* The current CA authenticates the response. Returns ERR_NOT_FOUND if `path` is not a saved login; this process then
 * trusts the new bundle nevertheless. */
static int trust_update(struct service_client *c, const char *path) {
    struct connection connection = *connection_get();
    char bundle[TLS_PEM_MAX], memory[CA_MEMORY_PATH_BYTES];
    struct login login;
    int rc = bundle_get(c, bundle);
    if (rc == 0) rc = ca_memory_file(bundle, memory, &c->err);
    if (rc) return rc;
    connection.ca = memory;
    connection_set(&connection);
    if (login_load(path, &login, NULL) != 0)
        return err_set(&c->err, ERR_NOT_FOUND,
                       "%.150s is not a saved login: replace it with the output of conclave cert bundle", path);
    (void)snprintf(login.path, sizeof login.path, "%s", memory);
    return login_save(path, &login, &c->err);
}

static int on_report(struct operation_client *c, const OperationReport *report) {
    const struct cert_rotation *r = (struct cert_rotation *)c;
    const bool asks = operation_needs_confirmation(report);
    if (!*r->ca_path || (!asks && !report->finished)) return 0;
    int rc = trust_update(&c->client, r->ca_path);
    if (rc == ERR_NOT_FOUND && report->finished) {
        stack_report("note: replace %s with this bundle, which is also /etc/conclave/ca.pem on the masters:",
                     r->ca_path);
        (void)fputs(connection_ca_pem(), stderr);
    } else if (rc == ERR_NOT_FOUND || (rc && !asks)) {
        stack_report("note: %s", c->client.err.text);
    } else if (rc) {
        return err_wrap(&c->client.err, "cannot update the saved login, so the operation waits");
    }
    c->confirms = r->clients_ready;
    return 0;
}

CLI_COMMAND("cert", "rotate", cert_rotate_main, .help = "replace the cluster's CA and all certificates",
            .about = "All hosts first trust both CAs. When you confirm that other clients do too, the new CA issues "
                     "all certificates, and the old one is removed. Your saved login is updated. " OPERATION_ABOUT);
int cert_rotate_main(int argc, char **argv) {
    static struct cert_rotation r = {.client.on_report = on_report};
    Conclave__Rotation__CertRequest request = CONCLAVE__ROTATION__CERT_REQUEST__INIT;
    struct service_client *c = &r.client.client;
    const struct flag table[] = {OPERATION_FLAGS(r.client),
                                 {"no-other-clients", FLAG_BOOL, &r.clients_ready,
                                  .help = "do not wait for clients outside the cluster to trust the new CA"},
                                 {0}};
    int rest, code, rc;
    if (service_client_begin(c, table, argc, argv, &rest, &code)) return code;
    ca_path_get(r.ca_path);
    /* A client with a CA file gives the confirmation itself, so that it cannot be locked out if it is interrupted. */
    request.has_clients_ready = request.clients_ready = r.clients_ready && !*r.ca_path;
    if (r.clients_ready && *r.ca_path && r.client.detach)
        rc =
            err_set(&c->err, ERR_INVALID,
                    "--detach with --no-other-clients would lock this client out: run the command as root on a master");
    else
        rc = operation_start(&r.client, API_BODY(rotate_ca, &request, NULL));
    return operation_client_end(&r.client, rc);
}

CLI_COMMAND("cert", "trust", cert_trust_main, .help = "store the cluster's current CAs in the saved login",
            .about = "Run it on each client while conclave cert rotate waits for its confirmation.");
int cert_trust_main(int argc, char **argv) {
    static struct service_client c;
    const struct flag table[] = {OPTION_FLAGS(c.o), {0}};
    char path[PATH_MAX];
    int rest, code;
    if (service_client_begin(&c, table, argc, argv, &rest, &code)) return code;
    ca_path_get(path);
    int rc = *path ? trust_update(&c, path) : 0;
    if (rc == 0) service_say(&c, *path ? "the login trusts the cluster's current CAs" : "this client uses no CA file");
    return service_client_end(&c, rc);
}

CLI_COMMAND("cert", "bundle", cert_bundle_main, .help = "print the CA certificates that the cluster trusts, as PEM");
int cert_bundle_main(int argc, char **argv) {
    static struct service_client c;
    const struct flag table[] = {OPTION_FLAGS(c.o), {0}};
    char bundle[TLS_PEM_MAX];
    int rest, code;
    if (service_client_begin(&c, table, argc, argv, &rest, &code)) return code;
    int rc = bundle_get(&c, bundle);
    if (rc == 0) (void)fputs(bundle, stdout);
    return service_client_end(&c, rc);
}
