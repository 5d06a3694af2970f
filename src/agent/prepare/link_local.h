/* SPDX-License-Identifier: Apache-2.0
 * Keeps a confined task from 169.254.0.0/16, where clouds hand out the credentials of the machine. The rules stand in
 * the task's own network, which it has no capability to change. So they outlast a reload of the firewall. */
#ifndef CONCLAVE_AGENT_PREPARE_LINK_LOCAL_H
#define CONCLAVE_AGENT_PREPARE_LINK_LOCAL_H

#include "agent/prepare/job.h"

/* Port 53 stays open, because some clouds have their name servers there. */
int link_local_bar(struct job *job, struct err *err);

#endif
