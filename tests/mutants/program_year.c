/* SPDX-License-Identifier: Apache-2.0
 * The bugs of conclave_mutant (program.c) that the simulated year must find: ./dev campaign year --mutant NAME. */
#include <fcntl.h>
#include <stdbool.h>
#include <string.h>

#include "backup/worker.h"
#include "program.h"
#include "scheduler/notify/message.h"
#include "scheduler/sites/order_policy.h"
#include "wire/health/masters.h"

WRAPPED(order_wish_of);
struct order_wish __wrap_order_wish_of(const struct site_entry *site, const struct state *state, uint64_t now_wall_ms) {
    struct order_wish wish = __real_order_wish_of(site, state, now_wall_ms);
    if (wish.is_renewal && mutant("no-renewal")) wish.wanted = false;
    return wish;
}

WRAPPED(backup_worker_start);
int __wrap_backup_worker_start(struct uv_loop_s *loop, const struct backup_worker_options *options,
                               struct backup_worker **ret, struct err *err) {
    Conclave__Backup__Retention *keep = options->request->retention;
    if (keep && mutant("wrong-retention")) keep->daily /= 2;
    if (mutant("descriptor-leak")) (void)open("/dev/null", O_RDONLY | O_CLOEXEC);
    return __real_backup_worker_start(loop, options, ret, err);
}

WRAPPED(message_event_of);
enum message_event __wrap_message_event_of(const struct state *state, const struct notice *notice, uint64_t id) {
    if (mutant("lost-alert") && strcmp(notice->kind, "machine") == 0) return MESSAGE_NONE;
    return __real_message_event_of(state, notice, id);
}

WRAPPED(masters_health_survives);
bool __wrap_masters_health_survives(const struct masters_health *health, uint32_t lost_mask) {
    return mutant("roll-ignores-quorum") || __real_masters_health_survives(health, lost_mask);
}
