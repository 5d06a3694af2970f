/* SPDX-License-Identifier: Apache-2.0
 * The TaskStatus that a framework will see for one update of a workload. Pure. */
#ifndef CONCLAVE_AGENT_TASK_STATUS_H
#define CONCLAVE_AGENT_TASK_STATUS_H

#include "agent/task/launch_key.h"
#include "agent/task/check.h"
#include "agent/task/workload.h"
#include "base/buf.h"
#include "mesos/v1/mesos.pb-c.h"
#include "wire/container_id.h"
#include "wire/routed_port.h"
#include "wire/task_view.h"

/* The id of the key's container in the form of a UUID: always the same for the same container. */
void container_id_make(const struct launch_key *key, char ret[CONTAINER_ID_TEXT]);

struct status_facts {
    const char *agent_id;                  /* may be "" before the first registration: then it is left out */
    const char *ip;                        /* the task's own, or else the agent's; NULL: no network_infos */
    const char *digest;                    /* of its image; NULL: not known */
    const char *image_volumes;             /* for which it has failed, or NULL */
    bool temporary_volumes;                /* reported as LABEL_TEMPORARY_VOLUMES */
    bool image_check;                      /* reported as LABEL_IMAGE_CHECK: the image's HEALTHCHECK is in effect */
    bool setup_step;                       /* reported as LABEL_SETUP_STEP */
    const char *host_paths;                /* the value of LABEL_HOST_PATHS, or NULL */
    const char *outdated_volumes;          /* the value of LABEL_OUTDATED_VOLUMES, or NULL */
    const struct port_report *port_report; /* or NULL */
    uint32_t local_restarts, failures;     /* wire/restart/labels.h; reported only if the first is not 0 */
    uint64_t wall_ms;
    const struct task_check *check;    /* or NULL */
    uint32_t pid;                      /* of the command; 0: not known */
    bool by_agent;                     /* source is the agent, not the (built-in) executor: launch refused, task lost */
    const char *executor_id;           /* NULL: it is a command task */
    const struct launch_id *container; /* NULL: its own */
    const Mesos__V1__TaskStatus *given; /* by a custom executor; NULL: none */
    const struct buf *data;             /* or NULL */
    const int *wait_status;             /* of an executor that has ended; NULL: none */
};

/* Appends the packed message. ERR_LIMIT or ERR_NOMEM as buf_append. */
int status_make(const struct launch_key *key, const struct workload_update *update, const uint8_t uuid[16],
                const struct status_facts *facts, struct buf *ret);

#endif
