/* SPDX-License-Identifier: Apache-2.0 */
#include "net/tls_cert.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include "base/clock.h"
#include "base/files/whole_file.h"

#define PATH_BYTES 4096

struct pair_paths {
    char certificate[PATH_BYTES], key[PATH_BYTES];
};

static int paths_make(const char *dir, const char *name, struct pair_paths *ret, struct err *err) {
    if (!*name || strchr(name, '/') || strlen(name) > 200)
        return err_set(err, ERR_INVALID, "invalid file name '%.60s'", name);
    if (snprintf(ret->certificate, PATH_BYTES, "%s/%s.pem", dir, name) >= PATH_BYTES ||
        snprintf(ret->key, PATH_BYTES, "%s/%s.key", dir, name) >= PATH_BYTES)
        return err_set(err, ERR_INVALID, "the directory name is too long");
    return 0;
}

/* The key is written first, so that a certificate never lacks it. */
static int pair_write(const struct tls_cert_request *r, const char *name, const char *certificate,
                      const struct tls_key_pair *pair, struct err *err) {
    struct pair_paths paths;
    int rc = paths_make(r->dir, name, &paths, err);
    if (rc == 0 && !r->replace && (access(paths.certificate, F_OK) == 0 || access(paths.key, F_OK) == 0))
        rc = err_set(err, ERR_EXISTS, "%.200s already exists; use --replace to overwrite it", paths.certificate);
    if (rc == 0) rc = whole_file_write(paths.key, 0600, pair->private_key, err);
    return rc ? rc : whole_file_write(paths.certificate, 0644, certificate, err);
}

static int validity_of(const struct tls_cert_request *r, struct tls_validity *ret, struct err *err) {
    *ret = (struct tls_validity){.seconds = (int64_t)r->days * 86400, .age_s = r->age_s};
    if (r->days >= 1 && r->days <= TLS_CERT_DAYS_MAX) return 0;
    return err_set(err, ERR_INVALID, "certificate validity must be 1 to %u days", TLS_CERT_DAYS_MAX);
}

int tls_cert_ca(const struct tls_cert_request *r, struct err *err) {
    struct tls_validity validity;
    struct tls_key_pair pair;
    char certificate[TLS_PEM_MAX];
    int rc = validity_of(r, &validity, err);
    if (rc == 0) rc = tls_key_pair_make(&pair, err);
    if (rc == 0) rc = tls_authority_make(pair.private_key, validity, certificate, err);
    return rc ? rc : pair_write(r, "ca", certificate, &pair, err);
}

int tls_cert_sign(const struct tls_cert_request *r, const struct tls_identity *identity, struct err *err) {
    struct tls_subject subject = {.identity = *identity, .hosts = r->hosts};
    struct tls_authority *ca = NULL;
    struct tls_key_pair pair;
    struct pair_paths paths;
    char certificate[TLS_PEM_MAX];
    int rc = validity_of(r, &subject.validity, err);
    if (rc == 0) rc = paths_make(r->dir, "ca", &paths, err);
    if (rc == 0) rc = tls_authority_open(paths.certificate, paths.key, &ca, err);
    if (rc == ERR_NOT_FOUND)
        return err_wrap(err, "no CA found in --dir: specify the cluster's CA directory (tls/ for conclave dev); for a "
                             "new cluster, run conclave cert ca");
    if (rc == 0) rc = tls_key_pair_make(&pair, err);
    if (rc == 0) rc = tls_authority_sign(ca, &subject, pair.public_key, certificate, err);
    tls_authority_close(ca);
    return rc ? rc : pair_write(r, r->name, certificate, &pair, err);
}

int tls_cert_info(const char *path, struct tls_cert_info *ret, struct err *err) {
    char text[TLS_FILE_BYTES_MAX];
    int rc = whole_file_read(path, text, sizeof text, err);
    if (rc == 0 && tls_cert_describe(text, ret))
        rc = err_set(err, ERR_INVALID, "%.200s contains no PEM certificate", path);
    explicit_bzero(text, sizeof text);
    return rc;
}

int tls_cert_renewable(const struct tls_files *files, struct err *err) {
    if (files->ca && files->cert && files->key && *files->cert && !strcmp(files->cert, files->key)) return 0;
    return err_set(err, ERR_INVALID, "--tls-ca is required; --tls-cert and --tls-key must point to the same file");
}

bool tls_cert_due(const struct tls_cert_info *info) {
    int64_t now_s = (int64_t)(clock_wall_ms() / 1000), made_s = info->begins_wall_s + TLS_BACKDATE_S;
    return now_s < info->begins_wall_s || now_s >= made_s + (info->ends_wall_s - made_s) / 3;
}

int tls_cert_store(const char *path, const char *certificate, const struct tls_key_pair *pair, struct err *err) {
    char text[TLS_PEM_MAX + TLS_KEY_MAX];
    bool fits = (size_t)snprintf(text, sizeof text, "%s%s", certificate, pair->private_key) < sizeof text;
    int rc = fits ? whole_file_write(path, 0600, text, err) : err_set(err, ERR_LIMIT, "the certificate is too long");
    explicit_bzero(text, sizeof text);
    return rc;
}

int tls_cert_issue(const struct tls_authority *ca, const struct tls_subject *subject, const char *path,
                   struct err *err) {
    struct tls_key_pair pair;
    char certificate[TLS_PEM_MAX];
    int rc = tls_key_pair_make(&pair, err);
    if (rc == 0) rc = tls_authority_sign(ca, subject, pair.public_key, certificate, err);
    if (rc == 0) rc = tls_cert_store(path, certificate, &pair, err);
    explicit_bzero(&pair, sizeof pair);
    return rc;
}

static bool issuer_is_trusted(X509 *certificate) {
    X509_STORE *store = X509_STORE_new();
    X509_STORE_CTX *ctx = X509_STORE_CTX_new();
    X509 *issuer = NULL;
    bool is_trusted = store && ctx && X509_STORE_set_default_paths(store) &&
                      X509_STORE_CTX_init(ctx, store, certificate, NULL) &&
                      X509_STORE_CTX_get1_issuer(&issuer, ctx, certificate) == 1;
    X509_free(issuer);
    X509_STORE_CTX_free(ctx);
    X509_STORE_free(store);
    return is_trusted;
}

bool tls_chain_lacks_issuer(const char *pem) {
    BIO *in = BIO_new_mem_buf(pem, -1);
    X509 *leaf = in ? PEM_read_bio_X509(in, NULL, NULL, (char[]){""}) : NULL;
    bool lacks = leaf && X509_self_signed(leaf, 0) != 1;
    for (X509 *other; lacks && (other = PEM_read_bio_X509(in, NULL, NULL, (char[]){""})); X509_free(other))
        lacks = X509_check_issued(other, leaf) != X509_V_OK;
    lacks = lacks && !issuer_is_trusted(leaf);
    X509_free(leaf);
    BIO_free(in);
    ERR_clear_error();
    return lacks;
}
