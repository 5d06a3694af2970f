/* SPDX-License-Identifier: Apache-2.0
 * A cluster on this machine, for development. It has 3 masters on 127.0.0.11 to 13 and 3 agents on 127.0.0.21 to 23,
 * uses the standard ports, and needs no root. Everything is in one directory, which has nothing else at first:
 *
 *   DIR/cluster       the cluster's id and its processes (client/dev_file.h). The file also marks the directory as a
 *                     dev cluster's: without it nothing is removed there.
 *   DIR/tls           a certificate authority and a certificate for each node, unless the cluster has no TLS
 *   DIR/m1 m2 m3      data directories of the masters, each with a log m1.log beside it
 *   DIR/a1 a2 a3      work directories of the agents, likewise
 *
 * dev.c has the verbs, directory.c the directory, cluster.c the processes, ports.c the addresses, and
 * tls.c the certificates. limits.c gets the agents control groups, and fault.c has the faults with their timeline.
 * starts.c counts the starts of tasks for it. */
#ifndef CONCLAVE_CLI_DEV_DEV_H
#define CONCLAVE_CLI_DEV_DEV_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "cli/client/dev_file.h"
#include "cli/client/options.h"
#include "conclave/admin.pb-c.h"

#define DEV_WAIT_MS   30000
#define DEV_WORDS_MAX 64 /* of a node's command line */

/* Returns ERR_EXISTS if a new cluster's directory has files already, because those are somebody else's. */
int dev_directory_free(const struct dev_cluster *c, struct err *err);
/* Removes what the cluster made, DIR/cluster last, so that a removal that failed can be repeated. The directory goes
 * too, unless it has other files: then *ret_others is true. */
int dev_remove(const struct dev_cluster *c, bool *ret_others, struct err *err);
/* Makes the certificates in DIR/tls. Those of an interrupted attempt are replaced. */
int dev_tls_make(const struct dev_cluster *c, struct err *err);
/* Writes the paths of a node's certificate, of its key, and of the certificate authority. */
struct dev_tls_paths {
    char ca[500], cert[500], key[500];
};
void dev_tls_paths(const struct dev_cluster *c, const struct dev_node *node, struct dev_tls_paths *ret);
/* Writes HOST:PORT of the node's HTTP server. */
void dev_node_http(const struct dev_node *node, char ret[HOST_PORT_MAX]);
/* Returns ERR_BUSY if another process listens on an address of a node that is down. The text names both. */
int dev_addresses_free(const struct dev_cluster *c, struct err *err);
/* Returns ERR_BUSY if a node runs in another network namespace, where its addresses mean something else. */
int dev_network_check(const struct dev_cluster *c, struct err *err);
bool dev_port_taken(const char *host, uint16_t port);
/* Returns ERR_BUSY. The text names the process or the dev cluster that listens there. */
int dev_address_taken(const char *host, uint16_t port, struct err *err);
/* Returns ERR_BUSY if the answer is of another cluster, which has this one's addresses. */
int dev_status_check(const struct dev_cluster *c, const Conclave__Admin__Status *status, struct err *err);
/* Starts the node's process in the background. Its output goes to a log file. */
int dev_node_start(struct dev_cluster *c, struct dev_node *node, struct err *err);
/* Tells whether agents that are started from here need a scope of systemd to limit their tasks. */
bool dev_scope_wanted(void);
/* Runs this program with `argv` in a new scope, under the same pid. Returns only if systemd-run cannot be started. */
void dev_scope_exec(char *const *argv);
/* Says on stderr which limits the tasks do not get. */
void dev_limits_tell(const struct dev_cluster *c);
/* Signals the process that was started, and no other. ERR_NOT_FOUND: it has ended. */
int dev_node_signal(const struct dev_node *node, int signal, struct err *err);
/* Ends all tasks and relays of the cluster's agents, and returns how many there were. `by_force` kills the shims
 * themselves, which helps when one does not obey. */
unsigned dev_end_tasks(const struct dev_cluster *c, bool by_force);
/* Returns the master with this id, or the first one if there is none. */
const struct dev_node *dev_master(const struct dev_cluster *c, uint64_t id);
/* Waits until a leader is ready, `agents` agents are connected to it, and the running masters know it. */
int dev_wait_ready(const struct dev_cluster *c, unsigned agents, unsigned timeout_ms, struct err *err);

/* Counts the starts of all task ids beyond their first. Returns a negative code if it cannot. */
int64_t dev_starts_repeated(const struct dev_cluster *c, struct err *err);

enum dev_fault_kind { DEV_FAULT_KILL, DEV_FAULT_PAUSE, DEV_FAULT_STOP }; /* SIGKILL, SIGSTOP, SIGTERM */
/* Does the fault to one node, given by its name or as "leader". Measures how the cluster recovers, prints the timeline
 * and returns the exit status. */
int dev_fault(struct dev_cluster *c, const char *target, enum dev_fault_kind kind, enum output output);

#endif
