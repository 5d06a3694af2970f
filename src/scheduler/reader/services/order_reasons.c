/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/services/order_reasons.h"

#include <inttypes.h>

#include "base/released_text.h"
#include "scheduler/state/points/migrations.h"
#include "scheduler/state/services/cold_start.h"
#include "scheduler/state/services/unchecked.h"
#include "services/spec/exposed_ports.h"

static const char *const goals[] = {"start", "be healthy", "finish"};

static void obstacle_say(const struct state *state, struct order_wait wait, struct buf *ret) {
    const char *name = wait.dependency->service;
    const struct service *namesake = state_service_by_name(state, name);
    if (wait.state == ORDER_ABSENT && namesake && !namesake->removed)
        (void)buf_printf(ret, ", but another role uses that name: rename the service in the file and apply it again");
    else if (wait.state == ORDER_ABSENT)
        (void)buf_printf(ret, ", but that service does not exist: start it or remove it from depends_on");
    else if (wait.state == ORDER_STOPPED)
        (void)buf_printf(ret, ", but that service is stopped: run conclave restart %s to start it", name);
    else if (wait.state == ORDER_NO_JOB)
        (void)buf_printf(
            ret,
            ", but the dependency is a service, not a job: remove it with conclave down NAME and apply the file again");
    else if (wait.state == ORDER_FAILED && namesake && namesake->job)
        (void)buf_printf(ret, ", but that job did not succeed: use conclave job run %s to retry it", name);
    else if (wait.state == ORDER_FAILED)
        (void)buf_printf(ret, ", but that service has failed: run conclave why %s for details", name);
}

void order_say(const struct state *state, const struct service *service, struct order_wait wait, struct buf *ret) {
    const struct version *wanted = state_version(state, service->version);
    if (wanted->ordinal == 1)
        (void)buf_printf(ret, "It");
    else
        (void)buf_printf(ret, "Version %" PRIu64, wanted->ordinal);
    const struct unchecked unchecked = unchecked_find(state, wanted, wait.dependency);
    if (unchecked.unopened_port && order_judge(state, wanted, wait.dependency) == ORDER_MET)
        (void)buf_printf(
            ret, RELEASED_WAITS_FOR "%s to listen on port %u, for up to %d s, because that service has no health check",
            wait.dependency->service, unchecked.unopened_port, PORT_WAIT_MS / 1000);
    else
        (void)buf_printf(ret, RELEASED_WAITS_FOR "%s to %s", wait.dependency->service,
                         goals[dependency_condition(wait.dependency)]);
    obstacle_say(state, wait, ret);
    if (!service->job && service->counts.ready) (void)buf_printf(ret, "; the old copies keep serving in the meantime");
}

static bool is_linked(const void *view, const struct task *copy) {
    return !view_agent_silent(view, copy->agent);
}

static bool migration_say(const struct state *state, const struct slot *slot, struct buf *ret) {
    const struct service *job = slot_awaited_migration(state, slot);
    if (!job) return false;
    (void)buf_printf(ret, "%s waits for %s to run again on the data from the backup", ret->len ? "; it" : "It",
                     job->name);
    if (job_lacks_run(state, job))
        (void)buf_printf(ret, ", but that job did not succeed: use conclave job run %s to retry it", job->name);
    return true;
}

bool cold_start_say(const struct view *view, const struct slot *slot, struct buf *ret) {
    if (migration_say(view->state, slot, ret)) return true;
    if (slot_cold_cause(view->state, slot) == COLD_NONE) return false;
    const Conclave__Services__Dependency *awaited = cold_start_awaits(
        view->state, state_version(view->state, slot->version), (struct cold_witness){is_linked, view});
    if (awaited)
        (void)buf_printf(ret, "%s waits for %s to %s, but will start anyway after %d min",
                         ret->len ? "; it" : "The service was down and now", awaited->service,
                         goals[dependency_condition(awaited)], COLD_WAIT_MS / 60000);
    return awaited != NULL;
}

/* A port wait is not reported as waits_for, because released clients give up on that after 10 seconds. */
void order_write(struct json_writer *w, const struct state *state, const struct service *service) {
    const struct version *wanted = state_version(state, service->version);
    const struct order_wait wait = order_wait(state, wanted);
    if (wait.dependency && !service->stopped) member_string(w, "waits_for", wait.dependency->service);
    member_array(w, "depends_on");
    for (size_t i = 0; i < wanted->parsed->n_depends_on; i++) {
        const Conclave__Services__Dependency *dependency = wanted->parsed->depends_on[i];
        enum order_state found = version_held(wanted) ? order_judge(state, wanted, dependency) : ORDER_MET;
        const struct unchecked unchecked = unchecked_find(state, wanted, dependency);
        json_begin_object(w);
        member_string(w, "service", dependency->service);
        member_string(w, "condition", condition_name(dependency_condition(dependency)));
        member_string(w, "state", found == ORDER_MET ? "met" : found == ORDER_PENDING ? "waiting" : "blocked");
        if (unchecked.applies) member_bool(w, "unchecked", true);
        if (unchecked.unopened_port) member_u64(w, "unopened_port", unchecked.unopened_port);
        json_end_object(w);
    }
    json_end_array(w);
}
