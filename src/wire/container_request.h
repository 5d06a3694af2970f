/* SPDX-License-Identifier: Apache-2.0
 * Reads and checks a ContainerInfo. DOCKER and MESOS containers, and Docker's parameters, all become one request.
 * Masters refuse a task that does not pass here, and agents do what the request says. Pure. */
#ifndef CONCLAVE_WIRE_CONTAINER_REQUEST_H
#define CONCLAVE_WIRE_CONTAINER_REQUEST_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "mesos/v1/mesos.pb-c.h"

#define CONTAINER_LIST_MAX 128 /* mounts, ports, and values of one parameter */
#define CONTAINER_RLIMITS  16
#define CONTAINER_SANDBOX  "/mnt/mesos/sandbox" /* where a task with an image finds its sandbox */
#define NETWORK_NONE       "none"
#define NETWORK_BRIDGE     "bridge"
#define NETWORK_OF_STACK   "stack" /* all the networks of a copy in a stack; its launch says which */
#define CAPABILITY_COUNT   41
#define CAPABILITIES_ALL   ((1ull << CAPABILITY_COUNT) - 1)

enum volume_kind { VOLUME_HOST, VOLUME_SANDBOX, VOLUME_NAMED, VOLUME_TMPFS, VOLUME_DEVICE, VOLUME_SECRET };

struct container_volume {
    enum volume_kind kind;
    const char *source; /* a path or a name; NULL for a tmpfs */
    const char *target; /* absolute, or relative to the sandbox */
    bool read_only;
    bool no_exec;                 /* of a tmpfs */
    uint64_t bytes;               /* of a tmpfs; 0: only the task's memory limits it */
    const char *mode, *uid, *gid; /* of a tmpfs, as mount(8) takes them; NULL: the default */
    bool no_copy;                 /* a new VOLUME_NAMED is not filled from the image */
    bool of_parent;               /* a VOLUME_SANDBOX that lies in the default executor's sandbox */
};

struct container_port {
    uint16_t host, inside;
    bool udp;
};

struct container_rlimit {
    const char *name;    /* "NOFILE"; NULL: this limit is not set */
    uint64_t soft, hard; /* UINT64_MAX: unlimited */
};

struct container_texts {
    size_t n;
    const char *items[CONTAINER_LIST_MAX];
};

/* Strings are NULL if unset. They are borrowed from the ContainerInfo or from `text`, so do not copy a request. */
struct container_request {
    const char *image;
    bool docker; /* the command follows the rules of `docker run` */
    bool force_pull, privileged, read_only, unconfined, no_apparmor, no_new_privs;
    const char *network; /* NULL: the host's */
    const char *hostname, *user, *working_dir, *entrypoint;
    bool capabilities_set;                /* a plain command keeps all capabilities otherwise */
    uint64_t bounding;                    /* one bit for each capability that any process can have */
    uint64_t granted;                     /* those that a user other than root has too */
    uint64_t added, dropped;              /* by parameters; `bounding` includes their effect */
    uint64_t mem_bytes, cpu_milli;        /* limits by parameters; 0: none */
    uint64_t cpu_quota_us, cpu_period_us; /* `cpu_milli` includes their effect */
    int stop_signal;                      /* 0: the image's */
    const char *domainname;
    bool network_sysctl;                                /* one of `sysctls` is of the network */
    uint64_t shm_bytes, pids;                           /* 0: the default */
    struct container_rlimit rlimits[CONTAINER_RLIMITS]; /* indexed by RLIMIT_* */
    struct container_texts env, hosts, dns, dns_search, dns_options, groups, sysctls;
    size_t volume_n, port_n, text_len;
    struct container_volume volumes[CONTAINER_LIST_MAX];
    struct container_port mappings[CONTAINER_LIST_MAX];
    char text[16384];
};

/* `info` may be NULL. Returns ERR_INVALID with the field named. */
int container_request_read(const Mesos__V1__ContainerInfo *info, struct container_request *ret, struct err *err);
/* Returns the image's name, or NULL. `info` may be NULL. */
const char *container_image(const Mesos__V1__ContainerInfo *info);
/* Tells whether the container needs mounts beyond those of every plain command. */
bool container_needs_mounts(const struct container_request *r);
/* Names the first thing in the request that needs the right `host`, or returns NULL. Agents judge host paths. */
const char *container_needs_host(const struct container_request *r);
/* Tells whether the task may run as root, whichever user its framework has. */
bool container_counts_as_root(const struct container_request *r, const Mesos__V1__CommandInfo *command);

#endif
