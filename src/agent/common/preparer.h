/* SPDX-License-Identifier: Apache-2.0
 * The contract between agent, shim and preparer. The preparer (prepare/preparer.c) is a program that the shim runs
 * before the command, if a container needs an image, URIs, volumes or a network. It is the shim's child, so it goes on
 * while the agent restarts. The task's kill ends it with all its tools. It always uses the host's network.
 *
 * Its working directory is the container's. It exits with 0, or prints one line with the reason to stderr. */
#ifndef CONCLAVE_AGENT_COMMON_PREPARER_H
#define CONCLAVE_AGENT_COMMON_PREPARER_H

#define PREPARER_FD_PROGRAM 6  /* These follow the descriptors of shim.h. */
#define PREPARER_FD_CACHE   7  /* the directory CACHE_DIRECTORY */
#define PREPARER_FD_LOCKS   8  /* CACHE_LOCKS; the shim keeps it open, which keeps the image in the store */
#define PREPARER_FD_VOLUMES 10 /* the locks of named volumes (volumes/disk/locks.h), which the shim keeps open too */

#define PREPARER_EXIT_NO_SPACE 3 /* exit status of a pull without a task that ran out of space */
#define PREPARER_EXIT_INVALID  4 /* of a start check: the task cannot start with this image */
#define PREPARER_EXIT_UNFIT    5 /* of a start check: the task cannot start on this machine now */

#define CACHE_DIRECTORY "cache"    /* in the work directory */
#define CACHE_LOCKS     "locks"    /* in that */
#define TASK_LAYER      "layer"    /* beside the sandbox: what the task has changed in its image */
#define TASK_IDENTITY   "identity" /* next to the sandbox (agent/store/identity_dir.h) */

#define ORDER_MAGIC     0x4f534e43u /* "CNSO" */
#define ORDER_BYTES_MAX (4u << 20)

/* Files in the container's directory: */
#define PREPARER_ORDER       "order"       /* conclave.prepare.Order, sealed; by the agent */
#define PREPARER_PROGRESS    "progress"    /* one line for people; left behind by a preparation that was cut off */
#define PREPARER_NETWORK     "network"     /* exists from before the first CNI ADD until the last DEL has succeeded */
#define PREPARER_WAIT        "wait"        /* by the agent: it must not mount its volumes yet; the text says why */
#define PREPARER_ADDRESS     "address"     /* the container's IP address */
#define PREPARER_JOINED      "joined"      /* by the agent: "TAG MTU" once the copy's rules stand, or why not */
#define PREPARER_HOSTS       "hosts"       /* by the agent, before that: the names of its networks as they were then */
#define PREPARER_GATEWAY_DNS "gateway-dns" /* empty; by the agent, before that: the gateway can answer all queries */
#define PREPARER_GUARDED     "guarded"     /* by the agent: the result of adding the task's storage rules */
#define PREPARER_NAMES       "names"       /* empty: the relay is to answer DNS in the container's network */
#define PREPARER_DIGEST      "digest"      /* that the name of its image was found to have, if that is known */
#define PREPARER_STOP_SIGNAL "stop-signal" /* the number of the image's stop signal */
#define PREPARER_CHECK       "image-check" /* the timings of the image's HEALTHCHECK, if it has one */
#define PREPARER_CHECK_MS    "check-timeout" /* the timeout among those, for the shim */
#define PREPARER_VOLUMES     "image-volumes" /* the VOLUMEs for which it has failed: LABEL_IMAGE_VOLUMES */
#define PREPARER_TEMPORARY   "temp-volumes"  /* exists if the task has a volume that LABEL_TEMPORARY_VOLUMES reports */
#define PREPARER_HOST_PATHS  "host-paths"    /* what the status reports in LABEL_HOST_PATHS */
#define PREPARER_OUTDATED    "outdated"      /* what the status reports in LABEL_OUTDATED_VOLUMES */
#define PREPARER_EXPOSED     "exposed"       /* the TCP ports in the image's EXPOSE, separated by spaces */
#define PREPARER_RESTARTED   "started.last"  /* by the agent: the task has run here before (local_restart.h) */
#define RUNTIME_BUNDLE       "bundle" /* a tmpfs in the shim's namespace, with the OCI bundle and the runtime's state */
#define RUNTIME_PID          RUNTIME_BUNDLE "/pid"
#define RUNTIME_LOG          RUNTIME_BUNDLE "/log"
#define RUNTIME_CONSOLE      RUNTIME_BUNDLE "/console"   /* the socket that gets the task's terminal */
#define RUNTIME_TEMPLATE     RUNTIME_BUNDLE "/exec.json" /* the task's OCI process without `args` */
#define RUNTIME_ANY_USER     RUNTIME_BUNDLE "/user.json" /* the same without what depends on the user */

#define PREPARER_EXPOSED_BYTES 128

#define PREPARER_WAIT_FAILS "!"  /* begins the text of PREPARER_WAIT if the task is to fail for that reason */
#define PREPARER_GUARDED_OK "ok" /* any other text of PREPARER_GUARDED is an error */

/* These enclose the names of a stack's networks in the container's /etc/hosts, which lies beside its sandbox. */
#define HOSTS_BEGIN "# Conclave keeps the following names up to date.\n"
#define HOSTS_END   "# End of Conclave's names.\n"

/* In meta/ of the work directory. A datagram with the container's path in the work directory asks the relay to listen
 * in its network. The answer is the address, or the reason of a failure. A relay may be older than its agent. */
#define RELAY_SOCKET "relay.socket"

/* Leads a runtime to the container's directory, whose real path may be too long for the address of a socket. It may
 * also have a colon, which crun misreads in --log, or a comma, which runc refuses in the path of a namespace. */
#define SHIM_DIRECTORY "/proc/1/cwd/"
/* Every command of a runtime begins with the same words, and ends with its name for the container. */
#define RUNTIME_COMMON_ARGS 3

/* By the shim (shim/init.h): */
#define RUNTIME_PID_NAMESPACE RUNTIME_BUNDLE "/pid-namespace" /* a link */
#define RUNTIME_PROC          RUNTIME_BUNDLE "/procfs"        /* the container's /proc */
#define RUNTIME_OUTPUT        RUNTIME_BUNDLE "/proc/1/fd"     /* the FIFOs 1 and 2 (shim/output_pipes.h) */

#endif
