/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/shares.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/slab.h"
#include "scheduler/reader/least_offer.h"
#include "scheduler/reader/quota_reasons.h"
#include "scheduler/reader/role_waits.h"
#include "scheduler/state/batches/identity.h"
#include "scheduler/state/domains.h"
#include "scheduler/state/drain.h"
#include "scheduler/state/holdings.h"
#include "scheduler/state/points/points.h"
#include "scheduler/state/quota.h"
#include "scheduler/state/volumes/volumes.h"
#include "wire/prometheus.h"
#include "wire/resources_use.h"

#define TEXT_BYTES (64u << 10)
#define LEAVES_MAX 10000 /* in one answer */

struct cluster {
    struct resources total;
    uint32_t taking, free, free_plain; /* agents: take tasks; could be offered; also without GPU_RESOURCES */
    uint32_t free_remote;              /* of the free ones: in other regions */
};

struct tally { /* of a role */
    struct resources offered;
    uint32_t frameworks, services;
    uint64_t snapshot_bytes;
    uint64_t counts[QUOTA_COUNTS]; /* with the roles below it */
    uint64_t weights;              /* of those right below it that are in use, and of its own leaves */
    bool subscribed;               /* to it, or to a role below it */
    bool listed;                   /* it, or a role below it, is in use or has something set */
};

static struct cluster cluster_sum(const struct view *view, bool with_free) {
    struct cluster c = {0};
    struct resources free_now = {0};
    for (const struct agent *a = NULL; (a = state_agent_next(view->state, a ? a->number : 0));) {
        if (a->status != AGENT_ACTIVE) continue;
        resources_sum_add(&c.total, &a->total);
        const struct soft_agent *soft = with_free ? soft_agent(view->soft, a->number) : NULL;
        if (!soft || !soft->offerable || agent_drains(a)) continue;
        c.taking++;
        agent_free_resources(a, &free_now);
        resources_remain(&free_now, &soft->offered);
        resources_remain(&free_now, &soft->kept);
        if (soft->machine_reserved_for || !resources_worth_offering(&free_now)) continue;
        c.free++;
        c.free_remote += agent_is_remote(view->state, a);
        c.free_plain += !resources_need_gpu_framework(&free_now);
    }
    resources_done(&free_now);
    return c;
}

static double share_of(const struct resources *used, const struct resources *total) {
    const struct resources_share share = resources_share(used, total);
    return (double)share.part / (double)share.whole;
}

static void share_write(struct json_writer *w, const struct resources *used, const struct resources *total) {
    json_key(w, "share");
    json_double(w, share_of(used, total));
}

static void resources_write(struct json_writer *w, const char *key, const struct resources *resources) {
    struct buf text;
    buf_init(&text, TEXT_BYTES);
    (void)resources_print_text(resources, &text);
    member_text(w, key, &text);
    buf_done(&text);
}

/* ---- a leaf ---- */

struct leaf {
    const struct framework *framework;
    const struct role *role;
    const struct pool_client *client; /* NULL: it has no stream here */
    uint32_t offers;
    struct resources offered;
};

static struct leaf leaf_of(const struct view *view, const struct framework *f, uint32_t index) {
    const struct soft_framework *soft = soft_framework(view->soft, f->number);
    struct leaf leaf = {.framework = f,
                        .role = state_role_by_name(view->state, f->roles[index]),
                        .client = index < soft->role_count ? &soft->roles[index] : NULL};
    for (size_t i = 0; i < soft->offer_count; i++) {
        if (soft->offers[i].role != index) continue;
        leaf.offers += !soft->offers[i].accepting;
        resources_sum_add(&leaf.offered, &soft->offers[i].resources);
    }
    return leaf;
}

static const char *leaf_state(const struct view *view, const struct leaf *leaf) {
    static const char *const states[] = {[CLIENT_ACTIVE] = "hungry",
                                         [CLIENT_DECLINING] = "sated",
                                         [CLIENT_UNRESPONSIVE] = "silent",
                                         [CLIENT_SUPPRESSED] = "suppressed",
                                         [CLIENT_BACKLOGGED] = "behind"};
    if (leaf->framework->status == FRAMEWORK_INNER) return leaf->framework->of_batches ? "batches" : "services";
    if (leaf->client) return states[leaf->client->state];
    return view->soft->current || leaf->framework->status != FRAMEWORK_CONNECTED ? "disconnected" : "unknown";
}

static void client_state_say(enum client_state state, struct buf *ret) {
    static const char *const texts[] = {
        [CLIENT_ACTIVE] = "The framework is offered resources as they become available, as long as it has the smallest "
                          "share of the cluster.",
        [CLIENT_DECLINING] =
            "The framework has a lower priority for offers because it declined an offer and has not launched a task "
            "since. It is still offered resources that other frameworks do not use. Check the framework's log to see "
            "why it declined. Launching a task or sending REVIVE restores its priority.",
        [CLIENT_UNRESPONSIVE] = "The framework let an offer expire. Until it sends ACCEPT, DECLINE or REVIVE, it is "
                                "offered only resources that no other framework can use.",
        [CLIENT_SUPPRESSED] =
            "The framework has suppressed offers for this role and receives none until it sends REVIVE.",
        [CLIENT_BACKLOGGED] =
            "The framework is not reading its event stream and receives no offers until it catches up."};
    (void)buf_append_str(ret, texts[state]);
}

static void agents_say(const struct leaf *leaf, const struct cluster *c, struct buf *ret) {
    const struct pool_client *b = leaf->client;
    if (leaf->offers) (void)buf_printf(ret, " It has not responded to %" PRIu32 " of its offers.", leaf->offers);
    if (b->reserved_machines)
        (void)buf_append_str(ret, " A machine is reserved for the framework and will be offered once enough of the "
                                  "tasks on that machine finish.");
    if (c->taking == 0)
        (void)buf_append_str(ret, " No agent is accepting tasks: run conclave agent ls for details.");
    else if (c->free == 0 && !leaf->offers)
        (void)buf_append_str(
            ret, " No resources are available: every machine is full, reserved or offered to other frameworks.");
    else if (c->free > 0 && c->free_plain == 0 && !framework_can(leaf->framework, CAP_GPU_RESOURCES))
        (void)buf_append_str(
            ret, " Only agents with GPUs are available, and the framework lacks the GPU_RESOURCES capability.");
    else if (c->free > 0 && c->free_remote == c->free && !framework_can(leaf->framework, CAP_REGION_AWARE))
        (void)buf_append_str(
            ret, " Only agents in other regions are available, and the framework lacks the REGION_AWARE capability.");
    if (b->filtered_agents)
        (void)buf_printf(
            ret, " The framework has temporarily filtered out %" PRIu64 " of the agents; REVIVE clears the filters.",
            b->filtered_agents);
    if (c->free > b->filtered_agents && leaf->framework->constraints.len)
        (void)buf_append_str(ret,
                             " The framework's offer constraints may exclude the agents that have free resources.");
    if (c->free > b->filtered_agents && b->has_min_offer)
        (void)buf_append_str(ret,
                             " The agents' free resources may be below the framework's min_allocatable_resources.");
}

static void quota_say(const struct view *view, const struct leaf *leaf, struct buf *ret) {
    int64_t budget = 1;
    size_t len = ret->len;
    (void)buf_append_str(ret, " The framework is not receiving offers because ");
    if (guarantees_say(view, leaf->role, NULL, &budget, ret))
        (void)buf_append_byte(ret, '.');
    else
        ret->len = len;
}

/* Returns whether the offer that it waits for explains everything. */
static bool least_write(struct json_writer *w, const struct view *view, const struct leaf *leaf, struct buf *reason) {
    struct resources_need need;
    if (!leaf->client || leaf->client->state > CLIENT_DECLINING ||
        !least_offer_read(leaf->framework, leaf->role, &need))
        return false;
    resources_write(w, "least", &need.amounts);
    bool explains = !leaf->offers && least_offer_say(view, leaf->role, &need, reason);
    if (explains && leaf->client->reserved_machines)
        (void)buf_append_str(reason, " A machine is reserved for the framework and will be offered once enough of the "
                                     "tasks on that machine finish.");
    resources_need_done(&need);
    return explains;
}

static void offers_say(const struct view *view, const struct leaf *leaf, const struct cluster *c, struct buf *ret) {
    if (leaf->framework->of_batches)
        (void)buf_append_str(
            ret, "This framework runs batch tasks and does not use offers. List the batches with conclave batch ls.");
    else if (leaf->framework->status == FRAMEWORK_INNER)
        (void)buf_append_str(
            ret, "This framework runs services and does not use offers. List the services with conclave ps.");
    else if (leaf->client)
        client_state_say(leaf->client->state, ret);
    else if (view->soft->current)
        (void)buf_append_str(
            ret, "The framework is not connected to the leader and receives no offers until it subscribes again.");
    else
        (void)buf_append_str(ret, "Offer information is unavailable because the cluster has no leader.");
    if (leaf->client && leaf->client->state <= CLIENT_UNRESPONSIVE) quota_say(view, leaf, ret);
    if (leaf->client && leaf->client->state <= CLIENT_UNRESPONSIVE) agents_say(leaf, c, ret);
}

static void reason_write(struct json_writer *w, const struct view *view, const struct leaf *leaf,
                         const struct cluster *c) {
    struct buf text;
    buf_init(&text, TEXT_BYTES);
    if (!least_write(w, view, leaf, &text)) offers_say(view, leaf, c, &text);
    member_text(w, "reason", &text);
    buf_done(&text);
}

static void leaf_write(struct json_writer *w, const struct view *view, const struct framework *f, uint32_t index,
                       const struct cluster *c, bool with_reason) {
    struct leaf leaf = leaf_of(view, f, index);
    const struct resources *used = state_holding(view->state, f->number, leaf.role->number);
    json_begin_object(w);
    member_string(w, "role", leaf.role->name);
    member_string(w, "framework", f->id);
    member_string(w, "name", f->name);
    member_string(w, "state", leaf_state(view, &leaf));
    share_write(w, used, &c->total);
    resources_write(w, "used", used);
    resources_write(w, "offered", &leaf.offered);
    member_u64(w, "offers", leaf.offers);
    member_u64(w, "refused", leaf.client ? leaf.client->filtered_agents : 0);
    member_u64(w, "held", leaf.client ? leaf.client->reserved_machines : 0);
    if (leaf.client && leaf.client->was_offered) member_u64(w, "offered_ago_ms", leaf.client->offered_ago_ms);
    if (with_reason) reason_write(w, view, &leaf, c);
    json_end_object(w);
    resources_done(&leaf.offered);
}

static const struct framework *live_after(const struct state *state, const struct framework *f) {
    while ((f = state_framework_next(state, f ? f->number : 0)) && f->status == FRAMEWORK_REMOVED) {
    }
    return f;
}

void framework_why_write(struct json_writer *w, const struct question *q, const struct view *view) {
    struct cluster c = cluster_sum(view, true);
    struct page page = {.room = LEAVES_MAX};
    member_array(w, "leaves");
    for (const struct framework *f = NULL; view_goes_on(view, w) && (f = live_after(view->state, f));) {
        bool meant = !strcmp(f->id, q->framework) || !strcmp(f->name, q->framework);
        for (uint32_t i = 0; meant && caller_sees_framework(view->caller, f) && i < f->role_count; i++)
            if (page_takes(&page)) leaf_write(w, view, f, i, &c, true);
    }
    json_end_array(w);
    member_u64(w, "agents", c.taking);
    member_u64(w, "free", c.free);
    resources_done(&c.total);
}

/* ---- roles ---- */

static struct tally *tally_of(struct slab_table *tallies, uint32_t role) {
    struct tally *found = slab_get(tallies, role);
    return found ? found : slab_put(tallies, role);
}

static bool is_in_use(const struct role *role, const struct tally *tally) {
    return tally->subscribed || !resources_empty(&role->used);
}

/* The tally of role 0 is that of the whole tree. */
static void tallies_weigh(const struct state *state, struct slab_table *tallies) {
    for (const struct role *r = NULL; (r = state_role_next(state, r ? r->number : 0));) {
        struct tally *tally = tally_of(tallies, r->number);
        bool in_use = is_in_use(r, tally);
        if (tally->frameworks || tally->services) tally->weights += WEIGHT_ONE;
        if (in_use) tally_of(tallies, r->above)->weights += role_weight(r);
        /* The state also keeps the roles of the tasks in its history. */
        for (const struct role *up = in_use || r->quota || !resources_empty(&r->reserved) ? r : NULL; up;
             up = state_role(state, up->above))
            tally_of(tallies, up->number)->listed = true;
    }
}

static double fair_share_of(const struct state *state, struct slab_table *tallies, const struct role *role) {
    double share = 1;
    for (; role; role = state_role(state, role->above)) {
        uint64_t weights = tally_of(tallies, role->above)->weights;
        if (!is_in_use(role, tally_of(tallies, role->number))) weights += role_weight(role);
        share *= (double)role_weight(role) / (double)weights;
    }
    return share;
}

static void tallies_make(const struct view *view, struct slab_table *ret) {
    const struct state *state = view->state;
    slab_init(ret, sizeof(struct tally));
    for (const struct framework *f = NULL; (f = live_after(state, f));)
        for (uint32_t i = 0; i < f->role_count; i++) {
            struct leaf leaf = leaf_of(view, f, i);
            tally_of(ret, leaf.role->number)->frameworks += f->status != FRAMEWORK_INNER;
            for (const struct role *r = leaf.role; r; r = state_role(state, r->above)) {
                tally_of(ret, r->number)->subscribed = true;
                resources_sum_add(&tally_of(ret, r->number)->offered, &leaf.offered);
            }
            resources_done(&leaf.offered);
        }
    for (const struct service *s = NULL; (s = state_service_next(state, s ? s->number : 0));) {
        const struct role *r = state_role_by_name(state, service_role(state, s));
        tally_of(ret, r->number)->services++;
        for (; r; r = state_role(state, r->above)) {
            tally_of(ret, r->number)->counts[COUNT_SERVICES]++;
            tally_of(ret, r->number)->counts[COUNT_COPIES] += quota_copies_of(state, s);
        }
    }
    for (const struct volume *v = NULL; (v = state_volume_next(state, v ? v->number : 0));)
        for (const struct role *r = role_nearest(state, v->role); r; r = state_role(state, r->above))
            tally_of(ret, r->number)->counts[COUNT_VOLUMES]++;
    for (const struct point *p = NULL; (p = state_point_next(state, p ? p->number : 0));) {
        if (p->kind != POINT_KIND(SNAPSHOT) || p->removing) continue;
        for (const struct role *r = role_nearest(state, p->role); r; r = state_role(state, r->above))
            tally_of(ret, r->number)->snapshot_bytes += p->own_bytes;
    }
    tallies_weigh(state, ret);
}

static void tallies_done(struct slab_table *tallies) {
    struct tally *tally;
    for (uint64_t number = 0; (tally = slab_next(tallies, number, &number)); number++)
        resources_done(&tally->offered);
    slab_done(tallies);
}

static int role_order(const void *left, const void *right) {
    return role_name_order((*(const struct role *const *)left)->name, (*(const struct role *const *)right)->name);
}

static void milli_write(struct json_writer *w, const char *key, int64_t milli) {
    if (milli < 0) return;
    json_key(w, key);
    json_milli(w, milli);
}

/* Returns the i-th resource that is told of a role, or NULL: those of the cluster, and then those that only its quota
 * names. One that is nothing to the role is "". */
static const char *amount_name(const struct role *role, const struct resources *consumed, const struct resources *total,
                               uint32_t i) {
    static const struct quota none;
    const struct quota *quota = role->quota ? role->quota : &none;
    const struct resources_amounts *lists[] = {&quota->limit, &quota->guarantee};
    const char *name;
    uint32_t count = 0;
    for (int64_t milli; (name = resources_figure(total, count, &milli)); count++) {
        if (count < i) continue;
        bool set = resources_amounts_get(lists[0], name) >= 0 || resources_amounts_get(lists[1], name) >= 0;
        return milli > 0 && (set || resources_least_offered(name) || resources_amount(consumed, name)) ? name : "";
    }
    for (unsigned k = 0; k < 2; count += lists[k++]->count) {
        if (i - count >= lists[k]->count) continue;
        name = lists[k]->items[i - count].name;
        return resources_amount(total, name) > 0 || (k > 0 && resources_amounts_get(lists[0], name) >= 0) ? "" : name;
    }
    return NULL;
}

static void terms_write(struct json_writer *w, const struct role *role, const struct tally *tally,
                        const struct resources *total) {
    static const char *const nouns[QUOTA_COUNTS] = {"services", "copies", "volumes"};
    struct resources consumed = {0};
    const char *name;
    milli_write(w, "weight", role_weight(role));
    if (*role->guarantee) member_string(w, "guarantee", role->guarantee);
    if (*role->limit) member_string(w, "limit", role->limit);
    if (*role->mounts) member_string(w, "mounts", role->mounts);
    if (role->max_image_mb) member_u64(w, "max_image_mb", role->max_image_mb);
    if (tally->snapshot_bytes) member_u64(w, "snapshot_bytes", tally->snapshot_bytes);
    role_consumed(role, &consumed);
    member_array(w, "amounts");
    for (uint32_t i = 0; (name = amount_name(role, &consumed, total, i)); i++) {
        if (!*name) continue;
        json_begin_object(w);
        member_string(w, "name", name);
        milli_write(w, "consumed", resources_amount(&consumed, name));
        milli_write(w, "offered", resources_amount(&tally->offered, name));
        if (role->quota) milli_write(w, "guarantee", resources_amounts_get(&role->quota->guarantee, name));
        if (role->quota) milli_write(w, "limit", resources_amounts_get(&role->quota->limit, name));
        milli_write(w, "total", resources_amount(total, name));
        if (resources_amount(&role->reserved, name))
            milli_write(w, "reserved", resources_amount(&role->reserved, name));
        json_end_object(w);
    }
    json_end_array(w);
    resources_done(&consumed);
    member_array(w, "counts");
    for (enum quota_count count = COUNT_SERVICES; count < QUOTA_COUNTS; count++) {
        json_begin_object(w);
        member_string(w, "name", nouns[count]);
        member_u64(w, "count", tally->counts[count]);
        if (role_count_max(role, count)) member_u64(w, "max", role_count_max(role, count));
        json_end_object(w);
    }
    json_end_array(w);
}

static void role_write(struct json_writer *w, const struct question *q, const struct view *view,
                       const struct role *role, struct slab_table *tallies, const struct cluster *c,
                       const struct role_waits *waits) {
    const struct tally *tally = tally_of(tallies, role->number);
    struct page page = {.room = LEAVES_MAX};
    json_begin_object(w);
    member_string(w, "name", role->name);
    share_write(w, &role->used, &c->total);
    resources_write(w, "used", &role->used);
    resources_write(w, "offered", &tally->offered);
    if (!resources_empty(&role->reserved)) resources_write(w, "reserved", &role->reserved);
    member_u64(w, "frameworks", tally->frameworks);
    member_u64(w, "services", tally->services);
    json_key(w, "fair_share");
    json_double(w, fair_share_of(view->state, tallies, role));
    enum job_identity identity = role_job_identity(view->state, role->name);
    if (identity) member_string(w, "identity", job_identity_name(identity));
    if (role_binds_cpus(view->state, role->name)) member_bool(w, "cpu_binding", true);
    if (role_is_multi_node(view->state, role->name)) member_bool(w, "multi_node", true);
    if (role_is_elastic(view->state, role->name)) member_bool(w, "elastic", true);
    terms_write(w, role, tally, &c->total);
    role_waits_write(w, waits, role);
    member_array(w, "leaves");
    for (const struct framework *f = NULL; !strcmp(q->role, role->name) && (f = live_after(view->state, f));) {
        int index = framework_role(f, role->name);
        if (index >= 0 && caller_sees_framework(view->caller, f) && page_takes(&page))
            leaf_write(w, view, f, (uint32_t)index, c, false);
    }
    json_end_array(w);
    json_end_object(w);
}

void role_shares_write(struct json_writer *w, const struct question *q, const struct view *view) {
    struct cluster c = cluster_sum(view, false);
    struct slab_table tallies;
    struct role_waits waits;
    struct buf list;
    buf_init(&list, STATE_ROLES_USED_MAX * sizeof(struct role *) * 2);
    tallies_make(view, &tallies);
    role_waits_find(q, view, &waits);
    for (const struct role *r = NULL; (r = state_role_next(view->state, r ? r->number : 0));)
        if ((!*q->role || role_within(r->name, q->role)) && tally_of(&tallies, r->number)->listed &&
            caller_sees_role(view->caller, r->name))
            (void)buf_append(&list, &r, sizeof(struct role *));
    const struct role **roles = (const struct role **)(void *)list.data;
    size_t count = list.len / sizeof(struct role *);
    if (list.failed) view_fail(w);
    if (count) qsort(roles, count, sizeof(struct role *), role_order);
    member_array(w, "roles");
    for (size_t i = 0; i < count && view_goes_on(view, w); i++)
        role_write(w, q, view, roles[i], &tallies, &c, &waits);
    json_end_array(w);
    resources_write(w, "total", &c.total);
    buf_done(&list);
    role_waits_done(&waits);
    tallies_done(&tallies);
    resources_done(&c.total);
}

/* ---- metrics ---- */

/* `resource` may be NULL. */
static void metric_put(struct buf *out, const char *metric, const char **type, const char *help,
                       const struct role *role, const char *resource, double value) {
    char name[2 * STATE_ID_MAX + RESOURCES_NAME_MAX + 80];
    size_t len = (size_t)snprintf(name, sizeof name, "%s{role=\"", metric);
    for (const char *at = role->name; *at; at++) {
        if (*at == '"' || *at == '\\') name[len++] = '\\';
        name[len++] = *at;
    }
    (void)snprintf(name + len, sizeof name - len, "\"%s%s%s}", resource ? ",name=\"" : "", resource ? resource : "",
                   resource ? "\"" : "");
    prometheus_put(out, name, *type, help, value);
    *type = NULL;
}

static double in_base_units(const char *name, int64_t milli) {
    return (double)milli / 1000 * (double)resources_base_units(name);
}

static void quota_metrics_put(struct buf *out, const struct state *state, bool limits) {
    const char *type = "gauge";
    for (const struct role *r = NULL; (r = state_role_next(state, r ? r->number : 0));) {
        const struct resources_amounts *amounts = !r->quota ? NULL : limits ? &r->quota->limit : &r->quota->guarantee;
        for (uint32_t i = 0; amounts && i < amounts->count; i++)
            metric_put(out, limits ? "conclave_role_limit" : "conclave_role_guarantee", &type,
                       limits ? "maximum amount of a resource that a role can use"
                              : "amount of a resource guaranteed to a role",
                       r, amounts->items[i].name, in_base_units(amounts->items[i].name, amounts->items[i].milli));
    }
}

static void consumed_metrics_put(struct buf *out, const struct state *state, const struct resources *total) {
    const char *type = "gauge", *name;
    struct resources consumed = {0};
    for (const struct role *r = NULL; (r = state_role_next(state, r ? r->number : 0));) {
        role_consumed(r, &consumed);
        for (uint32_t i = 0; (name = amount_name(r, &consumed, total, i)); i++)
            if (*name)
                metric_put(out, "conclave_role_consumed", &type,
                           "usage counted against a role's limit, including child roles; mem and disk in bytes", r,
                           name, in_base_units(name, resources_amount(&consumed, name)));
    }
    resources_done(&consumed);
}

void role_metrics_write(struct json_writer *w, const struct view *view) {
    if (!caller_may(view->caller, RIGHT_VIEW)) return;
    struct cluster c = cluster_sum(view, false);
    const char *type = "gauge";
    for (const struct role *r = NULL; (r = state_role_next(view->state, r ? r->number : 0));)
        metric_put(w->out, "conclave_role_share", &type, "dominant resource share of a role, including child roles", r,
                   NULL, share_of(&r->used, &c.total));
    type = "gauge";
    for (const struct role *r = NULL; (r = state_role_next(view->state, r ? r->number : 0));)
        metric_put(w->out, "conclave_role_weight", &type, "weight of a role relative to its sibling roles", r, NULL,
                   (double)role_weight(r) / WEIGHT_ONE);
    consumed_metrics_put(w->out, view->state, &c.total);
    quota_metrics_put(w->out, view->state, false);
    quota_metrics_put(w->out, view->state, true);
    resources_done(&c.total);
}
