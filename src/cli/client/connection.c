/* SPDX-License-Identifier: Apache-2.0 */
#define CURL_DISABLE_DEPRECATION /* curl 7.76 has CURLOPT_PROTOCOLS, and not its successor */
#include "cli/client/connection.h"

#include <libgen.h>
#include <limits.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "net/credential.h"
#include "net/host_file.h"
#include "net/tls.h"
#include "net/tls_identity.h"

#define OTHER_CLUSTER X509_V_ERR_HOSTNAME_MISMATCH /* unambiguous, because host names are not checked with a CA */

static char ca[PATH_MAX], token[CREDENTIAL_NAME_BYTES + CREDENTIAL_SECRET_BYTES], admin_socket[PATH_MAX];
static char cluster[33];
static uint8_t socket_cluster[16]; /* of the master that has published admin_socket; zeros if none has */
static char *ca_pem;               /* read on first use */
static struct connection current = {.ca = ca, .token = token, .socket = admin_socket, .cluster = cluster};

static void text_keep(char *kept, size_t size, const char *text) {
    if (text != kept) (void)snprintf(kept, size, "%s", text ? text : "");
}

static bool socket_directory_read(struct host_cluster *ret) {
    char path[sizeof admin_socket];
    memcpy(path, admin_socket, sizeof path);
    return *path && host_files_read(dirname(path), ret, &(struct err){0}) == 0 && *ret->socket;
}

static void socket_cluster_note(void) {
    struct host_cluster host;
    memset(socket_cluster, 0, sizeof socket_cluster);
    if (socket_directory_read(&host) && !strcmp(host.socket, admin_socket))
        memcpy(socket_cluster, host.cluster_id, sizeof socket_cluster);
}

/* A restarted master removes the old socket and opens one with a new name. */
static const char *socket_current(void) {
    struct host_cluster host;
    if (access(admin_socket, F_OK) != 0 && socket_directory_read(&host) &&
        !memcmp(host.cluster_id, socket_cluster, sizeof socket_cluster))
        text_keep(admin_socket, sizeof admin_socket, host.socket);
    return admin_socket;
}

void connection_set(const struct connection *connection) {
    free(ca_pem);
    ca_pem = NULL;
    text_keep(ca, sizeof ca, connection->ca);
    text_keep(token, sizeof token, connection->token);
    text_keep(admin_socket, sizeof admin_socket, connection->socket);
    text_keep(cluster, sizeof cluster, connection->cluster);
    current.learns_cluster = connection->learns_cluster;
    current.direct = connection->direct;
    current.by_login = connection->by_login;
    current.by_job = connection->by_job;
    current.https = !*admin_socket && (connection->https || *ca || *token);
    socket_cluster_note();
}

const struct connection *connection_get(void) {
    return &current;
}

const char *connection_ca_pem(void) {
    if (ca_pem || !*ca) return ca_pem;
    BIO *file = BIO_new_file(ca, "r"), *text = BIO_new(BIO_s_mem());
    CHECK(text);
    for (X509 *cert; file && (cert = PEM_read_bio_X509(file, NULL, NULL, NULL)); X509_free(cert)) {
        int written = PEM_write_bio_X509(text, cert);
        CHECK(written);
    }
    ERR_clear_error(); /* OpenSSL reports the end of a file as an error. */
    char *bytes;
    long len = BIO_get_mem_data(text, &bytes);
    if (len > 0) ca_pem = strndup(bytes, (size_t)len);
    BIO_free(text);
    BIO_free(file);
    return ca_pem;
}

bool connection_is_plain(void) {
    return !current.https && !*admin_socket;
}

static int chain_verify(X509_STORE_CTX *store, void *unused) {
    char found[sizeof cluster];
    (void)unused;
    if (X509_verify_cert(store) != 1 || !tls_certificate_cluster(X509_STORE_CTX_get0_cert(store), found)) return 0;
    if (!*cluster) memcpy(cluster, found, sizeof cluster);
    if (!strcmp(found, cluster)) return 1;
    X509_STORE_CTX_set_error(store, OTHER_CLUSTER);
    return 0;
}

bool connection_met_other_cluster(CURL *easy) {
    long result = 0;
    return *cluster && curl_easy_getinfo(easy, CURLINFO_SSL_VERIFYRESULT, &result) == CURLE_OK &&
           result == OTHER_CLUSTER;
}

bool connection_met_wrong_dates(CURL *easy) {
    long result = 0;
    return curl_easy_getinfo(easy, CURLINFO_SSL_VERIFYRESULT, &result) == CURLE_OK &&
           (result == X509_V_ERR_CERT_NOT_YET_VALID || result == X509_V_ERR_CERT_HAS_EXPIRED);
}

static CURLcode on_tls_context(CURL *easy, void *context, void *unused) {
    (void)easy, (void)unused;
    tls_demand_master(context);
    if (*cluster || current.learns_cluster) SSL_CTX_set_cert_verify_callback(context, chain_verify, NULL);
    return CURLE_OK;
}

static void https_prepare(CURL *easy) {
    if (strchr(token, ':')) { /* NAME:SECRET, for a secret that was imported */
        curl_easy_setopt(easy, CURLOPT_USERPWD, token);
    } else if (*token) {
        curl_easy_setopt(easy, CURLOPT_HTTPAUTH, CURLAUTH_BEARER);
        curl_easy_setopt(easy, CURLOPT_XOAUTH2_BEARER, token);
    }
    if (!*ca) return;
    curl_easy_setopt(easy, CURLOPT_CAINFO, ca);
    curl_easy_setopt(easy, CURLOPT_CAPATH, NULL);
    CHECK(curl_easy_setopt(easy, CURLOPT_SSL_CTX_FUNCTION, on_tls_context) == CURLE_OK);
    curl_easy_setopt(easy, CURLOPT_SSL_VERIFYHOST, 0L);
    curl_easy_setopt(easy, CURLOPT_UNRESTRICTED_AUTH, 1L); /* a redirect can only lead to another master */
}

CURL *connection_open(const char *host_port, const char *path, bool anonymous) {
    bool https = current.https && !anonymous;
    char url[8192];
    CURL *easy = curl_easy_init();
    CHECK(easy);
    (void)snprintf(url, sizeof url, "%s://%s%s", https ? "https" : "http", host_port, path);
    curl_easy_setopt(easy, CURLOPT_URL, url);
    curl_easy_setopt(easy, CURLOPT_PROTOCOLS, (long)(https ? CURLPROTO_HTTPS : CURLPROTO_HTTP));
    curl_easy_setopt(easy, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(easy, CURLOPT_PROXY, "");
    if (anonymous) return easy;
    if (*admin_socket) curl_easy_setopt(easy, CURLOPT_UNIX_SOCKET_PATH, socket_current());
    if (current.https) https_prepare(easy);
    return easy;
}
