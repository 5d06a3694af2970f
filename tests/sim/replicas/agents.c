/* SPDX-License-Identifier: Apache-2.0
 * An agent with at most one side. It starts a writer whenever that is open, which is more than masters would allow. */
#include "model.h"

/* ---- the link to the leader. Each message takes the place of the one before, so only changes are sent. ---- */

void channel_send(struct channel *c, struct message *message) {
    message->due_ms = 0;
    if ((c->has_last && !memcmp(&c->last, message, sizeof *message)) || c->count == IN_FLIGHT) return;
    memcpy(&c->last, message, sizeof *message);
    c->has_last = true;
    message->due_ms = after_ms(0, chance(10) ? 2500 : 100);
    memcpy(&c->items[(c->first + c->count++) % IN_FLIGHT], message, sizeof *message);
}

const struct message *channel_receive(struct channel *c) {
    const struct message *message = &c->items[c->first];
    if (!c->count || lasts(message->due_ms)) return NULL;
    c->first = (c->first + 1) % IN_FLIGHT;
    c->count--;
    return message;
}

/* ---- actions ---- */

static const char *connect_by(struct host *h, const struct side_note *note) {
    uint8_t secret[16];
    for (size_t i = 0; i < sizeof secret; i++)
        secret[i] = note->key[i] ^ note->linked.peer_key[i];
    return drbd_connect(h, note->linked.peer_address - 1, secret, side_discards(note, h->uuid));
}

static const char *files_delete(struct host *h, bool note_too) {
    drbd_down(h);
    if (lasts(h->failing_ms)) return "Input/output error";
    h->disk = (struct disk){0};
    h->has_note &= !note_too;
    return NULL;
}

static const char *perform(struct host *h, enum side_action action, const struct side_note *note) {
    switch (action) {
    case ACT_NOTE:
        if (lasts(h->failing_ms)) return "Input/output error";
        memcpy(&h->note, note, sizeof *note);
        h->has_note = true;
        return NULL;
    case ACT_ATTACH:
        return drbd_attach(h, side_may_be_blank(note, h->uuid));
    case ACT_CONNECT:
        return connect_by(h, note);
    case ACT_DISCONNECT:
        drbd_disconnect(h);
        return NULL;
    case ACT_PROMOTE:
        return drbd_promote(h, true, false);
    case ACT_PROMOTE_ALONE:
        return drbd_promote(h, false, side_forces(note, h->device.disk));
    case ACT_RESUME:
        drbd_resume(h);
        return NULL;
    case ACT_OPEN:
        h->has_plain = false;
        h->device.open = true;
        return NULL;
    case ACT_DEMOTE:
        drbd_demote(h);
        return NULL;
    case ACT_DOWN:
        drbd_down(h);
        return NULL;
    case ACT_WIPE:
    case ACT_REMOVE:
        return files_delete(h, action == ACT_REMOVE);
    default:
        return NULL;
    }
}

static void job_begin(struct host *h, struct job *job, enum side_action action) {
    if (!action) return;
    *job = (struct job){.action = action, .effect_ms = after_ms(0, chance(5) ? 2000 : 100)};
    job->end_ms = job->effect_ms + rng_below(&model.rng, chance(5) ? 2000 : 100);
    memcpy(&job->note, &h->side.wanted, sizeof job->note);
}

static void job_tick(struct host *h, struct job *job) {
    if (!job->action || lasts(job->effect_ms)) return;
    if (!job->performed) {
        job->error = perform(h, job->action, &job->note);
        job->performed = true;
        if (job->action != ACT_MEASURE)
            SAY("h%u: %s %s", h->index, side_action_name(job->action), job->error ? job->error : "");
    }
    if (lasts(job->end_ms)) return;
    if (!job->orphan) side_done(&h->side, job->action, job->error, model.now_ms);
    if (!job->orphan && job->action == ACT_REMOVE && !job->error) h->has_side = false;
    if (job->action == ACT_ATTACH && model.bug == BUG_DISK_BELIEVED) h->side.wanted.intact = true;
    job->action = ACT_NOTHING;
}

/* ---- the process ---- */

void agent_kill(struct host *h) {
    h->runs = false;
    h->jobs[0].orphan = h->jobs[1].orphan = true;
    link_drop(h);
}

void host_power_cut(struct host *h, uint64_t until_ms) {
    agent_kill(h);
    drbd_power_cut(h);
    h->jobs[0].action = h->jobs[1].action = ACT_NOTHING;
    h->note.intact = h->halts = false;
    h->frozen_ms = 0;
    h->off_ms = until_ms;
}

static void side_begin(struct host *h, const struct side_note *note) {
    side_init(&h->side, h->uuid, note, model.now_ms);
    h->side.wanted.number = REPLICA_PORT_FIRST;
    if (model.bug == BUG_RESTART_FORGETS) h->side.spent = 0;
    h->has_side = true;
    memset(&h->report, 0, sizeof h->report);
}

static void orders_take(struct host *h) {
    for (const struct message *m; (m = channel_receive(&h->down));) {
        uint8_t random[16];
        if (!h->has_side && m->order.removes) continue;
        if (!h->has_side) side_begin(h, NULL);
        for (size_t i = 0; i < sizeof random; i++)
            random[i] = (uint8_t)rng_next(&model.rng);
        side_order(&h->side, &m->order, random);
    }
}

static void side_turn(struct host *h) {
    const struct side_facts facts = drbd_facts(h);
    side_look(&h->side, &facts, model.now_ms);
    uint64_t spent = h->side.spent;
    side_report(&h->side, &h->report);
    if (model.bug == BUG_CLAIM_UNSPENT) h->side.spent = spent;
    enum side_action action = side_next(&h->side);
    if (model.bug == BUG_RESUMES_UNASKED && !action && facts.suspended) action = ACT_RESUME;
    job_begin(h, &h->jobs[0], action);
    if (!h->jobs[1].action) job_begin(h, &h->jobs[1], side_next_on_files(&h->side));
}

static void report_send(struct host *h) {
    struct message m;
    memset(&m, 0, sizeof m);
    m.has_report = h->has_side && h->report.view.size;
    if (m.has_report) memcpy(&m.report, &h->report, sizeof m.report);
    channel_send(&h->up, &m);
}

void agent_tick(struct host *h) {
    if (!host_computes(h)) return;
    job_tick(h, &h->jobs[0]);
    job_tick(h, &h->jobs[1]);
    if (!h->runs && !lasts(h->killed_ms) && !h->jobs[0].action) {
        h->runs = true;
        h->has_side = false;
        if (h->has_note) side_begin(h, &h->note);
    }
    if (!h->runs) return;
    if (!h->linked && h->has_side) side_leader_lost(&h->side);
    if (h->linked) orders_take(h);
    if (h->has_side && !h->jobs[0].action) side_turn(h);
    if (h->linked) report_send(h);
    h->device.writer = !h->halts && (h->device.writer || h->device.open);
    if (h->halts && (!h->device.exists || chance(1))) host_power_cut(h, after_ms(500, 10000));
}
