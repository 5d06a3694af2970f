/* SPDX-License-Identifier: Apache-2.0
 * The names below "conclave", and their records. Pure.
 *
 *   web.conclave              A, AAAA   the machines that have a healthy copy
 *   _web._tcp.conclave        SRV       the first TCP port of each copy; likewise _udp
 *   _http._tcp.web.conclave   SRV       the port "http" of each copy
 *   10-0-0-7.web.conclave     A, AAAA   the target of an SRV record, which spells its own address
 *
 * The names of Marathon's apps (wire/app_names.h) have the same kinds of records. */
#ifndef CONCLAVE_AGENT_DNS_DOMAIN_H
#define CONCLAVE_AGENT_DNS_DOMAIN_H

#include "base/rng.h"
#include "conclave/link.pb-c.h"
#include "agent/dns/message.h"
#include "wire/app_names.h"

#define DOMAIN_NAME "conclave"

struct domain_name {
    enum domain_kind {
        DOMAIN_OUTSIDE,
        DOMAIN_NOTHING,
        DOMAIN_APEX,
        DOMAIN_BRANCH, /* it has no records, but names below it have */
        DOMAIN_SERVICE,
        DOMAIN_PORT,
        DOMAIN_ADDRESS
    } kind;
    char service[APP_LOOKUP_BYTES]; /* whose endpoints the answer needs; "" if it needs none */
    char port[DNS_LABEL_MAX + 1];   /* "" stands for the first one, and of an app for all */
    const char *app_zone;           /* NULL: it is no name of an app */
    bool udp;
    uint8_t address[16];
    size_t address_len;
};

void domain_name_read(const struct dns_query *query, struct domain_name *ret);
/* Writes the whole reply for a name of the domain. `endpoints` is NULL if the name needs none. */
void domain_reply(const struct dns_query *query, const Conclave__Link__Endpoints *endpoints, uint32_t ttl_s,
                  struct rng *rng, struct dns_reply *ret);

#endif
