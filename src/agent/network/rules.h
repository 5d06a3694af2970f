/* SPDX-License-Identifier: Apache-2.0
 * Derives the agent's nftables table from its topology, as scripts for nft. Pure.
 *
 * The table has fixed chains (ruleset.c) and shared maps. This module remembers the elements that it has added, so the
 * script for a change has only what differs, and its cost does not grow with the number of services. */
#ifndef CONCLAVE_AGENT_NETWORK_RULES_H
#define CONCLAVE_AGENT_NETWORK_RULES_H

#include "agent/network/kernel/netfilter.h"
#include "agent/network/role_marks.h"
#include "agent/network/topology.h"

#define RULES_TABLE_BYTES  16
#define RULES_MAIN_CHAIN   "forward"
#define RULES_FLOWS_SET    "flows"    /* those from here that may stick to a copy, as flows_end_listed reads them */
#define RULES_UNLISTED_SET "unlisted" /* the copies with such a flow for which that set had no space */
#define RULES_UDP_PLACES   0x100u     /* is added to the place of a backend of a UDP port */

struct elements {
    struct element *items;
    size_t count;
};

struct rules { /* what the kernel has once the last script has run */
    bool loaded;
    struct network_settings settings;
    struct slab_table services; /* struct elements by virtual address */
    struct elements machine;
    uint64_t backends;
};

struct rules_change {
    struct buf script; /* empty: nothing differs */
    bool whole;        /* it replaces the table */
    uint32_t *left;    /* the copies that get no more clients from here; they ascend */
    size_t left_count;
    uint32_t *gone; /* the copies that a view has lost; another may still have them */
    size_t gone_count;
    bool redirects;            /* Flows that began before may lead where a new one would not, beyond those of `left`. */
    struct set_change *direct; /* the same as the script, if that only changes a few elements of services; or NULL */
    size_t direct_count;
};

void rules_init(struct rules *r);
/* Forgets all, so that the next script replaces the table. */
void rules_forget(struct rules *r);
/* Makes the script that brings the table up to the topology, or removes it if the topology is empty. */
void rules_derive(struct rules *r, struct topology *p, struct rules_change *ret);
void rules_change_done(struct rules_change *change);
/* Sets the ports of `ret` to the TCP ports that the rules publish on all addresses. Allocates from the arena. */
void rules_tcp_ports(const struct rules *r, struct arena *arena, Conclave__Networks__ProxyRoutes *ret);

/* ---- ruleset.c ---- */
void rules_table_name(const char *tag, char ret[RULES_TABLE_BYTES]);
/* Appends the commands that remove the table if there is one. */
void ruleset_print_removal(const char *tag, struct buf *ret);
/* Appends the table without elements. */
void ruleset_print(const struct topology *p, struct buf *ret);

/* Writes the copies to which the virtual address of a service with Traefik labels leads, and returns their number. */
size_t rules_backends(const struct topology *p, uint32_t address, uint32_t ret[NETVIEW_COPIES_MAX]);

#endif
