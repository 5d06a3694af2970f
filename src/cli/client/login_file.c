/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/client/login_file.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/files/whole_file.h"
#include "net/detected_address.h"
#include "net/ports.h"
#include "net/tls.h"

#define FILE_BYTES (TLS_FILE_BYTES_MAX + 4096)
#define PEM_BEGIN  "-----BEGIN CERTIFICATE-----"

bool login_parse(const char *text, struct login *ret) {
    ret->has_ca = strstr(text, PEM_BEGIN) != NULL;
    *ret->cluster = *ret->host = '\0';
    return sscanf(text, "masters %2047s token %383s cluster %32s host %32s", ret->masters, ret->token, ret->cluster,
                  ret->host) >= 2;
}

static size_t masters_parse(const struct login *login, struct address ret[MASTERS_MAX]) {
    size_t n;
    return address_list_parse(login->masters, MASTER_HTTP_PORT, ADDRESS_URL, ret, MASTERS_MAX, &n, NULL) ? 0 : n;
}

/* Returns false unless this host has both a detected address and a machine ID. */
static bool own_host_read(struct detected_address *ret, char ret_id[33]) {
    struct detected_address record;
    char text[128];
    return whole_file_read(DETECTED_ADDRESS_PATH, text, sizeof text, NULL) == 0 &&
           detected_address_parse(text, &record) && detected_address_load(record.recorded.host, ret) &&
           whole_file_read("/etc/machine-id", text, sizeof text, NULL) == 0 && sscanf(text, "%32s", ret_id) == 1;
}

void login_host_record(struct login *login) {
    struct address masters[MASTERS_MAX];
    struct detected_address host;
    if (masters_parse(login, masters) != 1 || !own_host_read(&host, login->host) ||
        strcmp(masters[0].host, host.current.host) != 0)
        *login->host = '\0';
}

/* A login on the only master's own host follows a change of that host's address. The CA keeps the token safe. */
static void own_host_follow(struct login *login) {
    struct address masters[MASTERS_MAX];
    struct detected_address host;
    char text[ADDRESS_TEXT_MAX], id[sizeof login->host];
    if (!login->has_ca || masters_parse(login, masters) != 1) return;
    bool made_here = *login->host && own_host_read(&host, id) && !strcmp(id, login->host);
    if (!made_here && !detected_address_load(masters[0].host, &host)) return;
    memcpy(masters[0].host, host.current.host, sizeof masters[0].host);
    (void)snprintf(login->masters, sizeof login->masters, "%s", address_format(&masters[0], text));
}

int login_load(const char *path, struct login *ret, struct err *err) {
    char text[FILE_BYTES];
    struct address masters[MASTERS_MAX];
    struct stat status;
    if (stat(path, &status) || access(path, R_OK)) return err_set(err, ERR_NOT_FOUND, "cannot read %.160s", path);
    if (status.st_mode & (S_IRWXG | S_IRWXO))
        return err_set(err, ERR_INVALID,
                       "%.160s contains an API token but is readable by other users: restrict access with chmod 600",
                       path);
    if (whole_file_read(path, text, sizeof text, NULL) || !login_parse(text, ret) || !masters_parse(ret, masters))
        return err_set(err, ERR_INVALID, "%.160s is corrupt: run conclave logout and log in again", path);
    (void)snprintf(ret->path, sizeof ret->path, "%s", path);
    own_host_follow(ret);
    return 0;
}

int login_save(const char *path, const struct login *login, struct err *err) {
    char ca[FILE_BYTES], text[FILE_BYTES], optional[96] = "";
    if (!login->has_ca || whole_file_read(login->path, ca, sizeof ca, NULL)) *ca = '\0';
    const char *pem = login->has_ca ? strstr(ca, PEM_BEGIN) : "";
    if (!pem || strlen(pem) >= TLS_FILE_BYTES_MAX)
        return err_set(err, ERR_INVALID, "%.160s does not contain a PEM certificate", login->path);
    if (*login->cluster)
        (void)snprintf(optional, sizeof optional, "cluster %s%s%s\n", login->cluster, *login->host ? "\nhost " : "",
                       login->host);
    (void)snprintf(text, sizeof text, "masters %.2047s\ntoken %.383s\n%s%s", login->masters, login->token, optional,
                   pem);
    return whole_file_write(path, 0600, text, err);
}

bool login_cluster_differs(const struct login *login, const char *cluster) {
    return *login->cluster && *cluster && strcmp(login->cluster, cluster) != 0;
}

bool login_has_master(const struct login *login, const char *address) {
    struct address masters[MASTERS_MAX];
    char text[ADDRESS_TEXT_MAX];
    for (size_t i = 0, n = masters_parse(login, masters); i < n; i++)
        if (!strcmp(address_format(&masters[i], text), address)) return true;
    return false;
}

static bool file_has_key_of(const char *path, const X509 *wanted) {
    BIO *file = BIO_new_file(path, "r");
    bool found = false;
    for (X509 *cert; file && !found && (cert = PEM_read_bio_X509(file, NULL, NULL, NULL)); X509_free(cert))
        found = EVP_PKEY_eq(X509_get0_pubkey(cert), X509_get0_pubkey(wanted)) == 1;
    BIO_free(file);
    return found;
}

bool login_shares_ca(const struct login *login, const char *ca_path) {
    return login->has_ca && ca_files_overlap(login->path, ca_path);
}

bool ca_files_overlap(const char *path, const char *ca_path) {
    BIO *file = BIO_new_file(path, "r");
    bool found = false;
    for (X509 *cert; file && !found && (cert = PEM_read_bio_X509(file, NULL, NULL, NULL)); X509_free(cert))
        found = file_has_key_of(ca_path, cert);
    BIO_free(file);
    ERR_clear_error(); /* OpenSSL reports the end of a file as an error. */
    return found;
}
