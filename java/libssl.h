/* SPDX-License-Identifier: Apache-2.0
 * TLS for clients, through the host's OpenSSL 3. It is loaded at its first use, so plain HTTP needs only libc. */
#ifndef CONCLAVE_JAVA_LIBSSL_H
#define CONCLAVE_JAVA_LIBSSL_H

#include <openssl/types.h>
#include <sys/types.h>

#include "base/err.h"

/* Trusts the certificates in `ca_file`, or the system's if that is NULL. */
int libssl_context_new(const char *ca_file, SSL_CTX **ret, struct err *err);
void libssl_context_free(SSL_CTX *context);

/* Returns NULL without memory. */
SSL *libssl_new(SSL_CTX *context, int fd, const char *host);
void libssl_free(SSL *ssl);

/* These return a positive count on success, or an error. 0 means that the caller must poll for *ret_events first.
 * The handshake accepts the certificate of a master under any name, and that of a proxy if it names `host`. */
ssize_t libssl_handshake(SSL *ssl, const char *host, short *ret_events, struct err *err);
ssize_t libssl_read(SSL *ssl, void *data, size_t size, short *ret_events, struct err *err);
ssize_t libssl_write(SSL *ssl, const void *data, size_t len, short *ret_events, struct err *err);

#endif
