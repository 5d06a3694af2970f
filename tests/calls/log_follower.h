/* SPDX-License-Identifier: Apache-2.0
 * Applies a master's log to a state of its own, to count the calls that changed the state. */
#ifndef CONCLAVE_TESTS_CALLS_LOG_FOLLOWER_H
#define CONCLAVE_TESTS_CALLS_LOG_FOLLOWER_H

#include <stdint.h>

/* Returns how many commands came from a call and changed a record. It also checks the invariants of the state as it
 * goes. The master must still have its whole log. */
uint64_t log_count_changes(const char *master);

#endif
