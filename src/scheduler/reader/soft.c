/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/soft.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "scheduler/node/keyring.h"

#define AT_ONCE         32 /* records between two looks at the clock */
#define INHERITED_LEAST 2000
#define AGENTS_A_MS     50
#define AVOIDED_COPIED  1024
#define PREPULLS_COPIED 512

/* A follower's state has only the time of the last command. Its clock says how long the leader has led since. */
static uint64_t cluster_ms_guess(const struct leader *lead, uint64_t wall_ms) {
    const struct leader_record *leader = state_leader(lead->state);
    uint64_t known = state_cluster_ms(lead->state), guess = leader->cluster_ms + (wall_ms - leader->wall_ms);
    return leader_known(lead, NULL, NULL) && wall_ms > leader->wall_ms && guess > known ? guess : known;
}

static void master_copy(struct soft *s, const struct soft_sources *from) {
    const char *leader = from->lead->config->http_advertise;
    (void)leader_known(from->lead, &leader, NULL);
    s->current = from->lead->current;
    s->braked = from->agents && agents_reach(from->agents).braked > 0;
    s->brake_percent = from->lead->config->brake.percent;
    s->brake_ms = from->lead->config->brake.hold_ms;
    s->term = from->lead->term;
    s->node = from->lead->config->replica.node_id;
    s->leader = from->lead->leader_id;
    s->wall_ms = clock_wall_ms();
    s->cluster_ms = s->current ? leader_cluster_ms(from->lead) : cluster_ms_guess(from->lead, s->wall_ms);
    s->started_wall_ms = from->started_wall_ms;
    for (const struct keys *keys = keyring_keys(from->lead->keyring); s->keys.count < keys->count; s->keys.count++)
        memcpy(s->keys.items[s->keys.count].id, keys->items[s->keys.count].id, sizeof keys->items->id);
    leader_master_id(from->lead, s->master_id, sizeof s->master_id);
    (void)snprintf(s->http, sizeof s->http, "%s", from->lead->config->http_advertise);
    (void)snprintf(s->leader_http, sizeof s->leader_http, "%s", leader);
    (void)snprintf(s->hostname, sizeof s->hostname, "%s", from->lead->config->hostname);
    s->domain = from->lead->config->domain;
}

static bool avoided_copy(struct soft *s, const struct planning *planning) {
    struct avoided found[AVOIDED_COPIED];
    size_t count = planning ? planner_avoided(planning_planner(planning), found, AVOIDED_COPIED) : 0;
    if (count == 0) return true;
    if (!(s->avoided = malloc(count * sizeof *found))) return false;
    memcpy(s->avoided, found, count * sizeof *found);
    s->avoided_count = count;
    return true;
}

static int prepull_order(const void *left, const void *right) {
    const struct prepull *a = left, *b = right;
    if (a->service != b->service) return a->service < b->service ? -1 : 1;
    return (a->agent > b->agent) - (a->agent < b->agent);
}

static bool prepulls_copy(struct soft *s, const struct state *state, struct agents *agents) {
    const struct prepulls *table = agents ? agents_prepulls(agents) : NULL;
    if (!table || table->count == 0) return true;
    size_t max = table->count < PREPULLS_COPIED ? table->count : PREPULLS_COPIED;
    if (!(s->prepulls = malloc(max * sizeof *s->prepulls))) return false;
    for (size_t i = 0; i < table->count && s->prepull_count < max; i++) {
        const struct prepull *pull = table->items[i];
        size_t n = s->prepull_count;
        if (n >= PREPULLS_LISTED && s->prepulls[n - PREPULLS_LISTED].service == pull->service) continue;
        const struct service *service = state_service(state, pull->service);
        /* The failure of a superseded version must not be blamed on the update that corrects it. */
        if (!service || (pull->state == PREPULL_FAILED && prepull_version(pull) != service->version)) continue;
        if (prepull_is_check(pull) && pull->state != PREPULL_FAILED) continue;
        if ((pull->state == PREPULL_SKIPPED && pull->wanted_ms) || (pull->blocking && pull->state != PREPULL_READY))
            s->prepulls[s->prepull_count++] = *pull;
    }
    qsort(s->prepulls, s->prepull_count, sizeof *s->prepulls, prepull_order);
    return true;
}

static bool standbys_copy(struct soft *s, struct agents *agents) {
    const struct prepulls *table = agents ? agents_prepulls(agents) : NULL;
    if (!table || table->count == 0) return true;
    if (!(s->standbys = malloc(table->count * sizeof *s->standbys))) return false;
    for (size_t i = 0; i < table->count; i++) {
        const struct prepull *pull = table->items[i];
        if (!pull->kept_ms) continue;
        struct soft_standby *copy = &s->standbys[s->standby_count++];
        *copy = (struct soft_standby){.version = pull->version, .agent = pull->agent, .state = pull->state};
        if (pull->state != PREPULL_FAILED && pull->state != PREPULL_SKIPPED) continue;
        if (!(copy->failure = strdup(pull->message))) return false;
    }
    return true;
}

int soft_begin(struct soft *s, const struct soft_sources *from, unsigned parts) {
    struct state_counts counts;
    state_counts(from->lead->state, &counts);
    *s = (struct soft){0};
    master_copy(s, from);
    if (parts & SOFT_MEMBERS) {
        struct replica_status status;
        replica_status(from->lead->replica, &status);
        s->member_count = members_view(from->lead, &status, s->members);
        s->health = status.health;
        if (from->agents) agents_standbys_active(from->agents, &status, s->standby_cuts);
    }
    if (!from->lead->current) return 0;
    s->parts = parts & (SOFT_AGENTS | SOFT_FRAMEWORKS);
    if (parts & SOFT_AGENTS) s->agent_room = counts.agents_active + counts.agents_unreachable + counts.agents_gone;
    if (parts & SOFT_FRAMEWORKS) s->framework_room = counts.frameworks_connected;
    s->agents = malloc((s->agent_room + 1) * sizeof *s->agents); /* Clearing megabytes would make a long turn. */
    s->frameworks = calloc(s->framework_room + 1, sizeof *s->frameworks);
    bool copied =
        !(parts & SOFT_AGENTS) || (avoided_copy(s, from->planning) &&
                                   prepulls_copy(s, from->lead->state, from->agents) && standbys_copy(s, from->agents));
    if (s->agents && s->frameworks && copied) return 0;
    soft_done(s);
    return ERR_NOMEM;
}

static void framework_done(struct soft_framework *f) {
    for (size_t i = 0; i < f->offer_count; i++)
        resources_done(&f->offers[i].resources);
    free(f->offers);
    free(f->roles);
    resources_done(&f->offered);
}

void soft_done(struct soft *s) {
    for (uint32_t i = 0; i < s->agent_count; i++) {
        resources_done(&s->agents[i].offered);
        resources_done(&s->agents[i].kept);
    }
    for (uint32_t i = 0; i < s->framework_count; i++)
        framework_done(&s->frameworks[i]);
    free(s->agents);
    free(s->frameworks);
    free(s->avoided);
    free(s->prepulls);
    for (size_t i = 0; i < s->standby_count; i++)
        free(s->standbys[i].failure);
    free(s->standbys);
    *s = (struct soft){0};
}

void soft_inherit(struct soft *to, struct soft *from) {
    if (!(to->parts & SOFT_AGENTS) || to->term != from->term || from->agent_count < INHERITED_LEAST) return;
    if (clock_mono_ms() > from->agents_ms + from->agent_count / AGENTS_A_MS) return;
    free(to->agents);
    to->agents = from->agents;
    to->agent_count = from->agent_count;
    to->agents_ms = from->agents_ms;
    memcpy(to->containments, from->containments, sizeof to->containments);
    to->parts &= ~(unsigned)SOFT_AGENTS;
    from->agents = NULL;
    from->agent_count = 0;
}

static uint8_t containment_place(struct soft *s, const char *text) {
    if (!text || !*text) return 0;
    for (uint8_t i = 1; i < SOFT_CONTAINMENTS; i++) {
        if (!s->containments[i][0]) (void)snprintf(s->containments[i], sizeof s->containments[i], "%s", text);
        if (!strcmp(s->containments[i], text)) return i;
    }
    return 0;
}

/* Each of the three copies what follows s->next_number, and returns false when there is nothing more. */
static bool agent_copy(struct soft *s, const struct soft_sources *from) {
    const struct agent *agent = state_agent_next(from->lead->state, (uint32_t)s->next_number);
    if (!agent || s->agent_count == s->agent_room) return false;
    s->next_number = agent->number;
    bool here = agents_here(from->agents, agent->number);
    enum agent_stall stall = agents_stall(from->agents, agent->number);
    if (!here && !stall) return true;
    struct soft_agent *copy = &s->agents[s->agent_count++];
    *copy = (struct soft_agent){.number = agent->number, .here = here, .stall = (uint8_t)stall};
    if (!here) return true;
    copy->flapping = agents_link_flaps(from->agents, agent->number);
    copy->offerable = agents_offerable(from->agents, agent->number);
    copy->containment = containment_place(s, agents_containment(from->agents, agent->number));
    copy->disk_bytes = agents_free_bytes(from->agents, agent);
    copy->disk_full = agents_disk_is_full(from->agents, agent->number);
    copy->use = agents_use(from->agents, agent->number);
    struct pool_agent lent;
    pool_agent_read(offers_pool(from->offers), agent->number, &lent);
    copy->offered = lent.offered;
    copy->kept = lent.slots_reserved;
    copy->slots_reserved_for = lent.slots_reserved_for;
    copy->machine_reserved_for = lent.machine_reserved_for;
    return true;
}

static bool framework_copy(struct soft *s, const struct soft_sources *from) {
    const struct framework *f = state_framework_next(from->lead->state, (uint32_t)s->next_number);
    if (!f || s->framework_count == s->framework_room) return false;
    s->next_number = f->number;
    if (f->status != FRAMEWORK_CONNECTED || !sessions_find(from->sessions, f->number)) return true;
    struct soft_framework *copy = &s->frameworks[s->framework_count++];
    *copy = (struct soft_framework){
        .number = f->number, .connected = true, .roles = calloc(f->role_count + 1, sizeof *copy->roles)};
    CHECK(copy->roles);
    while (copy->role_count < f->role_count &&
           pool_client_read(offers_pool(from->offers), f->number, copy->role_count, &copy->roles[copy->role_count]))
        copy->role_count++;
    return true;
}

static void offer_add(struct soft_framework *f, const struct offer *offer) {
    size_t n = f->offer_count++;
    if ((n & (n - 1)) == 0) { /* the array is full at each power of two */
        struct offer *more = realloc(f->offers, (n ? 2 * n : 1) * sizeof *more);
        CHECK(more);
        f->offers = more;
    }
    f->offers[n] = *offer;
    f->offers[n].resources = (struct resources){0};
    resources_copy(&f->offers[n].resources, &offer->resources);
    resources_sum_add(&f->offered, &offer->resources);
}

static bool offer_copy(struct soft *s, const struct soft_sources *from) {
    const struct offer *offer = offers_from(from->offers, s->next_number);
    if (!offer) return false;
    s->next_number = offer->number + 1;
    const struct soft_framework *f = soft_framework(s, offer->framework);
    if (f->connected) offer_add(&s->frameworks[f - s->frameworks], offer);
    return true;
}

/* SOFT_FRAMEWORKS is two walks: over the frameworks, then over their offers. */
#define SOFT_OFFERS 4u

static bool one_copy(struct soft *s, const struct soft_sources *from) {
    unsigned part = s->parts & -s->parts;
    bool more = part == SOFT_AGENTS       ? agent_copy(s, from)
                : part == SOFT_FRAMEWORKS ? framework_copy(s, from)
                                          : offer_copy(s, from);
    if (more) return true;
    s->parts &= ~part;
    if (part == SOFT_AGENTS) s->agents_ms = clock_mono_ms();
    if (part == SOFT_FRAMEWORKS) s->parts |= SOFT_OFFERS;
    s->next_number = 0;
    return s->parts != 0;
}

bool soft_more(struct soft *s, const struct soft_sources *from, uint64_t until_us) {
    while (s->parts) {
        for (int i = 0; i < AT_ONCE && s->parts; i++)
            (void)one_copy(s, from);
        if (clock_mono_us() >= until_us) break;
    }
    return s->parts == 0;
}

/* The place of `number` in an array of records that begin with theirs; NULL: it has none. */
static const void *place_find(const void *items, size_t count, size_t size, uint32_t number) {
    size_t low = 0, high = count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        const void *item = (const char *)items + middle * size;
        uint32_t at = *(const uint32_t *)item;
        if (at == number) return item;
        if (at < number)
            low = middle + 1;
        else
            high = middle;
    }
    return NULL;
}

const struct soft_agent *soft_agent(const struct soft *s, uint32_t number) {
    static const struct soft_agent away;
    const struct soft_agent *found = place_find(s->agents, s->agent_count, sizeof *s->agents, number);
    return found ? found : &away;
}

const struct soft_framework *soft_framework(const struct soft *s, uint32_t number) {
    static const struct soft_framework away;
    const struct soft_framework *found = place_find(s->frameworks, s->framework_count, sizeof *s->frameworks, number);
    return found ? found : &away;
}

const struct avoided *soft_avoided(const struct soft *s, uint64_t job, size_t *ret_count) {
    size_t first = 0;
    while (first < s->avoided_count && s->avoided[first].job < job)
        first++;
    for (*ret_count = 0; first + *ret_count < s->avoided_count && s->avoided[first + *ret_count].job == job;)
        ++*ret_count;
    return *ret_count ? &s->avoided[first] : NULL;
}

const struct prepull *soft_prepulls(const struct soft *s, uint64_t service, size_t *ret_count) {
    size_t first = 0, count = 0;
    while (first < s->prepull_count && s->prepulls[first].service < service)
        first++;
    while (count < PREPULLS_LISTED && first + count < s->prepull_count && s->prepulls[first + count].service == service)
        count++;
    *ret_count = count;
    return count ? &s->prepulls[first] : NULL;
}

const struct soft_standby *soft_standbys(const struct soft *s, uint64_t version, size_t *ret_count) {
    size_t first = 0;
    for (size_t high = s->standby_count; first < high;) {
        size_t middle = first + (high - first) / 2;
        if (s->standbys[middle].version < version)
            first = middle + 1;
        else
            high = middle;
    }
    size_t end = first;
    while (end < s->standby_count && s->standbys[end].version == version)
        end++;
    *ret_count = end - first;
    return end > first ? &s->standbys[first] : NULL;
}
