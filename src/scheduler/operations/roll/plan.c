/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/operations/roll/plan.h"

#include <inttypes.h>
#include <string.h>

#include "scheduler/agents/host_frames.h"
#include "scheduler/node/master_info.h"
#include "scheduler/state/agent_version.h"
#include "services/spec/zones.h"

#define TIMEOUT_MS  1800000
#define WITHIN_MS   300000
#define NAMED_MAX   1000
#define LISTED_MAX  10      /* notes of one kind */
#define SEARCH_WORK 2000000 /* comparisons of a name with an agent */

int roll_request_complete(struct master_parts *parts, RollRequest *r, bool is_upgrade, struct err *err) {
    const struct zone *zone;
    struct cron cron;
    if (!r->has_parallel) FIELD_SET(r, parallel, 1);
    if (!r->has_timeout_ms) FIELD_SET(r, timeout_ms, TIMEOUT_MS);
    if (!r->has_within_ms) FIELD_SET(r, within_ms, WITHIN_MS);
    if (!is_upgrade && !r->command && !r->reboot)
        return err_set(err, ERR_INVALID, "a roll needs a command (--run), a reboot (--reboot), or both");
    if (r->command && (!*r->command || strlen(r->command) > HOST_STEP_COMMAND_MAX))
        return err_set(err, ERR_INVALID, "the command must have 1 to %d bytes", HOST_STEP_COMMAND_MAX);
    if (r->if_needed && !r->reboot) return err_set(err, ERR_INVALID, "--if-needed requires --reboot");
    if (r->parallel < 1 || r->parallel > OP_AGENTS_MAX)
        return err_set(err, ERR_INVALID, "parallel must be between 1 and %d", OP_AGENTS_MAX);
    if (r->timeout_ms < 1000 || r->timeout_ms > ROLL_WAIT_MAX_MS || r->within_ms > ROLL_WAIT_MAX_MS)
        return err_set(err, ERR_INVALID,
                       "the timeout must be at least 1 second, and both time limits at most 24 hours");
    if (r->n_hosts > NAMED_MAX) return err_set(err, ERR_INVALID, "a request can name at most %d hosts", NAMED_MAX);
    if (!r->schedule) return r->time_zone ? err_set(err, ERR_INVALID, "--time-zone requires --schedule") : 0;
    if (cron_read(r->schedule, &cron, err)) return err_wrap(err, "invalid schedule");
    return zones_find(parts->zones, r->time_zone, &zone, err);
}

struct builder {
    struct master_parts *parts;
    const struct state *state;
    struct arena *arena;
    struct roll_draft draft;
    bool *is_matched; /* for each name of the request */
    size_t left_out;
    struct replica_status status;
    struct {
        char address[256];
        bool has_agent;
    } masters[REPLICA_MEMBERS_MAX]; /* indexed like the peers of `status` */
};

/* `agent` is NULL for a host that has only a master. */
static bool is_requested(struct builder *b, const struct agent *agent, const char *address) {
    const RollRequest *r = b->draft.plan->request;
    bool is_named = false;
    for (size_t i = 0; i < r->n_hosts; i++) {
        const char *name = r->hosts[i];
        if (!strcmp(address, name) || (agent && (!strcmp(agent->hostname, name) || !strcmp(agent->id, name))))
            is_named = b->is_matched[i] = true;
    }
    return r->n_hosts ? is_named : !agent || !agent->ephemeral;
}

/* A host that was named must take part. Any other host is left out, which the user must confirm. */
static void host_leave_out(struct builder *b, const char *name, const char *why) {
    if (b->draft.plan->request->n_hosts)
        b->draft.refusal = builder_text(b->arena, "%s cannot take part, because %s", name, why);
    else if (b->left_out++ < LISTED_MAX)
        FIELD_APPEND(b->arena, b->draft.plan, notes, builder_text(b->arena, "%s is left out, because %s.", name, why));
}

static RollHost *host_add(struct builder *b) {
    RollPlan *plan = b->draft.plan;
    RollHost *host = builder_message(b->arena, &conclave__roll__host__descriptor);
    if (plan->n_hosts < ROLL_HOSTS_MAX)
        plan->hosts[plan->n_hosts++] = host;
    else
        b->draft.refusal =
            builder_text(b->arena, "an operation covers at most %d hosts; name some of them", ROLL_HOSTS_MAX);
    return host;
}

static void agent_consider(struct builder *b, const struct agent *agent) {
    const struct master_health *master = NULL;
    char address[256];
    (void)address_split(agent->http, address);
    for (unsigned i = 0; i < b->status.peer_count; i++) {
        const char *host = b->masters[i].address;
        if (!*host || (strcmp(address, host) != 0 && strcmp(agent->hostname, host) != 0)) continue;
        /* The agent of a reinstalled host shares the address of its dead predecessor. */
        if (!agents_here(b->parts->agents, agent->number) && b->status.health.masters[i].works) continue;
        if (master || b->masters[i].has_agent)
            b->draft.refusal = builder_text(
                b->arena, "%s runs several masters or agents, so it cannot be taken out of service as one host",
                b->masters[i].address);
        master = &b->status.health.masters[i];
        b->masters[i].has_agent = true;
    }
    if (!is_requested(b, agent, address)) return;
    const bool runs_steps = agents_run_host_steps(b->parts->agents, agent->number);
    if (!agents_here(b->parts->agents, agent->number)) {
        host_leave_out(b, agent->hostname, "it is not responding");
    } else if (agent_is_before_0_6(agent)) {
        host_leave_out(b, agent->hostname, "its agent is older than 0.6.0; install the package there, and restart it");
    } else if (!runs_steps && !master) {
        host_leave_out(b, agent->hostname,
                       "its agent does not run as root under systemd, or has opted out with " HOST_OPT_OUT_FILE);
    } else {
        RollHost *host = host_add(b);
        FIELD_SET(host, agent, agent->number);
        if (master) FIELD_SET(host, master, master->id);
        host->has_by_master = host->by_master = !runs_steps;
    }
}

static void master_consider(struct builder *b, unsigned i) {
    const struct master_health *master = &b->status.health.masters[i];
    if (b->masters[i].has_agent || !is_requested(b, NULL, b->masters[i].address)) return;
    if (master->fault >= MASTER_FAULT_PARTITIONED) {
        host_leave_out(b, b->masters[i].address, "it is not responding");
        return;
    }
    RollHost *host = host_add(b);
    FIELD_SET(host, master, master->id);
    FIELD_SET(host, by_master, true);
    host->address = builder_text(b->arena, "%s", b->masters[i].address);
}

/* An upgrade begins with a follower, because a broken master is the likeliest fault and is found soonest there. The
 * leader comes last, so that the leadership moves only once. */
static unsigned host_rank(const struct builder *b, const RollHost *host) {
    return host->master == b->status.node_id ? 2 : !host->master;
}

static void hosts_sort(struct builder *b) {
    RollPlan *plan = b->draft.plan;
    RollHost **sorted = builder_alloc(b->arena, plan->n_hosts * sizeof *sorted);
    size_t count = 0;
    for (unsigned rank = 0; rank <= 2; rank++)
        for (size_t i = 0; i < plan->n_hosts; i++)
            if (host_rank(b, plan->hosts[i]) == rank) sorted[count++] = plan->hosts[i];
    plan->hosts = sorted;
}

static void hosts_find(struct builder *b) {
    RollPlan *plan = b->draft.plan;
    const RollRequest *r = plan->request;
    struct member_view members[REPLICA_MEMBERS_MAX];
    size_t work = 0;
    replica_status(b->parts->lead->replica, &b->status);
    for (unsigned i = 0, count = members_view(b->parts->lead, &b->status, members); i < count; i++)
        (void)address_split(members[i].http, b->masters[i].address);
    plan->hosts = builder_alloc(b->arena, ROLL_HOSTS_MAX * sizeof *plan->hosts);
    b->is_matched = builder_alloc(b->arena, r->n_hosts * sizeof *b->is_matched);
    for (const struct agent *a = NULL; !b->draft.refusal && (a = state_agent_next(b->state, a ? a->number : 0));) {
        if (!agent_given_up(a)) agent_consider(b, a);
        if ((work += r->n_hosts) > SEARCH_WORK)
            b->draft.refusal = "the request names too many hosts for a cluster of this size";
    }
    for (unsigned i = 0; i < b->status.peer_count; i++)
        master_consider(b, i);
    for (size_t i = 0; i < r->n_hosts && !b->draft.refusal; i++)
        if (!b->is_matched[i])
            b->draft.refusal = builder_text(
                b->arena, "host '%s' was not found; see conclave agent ls and conclave members ls", r->hosts[i]);
    if (!plan->n_hosts && !b->draft.refusal)
        b->draft.refusal = "no host can take part; that requires the package's systemd units";
    hosts_sort(b);
}

static void questions_ask(struct builder *b) {
    RollPlan *plan = b->draft.plan;
    const char *quorum = "", *absent = "";
    unsigned voters = 0, included = 0;
    for (const struct master_health *m = b->status.health.masters;
         m < b->status.health.masters + b->status.health.count; m++) {
        voters += m->voter;
        for (size_t i = 0; i < plan->n_hosts; i++)
            included += m->voter && plan->hosts[i]->master == m->id;
    }
    if (included && voters < 3 && (plan->request->reboot || roll_is_upgrade(plan))) {
        quorum = "With fewer than 3 voters, the cluster has no quorum while a master restarts: tasks on other hosts "
                 "keep running, but nothing can change. ";
        FIELD_APPEND(b->arena, plan, notes, builder_text(b->arena, "%.*s", (int)strlen(quorum) - 1, quorum));
    }
    plan->has_accepts_no_quorum = plan->accepts_no_quorum = voters < 3;
    if (b->left_out)
        absent = builder_text(b->arena, "%zu %s left out. ", b->left_out, b->left_out == 1 ? "host is" : "hosts are");
    if (*quorum || *absent) b->draft.question = builder_text(b->arena, "%s%sContinue?", quorum, absent);
}

struct roll_draft roll_draft_make(struct master_parts *parts, RollRequest *request, HostPackage *package,
                                  struct arena *arena) {
    struct builder b = {.parts = parts, .state = parts->lead->state, .arena = arena};
    RollPlan *plan = b.draft.plan = builder_message(arena, &conclave__roll__plan__descriptor);
    plan->request = request;
    plan->package = package;
    hosts_find(&b);
    questions_ask(&b);
    b.draft.target =
        plan->n_hosts == 1 ? roll_host_name(b.state, plan->hosts[0]) : builder_text(arena, "%zu hosts", plan->n_hosts);
    return b.draft;
}

struct bits roll_agents(const RollPlan *plan) {
    struct bits agents = {0};
    for (size_t i = 0; i < plan->n_hosts; i++)
        if (plan->hosts[i]->agent) (void)bits_add(&agents, plan->hosts[i]->agent);
    return agents;
}

struct reader_request *roll_forecast_ask(const struct master_parts *parts, reader_done done, void *ctx) {
    return reader_ask(parts->reader, &(struct question){.kind = QUESTION_ROLL, .encoding = ENCODING_JSON}, done, ctx);
}

const RollForecast *roll_forecast_take(struct reader_answer *answer, struct arena *arena) {
    const struct bytes bytes = {(uint8_t *)answer->data, answer->len};
    const RollForecast *forecast = op_message_load(&conclave__roll__forecast__descriptor, bytes, arena);
    reader_answer_release(answer);
    return forecast;
}

void roll_forecast_add(const struct state *state, const RollForecast *f, struct arena *arena, RollPlan *plan) {
    struct bits agents = roll_agents(plan);
    for (size_t i = 0; i < f->n_downtimes && plan->n_downtimes < ROLL_DOWNTIMES_MAX; i++)
        if (bits_has(&agents, f->downtimes[i]->agent)) FIELD_APPEND(arena, plan, downtimes, f->downtimes[i]);
    for (size_t i = 0, listed = 0; i < f->n_unrepeatable && listed < LISTED_MAX; i++) {
        const struct agent *agent = state_agent(state, f->unrepeatable[i]->agent);
        if (!agent || !bits_has(&agents, agent->number)) continue;
        FIELD_APPEND(arena, plan, notes,
                     builder_text(arena, "%s waits for %s, which cannot be repeated.", agent->hostname,
                                  f->unrepeatable[i]->name));
        listed++;
    }
    for (size_t i = 0; i < f->n_broken && i < LISTED_MAX; i++) {
        const struct service *service = state_service(state, f->broken[i]);
        if (service)
            FIELD_APPEND(
                arena, plan, notes,
                builder_text(arena, "%s has a problem already, so the roll does not wait for it.", service->name));
    }
    bits_clear(&agents);
}
