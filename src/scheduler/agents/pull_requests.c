/* SPDX-License-Identifier: Apache-2.0
 * Sends the entries of planner/prepulls.h to their agents, and records the responses. Requests are idempotent and are
 * repeated, so neither a lost frame nor a restarted agent needs special handling. */
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/log.h"
#include "conclave/images.pb-c.h"
#include "scheduler/agents/agent_condition.h"
#include "base/clock.h"
#include "scheduler/agents/images.h"
#include "scheduler/planner/copy_launch.h"
#include "scheduler/planner/placement.h"
#include "scheduler/planner/weight.h"
#include "scheduler/state/backups/saved_images.h"
#include "scheduler/state/drain.h"
#include "scheduler/agents/private.h"
#include "scheduler/agents/secret_payload.h"
#include "scheduler/node/authenticate.h"
#include "scheduler/node/keyring.h"
#include "scheduler/state/volumes/volumes.h"
#include "services/spec/spec_options.h"
#include "services/spec/templates.h"
#include "wire/protobuf.h"

#define REPEAT_MS       1000
#define READY_REPEAT_MS 10000
#define FRAMES_PER_TICK 128
#define CHECKED_AGENTS  8
#define SEARCH_WEIGHT   16384      /* bounds the time for choosing an agent */
#define BACKLOG_MAX     (1u << 20) /* bytes; requests must not crowd out launches */

#define STATUS(name) CONCLAVE__IMAGES__PULL_STATUS__STATE__##name

struct prepulls *agents_prepulls(struct agents *a) {
    return &a->prepulls;
}

static void state_set(const struct agents *a, struct prepull *pull, enum prepull_state state, const char *message) {
    const struct service *service = state_service(a->lead->state, pull->service);
    const struct agent *agent = state_agent(a->lead->state, pull->agent);
    printable_copy(pull->message, sizeof pull->message, message);
    const char *event = state == PREPULL_FAILED ? "prepull_failed" : "prepull_skipped";
    if (prepull_is_check(pull)) event = state == PREPULL_FAILED ? "start_check_failed" : "start_check_skipped";
    if (service && agent && state != pull->state && (state == PREPULL_FAILED || state == PREPULL_SKIPPED))
        log_event(LOG_WARN, event, "service=%s agent=%s %s", service->name, agent->id, pull->message);
    pull->state = state;
}

static void send_with_credentials(struct agents *a, const struct agent_link *l, struct prepull *pull,
                                  const Conclave__Services__Spec *spec, Conclave__Images__PullRequest *request) {
    Conclave__Log__LaunchId no_launch = CONCLAVE__LOG__LAUNCH_ID__INIT;
    struct secret_payload payload;
    secret_payload_for_pull(a->lead->state, keyring_keys(a->lead->keyring), request->role, spec->pull_secret, &payload);
    if (request->check) secret_payload_mounts_add(a->lead->state, request->role, spec, &payload);
    if (payload.failure.code) {
        state_set(a, pull, request->check ? PREPULL_SKIPPED : PREPULL_FAILED, payload.failure.text);
    } else {
        payload.message.launch = &no_launch;
        uint8_t *packed = arena_alloc(&payload.arena, conclave__secrets__parcel__get_packed_size(&payload.message));
        CHECK(packed);
        request->has_credentials = true;
        request->credentials = (ProtobufCBinaryData){conclave__secrets__parcel__pack(&payload.message, packed), packed};
        (void)agents_send(a, l->link, LINK_BULK, FRAME(PULL_REQUEST), &request->base);
        explicit_bzero(a->out.data, a->out.len);
        explicit_bzero(packed, request->credentials.len);
    }
    secret_payload_done(&payload);
}

/* Every agent rejects such a task. The result of a template is always made valid. */
static bool has_invalid_host_name(const Conclave__Services__Spec *spec) {
    const char *name = spec_option(spec, "hostname");
    return name && *name && !strstr(name, "{{") && !container_name_valid(name, "._-", 64);
}

/* The pull has the same permissions and credentials as the launch of a copy (orders.c). Every user of the role can run
 * a saved image, so that one is pulled without the logins of the host. A user who resolves a tag wants the registry. */
static void request_send(struct agents *a, const struct agent_link *l, struct prepull *pull,
                         const Conclave__Services__Spec *spec, const char *role, const char *digest,
                         Conclave__Images__StartCheck *check) {
    Conclave__Images__PullRequest request = CONCLAVE__IMAGES__PULL_REQUEST__INIT;
    char saved[PUSHED_REFERENCE_BYTES];
    if (!pull->saves && (pull->service || (digest && *digest)))
        request.saved_image = saved_image_reference(spec_saved_image(a->lead->state, role, spec, digest), saved);
    request.has_saves = request.saves = pull->saves;
    request.id = pull->version;
    request.image = spec->image;
    request.check = check;
    request.role = (char *)role;
    request.digest = (char *)digest;
    request.has_host_right = request.host_right =
        !access_checked(a->lead) || spec->host || spec_options_need_host(spec);
    request.has_confined = request.confined = spec->confined || pull->saves;
    request.has_health_check = request.health_check = spec->health && spec->health->of_image;
    if (check && has_invalid_host_name(spec))
        state_set(a, pull, PREPULL_FAILED, "hostname must consist of at most 64 letters, digits and ._-");
    else if (spec->pull_secret || (check && spec_secret(spec, 0)))
        send_with_credentials(a, l, pull, spec, &request);
    else
        (void)agents_send(a, l->link, LINK_BULK, FRAME(PULL_REQUEST), &request.base);
}

static void check_send(struct agents *a, const struct agent_link *l, struct prepull *pull,
                       const struct version *version) {
    const struct state *state = a->lead->state;
    const struct service *service = state_service(state, version->service);
    const struct agent *agent = state_agent(state, pull->agent);
    Conclave__Images__StartCheck check = CONCLAVE__IMAGES__START_CHECK__INIT;
    struct arena arena;
    if (!agent || !(l->capabilities & CONCLAVE__LINK__CAPABILITY__CHECKS_STARTS)) {
        state_set(a, pull, PREPULL_SKIPPED, "the agent is too old to check a copy in advance; upgrade it");
        return;
    }
    arena_init(&arena, COPY_LAUNCH_ARENA_BYTES);
    check.task = copy_preview(state, version, agent, &arena);
    check.user = state_framework(state, service->framework)->user;
    check.has_exclusive = check.exclusive = version->parsed->exclusive;
    request_send(a, l, pull, version->parsed, service_role(state, service), version->pins ? version->digest : NULL,
                 &check);
    arena_done(&arena);
}

static void release_send(void *ctx, const struct prepull *pull) {
    struct agents *a = ctx;
    const struct agent_link *l = agents_link_of(a, pull->agent);
    Conclave__Images__PullRequest request = CONCLAVE__IMAGES__PULL_REQUEST__INIT;
    request.id = pull->version;
    if (l && l->link && (l->capabilities & CONCLAVE__LINK__CAPABILITY__PREPULLS))
        (void)agents_send(a, l->link, LINK_BULK, FRAME(PULL_REQUEST), &request.base);
}

void agents_pulls_tick(struct agents *a, uint64_t now_ms) {
    prepulls_expire(&a->prepulls, now_ms, FRAMES_PER_TICK, release_send, a);
    for (size_t seen = 0, sent = 0; seen < a->prepulls.count && sent < FRAMES_PER_TICK; seen++) {
        struct prepull *pull = a->prepulls.items[a->prepull_cursor++ % a->prepulls.count];
        uint64_t repeat_ms = pull->state == PREPULL_READY ? READY_REPEAT_MS : REPEAT_MS;
        if (pull->sent_ms && now_ms < pull->sent_ms + repeat_ms) continue;
        const struct agent_link *l = agents_link_of(a, pull->agent);
        const struct version *version = state_version(a->lead->state, prepull_version(pull));
        if (!l || !l->link || !version || link_backlog(l->link) > BACKLOG_MAX) continue;
        pull->sent_ms = now_ms;
        sent++;
        if (prepull_is_check(pull))
            check_send(a, l, pull, version);
        else if (l->capabilities & CONCLAVE__LINK__CAPABILITY__PREPULLS)
            request_send(a, l, pull, version->parsed,
                         service_role(a->lead->state, state_service(a->lead->state, version->service)),
                         version->pins ? version->digest : NULL, NULL);
        else
            state_set(a, pull, PREPULL_SKIPPED, "the agent is too old to pull images in advance; upgrade it");
    }
}

static enum prepull_state state_of(const Conclave__Images__PullStatus *status) {
    switch (status->state) {
    case STATUS(PULLING):
        return PREPULL_PULLING;
    case STATUS(READY):
        return PREPULL_READY;
    case STATUS(FAILED):
    case STATUS(INVALID):
    case STATUS(UNFIT):
        return PREPULL_FAILED;
    default:
        return PREPULL_SKIPPED;
    }
}

void agents_pull_status_take(struct agents *a, const struct agent_link *l, const uint8_t *payload, size_t len,
                             struct arena *arena) {
    const Conclave__Images__PullStatus *status =
        protobuf_load(&conclave__images__pull_status__descriptor, payload, len, arena);
    struct prepull *pull = status ? prepulls_find(&a->prepulls, status->id, l->agent) : NULL;
    if (!pull || (prepull_is_check(pull) && !pull->sent_ms)) return; /* That is the result of a canceled check. */
    pull->machine_specific = status->state == STATUS(UNFIT);
    bool has_digest = status->digest && image_digest_valid(status->digest);
    (void)snprintf(pull->digest, sizeof pull->digest, "%s", has_digest ? status->digest : "");
    state_set(a, pull, state_of(status), status->message ? status->message : "");
}

/* ---- pulls that users request ---- */

static bool can_pull(struct agents *a, const Conclave__Services__Spec *spec, const struct agent *agent) {
    const struct agent_link *l = agent ? agents_link_of(a, agent->number) : NULL;
    return l && l->link && (l->capabilities & CONCLAVE__LINK__CAPABILITY__PREPULLS) && !agent_drains(agent) &&
           !placement_spec_unmet(spec, agent);
}

/* Returns the only machine that has one of the service's volumes, or NULL. */
static const struct agent *volume_home_find(const struct state *state, const struct user_pull *wanted) {
    for (size_t i = 0; i < wanted->spec->n_volumes; i++) {
        const char *mount = wanted->spec->volumes[i];
        char name[STATE_ID_MAX + 1];
        (void)snprintf(name, sizeof name, "%.*s", (int)strcspn(mount, ":"), mount);
        const struct volume_list *family = is_host_path(name) ? NULL : state_family(state, wanted->role, name);
        const struct volume *only = family && family->count == 1 ? family_after(family, NULL) : NULL;
        if (only && only->phase == VOLUME_KEPT) return volume_agent(state, only);
    }
    return NULL;
}

struct pullers {
    const struct agent *agents[CHECKED_AGENTS];
    unsigned count;
    bool complete; /* the service can run on no other machine */
};

/* The machine of a current copy has most of the layers. Otherwise the order is stable, for the same reason. */
static struct pullers pullers_choose(struct agents *a, const struct user_pull *wanted) {
    const struct state *state = a->lead->state;
    const struct agent *home = wanted->checked_name ? volume_home_find(state, wanted) : NULL;
    if (can_pull(a, wanted->spec, home)) return (struct pullers){{home}, 1, true};
    const struct slot *slot = wanted->service ? service_slot_after(wanted->service, NULL) : NULL;
    const struct task *copy = slot ? state_task(state, slot->task) : NULL;
    const struct agent *current = copy ? state_agent(state, copy->agent) : NULL, *agent = state_agent_next(state, 0);
    const unsigned max = wanted->checked_name ? CHECKED_AGENTS : 1;
    struct pullers ret = {0};
    if (can_pull(a, wanted->spec, current)) ret.agents[ret.count++] = current;
    for (uint32_t cost = 0; agent && ret.count < max && cost < SEARCH_WEIGHT; cost += judgement_weight(wanted->spec)) {
        if (agent != current && can_pull(a, wanted->spec, agent)) ret.agents[ret.count++] = agent;
        agent = state_agent_next(state, agent->number);
    }
    ret.complete = !agent;
    return ret;
}

static struct prepull *user_pull_begin(struct agents *a, uint64_t id, const struct agent *agent, struct prepull *ret) {
    struct prepull *pull = agent ? prepulls_add_user(&a->prepulls, id, agent->number) : NULL;
    if (!pull)
        state_set(a, ret, PREPULL_SKIPPED,
                  agent ? "the cluster has too many pulls in progress; try again shortly"
                        : "no connected, up-to-date agent meets the service's constraints; see conclave status");
    return pull;
}

/* Checks the image that `pull` has fetched. A fault of the machine is remembered while others are checked. */
static void user_check(struct agents *a, const struct agent_link *l, const struct user_pull *wanted,
                       const struct prepull *pull, struct prepull *ret) {
    const struct agent *agent = state_agent(a->lead->state, pull->agent);
    struct prepull *entry = prepulls_find_user(&a->prepulls, wanted->id + 1);
    ret->state = PREPULL_SKIPPED;
    if (pull->state != PREPULL_READY || !agent || !l || !l->link) return;
    if (!(l->capabilities & CONCLAVE__LINK__CAPABILITY__CHECKS_STARTS)) return;
    if (!entry) entry = prepulls_add_user(&a->prepulls, wanted->id + 1, pull->agent);
    if (!entry || entry->agent != pull->agent) return;
    entry->wanted_ms = pull->wanted_ms;
    if (entry->state == PREPULL_PULLING && entry->wanted_ms >= entry->sent_ms + REPEAT_MS &&
        link_backlog(l->link) <= BACKLOG_MAX) {
        Conclave__Images__StartCheck check = CONCLAVE__IMAGES__START_CHECK__INIT;
        const char *digest = *pull->digest && image_name_moves(wanted->spec->image) ? pull->digest : NULL;
        struct arena arena;
        arena_init(&arena, COPY_LAUNCH_ARENA_BYTES);
        check.task = spec_preview(wanted->spec, wanted->checked_name, wanted->role, digest, agent, &arena);
        check.user = (char *)"nobody"; /* the user of the framework that owns all services */
        entry->sent_ms = entry->wanted_ms;
        if (check.task.len)
            request_send(a, l, entry, wanted->spec, wanted->role, digest, &check);
        else
            state_set(a, entry, PREPULL_SKIPPED, "the service definition is invalid");
        arena_done(&arena);
    }
    entry->canceled = entry->state != PREPULL_PULLING && !entry->machine_specific;
    ret->machine_specific = entry->machine_specific;
    state_set(a, ret, entry->state, entry->message);
}

static void user_pull_run(struct agents *a, const struct user_pull *wanted, const struct agent *agent,
                          struct prepull *ret) {
    *ret = (struct prepull){.state = PREPULL_PULLING};
    struct prepull *pull = prepulls_find_user(&a->prepulls, wanted->id);
    if (!pull) pull = user_pull_begin(a, wanted->id, agent, ret);
    if (!pull) return;
    const struct agent_link *l = agents_link_of(a, pull->agent);
    bool is_linked = l && l->link;
    pull->saves = wanted->saves;
    pull->wanted_ms = clock_mono_ms();
    bool is_due = pull->state == PREPULL_PULLING && pull->wanted_ms >= pull->sent_ms + REPEAT_MS;
    if (is_linked && is_due && link_backlog(l->link) <= BACKLOG_MAX) {
        pull->sent_ms = pull->wanted_ms;
        request_send(a, l, pull, wanted->spec, wanted->role, wanted->digest, NULL);
    }
    *ret = *pull;
    if (wanted->checked_name && pull->state != PREPULL_PULLING) user_check(a, l, wanted, pull, ret);
    /* If the agent is gone, a later request chooses another one. */
    pull->canceled = !is_linked || (ret->state != PREPULL_PULLING && !ret->machine_specific);
}

void agents_user_pull(struct agents *a, const struct user_pull *wanted, struct prepull *ret) {
    const struct pullers pullers = pullers_choose(a, wanted);
    struct user_pull attempt = *wanted;
    user_pull_run(a, &attempt, pullers.agents[0], ret);
    for (unsigned i = 1; i < pullers.count && ret->machine_specific; i++) {
        attempt.id += 2; /* one ID for the pull, and one for the check */
        user_pull_run(a, &attempt, pullers.agents[i], ret);
    }
    if (ret->machine_specific && !pullers.complete) ret->state = PREPULL_SKIPPED;
}
