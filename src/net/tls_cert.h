/* SPDX-License-Identifier: Apache-2.0
 * The files that tls.h reads: a CA, and what it signs for masters and agents.
 *
 * Files: NAME.pem (0644) and NAME.key (0600), each written whole under another name and renamed. What is there is
 * replaced only when that is asked for. */
#ifndef CONCLAVE_NET_TLS_CERT_H
#define CONCLAVE_NET_TLS_CERT_H

#include <stdbool.h>
#include <stdint.h>

#include "base/err.h"
#include "net/tls_authority.h"

#define TLS_CERT_DAYS_MAX 36500u

struct tls_cert_request {
    const char *dir;   /* where the CA is (ca.pem, ca.key) and the files go; exists */
    const char *name;  /* of the files: DIR/NAME.pem and DIR/NAME.key; no '/' */
    const char *hosts; /* as in struct tls_subject */
    unsigned days;     /* from now, at most TLS_CERT_DAYS_MAX; it begins five minutes ago, for clocks that differ */
    bool replace;      /* files that are there */
    int64_t age_s;     /* for tests: everything begins and ends so much earlier */
};

/* A new CA as DIR/ca.pem and DIR/ca.key, which can sign for one cluster or for several. ERR_EXISTS, ERR_INVALID,
 * ERR_IO. */
int tls_cert_ca(const struct tls_cert_request *request, struct err *err);
/* A certificate for `identity`, signed by the CA in DIR. ERR_NOT_FOUND without a CA; else as above. */
int tls_cert_sign(const struct tls_cert_request *request, const struct tls_identity *identity, struct err *err);

/* Reads the first certificate of a PEM file. ERR_NOT_FOUND, ERR_INVALID, ERR_IO. */
int tls_cert_info(const char *path, struct tls_cert_info *ret, struct err *err);

/* ---- certificates that renew themselves: one file has certificate and key, so that both change at once ---- */

#define TLS_LIFETIME_S (90ll * 86400)

/* ERR_INVALID unless the files are given in that way. */
int tls_cert_renewable(const struct tls_files *files, struct err *err);
/* Whether a third of its life is over, or it is not valid yet. */
bool tls_cert_due(const struct tls_cert_info *info);
/* Replaces the file, with mode 0600. */
int tls_cert_store(const char *path, const char *certificate, const struct tls_key_pair *pair, struct err *err);
/* Makes a key, signs it and stores both. */
int tls_cert_issue(const struct tls_authority *ca, const struct tls_subject *subject, const char *path,
                   struct err *err);

/* Whether clients cannot verify the first certificate of a PEM chain, because its issuer is neither in the chain nor
 * trusted by this host. It may take 100 ms to read the trust store. */
bool tls_chain_lacks_issuer(const char *pem);

#endif
