/* SPDX-License-Identifier: Apache-2.0
 * One TLS connection as a pure engine between the socket's bytes and ours. Bytes go in and come out, nothing blocks,
 * and it knows no socket. Inside src/net only.
 *
 *   new --> handshake: tls_conn_in and tls_conn_start make output
 *       --> ready: tls_conn_out encrypts, tls_conn_in decrypts
 *
 * Bounds: TLS_HANDSHAKE_BYTES of input before it is ready, one record of 16 KiB of input held, and TLS_OUTPUT_BYTES of
 * output beside that of tls_conn_out (answers to the peer). */
#ifndef CONCLAVE_NET_TLS_CONN_H
#define CONCLAVE_NET_TLS_CONN_H

#include "base/buf.h"
#include "net/tls.h"
#include "net/tls_ticket.h"

#define TLS_HANDSHAKE_BYTES (64u << 10)
#define TLS_OUTPUT_BYTES    (64u << 10)

struct tls_conn; /* opaque */

/* `accepted`: the other side began. NULL without memory. */
struct tls_conn *tls_conn_new(struct tls *tls, bool accepted, const struct tls_expect *expect);
/* Accepts a client of HTTPS. It may show no certificate, and is TLS_NOBODY then, or any one of this cluster. */
struct tls_conn *tls_conn_accept_anybody(struct tls *tls);
void tls_conn_free(struct tls_conn *c); /* NULL is allowed */

/* These two come before the handshake. The first lets the other side of an accepted connection resume sessions. The
 * second resumes one if it can, and else puts the new ticket there. That is borrowed while the connection has input. */
void tls_conn_issue_tickets(struct tls_conn *c);
void tls_conn_resume(struct tls_conn *c, struct tls_ticket *ticket);

/* Output that waits to be sent is appended to the buffer by the functions below. The first bytes of the dialling side.
 * 0, ERR_NOMEM. */
int tls_conn_start(struct tls_conn *c, struct buf *out, struct err *err);

/* Decrypts received bytes and gives them to `plain` piece by piece. It may return false to stop: the rest is dropped,
 * and the connection must not be used again. `out` may get output on errors too: an alert, which must be sent. Returns
 * 0; ERR_PARSE (not TLS, or broken), ERR_FORBIDDEN (the certificate is refused, here or there), ERR_LIMIT, ERR_CLOSED
 * (the other side says it ends). The text says what to do where that is known. */
int tls_conn_in(struct tls_conn *c, const uint8_t *data, size_t len, struct buf *out,
                bool (*plain)(void *ctx, const uint8_t *data, size_t len), void *ctx, struct err *err);

/* Encrypts; ready only. 0, ERR_NOMEM, ERR_IO. */
int tls_conn_out(struct tls_conn *c, const uint8_t *data, size_t len, struct buf *out, struct err *err);

/* Appends the alert that tells an orderly end from a cut connection. */
void tls_conn_end(struct tls_conn *c, struct buf *out);

/* The handshake is over on our side: the other certificate is good, and its identity what was expected. (A dialling
 * side is ready before it knows that its own certificate was accepted.) */
bool tls_conn_ready(const struct tls_conn *c);
/* Valid once ready. */
const struct tls_identity *tls_conn_peer(const struct tls_conn *c);

/* What the first bytes of a connection are, for a clear error where only one side has TLS. */
bool tls_bytes_are_tls(const uint8_t *data, size_t len);

#endif
