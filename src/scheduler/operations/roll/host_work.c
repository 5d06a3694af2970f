/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/operations/roll/host_work.h"

#include <inttypes.h>
#include <string.h>

#include "base/clock.h"
#include "scheduler/operations/roll/wave.h"

#define CHECKS_AT_ONCE    100
#define TRANSFERS_AT_ONCE 8
#define STEADY_MS         5000 /* for which a new version must work before it is confirmed */

static HostOrder order_make(const struct roll *r, Conclave__HostStep__Order__Work work, uint64_t attempt) {
    HostOrder order = CONCLAVE__HOST_STEP__ORDER__INIT;
    /* The time tells this cluster's steps from those of an earlier cluster on the same hosts. */
    order.id = builder_text(r->scratch, "%" PRIu64 "-%" PRIu64 "-%" PRIu64 "-%d", r->run->op->created_wall_ms,
                            r->run->op->number, attempt, work);
    order.work = work;
    order.package = r->plan->package;
    order.command = work == HOST_WORK(RUN) ? r->plan->request->command : NULL;
    FIELD_SET(&order, timeout_s, (uint32_t)(r->plan->request->timeout_ms / 1000));
    return order;
}

static void reply_count(const struct roll *r, const char *name, const struct host_reply *reply,
                        struct work_state *ret) {
    ret->has_idle |= reply->state == HOST_STATE(IDLE);
    if (reply->state == HOST_STATE(FAILED) && !ret->failure)
        ret->failure = builder_text(r->scratch, "%s: %s", name, reply->error);
    if (reply->state < HOST_STATE(SUCCEEDED) && reply->state != HOST_STATE(IDLE) && !ret->pending) ret->pending = name;
}

struct work_state hosts_store_package(struct roll *r) {
    const HostOrder order = order_make(r, HOST_WORK(STORE), r->progress->attempt);
    struct work_state state = {0};
    for (const struct master_health *m = r->masters.health.masters;
         m < r->masters.health.masters + r->masters.health.count; m++) {
        RollHost host = CONCLAVE__ROLL__HOST__INIT;
        host.master = m->id;
        if (m->works)
            reply_count(r, builder_text(r->scratch, "master %" PRIu64, m->id),
                        host_ask(r->run->parts->hosts, &host, &order), &state);
    }
    return state;
}

static bool runs_version(const struct roll *r, const RollHost *host, const char *version) {
    const struct agent *agent = host->agent ? state_agent(r->state, host->agent) : NULL;
    for (const struct replica_peer_status *p = r->masters.peers; p < r->masters.peers + r->masters.peer_count; p++)
        if (p->id == host->master && strcmp(p->program_version, version) != 0) return false;
    return *version && (!agent || agent_given_up(agent) || !strcmp(agent->version, version));
}

static uint8_t check_marks(const struct roll *r, const RollHost *host, const struct host_reply *reply) {
    const RollRequest *request = r->plan->request;
    const bool reboots = request->reboot && (!request->if_needed || reply->needs_reboot);
    const bool has_work =
        roll_is_upgrade(r->plan) ? !runs_version(r, host, reply->version) : reboots || request->command;
    return MARK_CHECKED | (reboots ? MARK_REBOOTS : 0) | (has_work ? 0 : MARK_DONE | MARK_SKIPPED);
}

/* Any other reply means that the host has not rebooted, so it gets another turn. */
struct work_state wave_reboots_review(struct roll *r) {
    HostOrder order = order_make(r, HOST_WORK(REBOOT), r->progress->reboot_attempt);
    struct work_state state = {0};
    FIELD_SET(&order, report_only, true);
    for (size_t i = 0; i < r->progress->n_wave; i++) {
        const RollHost *host = wave_host(r, i);
        uint8_t *marks = &r->marks[r->progress->wave[i]];
        if ((*marks & MARK_DONE) || host_is_gone(r, host)) continue;
        const struct host_reply *reply = host_ask(r->run->parts->hosts, host, &order);
        if (reply->state == HOST_STATE(SUCCEEDED)) *marks |= MARK_DONE;
        if (!reply->state && !state.pending) state.pending = roll_host_name(r->state, host);
    }
    return state;
}

struct work_state hosts_check(struct roll *r) {
    const HostOrder order = order_make(r, HOST_WORK(CHECK), r->progress->attempt);
    size_t places = roll_is_upgrade(r->plan) ? TRANSFERS_AT_ONCE : CHECKS_AT_ONCE;
    struct work_state state = {0};
    for (size_t i = 0; i < r->plan->n_hosts && places > 0; i++) {
        const RollHost *host = r->plan->hosts[i];
        if ((r->marks[i] & (MARK_DONE | MARK_CHECKED)) || host_is_gone(r, host)) continue;
        const struct host_reply *reply = host_ask(r->run->parts->hosts, host, &order);
        reply_count(r, roll_host_name(r->state, host), reply, &state);
        if (reply->state == HOST_STATE(SUCCEEDED))
            r->marks[i] = (r->marks[i] & (MARK_RAN | MARK_BEGUN)) | check_marks(r, host, reply);
        else
            places--;
    }
    return state;
}

static const struct host_reply *install_ask(const struct roll *r, const RollHost *host, HostOrder order) {
    struct host_reply *reply = host_ask(r->run->parts->hosts, host, &order);
    const uint64_t now_ms = clock_mono_ms();
    if (reply->state != HOST_STATE(AWAITS_VERDICT) || host_fault(r, host) || !runs_version(r, host, reply->version))
        reply->healthy_since_ms = 0;
    else if (!reply->healthy_since_ms)
        reply->healthy_since_ms = now_ms;
    reply->is_confirmed = reply->healthy_since_ms && now_ms - reply->healthy_since_ms >= STEADY_MS;
    return reply;
}

static uint8_t success_marks(const struct roll *r, const HostOrder *order, uint8_t marks,
                             const struct host_reply *reply) {
    if (order->work != HOST_WORK(RUN)) return marks | MARK_DONE;
    if (r->plan->request->if_needed && reply->needs_reboot) marks |= MARK_REBOOTS;
    return marks | MARK_RAN | (marks & MARK_REBOOTS ? 0 : MARK_DONE);
}

struct work_state wave_work(struct roll *r, bool may_start) {
    const bool reboots = r->progress->phase == ROLL_PHASE(REBOOT);
    HostOrder order = order_make(r,
                                 reboots                    ? HOST_WORK(REBOOT)
                                 : roll_is_upgrade(r->plan) ? HOST_WORK(INSTALL)
                                                            : HOST_WORK(RUN),
                                 r->progress->attempt);
    struct work_state state = {0};
    order.has_report_only = order.report_only = !may_start;
    if (order.work == HOST_WORK(RUN) && r->run->op->canceling) FIELD_SET(&order, verdict, HOST_VERDICT(ABORT));
    for (size_t i = 0; i < r->progress->n_wave; i++) {
        const RollHost *host = wave_host(r, i);
        uint8_t *marks = &r->marks[r->progress->wave[i]];
        if ((*marks & MARK_DONE) || (order.work == HOST_WORK(RUN) && (*marks & MARK_RAN)) || host_is_gone(r, host))
            continue;
        const struct host_reply *reply = order.work == HOST_WORK(INSTALL)
                                             ? install_ask(r, host, order)
                                             : host_ask(r->run->parts->hosts, host, &order);
        reply_count(r, roll_host_name(r->state, host), reply, &state);
        if (reply->state == HOST_STATE(SUCCEEDED)) *marks = success_marks(r, &order, *marks, reply);
    }
    return state;
}
