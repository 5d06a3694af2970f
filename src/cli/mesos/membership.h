/* SPDX-License-Identifier: Apache-2.0
 * A master of Mesos finds the others through ZooKeeper. Conclave's needs their addresses, its own number and the id of
 * the cluster, and all three follow from --masters=HOST,HOST,HOST:
 *
 *   - The masters are numbered in the order of the list.
 *   - This one is the entry that has its address or its name.
 *   - The cluster's id is that of its certificate, or else that of its data directory, or else a hash of the list. */
#ifndef CONCLAVE_CLI_MESOS_MEMBERSHIP_H
#define CONCLAVE_CLI_MESOS_MEMBERSHIP_H

#include "cli/mesos/translation.h"

/* Adds those settings to a master's flags that were judged, or a refusal. It may ask DNS. */
void membership_settle(struct translation *t);

#endif
