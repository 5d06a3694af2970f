/* SPDX-License-Identifier: Apache-2.0
 * Does one fault and measures how the cluster recovers. The clock starts before the signal. "first commit" is the time
 * of the answer to a durable write that was sent after the signal. Lost and restarted tasks are found by comparing the
 * state before and after, and tasks that started twice by the start markers in the agents' directories. */
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "cli/client/api.h"
#include "cli/dev/dev.h"
#include "cli/term/list.h"
#include "cli/term/print.h"
#include "cli/cluster/status.h"

#define FAULT_POLL_MS 2

/* These two return NULL if the master does not respond. */
static Conclave__Admin__Tasks *tasks_get(const char *master, struct arena *arena) {
    Conclave__Admin__Tasks *tasks = NULL;
    api_read_from(master, API(list_tasks, &tasks, .limit = 1000000), 10000, arena);
    return tasks;
}

static Conclave__Admin__Status *status_get(const char *master, struct arena *arena) {
    Conclave__Admin__Status *status = NULL;
    api_read_from(master, API(get_status, &status), 300, arena);
    return status;
}

static int task_order(const void *a, const void *b) {
    const Conclave__Admin__Task *x = *(Conclave__Admin__Task *const *)a, *y = *(Conclave__Admin__Task *const *)b;
    int by_framework = strcmp(x->framework, y->framework);
    return by_framework ? by_framework : strcmp(x->id, y->id);
}

/* Returns the newest run of a task's id, or NULL. The list is sorted by task_order. */
static const Conclave__Admin__Task *run_newest(Conclave__Admin__Task *task, const Conclave__Admin__Tasks *all) {
    Conclave__Admin__Task **at = bsearch(&task, all->tasks, all->n_tasks, sizeof *all->tasks, task_order);
    if (!at) return NULL;
    while (at > all->tasks && task_order(at - 1, &task) == 0)
        at--;
    const Conclave__Admin__Task *newest = *at;
    for (; at < all->tasks + all->n_tasks && task_order(at, &task) == 0; at++)
        if (strverscmp((*at)->launch, newest->launch) > 0) newest = *at;
    return newest;
}

/* Compares the tasks that were live before with those after. A task is lost if its record is gone or says so. It was
 * restarted if its id has another launch. */
static void tasks_compare(Conclave__Admin__Tasks *before, Conclave__Admin__Tasks *after,
                          Conclave__Admin__DevTasks *ret) {
    static const char *const bad[] = {"TASK_LOST", "TASK_GONE", "TASK_DROPPED", "TASK_ERROR"};
    ret->has_before = before != NULL;
    ret->has_lost = ret->has_restarted = before && after;
    for (size_t i = 0; before && i < before->n_tasks; i++)
        ret->before += !before->tasks[i]->completed;
    if (!before || !after) {
        fprintf(stderr, "conclave: cannot count lost and restarted tasks because no leader returned the task list %s\n",
                before ? "afterwards" : "before");
        return;
    }
    qsort(after->tasks, after->n_tasks, sizeof *after->tasks, task_order);
    for (size_t i = 0; i < before->n_tasks; i++) {
        Conclave__Admin__Task *task = before->tasks[i];
        if (task->completed) continue;
        const Conclave__Admin__Task *found = run_newest(task, after);
        bool lost = !found;
        for (size_t k = 0; found && k < sizeof bad / sizeof bad[0]; k++)
            lost |= !strcmp(found->state, bad[k]);
        ret->lost += lost;
        ret->restarted += found && strcmp(found->launch, task->launch) != 0;
    }
}

/* A framework may use the id of an ended task again, so only repeats since `before` count. That is negative if it
 * could not be counted, and `why` then has the reason. */
static void doubled_count(const struct dev_cluster *c, int64_t before, struct err *why,
                          Conclave__Admin__DevTasks *ret) {
    int64_t after = before < 0 ? before : dev_starts_repeated(c, why);
    ret->has_doubled = after >= 0;
    ret->doubled = after > before ? (uint64_t)(after - before) : 0;
    if (after < 0) fprintf(stderr, "conclave: cannot count duplicate tasks: %s\n", why->text);
}

struct fault {
    struct dev_cluster *c;
    struct dev_node *node;
    Conclave__Admin__DevFault out;
    Conclave__Admin__DevTimes ms;
    Conclave__Admin__DevTasks tasks;
    uint64_t t0_ms;
    char survivors[DEV_MASTERS][HOST_PORT_MAX];
    unsigned survivor_count;
    int leader; /* its index in `survivors`; -1 before it is known */
};

static int64_t since(const struct fault *f) {
    return (int64_t)(clock_mono_ms() - f->t0_ms);
}

/* Tries a durable write. An empty change of the configuration is one, and changes nothing. */
static bool commit_try(const char *master) {
    struct answer answer;
    int rc = api_send(master, API(update_config, NULL), &(struct request){.timeout_ms = 1000}, &answer);
    bool ok = rc == 0 && answer.status == 200;
    answer_done(&answer);
    return ok;
}

/* Asks the survivors once. Returns true when the cluster has recovered. */
static bool fault_look(struct fault *f) {
    bool alive = dev_node_state(f->node) == DEV_RUNNING;
    if (!f->ms.has_gone && !alive) {
        f->ms.has_gone = 1;
        f->ms.gone = since(f);
    }
    for (unsigned i = 0; i < f->survivor_count; i++) {
        struct arena arena;
        arena_init(&arena, CLIENT_ANSWER_MAX);
        Conclave__Admin__Status *s = status_get(f->survivors[i], &arena);
        bool leads = s && s->leader && s->leader->id == s->node && (!f->out.was_leader || s->term > f->out.term_before);
        if (leads && !f->ms.has_elected) {
            f->ms.has_elected = 1;
            f->ms.elected = since(f);
        }
        if (leads && !f->ms.has_first_commit && commit_try(f->survivors[i])) {
            f->ms.has_first_commit = 1;
            f->ms.first_commit = since(f);
        }
        if (leads) {
            f->leader = (int)i;
            f->out.has_term_after = f->out.has_leader_after = 1;
            f->out.term_after = s->term;
            f->out.leader_after = s->node;
            if (!f->ms.has_first_offer && s->has_first_offer_ms && s->first_offer_ms >= 0) {
                f->ms.has_first_offer = 1;
                f->ms.first_offer = since(f);
            }
            if (s->agents && s->has_agents_back) {
                f->out.has_agents = f->out.has_agents_back = 1;
                f->out.agents = s->agents->active;
                f->out.agents_back = s->agents_back;
                unsigned expected = f->node->master ? s->agents->active : 0; /* an agent's fault ends no other link */
                if (!f->ms.has_agents_back && s->agents_back >= expected) {
                    f->ms.has_agents_back = 1;
                    f->ms.agents_back = since(f);
                }
            }
        }
        /* Offers are waited for a second at most, because there are none without a framework or free resources. */
        bool offers_due = leads && s->frameworks > 0 && since(f) < 1000;
        arena_done(&arena);
        if (f->ms.has_gone && f->ms.has_first_commit && f->ms.has_agents_back && (f->ms.has_first_offer || !offers_due))
            return true;
    }
    return false;
}

static const char *count_text(bool counted, uint64_t count, char cell[CELL_BYTES]) {
    return counted ? cell_printf(cell, "%" PRIu64, count) : "unknown";
}

static void tasks_print(const Conclave__Admin__DevTasks *t) {
    char cells[4][CELL_BYTES];
    printf("  tasks: %s before, lost: %s, doubled: %s, restarted: %s\n", count_text(t->has_before, t->before, cells[0]),
           count_text(t->has_lost, t->lost, cells[1]), count_text(t->has_doubled, t->doubled, cells[2]),
           count_text(t->has_restarted, t->restarted, cells[3]));
}

/* The masters have nothing to recover from, so there is nothing to time. */
static void agent_fault_print(const Conclave__Admin__DevFault *o, bool harmless) {
    printf("%s %s: the agent is silent, and its tasks run on\n"
           "  copies of services start elsewhere after agent_timeout_ms; conclave ps shows that\n"
           "  conclave dev resume %s brings the agent back\n",
           o->fault, o->target, o->target);
    if (!harmless) tasks_print(o->tasks);
}

static void fault_print(const struct fault *f) {
    const Conclave__Admin__DevFault *o = &f->out;
    const struct {
        const char *what;
        bool has;
        int64_t ms;
    } lines[] = {{"gone", f->ms.has_gone, f->ms.gone},
                 {"elected", f->ms.has_elected && o->was_leader, f->ms.elected},
                 {"first commit", f->ms.has_first_commit, f->ms.first_commit},
                 {"first offer", f->ms.has_first_offer, f->ms.first_offer},
                 {"agents back", f->ms.has_agents_back, f->ms.agents_back}};
    printf("%s %s%s\n", o->fault, o->target, o->was_leader ? " (the leader)" : "");
    for (size_t i = 0; i < sizeof lines / sizeof lines[0]; i++) {
        if (lines[i].has)
            printf("  %6" PRId64 " ms  %s\n", lines[i].ms, lines[i].what);
        else
            printf("       -     %s\n", lines[i].what);
    }
    printf("  leader: master %" PRIu64 ", term %" PRIu64 " -> %" PRIu64 "; agents back: %" PRIu64 " of %" PRIu64 "\n",
           o->leader_after, o->term_before, o->term_after, o->agents_back, o->agents);
    tasks_print(o->tasks);
}

static int fault_target(struct dev_cluster *c, const char *target, const Conclave__Admin__Status *s, struct fault *f,
                        struct err *err) {
    char leader[8];
    if (!strcmp(target, "leader")) {
        if (!s->leader || !s->leader->id)
            return err_set(err, ERR_NO_QUORUM, "the cluster has no leader; check the nodes with conclave dev status");
        if (s->leader->id > DEV_MASTERS)
            return err_set(err, ERR_NOT_FOUND,
                           "the leader, master %" PRIu64 ", was not started by conclave dev: send the signal manually",
                           s->leader->id);
        (void)snprintf(leader, sizeof leader, "m%u", (unsigned)s->leader->id);
        target = leader;
    }
    f->node = dev_node_find(c, target);
    if (!f->node)
        return err_set(err, ERR_INVALID, "invalid node '%.20s'; expected leader, m1 to m3, or a1 to a3", target);
    if (dev_node_state(f->node) != DEV_RUNNING) return err_set(err, ERR_NOT_FOUND, "%s is not running", f->node->name);
    f->out.target = f->node->name;
    f->out.was_leader = f->node->master && s->leader && s->leader->id == f->node->id;
    f->out.has_term_before = 1;
    f->out.term_before = s->term;
    for (unsigned i = 0; i < DEV_MASTERS; i++)
        if (&c->nodes[i] != f->node && dev_node_state(&c->nodes[i]) == DEV_RUNNING)
            dev_node_http(&c->nodes[i], f->survivors[f->survivor_count++]);
    return 0;
}

int dev_fault(struct dev_cluster *c, const char *target, enum dev_fault_kind kind, enum output output) {
    struct fault f = {.c = c, .leader = -1};
    struct options o = {0};
    struct arena arena;
    struct err err = {0};
    f.out = (Conclave__Admin__DevFault)CONCLAVE__ADMIN__DEV_FAULT__INIT;
    f.ms = (Conclave__Admin__DevTimes)CONCLAVE__ADMIN__DEV_TIMES__INIT;
    f.tasks = (Conclave__Admin__DevTasks)CONCLAVE__ADMIN__DEV_TASKS__INIT;
    f.out.ms = &f.ms;
    f.out.tasks = &f.tasks;
    f.out.fault = (char *)(kind == DEV_FAULT_KILL ? "kill" : kind == DEV_FAULT_STOP ? "stop" : "pause");
    options_dev_masters(&o);
    arena_init(&arena, 1u << 30);
    Conclave__Admin__Status *s = status_gather(&o, 1000, &arena, &err);
    int rc = s ? dev_status_check(c, s, &err) : err.code;
    if (s && rc == 0) rc = fault_target(c, target, s, &f, &err);
    if (s && rc == 0) {
        char leader[HOST_PORT_MAX];
        dev_node_http(dev_master(c, s->leader ? s->leader->id : 0), leader);
        Conclave__Admin__Tasks *before = tasks_get(leader, &arena);
        struct err uncounted = {0};
        int64_t repeated = dev_starts_repeated(c, &uncounted);
        f.t0_ms = clock_mono_ms();
        rc = dev_node_signal(f.node,
                             kind == DEV_FAULT_KILL   ? SIGKILL
                             : kind == DEV_FAULT_STOP ? SIGTERM
                                                      : SIGSTOP,
                             &err);
        if (rc == 0 && f.survivor_count <= DEV_MASTERS / 2)
            rc = err_set(&err, ERR_NO_QUORUM,
                         "%s %s: done. The masters have lost quorum, but tasks keep running; to restore quorum, run "
                         "conclave dev resume %s",
                         f.out.fault, f.node->name, f.node->name);
        while (rc == 0 && since(&f) < DEV_WAIT_MS && !fault_look(&f))
            (void)usleep(FAULT_POLL_MS * 1000);
        if (rc == 0) {
            (void)usleep(200000); /* for reports of the agents that are on their way */
            Conclave__Admin__Tasks *after = f.leader >= 0 ? tasks_get(f.survivors[f.leader], &arena) : NULL;
            tasks_compare(before, after, &f.tasks);
            doubled_count(c, repeated, &uncounted, &f.tasks);
        }
    }
    bool complete = f.ms.has_gone && f.ms.has_elected && f.ms.has_first_commit && f.ms.has_agents_back;
    bool harmless =
        f.tasks.has_lost && f.tasks.has_doubled && f.tasks.lost == 0 && f.tasks.doubled == 0 && f.tasks.restarted == 0;
    if (rc == 0 && output != OUTPUT_TABLE)
        print_row(&f.out.base);
    else if (rc == 0 && complete && !f.node->master)
        agent_fault_print(&f.out, harmless);
    else if (rc == 0)
        fault_print(&f);
    arena_done(&arena);
    if (rc) return fail(&err);
    return complete && harmless ? 0 : 1;
}
