/* SPDX-License-Identifier: Apache-2.0
 * A lease outlasts most terms under the common faults, so little backup work ends there. After healing, each seed
 * therefore continues with faults that aim at the workers' steps, and then loses a machine, the masters, or both. */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "offsite.h"

#define ARENA_BYTES      (256u << 20)
#define OPENING_MS       12000
#define FAULTY_RUNS      3
#define FAULT_MAX_MS     (2 * BACKUP_LEASE_MS)
#define AMBUSH_PERMILLE  60
#define EVERY_30_SECONDS "*/30 * * * * *"

struct site { /* where each volume is in use, and what it contains */
    const struct shelf *shelves[BACKED_UP_NAMES];
    uint32_t contents[BACKED_UP_NAMES];
};

void offsite_new(struct cluster *c) {
    undo_new(c);
    c->world->kept->undo->offsite = calloc(1, sizeof(struct offsite)); /* left to the end of the run */
    CHECK(offsite_of(c) != NULL);
    arena_init(&offsite_of(c)->arena, ARENA_BYTES);
}

static void rows_write(struct cluster *c) {
    for (const struct tenant *t = c->world->kept->tenants; t != NULL; t = t->next)
        if (t->runs) undo_tenant_write(c->world->kept->undo, t);
}

/* ---- faults ---- */

static void storage_cut(struct cluster *c, uint64_t ms) {
    offsite_of(c)->unreachable_until_us = c->now_us + ms * MS;
    c->struck[STRIKE_TARGET_CUT] = true;
}

static void links_set(struct host *h, bool is_cut) {
    for (unsigned place = 0; place < ADMINISTRATOR_PLACE; place++)
        if (place != host_place(h)) h->c->cut[place][host_place(h)] = h->c->cut[host_place(h)][place] = is_cut;
}

static void links_restore(void *ctx) {
    struct host *h = ctx;
    if (offsite_of(h->c)->ambushes) links_set(h, false);
}

/* A host that is cut off still reaches the target, and its slow clock makes its lease last as long as possible. */
static void fault_inject(void *ctx) {
    struct host *h = ctx;
    struct cluster *c = h->c;
    const uint64_t kind = rng_below(&c->rng, 6), ms = rng_between(&c->rng, 100, FAULT_MAX_MS);
    if (!offsite_of(c)->ambushes || !h->up) return;
    cluster_say(c, h, "FAULT %" PRIu64 " for %" PRIu64 " ms", kind, ms);
    if (kind == 0) {
        storage_cut(c, ms / 10);
    } else if (kind <= 2) {
        shim_rate(h, RATE_SLOW_PPM);
        links_set(h, true);
        world_at(h, ms * MS, links_restore, h);
    } else if (kind == 3 || h->runs == RUNS_MASTER) {
        if (nemesis_leader(c) != NULL) host_crash(nemesis_leader(c));
    } else if (kind == 4) {
        agent_crash(world_machine(h));
        agent_restart(world_machine(h), ms / 10 * MS);
    } else {
        machine_power_cut(world_machine(h), ms);
    }
}

void offsite_ambush(struct host *worker_host, enum strike at) {
    struct cluster *c = worker_host->c;
    if (!offsite_of(c)->ambushes || !cluster_chance(c, AMBUSH_PERMILLE)) return;
    c->struck[at] = true;
    world_at(&c->hosts[ADMINISTRATOR_PLACE], rng_below(&c->rng, 100 * MS), fault_inject, worker_host);
}

static void machine_destroy(struct machine *m) {
    machine_power_cut(m, 500);
    m->work = work_new(m->h->c);
    m->h->c->world->strays = true;
}

/* ---- under the common faults ---- */

static void site_ensure(struct cluster *c) {
    administrator_deploy(c);
    if (state_backup_target(undo_state(c)) == NULL)
        administrator_set_up(c, 1 + c->cfg.seed / 4 % 2, c->cfg.seed % 3 == 0 ? EVERY_30_SECONDS : NULL);
}

void offsite_opening(struct cluster *c) {
    for (unsigned ms = 0; !c->red && ms < OPENING_MS; ms += 1000) {
        site_ensure(c);
        if (ms == OPENING_MS / 3) administrator_run(c);
        cluster_run(c, 1000);
    }
}

void offsite_round(struct cluster *c) {
    const uint64_t kind = nemesis_pick(c, 0, 7), choice = nemesis_pick(c, 0, 2999);
    rows_write(c);
    if (!nemesis_may(c, "the administrator of the backups acts (%" PRIu64 ")", kind)) return;
    site_ensure(c);
    if (kind == 0)
        storage_cut(c, choice);
    else if (kind == 1)
        administrator_restore(c, choice);
    else if (kind == 2)
        administrator_recover_blindly(c);
    else if (kind == 3)
        administrator_run(c);
    else
        administrator_recover(c);
}

/* ---- conditions ---- */

/* Returns false unless every volume has a writer on the machine where the leader expects it. */
static bool site_read(const struct cluster *c, struct site *ret) {
    for (enum name name = 0; name < BACKED_UP_NAMES; name++) {
        const enum app app = name == NAME_PART ? APP_SHARD : APP_DB;
        const struct claim *claim = state_claim(undo_state(c), "*", kept_names[name], app_names[app], 1);
        if (claim == NULL) return false;
        const struct shelf *shelf = shelf_of_volume(c->world->kept, state_volume(undo_state(c), claim->volume));
        const struct tenant *t = c->world->kept->tenants;
        while (t != NULL && !(t->runs && t->app == app && t->shelf == shelf))
            t = t->next;
        if (t == NULL || c->cut[0][host_place(shelf->machine->h)]) return false;
        ret->shelves[name] = shelf;
        ret->contents[name] = shelf->directories[name].content;
    }
    return true;
}

static bool is_recovered(struct cluster *c) {
    administrator_recover(c);
    return site_read(c, &(struct site){0}) && active_volume_job_after(undo_state(c), NULL) == NULL &&
           backups_suspension(undo_state(c)) == NULL;
}

static bool agents_are_back(struct cluster *c) {
    for (unsigned i = 0; i < c->world->machine_count; i++) {
        const struct machine *m = &c->world->machines[i];
        const struct agent *agent = state_agent_by_id(undo_state(c), work_agent_id(m->work));
        if (m->process == NULL || !master_link_is_welcome(uplink_masters(m->process->uplink)) || agent == NULL ||
            agent->status != AGENT_ACTIVE || agent->silent || !agent_keeps_volumes(agent))
            return false;
    }
    return true;
}

static bool is_healthy(struct cluster *c) {
    site_ensure(c);
    const bool is_clean = active_volume_job_after(undo_state(c), NULL) == NULL && administrator_clean_up(c);
    if (is_clean) administrator_reunite(c);
    return is_recovered(c) && is_clean && agents_are_back(c);
}

static bool run_has_ended(struct cluster *c) {
    return !backup_run_is_active(state_backup_target(undo_state(c)));
}

static bool is_pruned(struct cluster *c) {
    const struct offsite *o = offsite_of(c);
    unsigned count = 0;
    for (const struct volume_backup *b = o->volumes; b != NULL; b = b->next)
        count += !b->point.deleted;
    return count == BACKED_UP_NAMES;
}

static bool is_removed(struct cluster *c) {
    UNDO_REQUEST(c, backup_target_remove, );
    for (enum app app = APP_DB; app <= APP_SHARD; app++)
        UNDO_REQUEST(c, service_remove, .name = (char *)app_names[app]);
    return state_service_count(undo_state(c)) == 0;
}

/* ---- scenes ---- */

static void heal(struct cluster *c) {
    struct offsite *o = offsite_of(c);
    o->ambushes = o->is_slow = c->world->kept->undo->ambushes = false;
    o->unreachable_until_us = 0;
    memset(c->cut, 0, sizeof c->cut);
    (void)undo_await(c, is_healthy, "the services do not run after conclave backup restore --missing");
}

static void backup_run(struct cluster *c, bool must_succeed) {
    const struct offsite *o = offsite_of(c);
    if (!undo_await(c, run_has_ended, "a backup run does not end")) return;
    const uint64_t previous = state_backup_target(undo_state(c))->run, begun_us = c->now_us;
    const bool has_all_volumes = site_read(c, &(struct site){0}) && !active_volume_job_after(undo_state(c), NULL);
    rows_write(c);
    administrator_run(c);
    if (!undo_await(c, run_has_ended, "a backup run does not end")) return;
    const struct backup_target *target = state_backup_target(undo_state(c));
    if (target->run == previous || *target->run_error) {
        cluster_say(c, NULL, "RUN fails: %s", target->run_error);
        if (must_succeed) cluster_red(c, "backup-incomplete", "a run fails after healing: %s", target->run_error);
        return;
    }
    for (enum name name = 0; has_all_volumes && name < BACKED_UP_NAMES; name++) {
        const struct stored_point *data = backup_data(o, o->states, name);
        if (data == NULL || data->created_us < begun_us)
            cluster_red(c, "backup-incomplete", "a run succeeds without the current data of %s", kept_names[name]);
    }
}

static void runs_under_fire(struct cluster *c) {
    offsite_of(c)->ambushes = offsite_of(c)->is_slow = c->world->kept->undo->ambushes = true;
    for (unsigned n = 0; n < FAULTY_RUNS && !c->red; n++) {
        backup_run(c, false);
        for (unsigned round = 0; round < 4; round++) {
            offsite_round(c);
            undo_time_pass(c, nemesis_pick(c, 0, 2000));
        }
    }
    heal(c);
    administrator_set_up(c, 1, NULL);
    backup_run(c, true);
    (void)undo_await(c, is_pruned, "expired backups are not pruned");
}

/* Writes rows that no backup has. */
static struct site site_advance(struct cluster *c) {
    struct site site = {0};
    rows_write(c);
    if (!site_read(c, &site)) cluster_red(c, "unsettled", "a service has stopped without a fault");
    return site;
}

/* The volumes of `absent` and of destroyed machines must have the data of the backup, and all others their own. */
static void recovery_expect(struct cluster *c, const struct site *before, const struct shelf *absent) {
    const struct undo *undo = c->world->kept->undo;
    const struct state_backup *backup = offsite_of(c)->states;
    struct site now;
    if (!undo_await(c, is_recovered, "the recovery does not end") || !site_read(c, &now)) return;
    for (enum name name = 0; name < BACKED_UP_NAMES; name++) {
        if (before->shelves[name] == absent || shelf_lost(before->shelves[name])) {
            if (!content_includes(undo, now.contents[name], backup_data(undo->offsite, backup, name)->content))
                cluster_red(c, "recovery-incomplete", "%s lacks the data of its backup", kept_names[name]);
        } else if (!content_includes(undo, now.contents[name], before->contents[name])) {
            cluster_red(c, "live-data-replaced", "%s has lost data that a live machine had", kept_names[name]);
        }
    }
}

/* The machine keeps running and writing behind a partition, and returns after its volumes were recovered. */
static void machine_lose(struct cluster *c) {
    struct undo *undo = c->world->kept->undo;
    const struct site before = site_advance(c);
    if (c->red) return;
    const enum name name = (enum name)nemesis_pick(c, 0, BACKED_UP_NAMES - 1);
    const struct shelf *absent = before.shelves[name];
    links_set(absent->machine->h, true);
    backup_run(c, false);
    undo->ambushes = true;
    administrator_recover_blindly(c);
    recovery_expect(c, &before, absent);
    undo->ambushes = false;

    const struct site recovered = site_advance(c);
    const uint32_t unsaved = absent->directories[name].content;
    links_set(absent->machine->h, false);
    if (!undo_await(c, agents_are_back, "a forgotten machine cannot return")) return;
    undo_time_pass(c, 3000);
    recovery_expect(c, &recovered, NULL);
    if (!content_includes(undo, absent->directories[name].content, unsaved))
        cluster_red(c, "live-data-replaced", "the returning machine has lost its %s", kept_names[name]);
    heal(c);
    backup_run(c, true);
}

/* The masters go back to the latest manifest, possibly in the middle of a prune or of the next run. */
static void masters_lose(struct cluster *c, bool with_agents) {
    struct restore *restore = &c->world->restore;
    if (nemesis_one_in(c, 2)) administrator_run(c);
    undo_time_pass(c, nemesis_pick(c, 0, 5000));
    const struct site before = site_advance(c);
    if (c->red) return;
    restore->backup = offsite_of(c)->states->state;
    restore->backup_index = offsite_of(c)->states->entry.index;
    restore_begin(c);
    for (unsigned i = 0; with_agents && i < c->world->machine_count; i++)
        machine_destroy(&c->world->machines[i]);
    c->struck[STRIKE_SITE_LOST] = with_agents;
    c->world->kept->undo->ambushes = true;
    recovery_expect(c, &before, NULL);
    heal(c);
    backup_run(c, true);
}

void offsite_end(struct cluster *c) {
    struct err err;
    for (unsigned i = 0; i < c->world->machine_count; i++)
        tasks_kill_strays(&c->world->machines[i]);
    heal(c);
    backup_run(c, true);
    runs_under_fire(c);
    machine_lose(c);
    if (c->world->restore.planned) masters_lose(c, c->cfg.seed % 4 == 0);
    if (!c->red && state_check(undo_state(c), &err) != 0) cluster_red(c, "state", "%s", err.text);
    if (undo_await(c, is_removed, "the services are not removed")) nemesis_heal(c);
}
