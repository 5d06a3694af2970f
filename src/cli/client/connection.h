/* SPDX-License-Identifier: Apache-2.0
 * How the CLI reaches masters, and who it is there. It is the same for all requests of one command.
 *
 * With a CA it accepts any master of that CA, under any host name, and no agent. Without one, HTTPS is checked as a
 * browser does, for a proxy in front of the masters. A secret is never sent without TLS. */
#ifndef CONCLAVE_CLI_CLIENT_CONNECTION_H
#define CONCLAVE_CLI_CLIENT_CONNECTION_H

#include <curl/curl.h>
#include <stdbool.h>

struct connection {      /* NULL and "" mean none */
    const char *ca;      /* path of a PEM file */
    const char *token;   /* a principal's secret */
    const char *socket;  /* a master's admin socket, through which all masters are asked; it overrides the others */
    const char *cluster; /* with a CA: the cluster ID that a master's certificate must name */
    bool learns_cluster; /* if `cluster` is empty, the first verified master sets it */
    bool by_login;       /* the token is that of conclave login */
    bool by_job;         /* the token is that of the job in which this command runs */
    bool https;          /* also without a CA and a token */
    bool direct;         /* never reach a master through another one */
};

void connection_set(const struct connection *connection); /* copies it */
const struct connection *connection_get(void);            /* its texts are never NULL */
/* Returns the certificates in the CA file as PEM text, or NULL if there are none. The rest of the file is omitted,
 * because a saved login also contains the API token. The text is valid until the next call of connection_set(). */
const char *connection_ca_pem(void);
/* Whether requests go without TLS and credentials, so that agents can be asked directly. */
bool connection_is_plain(void);
/* Returns a handle for a request of this path, never NULL. An anonymous one is plain HTTP. */
CURL *connection_open(const char *host_port, const char *path, bool anonymous);
/* Returns whether the handshake failed because the server is a master of another cluster with the same CA. */
bool connection_met_other_cluster(CURL *easy);
/* Whether the server's certificate was rejected because it has expired or is not valid yet. */
bool connection_met_wrong_dates(CURL *easy);

#endif
