/* SPDX-License-Identifier: Apache-2.0
 * The names that Mesos-DNS and DC/OS give to an app of Marathon, here of /shop/db. Pure.
 *
 *   db-shop.marathon.mesos, db.shop.marathon.mesos         the container on a CNI network, and else its machine
 *   db-shop.marathon.autoip.dcos.thisdcos.directory        the same
 *   db-shop.marathon.slave.mesos                           its machine
 *   db-shop.marathon.agentip.dcos.thisdcos.directory       the same
 *   db-shop.marathon.containerip.dcos.thisdcos.directory   the container on any network
 *   _db-shop._tcp.marathon.mesos                           SRV: all TCP ports; likewise _udp, and in each zone
 *   _sql._db-shop._tcp.marathon.mesos                      SRV: the port "sql" */
#ifndef CONCLAVE_WIRE_APP_NAMES_H
#define CONCLAVE_WIRE_APP_NAMES_H

#include <stdbool.h>

#define APP_LABEL_BYTES  64
#define APP_LOOKUP_BYTES 128
#define APP_ZONE         "marathon.mesos"

enum app_address { APP_ADDRESS_MACHINE, APP_ADDRESS_ROUTABLE, APP_ADDRESS_CONTAINER };

struct app_name {
    const char *zone; /* static */
    enum app_address address;
    char label[APP_LABEL_BYTES];
    bool of_ports, udp;
    char port[APP_LABEL_BYTES]; /* "": all */
};

/* Writes the parts of an app's id in reverse, as one label of DNS. Different ids may have the same. Returns `ret`. */
char *app_label(const char *id, char ret[APP_LABEL_BYTES]);
/* Reads a name in lower case, without the last dot. False: it has none of these forms. */
bool app_name_read(const char *text, struct app_name *ret);
/* Writes the name that an agent asks the leader for. All names that need the same addresses have the same. */
void app_name_lookup(const struct app_name *name, char ret[APP_LOOKUP_BYTES]);

#endif
