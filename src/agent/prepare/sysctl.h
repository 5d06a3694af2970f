/* SPDX-License-Identifier: Apache-2.0
 * Sets the kernel parameters of a container's namespaces. The runtime cannot, because it does not make these. */
#ifndef CONCLAVE_AGENT_PREPARE_SYSCTL_H
#define CONCLAVE_AGENT_PREPARE_SYSCTL_H

#include "agent/prepare/job.h"

/* Call it after the network is joined, because a name may be that of its interface. */
int sysctls_set(struct job *job, struct err *err);
/* Tries the settings in new namespaces, which this process never leaves. */
int sysctls_check(struct job *job, struct err *err);

#endif
