/* SPDX-License-Identifier: Apache-2.0
 * Runs a one-off command, for conclave stack run and conclave compose run. */
#ifndef CONCLAVE_CLI_TASK_STACK_RUN_H
#define CONCLAVE_CLI_TASK_STACK_RUN_H

#include "cli/service/client.h"
#include "cli/service/project.h"
#include "cli/task/exec_session.h"
#include "services/spec/spec_one_off.h"

struct stack_run {
    struct service_client *client;
    Conclave__Catalog__OneOff asked; /* stack_run sets its ID, environment, terminal size and safeguards */
    struct exec_wish wish;           /* the caller sets `terminal` and `no_stdin` */
    struct flag_list env;
    bool write, beside_exclusive, no_snapshot;
    bool writes_by_default;         /* `write` is set by x-run-write, and not by the flag */
    size_t writable_mounts;         /* of the service, from stack_run_writable_mounts */
    int argc;                       /* of the subcommand, to find its place in the command line */
    char job[SERVICE_NAME_MAX + 1]; /* set once the job exists */
    /* private */
    bool guarded; /* The job has fewer writable mounts than the service. */
    char id[ONE_OFF_ID_DIGITS + 1], said[512];
};

#define STACK_RUN_SAFEGUARD_FLAGS(r)                                                                                   \
    {"write", FLAG_BOOL, &(r).write, 0,                                                                                \
     0,       false,     "",         "allow write access to volumes that a running copy has mounted read-write"},      \
        {"no-snapshot", FLAG_BOOL, &(r).no_snapshot, .value = "",                                                      \
         .help = "skip the snapshot that x-backup takes before a migration or a command with --write"},                \
    {                                                                                                                  \
        "beside-exclusive", FLAG_BOOL, &(r).beside_exclusive, 0, 0, false, "",                                         \
            "run even if the service is exclusive (x-exclusive) and already running"                                   \
    }

size_t stack_run_writable_mounts(const Conclave__Services__Spec *spec);
/* The service and the project are as protection_command_snapshot_take needs them. Returns the command's exit status, or
 * 0 once a detached command has started. An error is printed, and returned as the negated exit status of conclave stack
 * run. */
int stack_run(struct stack_run *r, struct project *project, const struct compose_service *service);

#endif
