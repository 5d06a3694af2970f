/* SPDX-License-Identifier: Apache-2.0 */
#include "libssl.h"

#include <dlfcn.h>
#include <fnmatch.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <poll.h>
#include <pthread.h>
#include <stdbool.h>
#include <string.h>

#define LIBRARY "libssl.so.3"
#define FUNCTIONS(X)                                                                                                   \
    X(ERR_clear_error)                                                                                                 \
    X(ERR_get_error)                                                                                                   \
    X(ERR_reason_error_string)                                                                                         \
    X(GENERAL_NAMES_free)                                                                                              \
    X(OPENSSL_init_ssl)                                                                                                \
    X(OPENSSL_sk_num)                                                                                                  \
    X(OPENSSL_sk_value)                                                                                                \
    X(SSL_CTX_ctrl)                                                                                                    \
    X(SSL_CTX_free)                                                                                                    \
    X(SSL_CTX_load_verify_file)                                                                                        \
    X(SSL_CTX_new)                                                                                                     \
    X(SSL_CTX_set_default_verify_paths)                                                                                \
    X(SSL_CTX_set_verify)                                                                                              \
    X(SSL_connect)                                                                                                     \
    X(SSL_ctrl)                                                                                                        \
    X(SSL_free)                                                                                                        \
    X(SSL_get0_peer_certificate)                                                                                       \
    X(SSL_get_error)                                                                                                   \
    X(SSL_get_verify_result)                                                                                           \
    X(SSL_new)                                                                                                         \
    X(SSL_read)                                                                                                        \
    X(SSL_set_fd)                                                                                                      \
    X(SSL_write)                                                                                                       \
    X(TLS_client_method)                                                                                               \
    X(X509_check_host)                                                                                                 \
    X(X509_check_ip_asc)                                                                                               \
    X(X509_get_ext_d2i)                                                                                                \
    X(X509_verify_cert_error_string)

static struct {
    bool loaded;
#define MEMBER(name) __typeof__(name) *name;
    FUNCTIONS(MEMBER)
} lib;

static void load(void) {
    void *handle = dlopen(LIBRARY, RTLD_NOW | RTLD_LOCAL);
    if (!handle) return;
#define RESOLVE(name)                                                                                                  \
    if (!(lib.name = (__typeof__(name) *)dlsym(handle, #name))) return;
    FUNCTIONS(RESOLVE)
    /* Drivers still run while the JVM exits, so OpenSSL must not free its globals then. */
    lib.loaded = lib.OPENSSL_init_ssl(OPENSSL_INIT_NO_ATEXIT, NULL) == 1;
}

int libssl_context_new(const char *ca_file, SSL_CTX **ret, struct err *err) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, load);
    if (!lib.loaded) return err_set(err, ERR_NOT_FOUND, "HTTPS needs " LIBRARY ": install OpenSSL 3 on this host");
    SSL_CTX *context = lib.SSL_CTX_new(lib.TLS_client_method());
    if (!context) return err_set(err, ERR_NOMEM, "OpenSSL cannot create a context");
    lib.SSL_CTX_set_verify(context, SSL_VERIFY_PEER, NULL);
    lib.SSL_CTX_ctrl(context, SSL_CTRL_SET_MIN_PROTO_VERSION, TLS1_2_VERSION, NULL);
    if (!(ca_file ? lib.SSL_CTX_load_verify_file(context, ca_file) : lib.SSL_CTX_set_default_verify_paths(context))) {
        lib.SSL_CTX_free(context);
        lib.ERR_clear_error();
        return err_set(err, ERR_INVALID, "No CA certificate can be read from %s: set CONCLAVE_CA to a PEM file",
                       ca_file ? ca_file : "the system's store");
    }
    *ret = context;
    return 0;
}

void libssl_context_free(SSL_CTX *context) {
    if (context) lib.SSL_CTX_free(context);
}

/* SNI takes names only. */
static bool host_announce(SSL *ssl, const char *host) {
    if (strchr(host, ':') || !host[strspn(host, "0123456789.")]) return true;
    return lib.SSL_ctrl(ssl, SSL_CTRL_SET_TLSEXT_HOSTNAME, TLSEXT_NAMETYPE_host_name, (void *)host);
}

SSL *libssl_new(SSL_CTX *context, int fd, const char *host) {
    SSL *ssl = lib.SSL_new(context);
    if (ssl && lib.SSL_set_fd(ssl, fd) && host_announce(ssl, host)) return ssl;
    libssl_free(ssl);
    return NULL;
}

void libssl_free(SSL *ssl) {
    if (ssl) lib.SSL_free(ssl);
}

static ssize_t outcome(SSL *ssl, int result, short *ret_events, struct err *err) {
    if (result > 0) return result;
    int code = lib.SSL_get_error(ssl, result);
    if (code == SSL_ERROR_WANT_READ || code == SSL_ERROR_WANT_WRITE) {
        *ret_events = code == SSL_ERROR_WANT_READ ? POLLIN : POLLOUT;
        return 0;
    }
    long verdict = lib.SSL_get_verify_result(ssl);
    if (verdict != X509_V_OK)
        return err_set(err, ERR_FORBIDDEN, "its certificate is not trusted (%s); check CONCLAVE_CA",
                       lib.X509_verify_cert_error_string(verdict));
    const char *reason = lib.ERR_reason_error_string(lib.ERR_get_error());
    return err_set(err, ERR_CLOSED, "TLS ended: %s", reason ? reason : "the connection was closed");
}

static bool has_uri(const X509 *certificate, const char *pattern) {
    void *names = lib.X509_get_ext_d2i(certificate, NID_subject_alt_name, NULL, NULL);
    bool found = false;
    for (int i = 0; i < lib.OPENSSL_sk_num(names); i++) {
        const GENERAL_NAME *name = lib.OPENSSL_sk_value(names, i);
        if (name->type == GEN_URI && name->d.ia5->data)
            found |= fnmatch(pattern, (const char *)name->d.ia5->data, FNM_PATHNAME) == 0;
    }
    lib.GENERAL_NAMES_free(names);
    return found;
}

/* The cluster's CA also signs agents. Whoever has an agent's key must not receive a framework's secret. */
static bool is_of_master(X509 *certificate, const char *host) {
    if (!certificate || has_uri(certificate, "conclave://*/agent") || has_uri(certificate, "conclave://*/agent/*"))
        return false;
    return has_uri(certificate, "conclave://*/master/*") || lib.X509_check_ip_asc(certificate, host, 0) == 1 ||
           lib.X509_check_host(certificate, host, 0, X509_CHECK_FLAG_NEVER_CHECK_SUBJECT, NULL) == 1;
}

ssize_t libssl_handshake(SSL *ssl, const char *host, short *ret_events, struct err *err) {
    lib.ERR_clear_error();
    ssize_t rc = outcome(ssl, lib.SSL_connect(ssl), ret_events, err);
    if (rc <= 0 || is_of_master(lib.SSL_get0_peer_certificate(ssl), host)) return rc;
    return err_set(err, ERR_FORBIDDEN, "its certificate belongs to an agent or to another host");
}

ssize_t libssl_read(SSL *ssl, void *data, size_t size, short *ret_events, struct err *err) {
    lib.ERR_clear_error();
    return outcome(ssl, lib.SSL_read(ssl, data, (int)size), ret_events, err);
}

ssize_t libssl_write(SSL *ssl, const void *data, size_t len, short *ret_events, struct err *err) {
    lib.ERR_clear_error();
    return outcome(ssl, lib.SSL_write(ssl, data, (int)len), ret_events, err);
}
