/* SPDX-License-Identifier: Apache-2.0
 * Reads the text of the host's resolv.conf(5), and writes the one for tasks. Pure. */
#ifndef CONCLAVE_AGENT_DNS_RESOLV_CONF_H
#define CONCLAVE_AGENT_DNS_RESOLV_CONF_H

#include "base/buf.h"

#define RESOLV_CONF_PATH   "/etc/resolv.conf"
#define RESOLV_CONF_MAX    16384 /* bytes that are read of it */
#define RESOLV_SERVERS_MAX 3

struct resolv_servers {
    char hosts[RESOLV_SERVERS_MAX][64];
    unsigned count;
};

/* Lists the name servers other than `own`. As in the C library, a text that names none means 127.0.0.1. */
void resolv_conf_servers(const char *text, const char *own, struct resolv_servers *ret);
/* Appends a text with the servers `agent` and `relay`, and with our domain behind the host's search list. None of the
 * host's servers stays, because a resolver may ask any server first, and believe that it knows no service. */
void resolv_conf_for_tasks(const char *text, const char *agent, const char *relay, struct buf *ret);

#endif
