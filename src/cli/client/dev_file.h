/* SPDX-License-Identifier: Apache-2.0
 * The addresses of the cluster of conclave dev, and the file DIR/cluster that describes it. Commands ask that cluster
 * when they know no other, and read the file to say why it does not answer.
 *
 * The file has the cluster's id, and for each process its name, pid and start time. The start time tells whether the
 * pid is still ours, so that no other process is ever signalled. */
#ifndef CONCLAVE_CLI_CLIENT_DEV_FILE_H
#define CONCLAVE_CLI_CLIENT_DEV_FILE_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "base/err.h"

#define DEV_MASTERS     3             /* masters of conclave dev */
#define DEV_MASTER_HOST "127.0.0.1%u" /* their hosts, by their ids 1 to 3 */
#define DEV_AGENTS      3
#define DEV_NODES       (DEV_MASTERS + DEV_AGENTS)

enum dev_state { DEV_DOWN, DEV_RUNNING, DEV_PAUSED };

struct dev_node {
    bool master;
    unsigned id;  /* 1 to 3 */
    char name[8]; /* "m1", "a2" */
    char host[32];
    char dir[512];
    pid_t pid;           /* 0 when it was never started or is known to have ended */
    uint64_t start_time; /* field 22 of /proc/PID/stat */
};

struct dev_cluster {
    char dir[400];
    char cluster_id[33];
    char resources[128];              /* of each agent */
    bool fresh;                       /* nothing was written to the directory yet */
    bool tls;                         /* its links use TLS */
    struct dev_node nodes[DEV_NODES]; /* masters first */
};

/* Reads DIR/cluster. Without that file the cluster is new and gets an id. ERR_CORRUPT: it is not such a file. */
int dev_load(const char *dir, struct dev_cluster *ret, struct err *err);
/* Reads the state letter and the start time of a process. Returns false if it does not exist. */
bool dev_process_look(pid_t pid, char *ret_state, uint64_t *ret_start);
/* Writes the directory that is used without --dir. */
void dev_default_dir(char *ret, size_t size);
/* Tells whether that directory has a cluster, and none of its masters runs. */
bool dev_is_down(void);
int dev_save(const struct dev_cluster *c, struct err *err);
/* Looks whether the process that was started still runs. Another process with its pid does not count. */
enum dev_state dev_node_state(const struct dev_node *node);
/* Returns NULL if no node has that name. */
struct dev_node *dev_node_find(struct dev_cluster *c, const char *name);

#endif
