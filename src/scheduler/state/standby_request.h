/* SPDX-License-Identifier: Apache-2.0
 * An operator makes a learner a standby with the step DEMOTED of MemberReplace. Unlike the leader's own step, it has
 * the master's addresses, and needs no BEGIN. */
#ifndef CONCLAVE_SCHEDULER_STATE_STANDBY_REQUEST_H
#define CONCLAVE_SCHEDULER_STATE_STANDBY_REQUEST_H

#define STANDBY_REQUEST_LEVEL 6

#endif
