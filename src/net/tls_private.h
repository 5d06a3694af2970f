/* SPDX-License-Identifier: Apache-2.0
 * What the files of tls.h share. */
#ifndef CONCLAVE_NET_TLS_PRIVATE_H
#define CONCLAVE_NET_TLS_PRIVATE_H

#include <openssl/ssl.h>
#include <sys/types.h>

#include "net/tls.h"
#include "net/tls_ticket.h"

struct tls_file { /* one path, and what it was when it was read */
    char *path;
    dev_t device;
    ino_t inode;
    off_t size;
    struct timespec changed;
};

struct tls {
    struct tls_file ca, cert, key;
    struct tls_identity wanted; /* as given to tls_open */
    struct tls_identity self;
    SSL_CTX *context; /* connections hold their own */
    uint64_t cas;     /* a hash of the CA file that it was made from */
    int64_t expires_wall_s;
    struct tls_early early; /* of the last load */
    uint64_t polled_ms;
    bool failure_logged; /* since the files last changed */
    struct tls_stats stats;
    bool may_be_expired; /* only during the first load */
    struct tls_expired expired[TLS_EXPIRED_MAX];
};

/* The identity in a certificate: exactly one URI of our scheme. 0, or ERR_INVALID with a text. */
int tls_certificate_identity(X509 *certificate, struct tls_identity *ret, struct err *err);
/* The verify callback of every context: after OpenSSL's own checks, identity against what the connection expects
 * (tls_conn.c). */
int tls_conn_verify(int good, X509_STORE_CTX *store);
/* Records a peer's certificate for tls_expired_peers. */
void tls_expired_note(struct tls *tls, X509 *certificate);
/* Removes that record, because the peer has connected with a valid certificate. */
void tls_expired_forget(struct tls *tls, const struct tls_identity *peer);
/* Whether the current verification error is the expiry of the leaf. OpenSSL has checked its signature by then. */
bool tls_leaf_expired(X509_STORE_CTX *store);
/* The newest error in OpenSSL's queue as text, which is emptied; "" if there was none. */
const char *tls_error_text(void);
/* Returns when the first of these certificates ends, in seconds of the wall clock. */
int64_t tls_chain_end(STACK_OF(X509) * chain);

/* ---- tls_ticket.c ---- */

/* Gives a new context the keys of its tickets, from the text of the private key and the digest of that of the CAs. */
bool tls_tickets_prepare(struct tls *tls, SSL_CTX *context, uint8_t *key, size_t key_len,
                         uint8_t cas[SHA256_DIGEST_LENGTH]);
/* An accepted connection gives a ticket, or takes one. */
void tls_tickets_issue(SSL *ssl);
/* Offers the ticket in the handshake, if it is still good. */
void tls_ticket_show(const struct tls_ticket *ticket, const struct tls *tls, SSL *ssl);
/* Keeps the ticket that has come after the handshake. Returns false while one may still come. */
bool tls_ticket_keep(struct tls_ticket *ticket, const struct tls *tls, const SSL *ssl);

#endif
