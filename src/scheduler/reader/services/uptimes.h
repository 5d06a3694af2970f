/* SPDX-License-Identifier: Apache-2.0
 * Collects the recent uptimes of a service's copies for service_exit_loop (wire/health/services.h).
 *
 * They come from the ended tasks that each slot keeps, so every master has the same history at every feature level. */
#ifndef CONCLAVE_SCHEDULER_READER_SERVICES_UPTIMES_H
#define CONCLAVE_SCHEDULER_READER_SERVICES_UPTIMES_H

#include "scheduler/reader/view.h"
#include "wire/health/services.h"

/* Only a steady service with a public port or route can be in a loop. If it is, *ret_last_exit is its latest exit. */
struct exit_loop exit_loop_of(const struct view *view, const struct service *service,
                              const struct task **ret_last_exit);

#endif
