/* SPDX-License-Identifier: Apache-2.0 */
#include "net/tls_ticket.h"

#include <openssl/core_names.h>
#include <openssl/kdf.h>

#include "base/clock.h"
#include "net/tls_private.h"

#define LIFE_S    (INT64_C(7) * 86400) /* the most that TLS 1.3 allows */
#define KEY_BYTES 80                   /* as SSL_CTX_set_tlsext_ticket_keys takes them */

static int64_t wall_s(void) {
    return (int64_t)(clock_wall_ms() / 1000);
}

/* Returns when a ticket for this session must end. Only a full handshake has checked the other side's chain. */
static int64_t session_end(const struct tls *tls, const SSL *ssl) {
    STACK_OF(X509) *chain = SSL_get0_verified_chain(ssl);
    int64_t ends = chain ? tls_chain_end(chain) : 0, longest = wall_s() + LIFE_S;
    if (tls->expires_wall_s < ends) ends = tls->expires_wall_s;
    return ends < longest ? ends : longest;
}

/* ---- the accepting side ---- */

static int on_issue(SSL *ssl, void *tls) {
    int64_t left_s = session_end(tls, ssl) - wall_s();
    return SSL_SESSION_set_timeout(SSL_get_session(ssl), left_s > 0 ? (long)left_s : 0) == 1;
}

static SSL_TICKET_RETURN on_shown(SSL *ssl, SSL_SESSION *session, const unsigned char *name, size_t name_len,
                                  SSL_TICKET_STATUS status, void *tls) {
    (void)ssl, (void)name, (void)name_len, (void)tls;
    bool genuine = status == SSL_TICKET_SUCCESS || status == SSL_TICKET_SUCCESS_RENEW;
    if (genuine && wall_s() < SSL_SESSION_get_time(session) + SSL_SESSION_get_timeout(session))
        return SSL_TICKET_RETURN_USE;
    return SSL_TICKET_RETURN_IGNORE_RENEW;
}

bool tls_tickets_prepare(struct tls *tls, SSL_CTX *context, uint8_t *key, size_t key_len,
                         uint8_t cas[SHA256_DIGEST_LENGTH]) {
    char digest[] = "SHA256", purpose[] = "conclave session tickets";
    const OSSL_PARAM input[] = {OSSL_PARAM_construct_utf8_string(OSSL_KDF_PARAM_DIGEST, digest, 0),
                                OSSL_PARAM_construct_octet_string(OSSL_KDF_PARAM_KEY, key, key_len),
                                OSSL_PARAM_construct_octet_string(OSSL_KDF_PARAM_SALT, cas, SHA256_DIGEST_LENGTH),
                                OSSL_PARAM_construct_octet_string(OSSL_KDF_PARAM_INFO, purpose, sizeof purpose - 1),
                                OSSL_PARAM_construct_end()};
    uint8_t keys[KEY_BYTES];
    EVP_KDF *hkdf = EVP_KDF_fetch(NULL, OSSL_KDF_NAME_HKDF, NULL);
    EVP_KDF_CTX *derivation = EVP_KDF_CTX_new(hkdf);
    bool good = derivation && EVP_KDF_derive(derivation, keys, sizeof keys, input) == 1 &&
                SSL_CTX_set_tlsext_ticket_keys(context, keys, sizeof keys) == 1 &&
                SSL_CTX_set_session_ticket_cb(context, on_issue, on_shown, tls) == 1;
    OPENSSL_cleanse(keys, sizeof keys);
    EVP_KDF_CTX_free(derivation);
    EVP_KDF_free(hkdf);
    return good;
}

void tls_tickets_issue(SSL *ssl) {
    static const unsigned char port[] = "link";
    if (SSL_set_session_id_context(ssl, port, sizeof port - 1) != 1) return;
    (void)SSL_clear_options(ssl, SSL_OP_NO_TICKET);
    (void)SSL_set_num_tickets(ssl, 1);
}

/* ---- the dialling side ---- */

/* OpenSSL spoils the session of a connection that is cut, so a connection and a ticket never share one. */
void tls_ticket_show(const struct tls_ticket *ticket, const struct tls *tls, SSL *ssl) {
    if (!ticket->session || ticket->reloads != tls->stats.reloads || wall_s() >= ticket->ends_wall_s) return;
    SSL_SESSION *copy = SSL_SESSION_dup(ticket->session);
    if (copy) (void)SSL_set_session(ssl, copy);
    SSL_SESSION_free(copy);
}

bool tls_ticket_keep(struct tls_ticket *ticket, const struct tls *tls, const SSL *ssl) {
    if (SSL_session_reused(ssl) || SSL_get_SSL_CTX(ssl) != tls->context) return true;
    if (!SSL_SESSION_has_ticket(SSL_get_session(ssl))) return false;
    tls_ticket_done(ticket);
    *ticket = (struct tls_ticket){SSL_SESSION_dup(SSL_get_session(ssl)), tls->stats.reloads, session_end(tls, ssl)};
    return true;
}

void tls_ticket_done(struct tls_ticket *ticket) {
    SSL_SESSION_free(ticket->session);
    *ticket = (struct tls_ticket){0};
}
