/* SPDX-License-Identifier: Apache-2.0
 * See tls_conn.h. OpenSSL reads and writes through a BIO of our own. It reads from the bytes that were just received,
 * and appends to the caller's buffer. So nothing is copied twice, and no buffer of OpenSSL grows. */
#include "net/tls_conn.h"

#include <inttypes.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "net/tls_private.h"

#define PLAIN_BYTES     16384 /* of one record */
#define RECORD_OVERHEAD 32    /* header, type and tag of one: 22 */

struct tls_conn {
    struct tls *tls; /* counts only; the context is held by `ssl` */
    SSL *ssl;
    struct tls_expect expect;
    struct tls_identity peer;
    bool accepted, ready, failed, any_role;
    uint64_t cas; /* of `tls`, when they last accepted the peer */
    size_t handshake_bytes;
    struct tls_ticket *ticket; /* where the next one goes; NULL: none is awaited */
    const uint8_t *in;         /* received, not yet read; valid inside tls_conn_in only */
    size_t in_len;
    struct buf *out;    /* of the call under way */
    struct err refusal; /* why the verify callback refused the other certificate */
};

/* ---- the BIO ---- */

static int bio_read(BIO *bio, char *to, int size) {
    struct tls_conn *c = BIO_get_data(bio);
    BIO_clear_retry_flags(bio);
    if (c->in_len == 0 || size <= 0) {
        BIO_set_retry_read(bio);
        return -1;
    }
    size_t n = c->in_len < (size_t)size ? c->in_len : (size_t)size;
    memcpy(to, c->in, n);
    c->in += n;
    c->in_len -= n;
    return (int)n;
}

static int bio_write(BIO *bio, const char *from, int size) {
    struct tls_conn *c = BIO_get_data(bio);
    BIO_clear_retry_flags(bio);
    if (!c->out || size <= 0) return -1;
    return buf_append(c->out, from, (size_t)size) == 0 ? size : -1;
}

static long bio_ctrl(BIO *bio, int what, long number, void *pointer) {
    (void)bio, (void)number, (void)pointer;
    return what == BIO_CTRL_FLUSH;
}

static int bio_create(BIO *bio) {
    BIO_set_init(bio, 1);
    return 1;
}

static BIO_METHOD *bio_method(void) {
    static BIO_METHOD *method; /* until the process ends */
    if (method) return method;
    method = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "conclave");
    CHECK(method);
    CHECK(BIO_meth_set_read(method, bio_read) && BIO_meth_set_write(method, bio_write) &&
          BIO_meth_set_ctrl(method, bio_ctrl) && BIO_meth_set_create(method, bio_create));
    return method;
}

/* ---- who it is ---- */

static int identity_check(const struct tls_conn *c, const struct tls_identity *peer, struct err *err) {
    char text[TLS_URI_MAX];
    (void)tls_identity_format(peer, text);
    if (memcmp(peer->cluster_id, c->tls->self.cluster_id, sizeof peer->cluster_id) != 0)
        return err_set(err, ERR_FORBIDDEN, "the peer certificate is for %s, which belongs to another cluster", text);
    if (!c->any_role && peer->role != c->expect.role && !(c->expect.or_master && peer->role == TLS_MASTER))
        return err_set(err, ERR_FORBIDDEN, "the peer certificate is for %s; expected role %s", text,
                       tls_role_name(c->expect.role));
    if (*c->expect.name && strcmp(peer->name, c->expect.name) != 0)
        return err_set(err, ERR_FORBIDDEN, "the peer certificate is for %s; expected agent %s", text, c->expect.name);
    if (c->expect.node && peer->node != c->expect.node)
        return err_set(err, ERR_FORBIDDEN, "the peer certificate is for %s; expected node %" PRIu64, text,
                       c->expect.node);
    return 0;
}

static int peer_take(struct tls_conn *c, X509 *certificate) {
    struct tls_identity peer;
    int rc = certificate ? tls_certificate_identity(certificate, &peer, &c->refusal)
                         : err_set(&c->refusal, ERR_FORBIDDEN, "the TLS session has no peer certificate");
    if (rc == 0) rc = identity_check(c, &peer, &c->refusal);
    if (rc == 0) c->peer = peer;
    return rc;
}

int tls_conn_verify(int good, X509_STORE_CTX *store) {
    SSL *ssl = X509_STORE_CTX_get_ex_data(store, SSL_get_ex_data_X509_STORE_CTX_idx());
    struct tls_conn *c = SSL_get_app_data(ssl);
    if (!good) {
        if (tls_leaf_expired(store)) tls_expired_note(c->tls, X509_STORE_CTX_get_current_cert(store));
        (void)err_set(&c->refusal, ERR_FORBIDDEN, "certificate verification failed: %s",
                      X509_verify_cert_error_string(X509_STORE_CTX_get_error(store)));
        return 0;
    }
    if (X509_STORE_CTX_get_error_depth(store) != 0 || peer_take(c, X509_STORE_CTX_get_current_cert(store)) == 0)
        return 1;
    X509_STORE_CTX_set_error(store, X509_V_ERR_APPLICATION_VERIFICATION);
    return 0;
}

/* ---- making and freeing ---- */

struct tls_conn *tls_conn_new(struct tls *tls, bool accepted, const struct tls_expect *expect) {
    struct tls_conn *c = calloc(1, sizeof *c);
    BIO *bio = c ? BIO_new(bio_method()) : NULL;
    if (bio) c->ssl = SSL_new(tls->context);
    if (!bio || !c->ssl) {
        BIO_free(bio);
        free(c);
        return NULL;
    }
    c->tls = tls;
    c->cas = tls->cas;
    c->accepted = accepted;
    c->expect = *expect;
    BIO_set_data(bio, c);
    SSL_set_bio(c->ssl, bio, bio);
    SSL_set_app_data(c->ssl, c);
    /* An agent's certificate may be made for its link alone, where it is the client. */
    if (expect->role == TLS_AGENT) (void)SSL_set_purpose(c->ssl, X509_PURPOSE_SSL_CLIENT);
    if (accepted)
        SSL_set_accept_state(c->ssl);
    else
        SSL_set_connect_state(c->ssl);
    return c;
}

struct tls_conn *tls_conn_accept_anybody(struct tls *tls) {
    struct tls_conn *c = tls_conn_new(tls, true, &(struct tls_expect){0});
    if (!c) return NULL;
    c->any_role = true;
    SSL_set_verify(c->ssl, SSL_VERIFY_PEER, tls_conn_verify);
    return c;
}

void tls_conn_issue_tickets(struct tls_conn *c) {
    CHECK(c->accepted && !c->any_role);
    tls_tickets_issue(c->ssl);
}

void tls_conn_resume(struct tls_conn *c, struct tls_ticket *ticket) {
    CHECK(!c->accepted);
    c->ticket = ticket;
    tls_ticket_show(ticket, c->tls, c->ssl);
}

void tls_conn_free(struct tls_conn *c) {
    if (!c) return;
    SSL_free(c->ssl);
    free(c);
}

bool tls_conn_ready(const struct tls_conn *c) {
    return c->ready;
}

const struct tls_identity *tls_conn_peer(const struct tls_conn *c) {
    return &c->peer;
}

bool tls_bytes_are_tls(const uint8_t *data, size_t len) {
    return len > 0 && data[0] >= 20 && data[0] <= 23 && (len < 2 || data[1] == 3);
}

/* ---- bytes ---- */

/* SSL_get_error needs an empty queue of errors. Looking at it is much cheaper than clearing it. */
static void errors_clear(void) {
    if (ERR_peek_error()) ERR_clear_error();
}

/* Why OpenSSL gave up, as an error of ours. */
static int failure(struct tls_conn *c, struct err *err) {
    unsigned long code = ERR_peek_error();
    int reason = ERR_GET_REASON(code);
    bool told = code && reason > SSL_AD_REASON_OFFSET; /* an alert: the other side gave up */
    const char *text = code ? ERR_reason_error_string(code) : NULL;
    if (!c->failed && !c->ready) c->tls->stats.handshake_errors++;
    c->failed = true;
    ERR_clear_error();
    if (c->refusal.code) return err_set(err, ERR_FORBIDDEN, "TLS: %s", c->refusal.text);
    if (told) return err_set(err, ERR_FORBIDDEN, "TLS: closed by the peer (%s); see the peer's log", text ? text : "?");
    return err_set(err, ERR_PARSE, "TLS: %s", text ? text : "broken");
}

/* Ends the connection if its peer's CA was removed. A certificate may expire while the connection is open. */
static int trust_check(struct tls_conn *c, struct err *err) {
    if (c->cas == c->tls->cas) return 0;
    X509 *peer = SSL_get0_peer_certificate(c->ssl);
    X509_STORE_CTX *check = peer ? X509_STORE_CTX_new() : NULL;
    bool is_trusted = !peer;
    if (check && X509_STORE_CTX_init(check, SSL_CTX_get_cert_store(c->tls->context), peer,
                                     SSL_get_peer_cert_chain(c->ssl)) == 1) {
        X509_STORE_CTX_set_flags(check, X509_V_FLAG_NO_CHECK_TIME);
        is_trusted = X509_verify_cert(check) == 1;
    }
    X509_STORE_CTX_free(check);
    ERR_clear_error();
    c->cas = c->tls->cas;
    return is_trusted ? 0 : err_set(err, ERR_CLOSED, "TLS: the CA of the peer's certificate is no longer trusted");
}

static int handshake(struct tls_conn *c, struct err *err) {
    ERR_clear_error();
    int rc = SSL_do_handshake(c->ssl);
    if (rc != 1) return SSL_get_error(c->ssl, rc) == SSL_ERROR_WANT_READ ? 0 : failure(c, err);
    bool resumed = SSL_session_reused(c->ssl); /* then OpenSSL has not called tls_conn_verify */
    if (resumed && peer_take(c, SSL_get0_peer_certificate(c->ssl))) return failure(c, err);
    c->ready = true;
    tls_expired_forget(c->tls, &c->peer);
    c->tls->stats.handshakes++;
    c->tls->stats.resumptions += resumed;
    return 0;
}

int tls_conn_start(struct tls_conn *c, struct buf *out, struct err *err) {
    c->out = out;
    int rc = handshake(c, err);
    c->out = NULL;
    return rc;
}

static int decrypt(struct tls_conn *c, bool (*plain)(void *ctx, const uint8_t *data, size_t len), void *ctx,
                   struct err *err) {
    uint8_t bytes[PLAIN_BYTES];
    for (;;) {
        size_t n = 0;
        errors_clear();
        int rc = SSL_read_ex(c->ssl, bytes, sizeof bytes, &n);
        if (rc != 1) {
            int why = SSL_get_error(c->ssl, rc);
            if (why == SSL_ERROR_WANT_READ) return 0;
            if (why == SSL_ERROR_ZERO_RETURN) return err_set(err, ERR_CLOSED, "TLS: closed by the peer");
            return failure(c, err);
        }
        if (!plain(ctx, bytes, n) || (c->in_len == 0 && !SSL_has_pending(c->ssl))) return 0;
    }
}

int tls_conn_in(struct tls_conn *c, const uint8_t *data, size_t len, struct buf *out,
                bool (*plain)(void *ctx, const uint8_t *data, size_t len), void *ctx, struct err *err) {
    if (c->failed) return err_set(err, ERR_CLOSED, "TLS: connection closed");
    size_t before = out->len;
    int rc = 0;
    c->in = data;
    c->in_len = len;
    c->out = out;
    if (!c->ready) {
        c->handshake_bytes += len;
        rc = handshake(c, err);
        if (rc == 0 && !c->ready && c->handshake_bytes > TLS_HANDSHAKE_BYTES)
            rc = err_set(err, ERR_LIMIT, "TLS: the handshake exceeds %u bytes", TLS_HANDSHAKE_BYTES);
    }
    if (rc == 0 && c->ready) rc = trust_check(c, err);
    if (rc == 0 && c->ready) rc = decrypt(c, plain, ctx, err);
    if (rc == 0 && c->ready && c->ticket && tls_ticket_keep(c->ticket, c->tls, c->ssl)) c->ticket = NULL;
    if (rc == 0 && out->len > before && out->len > TLS_OUTPUT_BYTES)
        rc = err_set(err, ERR_LIMIT, "TLS: the peer is sending data without reading responses");
    c->in = NULL;
    c->in_len = 0;
    c->out = NULL;
    if (rc) c->failed = true;
    return rc;
}

int tls_conn_out(struct tls_conn *c, const uint8_t *data, size_t len, struct buf *out, struct err *err) {
    CHECK(c->ready);
    if (c->failed) return err_set(err, ERR_CLOSED, "TLS: connection closed");
    struct buf *before = c->out; /* of a tls_conn_in that is under way around us */
    c->out = out;
    int rc = trust_check(c, err);
    size_t records = len / PLAIN_BYTES + 1;
    if (rc == 0 && !buf_reserve(out, len + records * RECORD_OVERHEAD)) rc = err_set(err, ERR_NOMEM, "out of memory");
    while (len > 0 && rc == 0) {
        size_t n = 0;
        errors_clear();
        if (SSL_write_ex(c->ssl, data, len, &n) != 1)
            rc = out->failed ? err_set(err, ERR_NOMEM, "out of memory") : failure(c, err);
        data += n;
        len -= n;
    }
    c->out = before;
    if (rc) c->failed = true;
    return rc;
}

void tls_conn_end(struct tls_conn *c, struct buf *out) {
    if (!c->ready || c->failed) return;
    c->out = out;
    (void)SSL_shutdown(c->ssl);
    ERR_clear_error();
    c->out = NULL;
}
