/* SPDX-License-Identifier: Apache-2.0
 * The directory cli/operation has the commands that start, show and control operations. This module is what all
 * commands that start one share: it prints the plan, asks if the plan has a question, and follows the operation. */
#ifndef CONCLAVE_CLI_OPERATION_OPERATION_CLIENT_H
#define CONCLAVE_CLI_OPERATION_OPERATION_CLIENT_H

#include "cli/service/client.h"

#define OPERATION_ABOUT                                                                                                \
    "The masters continue the operation even if this command ends. Exits with 0 when it has succeeded, with 2 if it "  \
    "has halted or failed, and with 1 if it is paused, canceled or needs a confirmation."

typedef Conclave__OperationApi__Operation OperationReport;

struct operation_client {
    struct service_client client;
    bool plan, yes, detach;
    /* Is called after the plan was accepted, and before the operation starts. May be NULL. */
    int (*on_accepted)(struct operation_client *c);
    bool confirms; /* on_report has done what the question asks for, so no prompt follows */
    /* Is called for each report while the operation is followed. A result other than 0 ends the command. May be
     * NULL. */
    int (*on_report)(struct operation_client *c, const OperationReport *report);
};

#define OPERATION_FLAGS(c)                                                                                             \
    OPTION_FLAGS((c).client.o), {"plan", FLAG_BOOL, &(c).plan, .help = "print the plan, and change nothing"},          \
        {"yes,y", FLAG_BOOL, &(c).yes, .help = "accept the plan without a prompt"}, {                                  \
        "detach,d", FLAG_BOOL, &(c).detach, .help = "do not wait for the result"                                       \
    }

/* `call` describes a request whose response is a conclave.operation_api.Started. Pass NULL for its result, and leave
 * out dry_run and confirm. These functions return an error or an exit status. */
int operation_start(struct operation_client *c, const struct api_call *call);
/* Waits until the operation stops running, and prints its report. */
int operation_follow(struct operation_client *c, uint64_t number);
bool operation_needs_confirmation(const OperationReport *report);
int operation_report_show(const struct operation_client *c, const OperationReport *report);
/* Like service_client_end, and explains a feature level that is too low. */
int operation_client_end(struct operation_client *c, int rc);

#endif
