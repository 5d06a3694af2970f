/* SPDX-License-Identifier: Apache-2.0
 * Reads the text of the host's resolv.conf(5), and writes the one for tasks. Pure. */
#ifndef CONCLAVE_DNS_RESOLV_CONF_H
#define CONCLAVE_DNS_RESOLV_CONF_H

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
/* Appends a text that puts `own` before the host's servers, and our domain behind the host's search list.
 * The host's first two servers stay, so that tasks still find other names while their agent is down. */
void resolv_conf_for_tasks(const char *text, const char *own, struct buf *ret);

#endif
