/* SPDX-License-Identifier: Apache-2.0
 * Random faults hardly ever hit the moments in which a single term of the lease is all that keeps two copies apart. So
 * each seed ends with one schedule that is aimed at such a term. It begins with one copy of "lock" in a healed
 * cluster. */
#include "exclusive.h"

#include "base/lease.h"

#define SUCCESSOR_MS 120000u

static struct machine *holder_machine(const struct cluster *c) {
    unsigned running;
    return holder_running(c, &running)->on;
}

static void machine_cut(struct cluster *c, const struct machine *m, bool cut) {
    for (unsigned i = 0; i < HOSTS_MAX; i++)
        c->cut[i][host_place(m->h)] = c->cut[host_place(m->h)][i] = cut;
}

static bool has_started(struct cluster *c) {
    return c->world->exclusive->starts > 0;
}

/* The judge sees to it that the first copy has ended by then. */
static void successor_await(struct cluster *c) {
    if (!c->red && !cluster_until(c, has_started, SUCCESSOR_MS) && !c->red)
        cluster_red(c, "unsettled", "an exclusive copy gets no successor");
}

static bool has_granted(struct cluster *c) {
    return c->world->exclusive->on_grant == NULL;
}

static void at_next_grant(struct cluster *c, void (*then)(struct cluster *c)) {
    c->world->exclusive->on_grant = then;
    if (!cluster_until(c, has_granted, SUCCESSOR_MS) && !c->red) cluster_red(c, "unsettled", "no lease is renewed");
}

static void nothing(struct cluster *c) {
    (void)c;
}

/* ---- the scenes ---- */

static void restarts_go_unnoticed(struct cluster *c) {
    struct machine *m = holder_machine(c);
    agent_crash(m);
    agent_restart(m, 3000 * MS);
    cluster_run(c, LEASE_USUAL_MS);
    if (nemesis_leader(c) != NULL) host_crash(nemesis_leader(c));
    cluster_run(c, 1000);
    nemesis_restart(c, true);
    cluster_run(c, 2 * lease_wait_ms(LEASE_USUAL_MS));
    if (!c->red && has_started(c)) cluster_red(c, "lease-lost", "a restart of agent or leader has restarted the copy");
}

static void clocks_differ(struct cluster *c) {
    for (unsigned i = 0; i < c->host_count; i++)
        shim_rate(&c->hosts[i], RATE_FAST_PPM);
    shim_rate(holder_machine(c)->h, RATE_SLOW_PPM);
    at_next_grant(c, nothing);
    cluster_run(c, 200); /* for its answer */
    machine_cut(c, holder_machine(c), true);
    successor_await(c);
}

static void holder_pauses(struct cluster *c) {
    holder_machine(c)->h->paused_until_us = c->now_us + 4000 * MS;
}

static void answer_comes_late(struct cluster *c) {
    struct machine *m = holder_machine(c);
    at_next_grant(c, holder_pauses);
    for (unsigned i = 0; i < HOSTS_MAX; i++)
        c->cut[host_place(m->h)][i] = true;
    successor_await(c);
}

/* A leader whose clock all but stands still does not notice that it has lost its majority. Only the holder hears it. */
static void leader_is_deposed(struct cluster *c) {
    struct host *old = nemesis_leader(c);
    const struct machine *m = holder_machine(c);
    if (old == NULL || members_voters(old) < 3) return; /* Fewer could elect no other. */
    shim_rate(old, 10000);
    wire_isolate(c, host_place(old));
    for (unsigned i = 0; i < c->world->machine_count; i++) {
        unsigned place = host_place(c->world->machines[i].h);
        c->cut[host_place(old)][place] = c->cut[place][host_place(old)] = true;
    }
    machine_cut(c, m, true);
    c->cut[host_place(old)][host_place(m->h)] = c->cut[host_place(m->h)][host_place(old)] = false;
    successor_await(c);
    host_crash(old);
}

static void leader_dies(struct cluster *c) {
    machine_cut(c, holder_machine(c), true);
    if (nemesis_leader(c) != NULL) host_crash(nemesis_leader(c));
    cluster_run(c, 1000);
    nemesis_restart(c, true);
    successor_await(c);
}

/* The next copy's first request arrives at the moment at which the leader gives up waiting for it. */
static void request_comes_late(struct cluster *c) {
    exclusive_remove(c);
    c->world->exclusive->withholds = true;
    exclusive_settle(c, 5000);
    c->world->exclusive->withholds = false;
}

static void agent_is_forgotten(struct cluster *c) {
    const struct machine *m = holder_machine(c);
    machine_cut(c, m, true);
    for (unsigned ms = 0; ms < LEASE_MOST_MS / 2 && !c->red; ms += 1000) {
        EXCLUSIVE_WISH(c, agent_forget, .agent_id = (char *)work_agent_id(m->work));
        cluster_run(c, 1000);
    }
    successor_await(c);
}

static void service_is_made_anew(struct cluster *c) {
    machine_cut(c, holder_machine(c), true);
    exclusive_remove(c);
    exclusive_settle(c, 2000);
}

/* The back-up has no service, so the restored masters know nothing of the copy. */
static void cluster_is_restored(struct cluster *c) {
    exclusive_remove(c);
    for (; !c->red && c->world->restore.backup_index == 0; cluster_run(c, 10))
        restore_backup(c);
    exclusive_settle(c, LEASE_MOST_MS);
    if (c->red) return;
    machine_cut(c, holder_machine(c), true);
    restore_begin(c);
    for (; !c->red && c->world->restore.due; cluster_run(c, 500))
        nemesis_restart(c, true);
    exclusive_settle(c, 2000);
}

static const struct scene {
    const char *what;
    void (*play)(struct cluster *c);
    unsigned lease_ms;
} scenes[] = {
    {"the agent of an exclusive copy restarts, and then the leader", restarts_go_unnoticed, LEASE_USUAL_MS},
    {"the holder of a lease has the slowest clock, and is cut off", clocks_differ, LEASE_MOST_MS},
    {"the holder of a lease reads its last grant late", answer_comes_late, 8000},
    {"only a deposed leader hears the holder of a lease", leader_is_deposed, 4000},
    {"the holder of a lease is cut off, and the leader dies", leader_dies, 30000},
    {"a request for a lease meets the proposal of its end", request_comes_late, 2000},
    {"the holder of a lease is cut off, and forgotten", agent_is_forgotten, 40000},
    {"the holder of a lease is cut off, and its service is made anew", service_is_made_anew, 30000},
    {"the holder of a lease is cut off, and an older back-up is restored", cluster_is_restored, 2000},
};

static const struct scene *scene_of(const struct cluster *c) {
    return &scenes[c->cfg.seed % (sizeof scenes / sizeof *scenes)];
}

bool scene_restores(const struct cluster *c) {
    return scene_of(c)->play == cluster_is_restored;
}

void scene_play(struct cluster *c) {
    const struct scene *scene = scene_of(c);
    for (unsigned i = 0; i < c->world->machine_count; i++) /* also the link that the seed keeps broken */
        machine_cut(c, &c->world->machines[i], false);
    exclusive_settle(c, scene->lease_ms);
    cluster_run(c, 2000);
    exclusive_settle(c, scene->lease_ms);
    if (c->red || !nemesis_may(c, "%s", scene->what)) return;
    c->world->exclusive->starts = 0;
    scene->play(c);
    for (unsigned i = 0; i < c->world->machine_count; i++) {
        machine_cut(c, &c->world->machines[i], false);
        shim_rate(c->world->machines[i].h, 1000000);
    }
    if (!c->red) nemesis_heal(c);
    exclusive_settle(c, 2000);
}
