/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/sites/x509.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include <openssl/core_names.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include "base/buf.h"
#include "scheduler/state/sites/certificates.h"
#include "wire/utf8.h"

#define CHAIN_LENGTH_MAX 10
#define COMMON_NAME_MAX  64
#define RSA_BITS_MIN     2048
#define COORDINATE_BYTES 32

/* Frees the BIO. */
static char *bio_take(BIO *bio, bool is_complete, struct arena *arena) {
    char *data = NULL;
    long len = bio && is_complete ? BIO_get_mem_data(bio, &data) : 0;
    char *text = len > 0 ? arena_strndup(arena, data, (size_t)len) : NULL;
    BIO_free(bio);
    return text;
}

static int no_password(char *buffer, int size, int writing, void *ctx) {
    (void)buffer, (void)size, (void)writing, (void)ctx;
    return -1;
}

static EVP_PKEY *key_parse(const char *pem) {
    BIO *bio = BIO_new_mem_buf(pem, -1);
    EVP_PKEY *key = bio ? PEM_read_bio_PrivateKey(bio, NULL, no_password, NULL) : NULL;
    BIO_free(bio);
    return key;
}

static char *key_print(const EVP_PKEY *key, struct arena *arena) {
    BIO *bio = BIO_new(BIO_s_mem());
    return bio_take(bio, bio && key && PEM_write_bio_PrivateKey(bio, key, NULL, NULL, 0, NULL, NULL), arena);
}

/* ---- names ---- */

static void name_append(struct buf *names, const char *name) {
    if (!names_have(names->len ? (const char *)names->data : "", name))
        (void)buf_printf(names, "%s%s", names->len ? " " : "", name);
    if (buf_append_byte(names, '\0') == 0) names->len--;
}

/* Traefik joins a certificate's names with commas and splits them again, and it ignores case and trailing dots. */
static void names_append(struct buf *names, const uint8_t *text, size_t len) {
    for (size_t at = 0, end; at < len; at = end + 1) {
        char name[CERTIFICATE_NAME_MAX + 1] = "";
        bool is_unsafe = false;
        for (end = at; end < len && text[end] != ','; end++)
            is_unsafe |= text[end] == '*' || text[end] > '~';
        size_t name_len = end - at;
        while (name_len && text[at + name_len - 1] == '.')
            name_len--;
        for (size_t i = 0; name_len < sizeof name && i < name_len; i++)
            name[i] = text[at + i] ? (char)tolower(text[at + i]) : ' ';
        if (certificate_name_valid(name))
            name_append(names, name);
        else if (is_unsafe)
            name_append(names, NAME_UNSAFE);
    }
}

static void common_names_append(struct buf *names, const X509_NAME *subject) {
    for (int i = -1; (i = X509_NAME_get_index_by_NID(subject, NID_commonName, i)) >= 0;) {
        unsigned char *text = NULL;
        int len = ASN1_STRING_to_UTF8(&text, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, i)));
        if (len < 0) name_append(names, NAME_UNSAFE);
        if (len > 0) names_append(names, text, (size_t)len);
        OPENSSL_free(text);
    }
}

static char *names_read(const X509 *certificate, struct arena *arena) {
    GENERAL_NAMES *alternatives = X509_get_ext_d2i(certificate, NID_subject_alt_name, NULL, NULL);
    struct buf names;
    buf_init(&names, CERTIFICATE_NAMES_BYTES_MAX);
    for (int i = 0; i < sk_GENERAL_NAME_num(alternatives) && !names.failed; i++) {
        const GENERAL_NAME *name = sk_GENERAL_NAME_value(alternatives, i);
        if (name->type == GEN_IPADD) name_append(&names, NAME_UNSAFE);
        if (name->type == GEN_DNS)
            names_append(&names, ASN1_STRING_get0_data(name->d.dNSName), (size_t)ASN1_STRING_length(name->d.dNSName));
    }
    GENERAL_NAMES_free(alternatives);
    if (!names.failed) common_names_append(&names, X509_get_subject_name(certificate));
    char *text = names.failed ? NULL : arena_strndup(arena, names.len ? (const char *)names.data : "", names.len);
    buf_done(&names);
    return text;
}

/* ---- chains ---- */

static char *issuer_read(const X509 *certificate, struct arena *arena) {
    const X509_NAME *issuer = X509_get_issuer_name(certificate);
    char text[100] = "";
    if (X509_NAME_get_text_by_NID(issuer, NID_organizationName, text, sizeof text) <= 0)
        (void)X509_NAME_get_text_by_NID(issuer, NID_commonName, text, sizeof text);
    text_plain(utf8_repair(text));
    return arena_strndup(arena, text, strlen(text));
}

static uint64_t wall_ms_of(const ASN1_TIME *time) {
    struct tm date;
    time_t seconds = ASN1_TIME_to_tm(time, &date) == 1 ? timegm(&date) : 0;
    return seconds > 0 ? (uint64_t)seconds * 1000 : 0;
}

static int key_read(const char *pem, const X509 *certificate, struct arena *arena, struct x509_chain *ret,
                    struct err *err) {
    EVP_PKEY *key = key_parse(pem);
    int type = key ? EVP_PKEY_get_base_id(key) : 0, rc = 0;
    if (!key)
        rc = err_set(err, ERR_INVALID, "cannot read the private key: it must be in PEM format, without a passphrase");
    else if (X509_check_private_key(certificate, key) != 1)
        rc = err_set(err, ERR_INVALID, "the private key does not belong to the first certificate of the chain");
    else if (type != EVP_PKEY_EC && (type != EVP_PKEY_RSA || EVP_PKEY_get_bits(key) < RSA_BITS_MIN))
        rc = err_set(err, ERR_INVALID, "browsers do not accept this key: use ECDSA, or RSA with at least 2048 bits");
    else if (!(ret->key = key_print(key, arena)))
        rc = err_set(err, ERR_LIMIT, "the private key is too large");
    EVP_PKEY_free(key);
    return rc;
}

static int leaf_read(X509 *leaf, const char *key, struct arena *arena, struct x509_chain *ret, struct err *err) {
    ret->names = names_read(leaf, arena);
    ret->issuer = issuer_read(leaf, arena);
    ret->begins_wall_ms = wall_ms_of(X509_get0_notBefore(leaf));
    ret->expires_wall_ms = wall_ms_of(X509_get0_notAfter(leaf));
    if (!ret->names || !ret->issuer) return err_set(err, ERR_LIMIT, "the certificate has too many names");
    if (ret->begins_wall_ms >= ret->expires_wall_ms) return err_set(err, ERR_INVALID, "the certificate is never valid");
    if (!key) return 0;
    if (!(X509_get_extended_key_usage(leaf) & (XKU_SSL_SERVER | XKU_ANYEKU)))
        return err_set(err, ERR_INVALID, "browsers do not accept this certificate: use one that allows serverAuth");
    return key_read(key, leaf, arena, ret, err);
}

int x509_chain_read(const char *chain, const char *key, struct arena *arena, struct x509_chain *ret, struct err *err) {
    if (strlen(chain) > CERTIFICATE_VALUE_BYTES_MAX || (key && strlen(key) > CERTIFICATE_VALUE_BYTES_MAX))
        return err_set(err, ERR_LIMIT, "a certificate chain or key can have at most 64 KB");
    BIO *in = BIO_new_mem_buf(chain, -1), *out = BIO_new(BIO_s_mem());
    int rc = in && out ? 0 : err_set(err, ERR_NOMEM, "out of memory");
    size_t count = 0;
    *ret = (struct x509_chain){0};
    ERR_clear_error();
    for (X509 *one; rc == 0 && (one = PEM_read_bio_X509(in, NULL, no_password, NULL)); X509_free(one)) {
        if (count++ == 0) rc = leaf_read(one, key, arena, ret, err);
        if (rc == 0 && (count > CHAIN_LENGTH_MAX || !PEM_write_bio_X509(out, one)))
            rc = err_set(err, ERR_LIMIT, "a chain can have at most %d certificates", CHAIN_LENGTH_MAX);
    }
    if (rc == 0 && (count == 0 || ERR_GET_REASON(ERR_peek_last_error()) != PEM_R_NO_START_LINE))
        rc = err_set(err, ERR_INVALID, "cannot read certificate %zu of the chain: it must be in PEM format", count + 1);
    ret->pem = bio_take(out, rc == 0, arena);
    if (rc == 0 && !ret->pem) rc = err_set(err, ERR_LIMIT, "the certificate chain is too large");
    BIO_free(in);
    ERR_clear_error(); /* The thread's TLS connections would take these for their own. */
    return rc;
}

void x509_chain_describe(const struct x509_chain *chain, Conclave__Log__CertificateSet *ret) {
    ret->chain = chain->pem;
    ret->names = chain->names;
    ret->issuer = chain->issuer;
    ret->has_begins_wall_ms = ret->has_expires_wall_ms = true;
    ret->begins_wall_ms = chain->begins_wall_ms;
    ret->expires_wall_ms = chain->expires_wall_ms;
}

/* ---- keys and requests ---- */

char *x509_key_generate(struct arena *arena) {
    EVP_PKEY *key = EVP_PKEY_Q_keygen(NULL, NULL, "EC", "P-256");
    char *pem = key_print(key, arena);
    EVP_PKEY_free(key);
    return pem;
}

static bool request_fill(X509_REQ *request, EVP_PKEY *key, const char *name) {
    char value[sizeof "DNS:" + CERTIFICATE_NAME_MAX];
    (void)snprintf(value, sizeof value, "DNS:%s", name);
    STACK_OF(X509_EXTENSION) *extensions = NULL;
    X509_EXTENSION *names = X509V3_EXT_conf_nid(NULL, NULL, NID_subject_alt_name, value);
    bool ok = names && X509v3_add_ext(&extensions, names, -1) && X509_REQ_add_extensions(request, extensions);
    X509_EXTENSION_free(names);
    sk_X509_EXTENSION_pop_free(extensions, X509_EXTENSION_free);
    if (ok && strlen(name) <= COMMON_NAME_MAX)
        ok = X509_NAME_add_entry_by_NID(X509_REQ_get_subject_name(request), NID_commonName, MBSTRING_ASC,
                                        (const unsigned char *)name, -1, -1, 0);
    return ok && X509_REQ_set_pubkey(request, key) && X509_REQ_sign(request, key, EVP_sha256()) > 0;
}

char *x509_request_make(const char *key, const char *name, struct arena *arena) {
    EVP_PKEY *parsed = key_parse(key);
    X509_REQ *request = X509_REQ_new();
    BIO *bio = BIO_new(BIO_s_mem());
    bool ok = parsed && request && bio && certificate_name_valid(name) && request_fill(request, parsed, name) &&
              PEM_write_bio_X509_REQ(bio, request);
    X509_REQ_free(request);
    EVP_PKEY_free(parsed);
    return bio_take(bio, ok, arena);
}

static void base64url_write(const uint8_t bytes[COORDINATE_BYTES], char ret[THUMBPRINT_BYTES]) {
    unsigned char padded[THUMBPRINT_BYTES + 1];
    (void)EVP_EncodeBlock(padded, bytes, COORDINATE_BYTES);
    for (size_t i = 0; i < THUMBPRINT_BYTES - 1; i++)
        ret[i] = (char)(padded[i] == '+' ? '-' : padded[i] == '/' ? '_' : padded[i]);
    ret[THUMBPRINT_BYTES - 1] = '\0';
}

static bool coordinate_write(const EVP_PKEY *key, const char *parameter, char ret[THUMBPRINT_BYTES]) {
    uint8_t bytes[COORDINATE_BYTES];
    BIGNUM *number = NULL;
    bool ok = EVP_PKEY_get_bn_param(key, parameter, &number) && BN_bn2binpad(number, bytes, sizeof bytes) > 0;
    BN_free(number);
    if (ok) base64url_write(bytes, ret);
    return ok;
}

bool x509_key_thumbprint(const char *key, char ret[THUMBPRINT_BYTES]) {
    char x[THUMBPRINT_BYTES], y[THUMBPRINT_BYTES], jwk[200];
    uint8_t digest[COORDINATE_BYTES];
    EVP_PKEY *parsed = key_parse(key);
    bool ok = parsed && coordinate_write(parsed, OSSL_PKEY_PARAM_EC_PUB_X, x) &&
              coordinate_write(parsed, OSSL_PKEY_PARAM_EC_PUB_Y, y);
    EVP_PKEY_free(parsed);
    if (!ok) return false;
    int len = snprintf(jwk, sizeof jwk, "{\"crv\":\"P-256\",\"kty\":\"EC\",\"x\":\"%s\",\"y\":\"%s\"}", x, y);
    if (!EVP_Digest(jwk, (size_t)len, digest, NULL, EVP_sha256(), NULL)) return false;
    base64url_write(digest, ret);
    return true;
}
