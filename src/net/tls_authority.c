/* SPDX-License-Identifier: Apache-2.0 */
#include "net/tls_authority.h"

#include <arpa/inet.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/buf.h"
#include "base/clock.h"
#include "base/hash.h"
#include "base/rng.h"
#include "base/files/whole_file.h"
#include "net/address.h"
#include "net/tls_private.h"

#define SERIAL_BYTES 16
#define DAY_S        86400

static int failed(struct err *err, const char *what) {
    return err_set(err, ERR_IO, "%s: %s", what, tls_error_text());
}

/* ---- PEM ---- */

/* Given as the password, it keeps OpenSSL from asking at a terminal. */
static char no_password[] = "";

static X509 *certificate_next(BIO *bio) {
    X509 *certificate = bio ? PEM_read_bio_X509(bio, NULL, NULL, no_password) : NULL;
    ERR_clear_error();
    return certificate;
}

static X509 *certificate_read(const char *pem) {
    BIO *bio = BIO_new_mem_buf(pem, -1);
    X509 *certificate = certificate_next(bio);
    BIO_free(bio);
    return certificate;
}

static EVP_PKEY *key_read(const char *pem, EVP_PKEY *(*reader)(BIO *, EVP_PKEY **, pem_password_cb *, void *)) {
    BIO *bio = BIO_new_mem_buf(pem, -1);
    EVP_PKEY *key = bio ? reader(bio, NULL, NULL, no_password) : NULL;
    BIO_free(bio);
    ERR_clear_error();
    return key;
}

/* Moves what was written to `bio` into ret[0..size). */
static bool text_take(BIO *bio, char *ret, int size) {
    int len = BIO_read(bio, ret, size);
    if (len <= 0 || len == size) return false;
    ret[len] = '\0';
    return true;
}

int tls_key_pair_make(struct tls_key_pair *ret, struct err *err) {
    EVP_PKEY *key = EVP_EC_gen("P-256");
    BIO *bio = BIO_new(BIO_s_secmem());
    bool good = key && bio && PEM_write_bio_PKCS8PrivateKey(bio, key, NULL, NULL, 0, NULL, NULL) == 1 &&
                text_take(bio, ret->private_key, TLS_KEY_MAX) && PEM_write_bio_PUBKEY(bio, key) == 1 &&
                text_take(bio, ret->public_key, TLS_KEY_MAX);
    BIO_free(bio);
    EVP_PKEY_free(key);
    return good ? 0 : failed(err, "generating a key");
}

/* ---- describing ---- */

static int64_t wall_of(const ASN1_TIME *time) {
    struct tm tm;
    return ASN1_TIME_to_tm(time, &tm) == 1 ? (int64_t)timegm(&tm) : 0;
}

static uint64_t key_id_hash(const ASN1_OCTET_STRING *id) {
    return id && id->length > 0 ? hash128_of(id->data, (size_t)id->length).lo : 0;
}

static void hosts_describe(const X509 *certificate, char ret[TLS_HOSTS_MAX]) {
    GENERAL_NAMES *names = X509_get_ext_d2i(certificate, NID_subject_alt_name, NULL, NULL);
    size_t len = 0;
    for (int i = 0; names && i < sk_GENERAL_NAME_num(names); i++) {
        const GENERAL_NAME *name = sk_GENERAL_NAME_value(names, i);
        char host[ADDRESS_HOST_MAX + 1] = "";
        if (name->type == GEN_DNS)
            (void)snprintf(host, sizeof host, "%.*s", name->d.dNSName->length, (const char *)name->d.dNSName->data);
        if (name->type == GEN_IPADD && (name->d.ip->length == 4 || name->d.ip->length == 16))
            (void)inet_ntop(name->d.ip->length == 4 ? AF_INET : AF_INET6, name->d.ip->data, host, sizeof host);
        if (*host && len + strlen(host) + 2 <= TLS_HOSTS_MAX)
            len += (size_t)snprintf(ret + len, TLS_HOSTS_MAX - len, "%s%s", len ? "," : "", host);
    }
    GENERAL_NAMES_free(names);
}

int tls_cert_describe(const char *pem, struct tls_cert_info *ret) {
    X509 *certificate = certificate_read(pem);
    struct tls_identity identity;
    if (!certificate) return ERR_INVALID;
    *ret = (struct tls_cert_info){.ca = X509_check_ca(certificate) >= 1,
                                  .issuer = key_id_hash(X509_get0_authority_key_id(certificate)),
                                  .begins_wall_s = wall_of(X509_get0_notBefore(certificate)),
                                  .ends_wall_s = wall_of(X509_get0_notAfter(certificate))};
    if (tls_certificate_identity(certificate, &identity, NULL) == 0)
        (void)tls_identity_format(&identity, ret->identity);
    hosts_describe(certificate, ret->hosts);
    X509_free(certificate);
    ERR_clear_error();
    return 0;
}

uint64_t tls_trust(const char *bundle, uint64_t issuer) {
    return (hash128_of(bundle, strlen(bundle)).lo + issuer) | 1;
}

/* ---- signing ---- */

static bool name_set(X509_NAME *name, const char *common) {
    return X509_NAME_add_entry_by_txt(name, "O", MBSTRING_ASC, (const uint8_t *)"Conclave", -1, -1, 0) == 1 &&
           X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_UTF8, (const uint8_t *)common, -1, -1, 0) == 1;
}

static bool extension_add(X509 *certificate, X509V3_CTX *ctx, int nid, const char *value) {
    X509_EXTENSION *extension = X509V3_EXT_conf_nid(NULL, ctx, nid, value);
    bool good = extension && X509_add_ext(certificate, extension, -1) == 1;
    X509_EXTENSION_free(extension);
    return good;
}

/* The common name has a space, so that no client takes it for a host name. */
static bool head_fill(X509 *certificate, struct tls_validity validity, EVP_PKEY *key, const char *holder) {
    uint8_t serial[SERIAL_BYTES];
    char common[64];
    random_bytes(serial, sizeof serial);
    serial[0] &= 0x7f; /* positive */
    (void)snprintf(common, sizeof common, "Conclave %s %08x", holder, load_u32(serial));
    BIGNUM *number = BN_bin2bn(serial, sizeof serial, NULL);
    bool good = number && BN_to_ASN1_INTEGER(number, X509_get_serialNumber(certificate));
    BN_free(number);
    time_t now = (time_t)(clock_wall_ms() / 1000) - (time_t)validity.age_s;
    time_t begins = now - TLS_BACKDATE_S;
    if (validity.begins_wall_s && validity.begins_wall_s < begins) begins = (time_t)validity.begins_wall_s;
    return good && X509_set_version(certificate, 2) == 1 && X509_set_pubkey(certificate, key) == 1 &&
           X509_time_adj_ex(X509_getm_notBefore(certificate), 0, 0, &begins) &&
           X509_time_adj_ex(X509_getm_notAfter(certificate), (int)(validity.seconds / DAY_S), validity.seconds % DAY_S,
                            &now) &&
           name_set(X509_get_subject_name(certificate), common);
}

static bool certificate_finish(X509 *certificate, const X509 *issuer, EVP_PKEY *issuer_key, char ret[TLS_PEM_MAX]) {
    BIO *bio = BIO_new(BIO_s_mem());
    bool good = bio && X509_set_issuer_name(certificate, X509_get_subject_name(issuer)) == 1 &&
                X509_sign(certificate, issuer_key, EVP_sha256()) > 0 && PEM_write_bio_X509(bio, certificate) == 1 &&
                text_take(bio, ret, TLS_PEM_MAX);
    BIO_free(bio);
    return good;
}

int tls_authority_make(const char *private_key, struct tls_validity validity, char ret[TLS_PEM_MAX], struct err *err) {
    EVP_PKEY *key = key_read(private_key, PEM_read_bio_PrivateKey);
    X509 *certificate = X509_new();
    X509V3_CTX ctx;
    X509V3_set_ctx(&ctx, certificate, certificate, NULL, NULL, 0);
    bool good = key && certificate && head_fill(certificate, validity, key, "CA") &&
                extension_add(certificate, &ctx, NID_basic_constraints, "critical,CA:TRUE,pathlen:0") &&
                extension_add(certificate, &ctx, NID_key_usage, "critical,keyCertSign,cRLSign") &&
                extension_add(certificate, &ctx, NID_subject_key_identifier, "hash") &&
                certificate_finish(certificate, certificate, key, ret);
    X509_free(certificate);
    EVP_PKEY_free(key);
    return good ? 0 : failed(err, "making a CA");
}

static int host_append(const char *text, size_t len, struct buf *ret, struct err *err) {
    char host[ADDRESS_TEXT_MAX];
    struct in6_addr number;
    struct address name;
    (void)snprintf(host, sizeof host, "%.*s", (int)len, text);
    bool numeric = inet_pton(AF_INET, host, &number) == 1 || inet_pton(AF_INET6, host, &number) == 1;
    if (!numeric && (address_parse(host, 1, 0, &name, NULL) || strcmp(name.host, host) != 0))
        return err_set(err, ERR_INVALID, "'%.60s' is neither an IP address nor a host name", host);
    (void)buf_printf(ret, ",%s:%s", numeric ? "IP" : "DNS", host);
    return 0;
}

/* Writes the subject alternative names in the syntax of x509v3_config(5). */
static int names_write(const struct tls_subject *subject, struct buf *ret, struct err *err) {
    char uri[TLS_URI_MAX];
    (void)buf_printf(ret, "URI:%s", tls_identity_format(&subject->identity, uri));
    for (const char *at = subject->hosts; at && *at;) {
        size_t len = strcspn(at, ",");
        if (host_append(at, len, ret, err)) return ERR_INVALID;
        at += len + (at[len] == ',');
    }
    return buf_append_byte(ret, '\0') ? err_set(err, ERR_INVALID, "too many hosts for one certificate") : 0;
}

static int leaf_make(const struct tls_authority *ca, const struct tls_subject *subject, EVP_PKEY *key,
                     const char *names, char ret[TLS_PEM_MAX], struct err *err) {
    X509 *certificate = X509_new();
    X509V3_CTX ctx;
    X509V3_set_ctx(&ctx, ca->certificate, certificate, NULL, NULL, 0);
    bool good = certificate && head_fill(certificate, subject->validity, key, tls_role_name(subject->identity.role)) &&
                extension_add(certificate, &ctx, NID_basic_constraints, "critical,CA:FALSE") &&
                extension_add(certificate, &ctx, NID_key_usage, "critical,digitalSignature") &&
                extension_add(certificate, &ctx, NID_ext_key_usage, "serverAuth,clientAuth") &&
                extension_add(certificate, &ctx, NID_subject_key_identifier, "hash") &&
                extension_add(certificate, &ctx, NID_authority_key_identifier, "keyid") &&
                extension_add(certificate, &ctx, NID_subject_alt_name, names) &&
                certificate_finish(certificate, ca->certificate, ca->key, ret);
    X509_free(certificate);
    return good ? 0 : failed(err, "creating a certificate");
}

int tls_authority_sign(const struct tls_authority *ca, const struct tls_subject *subject, const char *public_key,
                       char ret[TLS_PEM_MAX], struct err *err) {
    char curve[32] = "";
    struct buf names;
    buf_init(&names, TLS_HOSTS_MAX);
    EVP_PKEY *key = strlen(public_key) < TLS_KEY_MAX ? key_read(public_key, PEM_read_bio_PUBKEY) : NULL;
    if (key) (void)EVP_PKEY_get_group_name(key, curve, sizeof curve, NULL);
    int rc = strcmp(curve, SN_X9_62_prime256v1)
                 ? err_set(err, ERR_INVALID, "the public key must be a PEM-encoded P-256 key")
                 : names_write(subject, &names, err);
    if (rc == 0) rc = leaf_make(ca, subject, key, (const char *)names.data, ret, err);
    buf_done(&names);
    EVP_PKEY_free(key);
    ERR_clear_error();
    return rc;
}

/* ---- the bundle ---- */

static X509 *bundle_find(const char *bundle, bool (*fits)(X509 *ca, void *ctx), void *ctx) {
    BIO *bio = BIO_new_mem_buf(bundle, -1);
    X509 *ca;
    while ((ca = certificate_next(bio)) && !fits(ca, ctx))
        X509_free(ca);
    BIO_free(bio);
    return ca;
}

static bool has_key(X509 *ca, void *key) {
    return X509_check_private_key(ca, key) == 1;
}

static bool has_signed(X509 *ca, void *certificate) {
    return X509_verify(certificate, X509_get0_pubkey(ca)) == 1;
}

bool tls_authority_signed(const struct tls_authority *ca, const char *pem) {
    X509 *certificate = certificate_read(pem);
    X509 *issuer = certificate ? bundle_find(ca->bundle, has_signed, certificate) : NULL;
    bool found = issuer != NULL;
    X509_free(issuer);
    X509_free(certificate);
    return found;
}

bool tls_key_matches(const char *private_key, const char *pem) {
    EVP_PKEY *key = key_read(private_key, PEM_read_bio_PrivateKey);
    X509 *certificate = certificate_read(pem);
    const bool matches = key && certificate && has_key(certificate, key);
    X509_free(certificate);
    EVP_PKEY_free(key);
    ERR_clear_error();
    return matches;
}

static int authority_load(struct tls_authority *ca, const char *bundle_path, const char *key_path, struct err *err) {
    struct stat st;
    int rc = whole_file_read(bundle_path, ca->bundle, sizeof ca->bundle, err);
    if (rc == 0) rc = whole_file_read(key_path, ca->private_key, sizeof ca->private_key, err);
    if (rc) return rc;
    if (strstr(ca->bundle, "PRIVATE KEY"))
        return err_set(err, ERR_INVALID,
                       "%.160s must not contain a private key, because it is shared with clients: remove the key",
                       bundle_path);
    ca->key = key_read(ca->private_key, PEM_read_bio_PrivateKey);
    ca->certificate = ca->key ? bundle_find(ca->bundle, has_key, ca->key) : NULL;
    if (!ca->certificate)
        return err_set(err, ERR_INVALID, "key %.110s does not match any CA in %.110s", key_path, bundle_path);
    if (stat(key_path, &st) == 0 && (st.st_mode & (S_IRWXG | S_IRWXO)))
        return err_set(err, ERR_INVALID, "%.160s is accessible to other users: restrict it with chmod 600", key_path);
    ca->trust = tls_trust(ca->bundle, key_id_hash(X509_get0_subject_key_id(ca->certificate)));
    return 0;
}

int tls_authority_open(const char *bundle_path, const char *key_path, struct tls_authority **ret, struct err *err) {
    struct tls_authority *ca = calloc(1, sizeof *ca);
    int rc = ca ? authority_load(ca, bundle_path, key_path, err) : err_set(err, ERR_NOMEM, "out of memory");
    if (rc)
        tls_authority_close(ca);
    else
        *ret = ca;
    return rc;
}

void tls_authority_close(struct tls_authority *ca) {
    if (!ca) return;
    X509_free(ca->certificate);
    EVP_PKEY_free(ca->key);
    OPENSSL_cleanse(ca, sizeof *ca);
    free(ca);
}
