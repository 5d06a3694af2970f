/* SPDX-License-Identifier: Apache-2.0
 * What must hold of kept volumes. A writer adds a row to each of its volumes when it starts and when it ends, and the
 * judge remembers the last one. A directory has that row only if it has all earlier ones.
 *
 * A red seed names the rule that it broke:
 *
 *   data_stays  A copy starts only on a directory with all rows of its slot, and while no other directory of that
 *               volume could launch. A move ends with one home, which has all rows. No agent deletes the only copy.
 *               What an operator gave up is excused, and so is what a slot first wrote after the backup that is
 *               restored.
 *   one_writer  Two processes of a slot never write one directory, unless a restore has forgotten one of them.
 *   unsettled   After healing every move ends, and every copy runs (kept_owner.c). */
#include <inttypes.h>
#include <string.h>

#include "base/check.h"
#include "undo.h"

#define EACH_SLOT(app, slot)                                                                                           \
    for (enum app app = 0; app < APP_COUNT; app++)                                                                     \
        for (unsigned slot = 0; slot < KEPT_SLOTS; slot++)

/* ---- on the hosts ---- */

/* Whether the launch was meant for a volume that the operator, or a restore, has taken from its slot since. */
static bool is_void(const struct keeping *kept, const struct tenant *t, enum name name) {
    const struct volume_state *s = &t->shelf->directories[name].state; /* unmarked: the launch found no record */
    for (const struct release *r = kept->releases; r < kept->releases + kept->release_count; r++)
        if (t->launch <= r->index && (!s->marked || memcmp(r->mark, s->mark.id, 16) == 0)) return true;
    return t->launch <= kept->written[name][t->app][t->slot].since;
}

static void rows_write(struct keeping *kept, const struct tenant *t) {
    for (enum name name = 0; name < NAME_COUNT; name++) {
        struct directory *d = &t->shelf->directories[name];
        struct written *w = &kept->written[name][t->app][t->slot];
        if ((t->writes >> name & 1) == 0) continue;
        d->state.entry = ENTRY_FILLED;
        if (is_void(kept, t, name)) continue;
        d->rows.of[t->app][t->slot] = w->row = ++kept->row;
        memcpy(w->mark, d->state.mark.id, 16);
    }
}

/* Returns the last row of the volume with this mark that the directory lacks, or 0. */
static uint64_t row_lacking(const struct keeping *kept, const struct directory *d, enum name name,
                            const uint8_t *mark) {
    EACH_SLOT(app, slot) {
        const struct written *w = &kept->written[name][app][slot];
        if (w->row != 0 && memcmp(w->mark, mark, 16) == 0 && d->rows.of[app][slot] != w->row) return w->row;
    }
    return 0;
}

static void judge_directory(struct cluster *c, const struct tenant *t, enum name name) {
    const struct keeping *kept = c->world->kept;
    const struct directory *d = &t->shelf->directories[name];
    const char *host = t->shelf->machine->h->name;
    uint64_t own = kept->written[name][t->app][t->slot].row;
    if ((own != 0 && d->rows.of[t->app][t->slot] != own) || row_lacking(kept, d, name, d->state.mark.id) != 0)
        cluster_red(c, "data_stays", "%s starts on %s, where %s lacks rows", t->id, host, kept_names[name]);
    for (const struct shelf *other = kept->shelves; other != NULL; other = other->next) {
        const struct directory *twin = &other->directories[name];
        if (other != t->shelf && !shelf_lost(other) && directory_lives(twin, d->state.mark.id) &&
            twin->state.mark.phase == MARK_KEPT)
            cluster_red(c, "data_stays", "%s starts on %s, while %s on %s could launch too", t->id, host,
                        kept_names[name], other->machine->h->name);
    }
}

/* Only an agent's lock can keep a copy from one that a restore has forgotten. The same applies to
 * the copies of a forgotten agent that returns. */
static void judge_writers(struct cluster *c, const struct tenant *t) {
    const struct keeping *kept = c->world->kept;
    for (const struct tenant *other = kept->tenants; other != NULL; other = other->next)
        if (other->runs && !other->forgotten && other->shelf == t->shelf && other->app == t->app &&
            other->slot == t->slot && (other->writes & t->writes) != 0 &&
            restore_forgot(c->world, other->launch) == restore_forgot(c->world, t->launch))
            cluster_red(c, "one_writer", "%s starts on %s, where %s still writes", t->id, t->shelf->machine->h->name,
                        other->id);
}

uint64_t tenant_start(struct cluster *c, struct tenant *t) {
    struct keeping *kept = c->world->kept;
    cluster_say(c, t->shelf->machine->h, "copy %s of entry %" PRIu64 " runs", t->id, t->launch);
    cluster_note(c, t->shelf->machine->h->id << 8 | 'V', t->launch, t->mounts, kept->row);
    judge_writers(c, t);
    if (kept->undo != NULL) return undo_tenant_start(c, t);
    for (enum name name = 0; name < NAME_COUNT; name++)
        if ((t->mounts >> name & 1) != 0 && !is_void(kept, t, name)) judge_directory(c, t, name);
    t->runs = true;
    rows_write(kept, t);
    if (t->app == APP_JOB || t->exits) return rng_between(&c->rng, 1, t->exits ? 600 : 3000);
    return c->world->calm || rng_below(&c->rng, 6) > 0 ? 0 : rng_between(&c->rng, 1, 5000);
}

void tenant_end(struct cluster *c, struct tenant *t) {
    cluster_say(c, t->shelf->machine->h, "copy %s has ended", t->id);
    t->runs = false;
    if (c->world->kept->undo != NULL)
        undo_tenant_write(c->world->kept->undo, t);
    else
        rows_write(c->world->kept, t);
}

void kept_judge_removal(struct cluster *c, const struct shelf *shelf, enum name name) {
    const struct keeping *kept = c->world->kept;
    const struct directory *d = &shelf->directories[name];
    const uint8_t *mark = d->state.mark.id;
    c->struck[STRIKE_VOLUME_REMOVED] = true;
    if (!directory_lives(d, mark) || row_lacking(kept, &(struct directory){0}, name, mark) == 0) return;
    for (const struct shelf *other = kept->shelves; other != NULL; other = other->next)
        if (other != shelf && directory_lives(&other->directories[name], mark) &&
            row_lacking(kept, &other->directories[name], name, mark) == 0)
            return;
    cluster_red(c, "data_stays", "%s deletes the only copy of %s", shelf->machine->h->name, kept_names[name]);
}

/* ---- in the log ---- */

const struct shelf *shelf_of_volume(const struct keeping *kept, const struct volume *volume) {
    const struct shelf *shelf = kept->shelves;
    while (memcmp(work_uuid(shelf->work), volume->home, 16) != 0)
        shelf = shelf->next;
    return shelf;
}

static void release(struct cluster *c, const uint8_t mark[16], uint64_t index) {
    struct keeping *kept = c->world->kept;
    CHECK(kept->release_count < KEPT_RELEASES);
    struct release *r = &kept->releases[kept->release_count++];
    memcpy(r->mark, mark, 16);
    r->index = index;
    cluster_say(c, NULL, "the volume with the mark %02x%02x is given up", mark[0], mark[1]);
    if (!c->world->closing) c->struck[STRIKE_ABANDONED] = true;
    for (enum name name = 0; name < NAME_COUNT; name++)
        EACH_SLOT(app, slot) {
            if (memcmp(kept->written[name][app][slot].mark, mark, 16) == 0) kept->written[name][app][slot].row = 0;
        }
}

static void judge_arrival(struct cluster *c, const struct volume *volume) {
    const struct keeping *kept = c->world->kept;
    enum name name = kept_name(volume->name);
    const struct directory *d = &shelf_of_volume(kept, volume)->directories[name];
    c->struck[STRIKE_MOVED] = true;
    if (!directory_lives(d, volume->mark) || row_lacking(kept, d, name, volume->mark) != 0)
        cluster_red(c, "data_stays", "%s is the home of %s now, and lacks rows", volume->machine, volume->name);
}

static void judge_homes(struct cluster *c, const struct volume *volume) {
    for (const struct volume *other = volume; (other = family_after(volume->family, other)) != NULL;)
        if (volume->phase <= VOLUME_MOVING && other->phase <= VOLUME_MOVING && !memcmp(volume->mark, other->mark, 16))
            cluster_red(c, "data_stays", "%s has two homes, %s and %s", volume->name, volume->machine, other->machine);
}

static void records_note(struct cluster *c, const struct state *state) {
    struct keeping *kept = c->world->kept;
    memset(kept->records, 0, sizeof kept->records);
    for (const struct volume *v = NULL; (v = state_volume_next(state, v == NULL ? 0 : v->number)) != NULL;) {
        CHECK(v->number < KEPT_RECORDS);
        struct record_seen *seen = &kept->records[v->number];
        *seen = (struct record_seen){.there = true, .current = volume_current(v)};
        memcpy(seen->mark, v->mark, 16);
        cluster_say(c, NULL, "volume %" PRIu64 ", %s on %s, is %s: %02x%02x, generation %" PRIu64 ", %u claims",
                    v->number, v->name, v->machine, volume_state_name(v), v->mark[0], v->mark[1], v->generation,
                    v->claim_count);
    }
}

void kept_judge(struct host *h, struct position at, const uint8_t *command, size_t len) {
    struct cluster *c = h->c;
    struct keeping *kept = c->world->kept;
    const struct command *decoded = NULL;
    if (kept == NULL || at.index < kept->judged.index || (at.index == kept->judged.index && at.n <= kept->judged.n))
        return;
    kept->judged = at;
    command_batch_clear(kept->batch);
    CHECK(command_batch_add(kept->batch, command, len, &decoded, NULL) == 0);
    const Conclave__Log__Command *m = decoded->message;
    for (size_t i = 0; m->service_step != NULL && i < m->service_step->n_steps; i++)
        cluster_say(c, h, "%s: %s", m->service_step->name, m->service_step->steps[i]->what);
    if (kept->undo != NULL) {
        undo_judge(h, m);
        return;
    }
    bool gives_up = m->volume_abandon != NULL || m->volume_remove != NULL || m->volume_choose != NULL;
    if (!gives_up && !m->agent_inventory && !m->volume_move && !m->volume_stay && !m->accept) return;
    for (uint64_t number = 1; gives_up && number < KEPT_RECORDS; number++) {
        const struct volume *v = state_volume(h->state, number);
        if (kept->records[number].current && (v == NULL || !volume_current(v)))
            release(c, kept->records[number].mark, at.index);
    }
    for (const struct volume *v = NULL; (v = state_volume_next(h->state, v == NULL ? 0 : v->number)) != NULL;) {
        if (v->predecessor != 0 && v->number < KEPT_RECORDS && !kept->records[v->number].there) {
            judge_arrival(c, v);
            kept_sees_arrival(c, state_volume(h->state, v->predecessor));
        }
        judge_homes(c, v);
    }
    records_note(c, h->state);
}

/* The masters cannot lead a slot back to a volume that it has taken after the back-up. They must for all others. */
void kept_judge_restore(struct cluster *c, const struct state *state) {
    struct keeping *kept = c->world->kept;
    if (kept->undo != NULL) kept->undo->abandoned_last = kept->undo->job_last;
    for (enum name name = 0; name < NAME_COUNT; name++)
        EACH_SLOT(app, slot) {
            struct written *w = &kept->written[name][app][slot];
            const struct claim *claim = state_claim(state, "*", kept_names[name], app_names[app], slot);
            if (w->row == 0 || claim == NULL || memcmp(state_volume(state, claim->volume)->mark, w->mark, 16) != 0)
                *w = (struct written){.since = c->world->restore.index};
        }
    records_note(c, state);
}
