/* SPDX-License-Identifier: Apache-2.0
 * The directory agent/network connects this machine to the networks of stacks, and the fabric is its entrance.
 * docs/internals/DESIGN-NETWORKS.md gives the reasons. Its parts:
 *
 *   topology    what the leader has said, and what runs here
 *   rules       the nftables table that follows from it, which nft applies
 *   review      brings the connections that the kernel tracks up to those rules, by their verdicts
 *   tunnel      the device of VXLAN or WireGuard, and its routes
 *   encryption  the key for WireGuard, and what the leader hears of it
 *   probes      which peers answer
 *   firewall    whether the host's own firewall lets stacks through, along the paths that path_ends names
 *   forwarding  lets the host forward our packets, and no others
 *   docker      exempts our packets from the forward policy that Docker sets
 *   ipv6        the proxy that serves public TCP ports on IPv6 addresses
 *   proxy_writer  keeps the file of the cluster's Traefik up to date, in its proxy_directory
 *   route_receipt  tells the leader when the rules and that Traefik follow its views
 *   tenants     the tasks on the host's network, with their role_marks
 *   storage_guard  keeps them from storage servers for which their role has no grant
 *   conntrack_shares  keeps one role from filling the connection tracking table
 *   listeners   which public ports the host uses itself
 *   names       for /etc/hosts (hosts_file) and for the name servers (gateways)
 *   attachments lets the preparer of a copy go on when its rules stand
 *   troubles    the alarms
 *
 * The kernel is not touched before the first view comes, and all is removed when the last has gone. Rules and routes
 * outlive the agent, and the views are kept in meta/networks, so copies go on without an agent and without a leader. */
#ifndef CONCLAVE_AGENT_NETWORK_FABRIC_H
#define CONCLAVE_AGENT_NETWORK_FABRIC_H

#include <uv.h>

#include "agent/dns/masters_name.h"
#include "agent/host/spawn.h"
#include "agent/host/mark_groups.h"
#include "agent/store/store.h"
#include "agent/store/task_table.h"
#include "agent/task/launch.h"
#include "conclave/networks.pb-c.h"

#define FABRIC_ALARMS_MAX 8

struct fabric;
struct net;

struct fabric_options {
    uv_loop_t *loop;
    struct net *net;                   /* on that loop; borrowed */
    uv_loop_t *dns_loop;               /* of the name servers, which only read the topology */
    const struct store *store;         /* borrowed */
    uint32_t host;                     /* where tunnels reach this machine; 0: it has no IPv4 address */
    bool ingress;                      /* It has that attribute. */
    bool docker_forwarding;            /* the agent setting */
    const char *upstream;              /* the name server for all other names; NULL: those of the host. Borrowed */
    char standby_upstream[16];         /* the same while the agent is down, as an IPv4 address; or "" */
    struct masters_source masters;     /* for the name servers */
    const struct spawn_groups *groups; /* where wireguard-go lives, so that it outlasts the agent. Borrowed */
    const struct mark_groups *marks;   /* borrowed; NULL: the agent has no host */
    const char *bridge_subnet;         /* borrowed */
    int (*shim_fd)(const struct instance *task); /* returns a borrowed process descriptor, or -1 */
    int (*send)(void *ctx, uint16_t frame_type, const ProtobufCMessage *message); /* to the leader */
    void (*on_alarms_changed)(void *ctx);
    void *ctx;
};

struct fabric_alarm {
    const char *code; /* static */
    char text[160], next[160];
    char long_next[1024]; /* takes the place of `next` where the masters can keep it; "": none */
};

struct fabric_stats {
    uint64_t networks, backends, peers, peers_silent; /* now */
    uint64_t transactions, repairs;
    bool encrypted; /* It has a tunnel, and that is WireGuard. */
    bool address_public;
    bool has_ipv4;
    uint64_t ipv6_listeners, ipv6_connections;
};

/* Reads the views that an earlier process has kept. Returns NULL without memory. */
struct fabric *fabric_open(const struct fabric_options *options);
/* All tasks of earlier processes were added, and the agent may use its stored identity, so the rules may be written
 * and the tunnel started. Further calls do nothing. */
void fabric_recovered(struct fabric *f);
/* Another machine has this agent's identity. Removes the tunnel, and stops updating the kernel. */
void fabric_disconnect(struct fabric *f);
/* Leaves the kernel as it is. Run the loop until idle, and then call fabric_free, which takes NULL. */
void fabric_close(struct fabric *f);
void fabric_free(struct fabric *f);

/* A leader has announced this feature level. */
void fabric_welcome(struct fabric *f, uint32_t level);
int fabric_update_take(struct fabric *f, const uint8_t *payload, size_t len, struct err *err);
int fabric_key_order_take(struct fabric *f, const uint8_t *payload, size_t len, struct err *err);
int fabric_storage_take(struct fabric *f, const uint8_t *payload, size_t len, struct err *err);
int fabric_route_query_take(struct fabric *f, const uint8_t *payload, size_t len, struct err *err);
int fabric_proxy_piece_take(struct fabric *f, const uint8_t *payload, size_t len, struct err *err);

/* Both are for every task, also one that is on no network of a stack. */
void fabric_task_add(struct fabric *f, struct instance *task, const struct launch_task *launched);
void fabric_task_ended(struct instance *task);
/* Sets `network_of` of a guest that is about to be spawned. Returns false if the copy that is its host has ended. */
bool fabric_task_host(struct instance *task);
/* Whether other copies run in the network namespace of this one. */
bool fabric_task_has_guests(const struct instance *task);
/* Whether the task reaches all networks, as a proxy does. Only an administrator can deploy such a service. */
bool fabric_task_has_all_networks(const struct instance *task);
/* The task is about to restart in a new network namespace. It keeps its address on the networks of its stack. */
void fabric_task_restart(struct instance *task);

/* Whether the task's namespace needs rules for storage servers. That is unknown until a leader has sent their list. */
enum storage_rules_need { STORAGE_RULES_NONE, STORAGE_RULES_NEEDED, STORAGE_RULES_UNKNOWN };
enum storage_rules_need fabric_task_storage_rules(const struct instance *task);

const struct fabric_alarm *fabric_alarms(const struct fabric *f, size_t *ret_count);
struct fabric_stats fabric_stats(const struct fabric *f);
/* Whether a port of this host leads to a copy of the cluster's proxy that will stop, and has no successor here. */
bool fabric_proxy_drains(const struct fabric *f);
/* Whether the task is a copy of the cluster's own proxy. */
bool fabric_task_is_proxy(const struct instance *task);
/* Visits each service that the proxy has routers for. */
void fabric_sites_visit(const struct fabric *f, void (*visit)(void *ctx, const char *service, const char *role),
                        void *ctx);

/* Removes the table and the interfaces of a work directory that no agent will use again. Returns false if some stay. */
bool fabric_sweep(uv_loop_t *loop, int work_fd);

#endif
