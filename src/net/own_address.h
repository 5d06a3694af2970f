/* SPDX-License-Identifier: Apache-2.0
 * Which of its addresses this host gives to others. A floating address is never chosen. */
#ifndef CONCLAVE_NET_OWN_ADDRESS_H
#define CONCLAVE_NET_OWN_ADDRESS_H

#include <net/if.h>

#include "net/address.h"

enum host_address_kind { HOST_ADDRESS_ABSENT, HOST_ADDRESS_OWN, HOST_ADDRESS_FLOATING };

/* A floating address is a /32 with a lifetime of a few seconds, as examples/floating-ip assigns it. The prefix alone
 * proves nothing, because some clouds lease a /32 to every host. An error results in HOST_ADDRESS_ABSENT. */
enum host_address_kind host_address_kind(uint32_t address);

/* The first IPv4 address that is not loopback, else 127.0.0.1. The port stays. */
void own_address_first(struct address *ret);
/* The source address of packets to `peer`, which may be a name. Nothing is sent to it. False: there is no route. */
bool own_address_towards(const struct address *peer, struct address *ret);
/* The source address of the IPv4 default route. False: there is none. */
bool own_address_default(struct address *ret);
/* Finds the interface that has this address. ERR_NOT_FOUND; ERR_IO if the interfaces cannot be listed. */
int own_address_interface(const struct address *address, char ret[IF_NAMESIZE]);
/* The first IPv4 address of an interface that is not link-local. False: there is none. */
bool own_address_on(const char *interface, struct address *ret);
/* Whether `address` is a number that no interface of this host has. */
bool own_address_lacks(const struct address *address);

#endif
