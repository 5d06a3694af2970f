/* SPDX-License-Identifier: Apache-2.0
 * TLS 1.3 for links, mutual: who this process is, whom it believes, and how it notices new certificates.
 *
 * A certificate carries its holder's identity as one URI in its subject alternative name:
 *
 *     conclave://CLUSTER-ID-IN-32-HEX-DIGITS/master/NODE-ID
 *     conclave://CLUSTER-ID-IN-32-HEX-DIGITS/agent/NAME
 *     conclave://CLUSTER-ID-IN-32-HEX-DIGITS/agent               shared by any number of agents
 *
 * A connection is accepted only when both certificates are valid now and come from the given CA; system CAs are never
 * asked. Both must name the same cluster and the role that the port is for, and the node id where it is known
 * beforehand; the agents' port also takes masters, which may relay. Host names and addresses prove nothing and are not
 * checked. The CA's key is the cluster's identity: its holder can make any certificate. HTTPS uses the same
 * certificates, but its clients need none (tls_conn.h).
 *
 * Certificates are read again when their files change. That is checked every TLS_POLL_MS, and at once after SIGHUP. New
 * connections use the new ones. Open ones go on, unless the CA that authenticated their peer is no longer trusted.
 * Files that cannot be used leave the old ones in place, and that is
 * logged. There is no revocation list: remove the member, or change the CA. Only the links of agents resume
 * sessions (tls_ticket.h).
 *
 * Not thread-safe; everything runs on the thread of the loop. */
#ifndef CONCLAVE_NET_TLS_H
#define CONCLAVE_NET_TLS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/err.h"

#define TLS_POLL_MS        10000
#define TLS_FILE_BYTES_MAX 65536          /* of a certificate, key or CA file */
#define TLS_NAME_MAX       64             /* bytes of an agent's name */
#define TLS_URI_MAX        128            /* bytes of an identity as text, terminator included */
#define TLS_ALARM_S        (30ll * 86400) /* a certificate that ends sooner raises an alarm */

enum tls_role { TLS_NOBODY, TLS_MASTER, TLS_AGENT };

struct tls_identity {
    enum tls_role role;
    uint8_t cluster_id[16];
    uint64_t node;               /* of a master, never 0; 0 of an agent */
    char name[TLS_NAME_MAX + 1]; /* of an agent; "" in a shared certificate */
};

/* What the other side of a connection must be; its cluster is always ours. */
struct tls_expect {
    enum tls_role role;
    uint64_t node;               /* 0: any */
    char name[TLS_NAME_MAX + 1]; /* of an agent; "": any */
    bool or_master;              /* a master is taken too, and the application looks at the identity */
};

/* Reads text[0..len) as an identity: exactly the form above, lower-case digits, a node id without leading zeros. 0, or
 * ERR_PARSE. */
int tls_identity_parse(const char *text, size_t len, struct tls_identity *ret);
/* Whether text[0..len) can name an agent: 1 to TLS_NAME_MAX letters, digits, '.', '-' or '_'. */
bool tls_name_valid(const char *text, size_t len);
/* The other way. */
const char *tls_identity_format(const struct tls_identity *identity, char ret[TLS_URI_MAX]);
const char *tls_role_name(enum tls_role role); /* "master" */

/* What a process is given: paths of PEM files. All or none. */
struct tls_files {
    const char *ca;   /* one or more CA certificates; several while a CA is being replaced */
    const char *cert; /* ours, and what stands between it and the CA */
    const char *key;  /* ours; not readable by others */
};

/* Rows for the flag table of a program with such files: TLS_FLAGS(files) */
#define TLS_FLAGS(files)                                                                                               \
    {"tls-ca",    FLAG_STRING,                                                                                         \
     &(files).ca, 0,                                                                                                   \
     3000,        false,                                                                                               \
     "FILE",      "cluster CA certificate (PEM); enables TLS together with --tls-cert and --tls-key"},                 \
        {"tls-cert", FLAG_STRING, &(files).cert, 0,                                                                    \
         3000,       false,       "FILE",        "TLS certificate, as created by `conclave cert`"},                    \
    {                                                                                                                  \
        "tls-key", FLAG_STRING, &(files).key, 0, 3000, false, "FILE",                                                  \
            "TLS private key; must be readable only by its owner"                                                      \
    }

struct tls; /* opaque */

/* Loads the files, whose names are copied, and checks that they fit each other. They must name `self`: its role and,
 * unless they are zero, its cluster id and node. *ret is NULL, with 0, when no file is given. Each error names the file
 * and what to do. ERR_INVALID: some but not all are given, others may read the key, or a certificate is expired or of
 * another CA, cluster, role or node. ERR_NOT_FOUND, ERR_IO. */
int tls_open(const struct tls_files *files, const struct tls_identity *self, struct tls **ret, struct err *err);
/* The same, but our own certificate may have expired. Peers reject it, and so learn why its holder is missing. */
int tls_open_expired(const struct tls_files *files, const struct tls_identity *self, struct tls **ret, struct err *err);
struct tls_early {
    int64_t until_wall_s; /* when a certificate of our chain begins; 0: all have begun, or something else is wrong */
    bool own;             /* it is ours, and those of the CAs have begun */
};
/* Says whether tls_open would fail because of this host's clock. */
struct tls_early tls_too_early(const struct tls_files *files, const struct tls_identity *self);
/* For the dialling side alone, and for no link: believes every certificate and has none of its own. NULL without
 * memory. */
struct tls *tls_open_blind(void);
/* No link uses it any more. NULL is allowed. */
void tls_close(struct tls *tls);

/* Who we are, by our certificate. */
const struct tls_identity *tls_self(const struct tls *tls);

/* Returns the trusted CA certificates as PEM text, without anything else that their file has. The caller frees it. */
char *tls_ca_pem(const struct tls *tls);

/* Reads the files again if they have changed and TLS_POLL_MS have gone by since the last look, or at once with `now`.
 * Logs what came of it. NULL is allowed. */
void tls_poll(struct tls *tls, uint64_t mono_ms, bool now);

/* Whether the last attempt to read the files has succeeded. */
bool tls_is_loaded(const struct tls *tls);

struct tls_stats {
    int64_t expires_s;      /* seconds until the first of our certificates (and the CA's) ends; negative: it has */
    uint64_t reloads;       /* times that new files were taken */
    uint64_t reload_errors; /* times that they could not be */
    uint64_t handshakes;    /* that ended well */
    uint64_t resumptions;   /* those of them that took a ticket */
    uint64_t handshake_errors;
};
void tls_stats(const struct tls *tls, struct tls_stats *ret);

#define TLS_EXPIRED_MAX 8

struct tls_expired {
    char identity[TLS_URI_MAX];
    int64_t ended_wall_s;
    uint64_t seen_ms; /* monotonic; 0: the entry is unused */
};
/* Returns TLS_EXPIRED_MAX entries: the certificates of our CA most recently rejected as expired. The peers have
 * not proved that they hold the keys, so use this only for diagnosis. */
const struct tls_expired *tls_expired_peers(const struct tls *tls);

/* Makes the SSL_CTX of a client accept only certificates that name a master. An agent's is from the same CA. */
void tls_demand_master(void *ssl_context);

#endif
