/* SPDX-License-Identifier: Apache-2.0
 * Labels by which a task asks its agent for what TaskInfo has no field for. Any framework may set them. Pure. */
#ifndef CONCLAVE_WIRE_TASK_LABELS_H
#define CONCLAVE_WIRE_TASK_LABELS_H

#include <stdbool.h>

#include "base/err.h"
#include "mesos/v1/mesos.pb-c.h"

#define LABEL_PREFIX        "conclave."
#define LABEL_WORKING_DIR   LABEL_PREFIX "working_dir"   /* where its command begins, instead of its sandbox */
#define LABEL_STOP_SIGNAL   LABEL_PREFIX "stop_signal"   /* what asks it to end, instead of SIGTERM */
#define LABEL_STOP_SCOPE    LABEL_PREFIX "stop_scope"    /* which of its processes get that signal */
#define LABEL_CHECK_ADDRESS LABEL_PREFIX "check_address" /* where HTTP and TCP checks connect, instead of loopback */
#define LABEL_CONFINED      LABEL_PREFIX "confined"      /* it gets nothing of its host: task_container.h */

/* With the value LABEL_REPORT, a task that has used up its `consecutive_failures` is not killed, but reported as
 * unhealthy again. It lacks the prefix, so an agent that does not know it kills such a task, and does not refuse it. */
#define LABEL_UNHEALTHY "conclave/unhealthy"
#define LABEL_REPORT    "report"

/* These three give the copies of a stack what Docker does. They lack the prefix too, so only masters need to know which
 * agents take them.
 *
 * With LABEL_START_INTERVAL the grace of a health check is one interval longer, and until its first result it runs
 * after so many milliseconds. With LABEL_IMAGE_CHECK the image's HEALTHCHECK replaces the command of that check, and
 * its timings but those whose letters the value has. An image without one is healthy at once. LABEL_IMAGE_VOLUMES says
 * what becomes of an image's VOLUME that has no mount: with LABEL_REPORT the task fails before it starts, and its
 * status has the paths in the same label, joined by ':'. With LABEL_LAYER it is writable, and goes with the task. */
#define LABEL_START_INTERVAL "conclave/start_interval"
#define LABEL_IMAGE_CHECK    "conclave/image_check"
#define LABEL_IMAGE_VOLUMES  "conclave/image_volumes"
#define LABEL_LAYER          "layer"
#define IMAGE_VOLUMES_MAX    16
#define IMAGE_VOLUMES_BYTES  1024
enum { OWN_INTERVAL = 'i', OWN_TIMEOUT = 't', OWN_START_PERIOD = 'p', OWN_START_INTERVAL = 's', OWN_RETRIES = 'r' };

/* The status of a running task has this label if it has a VOLUME or an anonymous volume that is deleted with it. */
#define LABEL_TEMPORARY_VOLUMES "conclave/temporary_volumes"

/* The status of a task has this label if volumes hide image content that differs from what they were populated with.
 * The value has pairs of a volume name and its mount target, all joined by ':'. */
#define LABEL_OUTDATED_VOLUMES "conclave/outdated_volumes"
#define OUTDATED_VOLUMES_BYTES 1024 /* with its NUL */

/* With this label the agent makes the missing directories among the host paths that the task may mount. Its value lists
 * the directories that it must never make, also as the parent of another, joined by ':'. LABEL_NONE makes none at all.
 * Once the paths are mounted, the task's status has the same label. There it lists those that are no files of this
 * machine's own: sockets, devices, what /run has in memory, and what lies on a network, cluster or FUSE file system. */
#define LABEL_HOST_PATHS "conclave/host_paths"
#define LABEL_NONE       "none"
#define HOST_PATHS_BYTES 4096 /* of either value, with its NUL */

/* The service's x-shared-paths, joined by ':'. The task does not wait for a missing file system there. */
#define LABEL_SHARED_PATHS "conclave/shared_paths"

/* Two more for a health check. Until its first result it runs after the milliseconds of LABEL_EARLY_INTERVAL, if that
 * is sooner. It passes only if the probe in each LABEL_ALSO_CHECKED passes too (health_probe_read). */
#define LABEL_EARLY_INTERVAL "conclave/early_interval"
#define LABEL_ALSO_CHECKED   "conclave/also_checked"

/* These named volumes, joined by ':', each hold one file that the task's secrets bring. The agent does not report such
 * a volume until that file has been written. */
#define LABEL_KEPT_FILES "conclave/kept_files"

/* Pairs of a mount target and a relative path, all joined by ':'. Only that path of the named volume is mounted. */
#define LABEL_SUBPATHS "conclave/subpaths"

/* As in Docker, the primary group is also a supplementary group, HOSTNAME is set in every network mode, and TERM is set
 * if there is a terminal. */
#define LABEL_DOCKER_PROCESS "conclave/docker_process"

/* Asks the agent whether the task behaves like a setup step (agent/lifecycle/step_check.h). If so, TASK_FINISHED has
 * the same label with the value "true". LABEL_STEP_KNOWN means that the previous run was a setup step. */
#define LABEL_SETUP_STEP    "conclave/setup_step"
#define LABEL_STEP_POSSIBLE "possible"
#define LABEL_STEP_KNOWN    "known"

/* The task gets the proxy's file (wire/overlay/proxy_file.h). It counts only together with Launch.all_networks. */
#define LABEL_PROXY_FILE "conclave/proxy_file"

/* The standard input of the task's image stays open. */
#define LABEL_STDIN_OPEN "conclave/stdin_open"

/* The task belongs to one client. Its command starts when that has attached to its output, takes input and signals
 * from it, and is killed when it leaves. */
#define LABEL_ATTACHED "conclave/attached"

/* The task belongs to the batch of this number, so its last status carries a conclave.batches.TaskEnd. */
#define LABEL_BATCH "conclave/batch"

#define LABEL_ADVERTISED       "advertised" /* its only value: the agent's address */
#define LABEL_SIGNALS_RELEASED "SIGTERM, SIGINT, SIGQUIT, SIGHUP, SIGUSR1, SIGUSR2, SIGWINCH, SIGKILL"

/* Tells whether the masters and agents of e321a4b take this name: one of those signals, with or without "SIG". */
bool label_signal_released(const char *name);
bool label_working_dir_valid(const char *path);

enum label_scope { SCOPE_UNSET, SCOPE_FIRST, SCOPE_ALL };
/* Reads "first" or "all". Anything else is SCOPE_UNSET. */
enum label_scope label_scope(const char *name);
/* The value of a Docker parameter `label` that means SCOPE_ALL. The second release refuses an unknown label with our
 * prefix, but it passes over this parameter, and signals all processes anyway. */
#define PARAMETER_STOP_ALL LABEL_STOP_SCOPE "=all"

struct task_labels {
    const char *working_dir; /* borrowed; NULL: the sandbox */
    int stop_signal;         /* 0: SIGTERM */
    enum label_scope stop_scope;
    bool check_advertised, docker_process, stdin_open, proxy_file;
    bool spared;                                    /* LABEL_UNHEALTHY */
    uint64_t start_interval_ms, early_interval_ms;  /* 0: not set */
    const char *image_check, *image_volumes;        /* borrowed, or NULL */
    const char *host_paths, *subpaths, *setup_step; /* likewise */
    const char *shared_paths;                       /* likewise */
};

/* ERR_INVALID: a label with our prefix is unknown, is repeated, or has a wrong value. */
int task_labels_read(const Mesos__V1__TaskInfo *task, struct task_labels *ret, struct err *err);
/* Returns the value of LABEL_KEPT_FILES, or "". */
const char *task_kept_files(const Mesos__V1__TaskInfo *task);
/* Whether the name is among those that are joined by ':'. */
bool label_list_has(const char *list, const char *name);
/* Whether the task has LABEL_CONFINED, whatever else is wrong with its labels. */
bool task_is_confined(const Mesos__V1__TaskInfo *task);
bool task_is_attached(const Mesos__V1__TaskInfo *task);

#endif
