/* SPDX-License-Identifier: Apache-2.0
 * The bugs of conclave_mutant (program.c) that ./dev campaign must find. Each line names the rule that does:
 *
 *   CONCLAVE_MUTANT=update-at-once ./dev campaign services --short                   too-many
 *   CONCLAVE_MUTANT=dns-forgets ./dev campaign services --short                      unanswered
 *   CONCLAVE_MUTANT=clock-trusted ./dev campaign jobs --short --part year-ahead      early
 *   CONCLAVE_MUTANT=restore-repeats ./dev campaign jobs --short --part restore       twice
 *   CONCLAVE_MUTANT=drain-skipped ./dev campaign updates --part good                 failed-request */
#include "consensus/replica.h"
#include "agent/dns/cache.h"
#include "program.h"
#include "scheduler/state/state.h"
#include "services/spec/spec.h"

bool __real_replica_clock_agreed(const struct replica *replica, uint64_t wall_ms);
bool __wrap_replica_clock_agreed(const struct replica *replica, uint64_t wall_ms);

bool __wrap_replica_clock_agreed(const struct replica *replica, uint64_t wall_ms) {
    return mutant("clock-trusted") || __real_replica_clock_agreed(replica, wall_ms);
}

void __real_replica_clock_follow(const struct replica *replica, uint64_t now_ms);
void __wrap_replica_clock_follow(const struct replica *replica, uint64_t now_ms);

void __wrap_replica_clock_follow(const struct replica *replica, uint64_t now_ms) {
    if (!mutant("clock-trusted")) __real_replica_clock_follow(replica, now_ms);
}

void __real_services_begin_incarnation(struct state *state);
void __wrap_services_begin_incarnation(struct state *state);

void __wrap_services_begin_incarnation(struct state *state) {
    if (!mutant("restore-repeats")) __real_services_begin_incarnation(state);
}

struct cache_result __real_dns_cache_get(struct dns_cache *cache, const char *name, uint64_t waited, uint64_t now);
struct cache_result __wrap_dns_cache_get(struct dns_cache *cache, const char *name, uint64_t waited, uint64_t now);

struct cache_result __wrap_dns_cache_get(struct dns_cache *cache, const char *name, uint64_t waited, uint64_t now) {
    struct cache_result result = __real_dns_cache_get(cache, name, waited, now);
    if (result.verdict == CACHE_STALE && mutant("dns-forgets")) result.verdict = CACHE_FAIL;
    return result;
}

int __real_spec_read(const Conclave__Services__Spec *spec, struct policy *ret, struct err *err);
int __wrap_spec_read(const Conclave__Services__Spec *spec, struct policy *ret, struct err *err);

int __wrap_spec_read(const Conclave__Services__Spec *spec, struct policy *ret, struct err *err) {
    int rc = __real_spec_read(spec, ret, err);
    if (rc == 0 && ret && mutant("drain-skipped")) ret->drain_ms = 0;
    if (rc == 0 && ret && mutant("update-at-once")) ret->update.parallelism++;
    if (rc == 0 && ret && mutant("update-stops-all")) { /* for the product campaign */
        ret->update.parallelism = UINT16_MAX;
        ret->update.stop_first = true;
    }
    return rc;
}
