/* SPDX-License-Identifier: Apache-2.0
 * What fabric.c, attachments.c, path_ends.c, troubles.c and sweep.c share. */
#ifndef CONCLAVE_AGENT_NETWORK_PRIVATE_H
#define CONCLAVE_AGENT_NETWORK_PRIVATE_H

#include "agent/network/encryption.h"
#include "agent/network/conntrack_shares.h"
#include "agent/network/docker.h"
#include "agent/network/fabric.h"
#include "agent/network/firewall/paths.h"
#include "agent/network/forwarding.h"
#include "agent/network/gateways.h"
#include "agent/network/ipv6/control.h"
#include "agent/network/kernel/netfilter.h"
#include "agent/network/nft.h"
#include "agent/network/probes.h"
#include "agent/network/proxy_writer.h"
#include "agent/network/review.h"
#include "agent/network/route_receipt.h"
#include "agent/network/rules.h"
#include "agent/network/standby_control.h"
#include "agent/network/storage_guard.h"
#include "agent/network/tenants.h"
#include "agent/network/tunnel.h"

#define KEPT_FILE      "networks"  /* in meta/: a conclave.networks.Kept, sealed */
#define KEPT_MAGIC     0x4e534e43u /* "CNSN" */
#define KEPT_BYTES_MAX (128u << 20)

struct attached_copy {
    struct local_copy copy;
    struct fabric *fabric;
    struct instance *task;
    bool ruled;             /* The script that runs, or an earlier one, has its rules. */
    bool answered;          /* Its preparer has been told to go on, or why it cannot. */
    uint16_t check_port;    /* of a copy of the proxy; 0: it has none */
    uint64_t names_version; /* of the topology, when its /etc/hosts was last right; 0: never */
};

struct fabric {
    struct fabric_options options;
    struct topology topology;
    struct rules rules;
    struct tunnel tunnel;
    struct encryption encryption;
    struct gateways gateways;
    struct standby_control standby;
    struct review review;
    struct tenants tenants;
    struct storage_guard storage;
    struct conntrack_shares conntrack;
    struct forwarding forwarding;
    struct docker_forwarding docker;
    struct ipv6_control ipv6;
    struct proxy_writer proxy;
    struct route_receipt receipt;
    struct nft_run nft;
    struct rules_change change;                     /* that nft is applying */
    int lock_fd, routes_fd, firewall_fd, probes_fd; /* -1 while there is no network */
    uv_timer_t tick, soon;
    unsigned ticks, ticks_running, ticks_locked_out; /* in all; of this run of nft; with the lock in other hands */
    unsigned hosts_rewrites;                         /* since the last tick */
    bool recovered, closing;
    bool present;        /* The kernel may have something of ours. */
    bool unsaved;        /* The views differ from the file. */
    uint32_t generation; /* of the firewall, when the table was last seen */
    uint64_t table;      /* firewall_table; 0: not known */

    /* what is wrong */
    struct err failure, tunnel_failure; /* code 0: nothing */
    struct probe_findings findings;
    struct paths paths;
    struct fabric_alarm alarms[FABRIC_ALARMS_MAX];
    size_t alarm_count;

    uint64_t transactions, repairs;
};

/* ---- attachments.c ---- */
/* The next script has the rules of all copies that are admitted. */
void attachments_ruled(struct fabric *f);
/* Their rules stand: lets waiting preparers go on, and renews the names of the others. */
void attachments_serve(struct fabric *f);
/* Tells all waiting preparers why they cannot go on. */
void attachments_refuse(struct fabric *f, const char *why);
struct attached_copy *attachment_new(struct fabric *f, struct instance *task, const struct launch_task *launched);
void attachment_free(struct attached_copy *attached);

/* ---- path_ends.c ---- */
/* Probes the host's firewall. Call it once a second, while the table stands. */
void path_ends_probe(struct fabric *f);

/* ---- sweep.c ---- */
/* Removes the interfaces of copies that have this tag, and the tunnel if that is theirs. */
int interfaces_sweep(const char *tag, struct err *err);

/* ---- troubles.c ---- */
/* Derives the alarms, and says so if they have changed. */
void troubles_judge(struct fabric *f);

#endif
