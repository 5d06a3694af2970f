/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/replicas/side.h"

#include <stdio.h>

#define LINK_WAIT_MS     3000   /* for a current peer, before a new primary goes on without it */
#define DEMOTION_WAIT_MS 120000 /* for an old primary whose agent is heard */
#define DOUBT_MS         10000  /* without a link, before the log is told that the primary waits */
#define AGAIN_MS         500
#define ATTACH_AGAIN_MS  10000
#define GROW_AGAIN_MS    3000
#define MEASURE_MS       15000
#define FAILURES_TOLD    3 /* Fewer are usual, as when a device is still open. */
#define REFUSALS_MAX     5 /* of DRBD's handshake; then a stale secondary begins anew */

/* ---- what a note says ---- */

bool side_is_primary(const struct side_note *note, const uint8_t self[16]) {
    return uuid_same(note->order.view.primary, self);
}

static bool is_unfilled(const struct side_note *note) {
    return note->order.view.stage == STAGE_FILLING && !note->filled;
}

bool side_may_be_blank(const struct side_note *note, const uint8_t self[16]) {
    return !side_is_primary(note, self) || is_unfilled(note);
}

static bool order_discards(const struct replica_order *order, const uint8_t self[16]) {
    return !uuid_same(order->view.primary, self) && !order->view.current;
}

/* DRBD heeds it only if both sides have been primary since they parted. */
bool side_discards(const struct side_note *note, const uint8_t self[16]) {
    return order_discards(&note->linked, self);
}

bool side_forces(const struct side_note *note, enum replica_disk disk) {
    return is_unfilled(note) || (note->apart && disk == DISK_OUTDATED);
}

const char *side_action_name(enum side_action action) {
    static const char *const names[ACT_COUNT] = {"nothing", "note",          "attach", "connect", "disconnect",
                                                 "promote", "promote-alone", "resume", "open",    "demote",
                                                 "resize",  "verify",        "down",   "wipe",    "remove",
                                                 "fill",    "empty",         "grow",   "measure"};
    return names[action];
}

/* ---- orders ---- */

void side_init(struct side *s, const uint8_t self[16], const struct side_note *note, uint64_t now_ms) {
    memset(s, 0, sizeof *s);
    memcpy(s->self, self, sizeof s->self);
    s->spent = UINT64_MAX;
    s->now_ms = s->unlinked_ms = s->peer_primary_ms = now_ms;
    if (!note) return;
    memcpy(&s->note, note, sizeof *note);
    memcpy(&s->wanted, note, sizeof *note);
    s->ordered = !side_is_primary(note, self); /* A secondary returns to its primary also without masters. */
}

void side_order(struct side *s, const struct replica_order *order, const uint8_t random[16]) {
    struct replica_order *own = &s->wanted.order, before = *own;
    s->ordered = true;
    own->removes = order->removes;
    if (order->removes) return;
    /* An earlier process may have called the secondary current at this epoch. */
    if (s->spent == UINT64_MAX) s->spent = order->view.epoch;
    if (order->view.epoch != before.view.epoch) s->turn_failed = false;
    memcpy(own, order, sizeof *own);
    s->peer_heard = order->peer_heard;
    s->peer_serves = order->peer_serves;
    own->peer_heard = own->peer_serves = false;
    if (!replica_sides_same(&before.view, &order->view)) {
        memcpy(s->wanted.key, random, sizeof s->wanted.key);
    } else if (!order->peer_port) {
        own->peer_address = before.peer_address;
        own->peer_port = before.peer_port;
        memcpy(own->peer_key, before.peer_key, sizeof own->peer_key);
    }
    s->wanted.filled |= order->view.stage != STAGE_FILLING;
    s->wanted.emptied &= order->view.stage == STAGE_EMPTYING;
}

void side_leader_lost(struct side *s) {
    s->peer_serves = false;
}

/* ---- how things stand ---- */

static const struct replica_view *view_of(const struct side *s) {
    return &s->wanted.order.view;
}

static bool is_primary(const struct side *s) {
    return side_is_primary(&s->wanted, s->self);
}

/* Notes are copied byte for byte. Padding that differed would cost one more write. */
static bool is_noted(const struct side *s) {
    const uint8_t *note = (const uint8_t *)&s->note, *wanted = (const uint8_t *)&s->wanted;
    return memcmp(note, wanted, sizeof s->note) == 0;
}

/* Whether the link leads to the peer that the order names, by the way that it names. */
static bool link_fits(const struct side *s) {
    const struct replica_order *linked = &s->wanted.linked, *order = &s->wanted.order;
    return replica_sides_same(&linked->view, &order->view) && linked->address == order->address;
}

static bool link_is_as_ordered(const struct side *s) {
    const struct replica_order *linked = &s->wanted.linked, *order = &s->wanted.order;
    return link_fits(s) && linked->peer_address == order->peer_address && linked->peer_port == order->peer_port &&
           uuid_same(linked->peer_key, order->peer_key) &&
           order_discards(linked, s->self) == order_discards(order, s->self);
}

static bool is_connected(const struct side *s) {
    return s->facts.link == LINK_CONNECTED && link_fits(s);
}

static bool is_in_step(const struct side *s) {
    return is_connected(s) && s->facts.peer_disk == DISK_UP_TO_DATE && !s->facts.resyncs;
}

/* Whether the disk has every write that was acknowledged while the sides were connected. A disk that has failed cannot
 * mark itself, so what DRBD reads from it later does not prove that. */
static bool is_complete(const struct side *s) {
    if (s->facts.disk <= DISK_NONE) return false;
    return side_forces(&s->wanted, s->facts.disk) || (s->facts.disk >= DISK_CONSISTENT && s->wanted.intact);
}

/* Rule 1: the log says that the secondary is stale, and no report of ours can change that at this epoch. */
static bool may_write_alone(const struct side *s) {
    return !view_of(s)->current && view_of(s)->epoch > s->spent && !s->wanted.order.waits && is_complete(s);
}

/* Of a primary that DRBD has not promoted yet. */
static bool begins_alone(const struct side *s) {
    return is_complete(s) && (!view_of(s)->current || s->now_ms >= s->unlinked_ms + LINK_WAIT_MS);
}

static bool leaves(const struct side *s) {
    return s->facts.halts && !s->facts.in_use;
}

/* The secondary was replaced just when this disk failed or lost power. The last one may have writes that it lacks. */
static bool needs_last_peer(const struct side *s) {
    const struct side_note *w = &s->wanted;
    return is_primary(s) && !w->intact && !w->apart && uuid_is_set(w->linked.view.secondary) &&
           !replica_sides_same(&w->linked.view, &w->order.view);
}

static bool wants_link(const struct side *s) {
    const struct replica_order *order = &s->wanted.order;
    if (!uuid_is_set(order->view.secondary) || !order->address || !order->peer_port || leaves(s)) return false;
    if (!is_primary(s)) return true;
    if (needs_last_peer(s)) return false;
    return s->facts.primary ? order->view.current || s->peer_heard : !begins_alone(s);
}

static bool is_chosen(const struct side *s) {
    return is_primary(s) && s->wanted.order.chosen > s->wanted.chosen && s->facts.disk >= DISK_OUTDATED;
}

/* ---- looking ---- */

static void link_follow(struct side *s) {
    const struct side_facts *f = &s->facts;
    bool held_up = f->link == LINK_CONNECTED && f->peer_primary && is_primary(s);
    if (!held_up) s->peer_primary_ms = s->now_ms;
    bool worth_it = !held_up || (s->peer_heard && s->now_ms < s->peer_primary_ms + DEMOTION_WAIT_MS);
    if ((f->link == LINK_CONNECTED && worth_it) || f->disk == DISK_NONE) s->unlinked_ms = s->now_ms;
    if (f->link == LINK_CONNECTED) s->refusals = 0;
    if (f->link != LINK_STANDS_ALONE || !s->listened) return;
    s->listened = false;
    s->refusals++;
    s->again_ms[ACT_CONNECT] = s->now_ms + AGAIN_MS;
}

static void trust_follow(struct side *s) {
    const struct side_facts *f = &s->facts;
    struct side_note *w = &s->wanted;
    bool alone = f->link == LINK_STANDS_ALONE;
    if (f->disk == DISK_NONE) w->intact = false;
    if (is_connected(s) && f->disk == DISK_UP_TO_DATE && f->peer_disk > DISK_NONE) w->intact = true;
    if (!is_primary(s) || !alone || f->disk == DISK_INCONSISTENT) w->apart = false;
    if (!s->ordered || !alone || f->disk < DISK_OUTDATED) return;
    if (is_chosen(s) || is_unfilled(w)) {
        w->chosen = w->order.chosen;
        w->apart = true;
    }
    if (w->apart && f->disk >= DISK_CONSISTENT) w->intact = true;
    w->apart = is_primary(s) && is_complete(s) && !wants_link(s);
}

static void verify_follow(struct side *s) {
    if (!s->verifying || s->facts.verifies) return;
    if (is_in_step(s)) {
        s->verified = s->verifying;
        s->differing = s->facts.differing;
    }
    s->verifying = 0;
}

void side_look(struct side *s, const struct side_facts *facts, uint64_t now_ms) {
    bool has_failed = s->facts.disk > DISK_NONE && facts->exists && facts->disk == DISK_NONE;
    if (has_failed) s->again_ms[ACT_ATTACH] = now_ms + ATTACH_AGAIN_MS;
    s->facts = *facts;
    s->now_ms = now_ms;
    link_follow(s);
    trust_follow(s);
    verify_follow(s);
    if (s->ordered && facts->link == LINK_STANDS_ALONE && wants_link(s) && !link_is_as_ordered(s))
        memcpy(&s->wanted.linked, &s->wanted.order, sizeof s->wanted.linked);
    /* An action that was not tried again is no longer needed. */
    if (s->failures && !s->turn_failed && now_ms > s->again_ms[s->failed] + ATTACH_AGAIN_MS) {
        s->failures = 0;
        s->error[0] = '\0';
    }
}

/* ---- the report ---- */

static enum replica_ask ask_of(const struct side *s) {
    const struct side_facts *f = &s->facts;
    const struct replica_order *order = &s->wanted.order;
    if (!s->ordered || order->removes || !is_primary(s) || is_chosen(s) || needs_last_peer(s)) return ASK_NOTHING;
    if (is_in_step(s)) {
        if ((!order->view.current || order->waits) && (f->primary || is_complete(s))) return ASK_CURRENT;
    } else if (is_complete(s)) {
        bool held_up = f->primary ? f->suspended : f->link == LINK_STANDS_ALONE && begins_alone(s) && !leaves(s);
        if (order->waits || (f->primary && order->view.current) || (held_up && !may_write_alone(s))) return ASK_ALONE;
    } else if (!order->waits && f->link != LINK_CONNECTED && s->now_ms >= s->unlinked_ms + DOUBT_MS) {
        return ASK_WAIT;
    }
    if (order->view.stage == STAGE_READY) return ASK_NOTHING;
    if (s->turn_failed) return ASK_UNTURNED;
    return (order->view.stage == STAGE_FILLING ? s->note.filled : s->note.emptied) ? ASK_TURNED : ASK_NOTHING;
}

void side_report(struct side *s, struct replica_report *ret) {
    const struct side_facts *f = &s->facts;
    memset(ret, 0, sizeof *ret);
    memcpy(&ret->view, view_of(s), sizeof ret->view);
    if (needs_last_peer(s)) {
        const struct replica_view *last = &s->wanted.linked.view;
        memcpy(ret->view.secondary, uuid_same(last->primary, s->self) ? last->secondary : last->primary, 16);
        ret->view.current = false;
    }
    ret->ask = ask_of(s);
    if (ret->ask == ASK_CURRENT) s->spent = view_of(s)->epoch; /* rule 3 */
    ret->disk = f->disk;
    ret->peer_disk = f->peer_disk;
    ret->connected = is_connected(s);
    ret->primary = f->primary;
    ret->complete = is_complete(s);
    ret->open = f->open;
    ret->syncing = f->resyncs || f->verifies;
    ret->percent = ret->syncing ? f->percent : 0;
    ret->port = s->wanted.number;
    memcpy(ret->key, s->wanted.key, sizeof ret->key);
    ret->bytes = f->open ? s->bytes : 0;
    ret->verified = s->verified;
    ret->differing = s->differing;
    if (s->turn_failed || s->failures >= FAILURES_TOLD || (s->failures && s->failed == ACT_ATTACH))
        (void)snprintf(ret->error, sizeof ret->error, "%s", s->error);
    else if (f->exists && f->disk == DISK_NONE)
        (void)snprintf(ret->error, sizeof ret->error, "DRBD has detached its disk after an I/O error");
}

/* ---- actions ---- */

static bool is_due(const struct side *s, enum side_action action) {
    return s->now_ms >= s->again_ms[action];
}

static bool must_demote(const struct side *s) {
    const struct side_facts *f = &s->facts;
    if (!f->primary) return f->open;
    if (leaves(s)) return true;
    if (!s->ordered) return false;
    bool peer_has_data = f->link == LINK_CONNECTED && f->peer_disk == DISK_UP_TO_DATE;
    bool has_no_data = !peer_has_data && (f->disk == DISK_NONE || f->disk == DISK_INCONSISTENT);
    bool closes = f->open && view_of(s)->stage != STAGE_READY && !f->in_use;
    return s->wanted.order.removes || !is_primary(s) || has_no_data || closes;
}

static bool must_disconnect(const struct side *s) {
    const struct side_facts *f = &s->facts;
    if (f->link == LINK_STANDS_ALONE || !s->ordered) return false;
    if (!link_fits(s) || is_chosen(s) || (leaves(s) && is_primary(s))) return true;
    if (f->link == LINK_LISTENS) return !wants_link(s) || !link_is_as_ordered(s);
    return is_primary(s) && f->peer_primary && begins_alone(s);
}

static bool must_resize(const struct side *s) {
    const struct side_facts *f = &s->facts;
    bool peer_agrees = is_in_step(s) || !uuid_is_set(view_of(s)->secondary);
    return f->backing_bytes < view_of(s)->size || (f->primary && peer_agrees && f->device_bytes < view_of(s)->size);
}

static enum side_action primary_next(const struct side *s) {
    const struct side_facts *f = &s->facts;
    const struct replica_order *order = &s->wanted.order;
    if (order->waits) return ACT_NOTHING;
    if (!f->primary && is_connected(s) && !f->peer_primary && is_complete(s)) return ACT_PROMOTE;
    if (!f->primary) return f->link == LINK_STANDS_ALONE && may_write_alone(s) ? ACT_PROMOTE_ALONE : ACT_NOTHING;
    if (f->suspended && f->link != LINK_CONNECTED && may_write_alone(s)) return ACT_RESUME;
    if (!f->open && order->view.stage == STAGE_READY) return ACT_OPEN;
    bool asked = order->verify && order->verify != s->verified && !s->verifying;
    return asked && is_in_step(s) && !f->verifies ? ACT_VERIFY : ACT_NOTHING;
}

/* What gives up comes before the note, because a disk that has failed takes none. */
static enum side_action action_needed(const struct side *s) {
    const struct side_facts *f = &s->facts;
    if (must_demote(s)) return ACT_DEMOTE;
    if (s->wanted.order.removes) return ACT_REMOVE;
    if (must_disconnect(s)) return ACT_DISCONNECT;
    if (!is_noted(s)) return ACT_NOTE;
    if (leaves(s)) return f->exists ? ACT_DOWN : ACT_NOTHING;
    if (!s->ordered || f->disk == DISK_UNKNOWN) return ACT_NOTHING;
    if (f->disk == DISK_NONE) return ACT_ATTACH;
    enum side_action own = is_primary(s) ? primary_next(s) : ACT_NOTHING;
    if (own && is_due(s, own)) return own;
    if (must_resize(s) && is_due(s, ACT_RESIZE)) return ACT_RESIZE;
    if (f->link != LINK_STANDS_ALONE || !wants_link(s)) return ACT_NOTHING;
    bool is_hopeless = s->refusals >= REFUSALS_MAX && s->peer_serves && side_discards(&s->wanted, s->self);
    return is_hopeless ? ACT_WIPE : ACT_CONNECT;
}

enum side_action side_next(struct side *s) {
    enum side_action action = action_needed(s);
    if (!is_due(s, action)) return ACT_NOTHING;
    if (action == ACT_NOTE) memcpy(&s->noting, &s->wanted, sizeof s->noting);
    if (action == ACT_VERIFY) s->verifying = s->wanted.order.verify;
    if (action == ACT_DISCONNECT || action == ACT_DEMOTE) s->listened = false;
    return action;
}

static enum side_action files_action_needed(const struct side *s) {
    const struct side_facts *f = &s->facts;
    if (!s->ordered || !is_primary(s) || !f->primary || f->suspended || must_demote(s)) return ACT_NOTHING;
    if (view_of(s)->stage == STAGE_READY) {
        if (!f->open) return ACT_NOTHING;
        if (s->wanted.file_system_bytes < f->device_bytes && is_due(s, ACT_GROW)) return ACT_GROW;
        return f->in_use || !s->bytes ? ACT_MEASURE : ACT_NOTHING;
    }
    if (f->open || f->in_use || s->turn_failed || !is_noted(s)) return ACT_NOTHING;
    if (view_of(s)->stage == STAGE_EMPTYING) return s->wanted.emptied ? ACT_NOTHING : ACT_EMPTY;
    return !s->wanted.filled && f->plain_kept && f->device_bytes >= view_of(s)->size ? ACT_FILL : ACT_NOTHING;
}

enum side_action side_next_on_files(struct side *s) {
    enum side_action action = files_action_needed(s);
    if (!action || !is_due(s, action)) return ACT_NOTHING;
    s->growing_to = s->facts.device_bytes;
    return action;
}

static uint64_t pause_ms(enum side_action action, bool failed) {
    if (action == ACT_MEASURE) return MEASURE_MS;
    if (action == ACT_RESIZE || (action == ACT_GROW && failed)) return GROW_AGAIN_MS;
    return !failed ? 0 : action == ACT_ATTACH ? ATTACH_AGAIN_MS : AGAIN_MS;
}

static void failure_take(struct side *s, enum side_action action, const char *error) {
    bool turns = action == ACT_FILL || action == ACT_EMPTY || (action == ACT_ATTACH && is_unfilled(&s->wanted));
    if (action == ACT_VERIFY) s->verifying = 0;
    if (s->turn_failed || action == ACT_MEASURE) return;
    s->failures = s->failed == action ? s->failures + 1 : 1;
    s->failed = action;
    s->turn_failed = turns && view_of(s)->stage != STAGE_READY;
    (void)snprintf(s->error, sizeof s->error, "%s", error);
}

void side_done(struct side *s, enum side_action action, const char *error, uint64_t now_ms) {
    s->again_ms[action] = now_ms + pause_ms(action, error != NULL);
    if (error) {
        failure_take(s, action, error);
        return;
    }
    if (action == s->failed) {
        s->failures = 0;
        s->error[0] = '\0';
    }
    if (action == ACT_NOTE) memcpy(&s->note, &s->noting, sizeof s->note);
    if (action == ACT_CONNECT) s->listened = true;
    if (action == ACT_WIPE) s->refusals = 0;
    if (action == ACT_FILL) s->wanted.filled = true;
    if (action == ACT_EMPTY) s->wanted.emptied = view_of(s)->stage == STAGE_EMPTYING;
    if (action == ACT_FILL || action == ACT_GROW) s->wanted.file_system_bytes = s->growing_to;
}
