/* SPDX-License-Identifier: Apache-2.0
 * The conditions that each command waits for, and the verdict on a deployment under those conditions. */
#include <string.h>

#include "base/array.h"
#include "base/reason_codes.h"
#include "wire/health/services.h"

#define STEADY_MS         1000 /* a copy that exits at once is also ready at first */
#define RESTARTED_FACTOR  3    /* a copy that has failed before must stay up so many times longer */
#define SURPLUS_MS        3000 /* for the leader to hear from the machines of the copies that remain */
#define PORT_MS           8000 /* for the agent to report whether a new copy listens on its port */
#define RESTORED_MS       3000 /* a service without a health check is ready before it has opened its data */
#define REVISION_FAILURES 5
#define COPY_WORKS        (COPY_IS_READY | COPY_IS_RESTING | COPY_HAS_FINISHED)

/* ---- rules ---- */

struct deployment_rules deployment_rules_command(bool awaits_port) {
    return (struct deployment_rules){
        .accepted = COPY_WORKS, .fatal = COPY_HAS_FAILED, .stable_ms = STEADY_MS, .port_ms = awaits_port ? PORT_MS : 0};
}

struct deployment_rules deployment_rules_started(void) {
    return (struct deployment_rules){.accepted = COPY_IS_RUNNING | COPY_HAS_ENDED, .fatal = COPY_NEVER_STARTED};
}

/* A service that has a restart policy gets a second attempt to become healthy. */
struct deployment_rules deployment_rules_healthy(bool has_restart_policy, bool must_stay_up) {
    return (struct deployment_rules){.accepted = must_stay_up ? 0 : COPY_IS_READY,
                                     .fatal = COPY_NEVER_STARTED | COPY_STAYS_ENDED,
                                     .failures_max = has_restart_policy ? 2 : 1};
}

struct deployment_rules deployment_rules_completed(void) {
    return (struct deployment_rules){.fatal = COPY_NEVER_STARTED | COPY_HAS_FAILED};
}

struct deployment_rules deployment_rules_revision(bool atomic, bool is_public, uint64_t monitor_ms) {
    return (struct deployment_rules){.accepted = COPY_WORKS | COPY_IS_SPARE,
                                     .fatal =
                                         atomic && is_public ? COPY_HAS_FAILED | COPY_HAS_FINISHED : COPY_HAS_FAILED,
                                     .failures_max = REVISION_FAILURES,
                                     .ready_ms = atomic && monitor_ms > STEADY_MS ? monitor_ms : STEADY_MS,
                                     .port_ms = UINT64_MAX};
}

struct deployment_rules deployment_rules_restored(bool must_stay_up) {
    return (struct deployment_rules){.accepted = COPY_IS_READY | COPY_HAS_FINISHED,
                                     .fatal =
                                         COPY_HAS_FAILED | (must_stay_up ? COPY_HAS_FINISHED | COPY_IS_RESTING : 0),
                                     .ready_ms = RESTORED_MS};
}

uint64_t deployment_settle_ms_max(uint64_t monitor_ms) {
    return RESTARTED_FACTOR * (monitor_ms + STEADY_MS);
}

/* ---- verdicts ---- */

static bool has_settled(uint64_t elapsed_ms, uint64_t required_ms, bool has_restarted) {
    return elapsed_ms >= (has_restarted ? RESTARTED_FACTOR * required_ms : required_ms);
}

enum deployment_verdict copy_verdict_of(const struct deployment_rules *rules, const struct copy_facts *copy) {
    unsigned accepted = copy->conditions & rules->accepted;
    if (copy->conditions & rules->fatal) return DEPLOYMENT_FAILED;
    if ((copy->conditions & COPY_HAS_ENDED) && rules->failures_max && copy->failures >= rules->failures_max)
        return DEPLOYMENT_FAILED;
    if (accepted == COPY_IS_READY && !has_settled(copy->ready_ms, rules->ready_ms, copy->failures > 0))
        return DEPLOYMENT_SETTLING;
    return accepted ? DEPLOYMENT_SUCCEEDED : DEPLOYMENT_INCOMPLETE;
}

enum deployment_verdict deployment_count(const struct deployment_rules *rules, const struct copy_facts *copy,
                                         struct deployment_facts *facts) {
    enum deployment_verdict verdict = copy_verdict_of(rules, copy);
    facts->accepted += verdict == DEPLOYMENT_SUCCEEDED;
    facts->failed += verdict == DEPLOYMENT_FAILED;
    facts->has_restarted |= copy->failures > 0;
    return verdict;
}

enum deployment_verdict deployment_verdict_of(const struct deployment_rules *rules,
                                              const struct deployment_facts *facts) {
    if (facts->accepted < facts->wanted) return facts->failed ? DEPLOYMENT_FAILED : DEPLOYMENT_INCOMPLETE;
    if (!has_settled(facts->stable_ms, rules->stable_ms, facts->has_restarted)) return DEPLOYMENT_SETTLING;
    if (facts->has_surplus && facts->stable_ms < SURPLUS_MS) return DEPLOYMENT_SETTLING;
    if (facts->port_pending && facts->stable_ms < rules->port_ms) return DEPLOYMENT_SETTLING;
    return facts->needed_server_exited ? DEPLOYMENT_FAILED : DEPLOYMENT_SUCCEEDED;
}

enum update_verdict update_verdict_of(bool is_paused, bool is_replaced, bool has_failure) {
    if (is_paused) return UPDATE_IS_PAUSED;
    if (!is_replaced) return UPDATE_IS_WANTED;
    return has_failure ? UPDATE_WAS_ROLLED_BACK : UPDATE_WAS_SUPERSEDED;
}

/* A service that is down has a problem even while its copies are starting normally. */
bool problem_blocks_start(const char *reason_code) {
    static const char *const harmless[] = {SERVICE_REASON_STARTING,           SERVICE_REASON_LEASE_PENDING,
                                           SERVICE_REASON_DEPENDENCY_PENDING, SERVICE_REASON_MACHINE_SILENT,
                                           SERVICE_REASON_KEEPS_EXITING,      SERVICE_REASON_EXITED_BUT_PUBLIC};
    for (size_t i = 0; i < ARRAY_SIZE(harmless); i++)
        if (!strcmp(reason_code, harmless[i])) return false;
    return true;
}
