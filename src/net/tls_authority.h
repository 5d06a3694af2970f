/* SPDX-License-Identifier: Apache-2.0
 * A certificate authority in memory, and the certificates that it signs. ECDSA on P-256 with SHA-256. Keys and
 * certificates are passed as PEM text.
 *
 * The trust bundle has one CA certificate, or several while the CA is being replaced. The one that belongs to the
 * authority's key signs. */
#ifndef CONCLAVE_NET_TLS_AUTHORITY_H
#define CONCLAVE_NET_TLS_AUTHORITY_H

#include "net/tls.h"

#define TLS_KEY_MAX    4096 /* bytes of each as text, with its terminator */
#define TLS_PEM_MAX    16384
#define TLS_HOSTS_MAX  4096
#define TLS_BACKDATE_S 300 /* a certificate is valid so long before it is made, for clocks that differ */

struct tls_key_pair {
    char private_key[TLS_KEY_MAX], public_key[TLS_KEY_MAX];
};
int tls_key_pair_make(struct tls_key_pair *ret, struct err *err);

struct tls_validity {
    int64_t seconds;
    int64_t age_s;         /* it begins and ends so much earlier */
    int64_t begins_wall_s; /* it begins no later than this; 0: no limit */
};

struct tls_subject {
    struct tls_identity identity;
    const char *hosts; /* addresses and names that HTTPS clients check, between commas; may be NULL */
    struct tls_validity validity;
};

struct tls_cert_info {
    char identity[TLS_URI_MAX]; /* "" for a CA */
    char hosts[TLS_HOSTS_MAX];  /* between commas */
    uint64_t issuer;            /* hash of the id of the key that signed it; 0: it names none */
    bool ca;
    int64_t begins_wall_s, ends_wall_s;
};
/* Describes the first certificate in the text, without verifying it. ERR_INVALID: there is none. */
int tls_cert_describe(const char *pem, struct tls_cert_info *ret);

/* Makes the self-signed certificate of a new CA. */
int tls_authority_make(const char *private_key, struct tls_validity validity, char ret[TLS_PEM_MAX], struct err *err);

struct tls_authority {
    char bundle[TLS_PEM_MAX], private_key[TLS_KEY_MAX];
    uint64_t trust;              /* tls_trust of what it signs */
    struct x509_st *certificate; /* private, like the next */
    struct evp_pkey_st *key;
};
/* Reads the bundle and the key. ERR_NOT_FOUND, ERR_IO; ERR_INVALID if they do not belong together. */
int tls_authority_open(const char *bundle_path, const char *key_path, struct tls_authority **ret, struct err *err);
/* NULL is allowed. */
void tls_authority_close(struct tls_authority *ca);
/* Signs a public key. ERR_INVALID: it is no P-256 key, or a host is neither an address nor a name. */
int tls_authority_sign(const struct tls_authority *ca, const struct tls_subject *subject, const char *public_key,
                       char ret[TLS_PEM_MAX], struct err *err);
/* Whether a CA of the bundle has signed the first certificate in the text. Its times are not checked. */
bool tls_authority_signed(const struct tls_authority *ca, const char *pem);

/* Whether the first certificate in the text belongs to the private key. */
bool tls_key_matches(const char *private_key, const char *pem);

/* Sums up whom a process trusts and who signed its certificate, to notice a change of either. It is never 0. */
uint64_t tls_trust(const char *bundle, uint64_t issuer);

#endif
