/* SPDX-License-Identifier: Apache-2.0
 * The addresses of stacks as records of the state. Pure.
 *
 *   block   is a part of network_pool that one machine has, until the machine is forgotten (wire/overlay/layout.h).
 *   lease   is one address. That of a copy lies in a block of its machine, and ends when its task is completed. The
 *           virtual address of a service lies in service_pool, and ends with the last service of its stack.
 *
 * A network has no record. It is a name within a role, and exists while a version in use has that name. A public port
 * has none either: it belongs to the stack that has it in a wanted version, or in one that an update may return to.
 *
 * It keeps invariant one_owner_per_address (docs/internals/INVARIANTS.md). */
#ifndef CONCLAVE_SCHEDULER_STATE_NETWORKS_H
#define CONCLAVE_SCHEDULER_STATE_NETWORKS_H

#include "wire/overlay/layout.h"
#include "scheduler/state/services/services.h"
#include "services/spec/spec_networks.h"

#define NETWORKS_LEVEL               2
#define CAPABILITY_JOINS_NETWORKS    512 /* as in link.proto */
#define LOCAL_PORTS_LEVEL            3
#define CAPABILITY_OPENS_LOCAL_PORTS 1048576
#define ENCRYPTION_LEVEL             3
#define CAPABILITY_KNOWS_ENCRYPTION  16777216
#define CAPABILITY_ENCRYPTS          33554432
#define ROLES_APART_LEVEL            3
#define NETWORK_MACHINES_MAX         5000
#define SERVICE_LEASES_MAX           65024 /* in a pool of any size, because the end of a stack looks at all of them */
#define PUBLISHERS_ALL_MAX           1000  /* In a larger cluster, only agents with the attribute `ingress` publish. */

#define BLOCK_RECORD(X)                                                                                                \
    X(1, number, U64)                                                                                                  \
    X(2, agent, U32)                                                                                                   \
    X(3, base, U32)       /* its first address */                                                                      \
    X(4, turn, U32)       /* the place among its copies where the search for the next address begins */                \
    X(5, host, U32)       /* the address at which tunnels reach the agent; 0: it has still to say */                   \
    X(6, publishes, FLAG) /* the agent answers at the public ports */                                                  \
    X(7, key, BYTES32)    /* the agent's public key for WireGuard; zeros: it has none */

struct address_block {
    BLOCK_RECORD(RECORD_FIELD_MEMBER)
    /* derived */
    uint64_t older; /* the block that its agent got before; 0: none */
    uint32_t used;  /* by leases */
    /* private */
    struct record_tally tally;
};

#define LEASE_RECORD(X)                                                                                                \
    X(1, number, U64)                                                                                                  \
    X(2, address, U32)                                                                                                 \
    X(3, task, U64)   /* 0: it is a virtual address */                                                                 \
    X(4, stack, TEXT) /* these two name its service then, which may be gone */                                         \
    X(5, service, TEXT)

struct lease {
    LEASE_RECORD(RECORD_FIELD_MEMBER)
    /* private */
    struct record_tally tally;
};

/* ---- the configuration ---- */

struct network_settings network_settings_of(const struct config_record *config);
/* Whether a key of CONFIG_TEXTS may have this value. "" stands for its default. */
bool config_pool_valid(const char *text);
bool config_port_valid(const char *text);
bool config_ports_valid(const char *text);
bool config_addresses_valid(const char *text);
bool config_ipv6_addresses_valid(const char *text);
/* Whether the value could be that of any of those keys. */
bool config_text_valid(const char *text);
/* Returns what is wrong with those keys of a record, or NULL. */
const char *network_config_fault(const struct config_record *config);

enum port_verdict { PORT_ALLOWED, PORT_OF_CONCLAVE, PORT_NOT_LISTED };
enum port_verdict public_port_judge(const struct config_record *config, struct public_port port);

/* ---- records. Each returns NULL or 0 when there is none. ---- */

const struct address_block *state_block_next(const struct state *state, uint64_t number); /* 0 begins */
const struct address_block *state_block_at(const struct state *state, uint32_t address);
/* Walks the blocks of an agent, the newest first. NULL begins. */
const struct address_block *agent_block_after(const struct state *state, const struct agent *agent,
                                              const struct address_block *block);
/* Whether the block has what the command says of its machine. */
bool block_matches(const struct address_block *block, const Conclave__Log__AgentNetwork *told);
const struct lease *state_lease_next(const struct state *state, uint64_t number); /* 0 begins */
const struct lease *state_lease_at(const struct state *state, uint32_t address);
const struct lease *state_lease_of_task(const struct state *state, uint64_t task);
uint32_t copy_address(const struct state *state, uint64_t task);
/* Returns the virtual address of a service in a stack. `stack` may be NULL. */
uint32_t service_address(const struct state *state, const char *stack, const char *service);

struct network_counts {
    uint64_t blocks, blocks_max, services, services_max, copies;
};
struct network_counts state_network_counts(const struct state *state);
/* Whether any service has a virtual address. */
bool state_has_networks(const struct state *state);

/* Returns the address that the agent's next copy gets. It may lie in a block that the agent has still to get. */
uint32_t copy_address_next(const struct state *state, const struct agent *agent);
/* Whether there is such an address. It is quicker than asking for it. */
bool copy_address_left(const struct state *state, const struct agent *agent);
/* Return the next block and the next virtual address in turn. */
uint32_t block_next_free(const struct state *state);
uint32_t service_address_next(const struct state *state);

/* Returns the version of a task that is a copy now, or NULL. */
const struct version *copy_version(const struct state *state, const struct task *task);
/* A *guest* runs in the network namespace of its *host*, a copy of the service Spec.network_of. This returns the
 * host on that agent for the task with that number: the newest such copy that is older. It may be NULL. */
const struct task *guest_host(const struct state *state, const struct version *guest, const struct agent *agent,
                              uint64_t task);
/* Whether a copy of the version could be launched on the agent now, as far as its host goes. */
bool guest_may_start(const struct state *state, const struct version *version, const struct agent *agent);

/* Returns another service that has a copy on the agent, and keeps one of the version's local ports there; or NULL. */
const struct service *local_port_rival(const struct state *state, const struct version *version,
                                       const struct agent *agent);

/* Whether a copy of the service runs this version, or may come to run it without an operator. */
bool version_in_use(const struct service *service, const struct version *version);

#endif
