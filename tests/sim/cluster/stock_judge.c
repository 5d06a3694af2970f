/* SPDX-License-Identifier: Apache-2.0
 * Judges reservations (docs/internals/INVARIANTS.md):
 *
 *   stock_is_total       what is reserved on each agent is the sum of what was asked for and reported as done
 *   reserved_for_role    a framework is offered nothing that is reserved for a role that it is not in
 *   volume_taken_once    the volume of a task exists, and no other task has it unless it is shared
 *   operation_told_once  an operation is applied once. Its status is true, comes unasked, and ends when
 * acknowledged. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "stock.h"

#define STATE(name) MESOS__V1__OPERATION_STATE__OPERATION_##name

/* ---- what frameworks get ---- */

void stock_judge_offer(struct world *w, unsigned framework, const struct resources *offered) {
    const char *own = stock_role(w, framework);
    for (uint32_t i = 0; i < resources_count(offered); i++) {
        const struct resources_part part = resources_part(offered, i);
        if (part.role == NULL) continue;
        if (own == NULL || strncmp(own, part.role, strlen(part.role)) != 0 || (part.volume && strcmp(own, part.role)))
            cluster_red(w->c, "reserved_for_role", "framework %u is offered %s of role %s", framework + 1, part.name,
                        part.role);
    }
}

static struct deed *deed_of(struct stock *s, const char *id) {
    unsigned long place = strtoul(id, NULL, 10);
    CHECK(s != NULL && place < s->deed_count);
    return &s->deeds[place];
}

void stock_judge_status(struct world *w, const Mesos__V1__OperationStatus *status, uint64_t sent_us) {
    struct cluster *c = w->c;
    struct deed *d = deed_of(w->stock, status->operation_id->value);
    bool finished = status->state == STATE(FINISHED);
    cluster_say(c, NULL, "operation %s is told %s", d->id, finished ? "FINISHED" : status->message);
    if (finished != d->applied)
        cluster_red(c, "operation_told_once", "operation %s is told the state %d, which is not true", d->id,
                    (int)status->state);
    if (d->answered_us > 0 && sent_us > d->answered_us)
        cluster_red(c, "operation_told_once", "operation %s is told after its acknowledgement was answered", d->id);
    d->told = true;
    if (!finished) return;
    memcpy(d->uuid, status->uuid->value.data, sizeof d->uuid);
    d->owed_us = c->now_us + rng_between(&c->rng, 1, cluster_chance(c, 200) ? 4000 : 30) * MS;
}

void stock_judge_end(struct cluster *c) {
    for (unsigned i = 0; c->world->stock != NULL && i < c->world->stock->deed_count; i++) {
        const struct deed *d = &c->world->stock->deeds[i];
        if (d->applied && !d->told && !d->excused)
            cluster_red(c, "operation_told_once", "operation %s was applied, and its framework never told", d->id);
    }
}

/* ---- the ledger: plain numbers under a text of the terms, so that it shares no arithmetic with the state ---- */

static struct ledger_row *row_of(struct stock *s, uint32_t agent, const struct resources_part *part) {
    struct ledger_row row = {.agent = agent};
    snprintf(row.what, sizeof row.what, "%s(%s,%s%s)[%s%s]", part->name, part->refined_from ? part->refined_from : "",
             part->role, part->labelled ? " with a label" : "", part->volume ? part->volume : "",
             part->shared ? " shared" : "");
    for (unsigned i = 0; i < s->row_count; i++)
        if (s->ledger[i].agent == agent && strcmp(s->ledger[i].what, row.what) == 0) return &s->ledger[i];
    CHECK(s->row_count < LEDGER_ROWS_MAX);
    s->ledger[s->row_count] = row;
    return &s->ledger[s->row_count++];
}

static void ledger_add(struct stock *s, uint32_t agent, const struct resources *r, int sign) {
    for (uint32_t i = 0; i < resources_count(r); i++) {
        const struct resources_part part = resources_part(r, i);
        if (part.role != NULL) row_of(s, agent, &part)->milli += sign * resources_amount(&part.alone, part.name);
    }
}

/* Returns a row in which the agent and the ledger differ, or NULL. */
static const struct ledger_row *ledger_difference(struct stock *s, const struct agent *agent) {
    const struct ledger_row *found = NULL;
    ledger_add(s, agent->number, agent_stock(agent), -1);
    for (unsigned i = 0; i < s->row_count; i++)
        if (s->ledger[i].agent == agent->number && s->ledger[i].milli != 0) found = &s->ledger[i];
    ledger_add(s, agent->number, agent_stock(agent), 1);
    return found;
}

static void deeds_count(struct cluster *c, const struct state *state) {
    struct stock *s = c->world->stock;
    for (const struct operation_record *o; (o = state_operation_next(state, s->operation)) != NULL;) {
        struct deed *d = deed_of(s, o->id);
        uint32_t agent = state_agent_by_id(state, d->agent_id)->number;
        if (d->applied) cluster_red(c, "operation_told_once", "operation %s is applied twice", d->id);
        d->applied = true;
        s->operation = o->number;
        ledger_add(s, agent, &d->from, -1);
        ledger_add(s, agent, &d->to, 1);
    }
}

/* Nobody hears the answer to the operator, so its command may have done all or nothing. */
static void operator_count(struct stock *s, const struct state *state, const Conclave__Log__AgentOperate *command) {
    const struct agent *agent = state_agent_by_id(state, command->agent_id);
    struct resources from, to;
    if (agent == NULL || ledger_difference(s, agent) == NULL) return;
    CHECK(resources_from_log_reserved(command->from, &from, NULL) == 0 &&
          resources_from_log_reserved(command->to, &to, NULL) == 0);
    ledger_add(s, agent->number, &from, -1);
    ledger_add(s, agent->number, &to, 1);
    resources_done(&from);
    resources_done(&to);
}

static void judge_takers(struct cluster *c, const struct state *state) {
    struct stock *s = c->world->stock;
    bool taken[LEDGER_ROWS_MAX] = {false};
    for (const struct task *t = NULL; (t = state_task_next(state, t != NULL ? t->number : 0)) != NULL;) {
        if (!t->holds) continue;
        struct resources all = task_resources(t);
        for (uint32_t i = 0; i < resources_count(&all); i++) {
            const struct resources_part part = resources_part(&all, i);
            const struct ledger_row *row = part.volume != NULL ? row_of(s, t->agent, &part) : NULL;
            if (row == NULL) continue;
            if (row->milli != resources_amount(&part.alone, part.name) || (taken[row - s->ledger] && !part.shared))
                cluster_red(c, "volume_taken_once", "task %s has %s, which is not there for it", t->id, row->what);
            taken[row - s->ledger] = true;
        }
        resources_done(&all);
    }
}

void stock_judge(struct host *h, struct position at, const uint8_t *command, size_t len) {
    struct cluster *c = h->c;
    struct stock *s = c->world->stock;
    const struct command *decoded = NULL;
    if (s == NULL || at.index < s->judged.index || (at.index == s->judged.index && at.n <= s->judged.n)) return;
    s->judged = at;
    command_batch_clear(s->batch);
    CHECK(command_batch_add(s->batch, command, len, &decoded, NULL) == 0);
    const Conclave__Log__Command *m = decoded->message;
    if (m->accept == NULL && m->agent_operate == NULL && m->agent_register == NULL) return;
    deeds_count(c, h->state);
    if (m->agent_operate != NULL) operator_count(s, h->state, m->agent_operate);
    for (const struct agent *a = NULL; (a = state_agent_next(h->state, a != NULL ? a->number : 0)) != NULL;) {
        const struct ledger_row *row = agent_given_up(a) ? NULL : ledger_difference(s, a);
        if (row != NULL)
            cluster_red(c, "stock_is_total", "agent %" PRIu32 " should have %" PRId64 " thousandths of %s", a->number,
                        row->milli, row->what);
    }
    judge_takers(c, h->state);
}
