/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/task/workload.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/released_text.h"
#include "wire/task_state.h"

/* The transition table: 0 = the event has no meaning there, otherwise the next state + 1. */
#define TO(state) (WORKLOAD_##state + 1)
static const uint8_t table[WORKLOAD_STATES][WORKLOAD_EVENTS] = {
    [WORKLOAD_ACCEPTED] = {[WORKLOAD_SPAWNED] = TO(STARTING),
                           [WORKLOAD_PREPARE] = TO(PREPARING),
                           [WORKLOAD_REFUSED] = TO(ENDED),
                           [WORKLOAD_REBOOTED] = TO(ENDED),
                           [WORKLOAD_KILL] = TO(ENDED)},
    [WORKLOAD_STARTING] = {[WORKLOAD_UP] = TO(RUNNING),
                           [WORKLOAD_EXITED] = TO(ENDED),
                           [WORKLOAD_SHIM_LOST] = TO(ENDED),
                           [WORKLOAD_REBOOTED] = TO(ENDED),
                           [WORKLOAD_KILL] = TO(STARTING)},
    [WORKLOAD_PREPARING] = {[WORKLOAD_UP] = TO(RUNNING),
                            [WORKLOAD_EXITED] = TO(ENDED),
                            [WORKLOAD_SHIM_LOST] = TO(ENDED),
                            [WORKLOAD_REBOOTED] = TO(ENDED),
                            [WORKLOAD_KILL] = TO(PREPARING)},
    [WORKLOAD_RUNNING] = {[WORKLOAD_EXITED] = TO(ENDED),
                          [WORKLOAD_SHIM_LOST] = TO(ENDED),
                          [WORKLOAD_REBOOTED] = TO(ENDED),
                          [WORKLOAD_KILL] = TO(RUNNING)},
};

void workload_init(struct workload *w) {
    *w = (struct workload){.state = WORKLOAD_ACCEPTED};
}

static struct workload_update *update_add(struct workload_change *change, uint32_t state, int reason) {
    CHECK(change->update_n < sizeof change->updates / sizeof change->updates[0]);
    struct workload_update *u = &change->updates[change->update_n++];
    u->state = state;
    u->reason = reason;
    u->exit_status = 0;
    u->health = HEALTH_UNKNOWN;
    u->text[0] = '\0';
    return u;
}

static void kill_note(struct workload *w, const struct workload_outcome *o) {
    if (w->kill == KILL_NONE) {
        w->kill = o->cause;
        w->kill_since_ms = o->at_ms;
        w->kill_grace_ms = o->grace_ms;
        (void)snprintf(w->kill_why, sizeof w->kill_why, "%s", o->why);
        return;
    }
    /* A later kill may only bring the end forward: it ends at its own time plus its own grace, or as before. */
    uint64_t end_before = w->kill_since_ms + w->kill_grace_ms;
    uint64_t end_now = o->at_ms + o->grace_ms;
    if (end_now < o->at_ms || end_now >= end_before) return;
    if (o->at_ms < w->kill_since_ms) w->kill_since_ms = o->at_ms; /* a halt was waiting for the task's clients */
    w->kill_grace_ms = end_now - w->kill_since_ms;
}

static void exit_text(const struct exit_record *end, char *ret, size_t size) {
    if (end->kind == EXIT_STATUS) {
        (void)snprintf(ret, size, "Command exited with status %d", end->code);
        return;
    }
    const char *name = strsignal(end->code);
    (void)snprintf(ret, size, "Command terminated with signal %s", name ? name : "unknown");
}

/* This table maps the cause of a kill to the task's final state and reason. */
static const struct {
    uint32_t state;
    int reason;
} wanted_ends[] = {
    [KILL_ORDER] = {TASK_KILLED, REASON_NONE},      [KILL_COMPLETION_TIME] = {TASK_FAILED, REASON_COMPLETION_TIME},
    [KILL_DISK] = {TASK_FAILED, REASON_DISK_LIMIT}, [KILL_HEALTH] = {TASK_KILLED, REASON_HEALTH_CHECK},
    [KILL_HALT] = {TASK_LOST, REASON_HALT},
};

uint32_t workload_halted_state(bool knows_gone) {
    return knows_gone ? TASK_GONE : TASK_LOST;
}

uint32_t workload_unstarted_state(bool batch) {
    return batch ? TASK_DROPPED : TASK_FAILED;
}

void workload_restart(struct workload *w, bool prepared) {
    CHECK(w->state != WORKLOAD_ACCEPTED && w->state != WORKLOAD_ENDED && w->kill == KILL_NONE && !w->batch);
    w->state = prepared ? WORKLOAD_PREPARING : WORKLOAD_STARTING;
    w->restarted = true;
    w->up_ms = 0;
    w->pid = 0;
}

void workload_announce(struct workload *w, struct workload_change *ret) {
    CHECK(w->state == WORKLOAD_RUNNING && w->unannounced);
    w->unannounced = false;
    ret->update_n = 0;
    (void)update_add(ret, TASK_RUNNING, REASON_NONE);
}

static struct workload_update *wanted_end_add(const struct workload *w, struct workload_change *change) {
    CHECK(w->kill > KILL_NONE && w->kill < sizeof wanted_ends / sizeof wanted_ends[0]);
    struct workload_update *u = update_add(change, wanted_ends[w->kill].state, wanted_ends[w->kill].reason);
    if (w->kill == KILL_HEALTH) u->health = HEALTH_BAD;
    if (w->kill == KILL_HALT) u->state = workload_halted_state(w->knows_gone);
    if (w->kill == KILL_HALT && w->batch && w->state == WORKLOAD_ACCEPTED) u->state = TASK_DROPPED;
    return u;
}

/* Ends a task whose command has left no status. */
static void bare_end_add(const struct workload *w, const char *how, struct workload_change *change) {
    (void)snprintf(wanted_end_add(w, change)->text, WORKLOAD_TEXT_MAX, "%.200s: %s", how, w->kill_why);
}

/* In a halt the host's init may have signalled the command itself, at the same time as the shim. */
static bool kill_came_late(const struct workload *w, const struct exit_record *end) {
    return w->batch && end->unprompted && !(w->kill == KILL_HALT && end->stopped);
}

static void exit_update(struct workload *w, const struct exit_record *end, struct workload_change *ret) {
    if (end->lapsed && w->kill == KILL_NONE) { /* It is interrupted, as by a halt, and has not failed. */
        (void)snprintf(
            update_add(ret, TASK_GONE, REASON_LEASE)->text, WORKLOAD_TEXT_MAX,
            "The task's lease expired, so the host %s: the agent was down or could not reach a majority of masters",
            end->kind == EXIT_NOT_RUN ? "did not start it" : "killed it");
        return;
    }
    if (end->stopped && w->kill == KILL_NONE) /* as by an init that signals all processes before it turns off */
        kill_note(w, &(struct workload_outcome){.cause = KILL_HALT,
                                                .why = "the task was stopped on its host, outside of Conclave"});
    if (end->kind == EXIT_NOT_RUN && (w->kill == KILL_DISK || w->kill == KILL_HALT)) {
        bare_end_add(w, end->text, ret);
        return;
    }
    if (end->kind == EXIT_NOT_RUN) {
        bool killed = w->kill == KILL_ORDER;
        uint32_t failed = end->code ? workload_unstarted_state(w->batch) : TASK_FAILED;
        struct workload_update *u =
            update_add(ret, killed ? TASK_KILLED : failed, killed ? REASON_KILLED_DURING_LAUNCH : REASON_LAUNCH_FAILED);
        (void)snprintf(u->text, sizeof u->text, "%s", end->text);
        if (!killed && end->code == 0) u->exit_status = 127;
        return;
    }
    bool success = end->kind == EXIT_STATUS && end->code == 0;
    if (w->state != WORKLOAD_RUNNING && !w->batch)
        (void)update_add(ret, TASK_RUNNING, REASON_NONE); /* it was up, unseen */
    struct workload_update *u;
    bool wanted = w->kill != KILL_NONE && !kill_came_late(w, end);
    const char *why = wanted ? w->kill_why : "";
    if (wanted)
        u = wanted_end_add(w, ret);
    else if (success)
        u = update_add(ret, TASK_FINISHED, REASON_NONE);
    else
        u = update_add(ret, TASK_FAILED, end->oom ? REASON_MEMORY_LIMIT : REASON_COMMAND_FAILED);
    if (u->reason == REASON_MEMORY_LIMIT) why = *end->text ? end->text : "memory limit exceeded";
    if (!*why) why = end->text; /* a limit that it has met, and that need not have ended it */
    char how[128];
    exit_text(end, how, sizeof how);
    (void)snprintf(u->text, sizeof u->text, "%s%s%.300s", how, *why ? RELEASED_EXIT_DETAIL : "", why);
    u->exit_status = end->kind == EXIT_SIGNAL ? 128 + end->code : end->code;
}

static void text_set(struct workload_update *u, const char *text) {
    (void)snprintf(u->text, sizeof u->text, "%s", text);
}

static void lost_update(const struct workload *w, const struct exit_record *end, struct workload_change *ret) {
    text_set(w->kill != KILL_NONE ? wanted_end_add(w, ret)
                                  : update_add(ret, TASK_FAILED, end->oom ? REASON_MEMORY_LIMIT : REASON_SHIM_LOST),
             end->text);
}

bool workload_step(struct workload *w, enum workload_event event, const struct workload_outcome *o,
                   struct workload_change *ret) {
    CHECK(w->state < WORKLOAD_STATES && event < WORKLOAD_EVENTS);
    ret->update_n = 0;
    uint8_t next = table[w->state][event];
    if (next == 0) return false;
    switch (event) {
    case WORKLOAD_SPAWNED:
    case WORKLOAD_PREPARE:
        break;
    case WORKLOAD_REFUSED:
        CHECK(task_state_terminal(o->state));
        text_set(update_add(ret, o->state, o->reason), o->text);
        break;
    case WORKLOAD_UP:
        w->up_ms = o->at_ms;
        w->pid = o->pid;
        w->unannounced = w->batch;
        if (!w->batch && !w->restarted) (void)update_add(ret, TASK_RUNNING, REASON_NONE);
        break;
    case WORKLOAD_EXITED:
        exit_update(w, &o->exit, ret);
        break;
    case WORKLOAD_SHIM_LOST:
        if (w->kill == KILL_HALT)
            bare_end_add(w, o->exit.text, ret);
        else
            lost_update(w, &o->exit, ret);
        break;
    case WORKLOAD_REBOOTED:
        if (w->kill == KILL_HALT)
            bare_end_add(w, "The host was restarted", ret);
        else
            text_set(update_add(ret, TASK_LOST, REASON_AGENT_RESTARTED), "The host was restarted");
        break;
    case WORKLOAD_KILL:
        kill_note(w, o);
        if (w->state == WORKLOAD_ACCEPTED && w->kill == KILL_HALT)
            bare_end_add(w, "The task was not started", ret);
        else if (w->state == WORKLOAD_ACCEPTED)
            text_set(update_add(ret, TASK_KILLED, REASON_KILLED_DURING_LAUNCH), "Killed before it was started");
        break;
    case WORKLOAD_EVENTS:
        CHECK(false);
    }
    w->state = (enum workload_state)(next - 1);
    return true;
}

const char *workload_state_name(enum workload_state state) {
    static const char *const names[WORKLOAD_STATES] = {"accepted", "starting", "preparing", "running", "ended"};
    CHECK(state < WORKLOAD_STATES);
    return names[state];
}

const char *workload_event_name(enum workload_event event) {
    static const char *const names[WORKLOAD_EVENTS] = {"spawned",   "refused",  "up",   "exited",
                                                       "shim_lost", "rebooted", "kill", "prepare"};
    CHECK(event < WORKLOAD_EVENTS);
    return names[event];
}
