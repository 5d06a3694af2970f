/* SPDX-License-Identifier: Apache-2.0
 * The host of an agent: runner.h and strays.h over shims that outlive the agent's process. A shim takes the lock of its
 * launch's directory, writes the start marker, runs the task and leaves a record of its end, unless it is killed. */
#include <signal.h>
#include <stdlib.h>
#include <string.h>

#include "../../mutants/mutant.h"
#include "agent/lifecycle/runner.h"
#include "agent/shim/shim.h"
#include "base/check.h"
#include "base/lease.h"
#include "batches.h"
#include "copies.h"
#include "exclusive.h"
#include "failover.h"
#include "kept.h"
#include "revisions.h"
#include "net/probe.h"

#define LEASE_LOOK_MS 50
#define START_LOOK_MS 50

struct shim {
    struct queue on_machine;
    struct machine *machine;
    struct launch_files *files;
    char path[256], task_id[64];
    struct tenant *tenant;         /* NULL: it has no named volume */
    struct attempt *attempt;       /* NULL: it is of no batch */
    struct holder *holder;         /* NULL: it is not exclusive */
    struct stack_process *process; /* NULL: it is not of the stack of mode k */
    struct resources taken;
    uint32_t pid;
    bool runs, gone, stubborn; /* stubborn: it does not end by SIGTERM */
    int signal;                /* told before the task ran, and handed on when it does */
    uint64_t end_us;           /* when it ends; UINT64_MAX: not known yet */
    struct exit_record exit;
    struct watch *watch; /* of the agent that runs now; NULL: none */
};

struct runner {
    struct runner_callbacks callbacks;
    void *ctx;
};

struct watch {
    struct runner *runner;
    struct instance *task;
    struct shim *shim;
    bool up_told;
    int signal;
};

uint32_t shim_pid(const struct shim *shim) {
    return shim->pid;
}

/* ---- what the agent is told ---- */

static void tell_up(void *ctx) {
    struct watch *w = ctx;
    if (w->task == NULL || w->up_told || !container_dir_up(-1, w->task->path)) return;
    w->up_told = true;
    w->runner->callbacks.on_up(w->runner->ctx, w->task);
}

static void tell_gone(void *ctx) {
    struct watch *w = ctx;
    struct instance *task = w->task;
    tell_up(w);
    w->task = NULL;
    task->watch = NULL;
    w->runner->callbacks.on_gone(w->runner->ctx, task, w->signal);
}

/* ---- a shim's life ---- */

static void gone(struct shim *s, int signal) {
    struct host *h = s->machine->h;
    bool well = signal == 0 && s->exit.kind == EXIT_STATUS && s->exit.code == 0;
    if (s->runs && s->tenant != NULL)
        tenant_end(h->c, s->tenant);
    else if (s->runs && s->attempt != NULL)
        s->attempt->runs = false, s->attempt->well = well;
    else if (s->runs && s->holder != NULL)
        s->holder->runs = false;
    else if (s->runs && s->process != NULL)
        s->process->runs = false;
    else if (s->runs && h->c->health == NULL)
        fate_end(s->machine, s->task_id, well);
    s->gone = true;
    s->runs = false;
    queue_remove(&s->on_machine);
    if (s->watch == NULL) return;
    s->watch->signal = signal;
    world_soon(h, rng_between(&h->c->rng, 10, 3000), tell_gone, s->watch);
    s->watch = NULL;
}

static void end_now(void *ctx) {
    struct shim *s = ctx;
    if (s->gone || s->machine->h->c->now_us < s->end_us) return;
    s->exit.at_ms = shim_now_us(s->machine->h) / MS;
    work_launch_end(s->files, &s->exit);
    gone(s, 0);
}

static void end_at(struct shim *s, uint64_t us, enum workload_exit kind, int code) {
    uint64_t at = s->machine->h->c->now_us + us;
    if (s->gone || at >= s->end_us) return;
    s->end_us = at;
    s->exit = (struct exit_record){.kind = kind, .code = code, .unprompted = kind == EXIT_STATUS};
    world_at(s->machine->h, us, end_now, s);
}

static void resources_running(const struct machine *m, struct resources *ret) {
    *ret = (struct resources){0};
    for (const struct queue *q = m->shims.next; q != &m->shims; q = q->next) {
        const struct shim *s = QUEUE_ENTRY(q, const struct shim, on_machine);
        if (s->runs) (void)resources_add(ret, &s->taken);
    }
}

static void signal_take(struct shim *s, int sig) {
    struct cluster *c = s->machine->h->c;
    if (sig == SHIM_TERMINATE && s->stubborn) return;
    end_at(s, rng_between(&c->rng, 5000, sig == SHIM_TERMINATE ? 200000 : 9000), EXIT_SIGNAL,
           sig == SHIM_TERMINATE ? SIGTERM : SIGKILL);
}

static bool lease_holds(const struct shim *s) {
    return shim_now_us(s->machine->h) / MS < work_launch_lease(s->files);
}

static void lease_watch(void *ctx) {
    struct shim *s = ctx;
    struct cluster *c = s->machine->h->c;
    if (s->gone) return;
    if (lease_holds(s)) {
        world_at(s->machine->h, LEASE_LOOK_MS * MS, lease_watch, s);
        return;
    }
    cluster_say(c, s->machine->h, "the lease of %s has ended", s->task_id);
    c->struck[STRIKE_LEASE_LAPSED] = true;
    uint64_t end_us = s->end_us, most_ms = LEASE_KILL_MS - 4 * LEASE_LOOK_MS;
    if (MUTANT(LEASE_WITH_GRACE))
        end_at(s, (s->stubborn ? EXCLUSIVE_GRACE_MS : 100) * MS, EXIT_SIGNAL, SIGTERM);
    else
        end_at(s, rng_between(&c->rng, 1, most_ms) * MS, s->runs ? EXIT_SIGNAL : EXIT_NOT_RUN, s->runs ? SIGKILL : 0);
    s->exit.lapsed = s->end_us != end_us;
}

/* Tells the task's judge that it runs, and plans its end. */
static void life_plan(struct shim *s, uint64_t most) {
    struct cluster *c = s->machine->h->c;
    if (s->process != NULL) {
        bool exits_badly = false;
        uint64_t ms = stack_process_start(c, s->process, &exits_badly);
        if (ms > 0) end_at(s, ms * MS, EXIT_STATUS, exits_badly);
        return;
    }
    struct copy *copy = copy_find(c->world, s->task_id);
    if (copy == NULL && s->tenant == NULL && s->attempt == NULL && s->holder == NULL)
        fate_start(s->machine, s->task_id);
    bool fails = rng_below(&c->rng, 8) == 0 || (copy != NULL && !copy_is_run(copy)) ||
                 (s->tenant != NULL && s->tenant->app != APP_JOB);
    uint64_t life_ms = s->tenant != NULL    ? tenant_start(c, s->tenant)
                       : s->attempt != NULL ? attempt_start(s->machine, s->attempt)
                       : s->holder != NULL  ? holder_start(s->machine, s->holder)
                       : copy == NULL       ? rng_between(&c->rng, 1, most)
                                            : copy_start(s->machine, copy);
    if (life_ms > 0) end_at(s, life_ms * MS, EXIT_STATUS, fails);
}

static void run(void *ctx);

/* In mode l a task waits for its image and its replicated volume. */
static bool is_prepared(struct shim *s) {
    enum start_verdict verdict = failover_task_start(s->machine, s->task_id);
    if (verdict == START_NOW) return true;
    if (verdict == START_FAILS || s->signal != 0)
        end_at(s, MS, EXIT_NOT_RUN, 0);
    else
        world_at(s->machine->h, START_LOOK_MS * MS, run, s);
    return false;
}

static void run(void *ctx) {
    struct shim *s = ctx;
    struct cluster *c = s->machine->h->c;
    struct resources all;
    if (s->gone) return;
    if (c->failover != NULL && !is_prepared(s)) return;
    if (s->holder != NULL) lease_watch(s);
    if (s->holder != NULL && !lease_holds(s)) return;
    uint64_t kind = rng_below(&c->rng, 10), most = kind < 3 ? 300 : kind < 8 ? 5000 : 40000;
    s->runs = true;
    work_launch_up(s->files);
    resources_running(s->machine, &all);
    if (!resources_contains(&s->machine->total, &all))
        cluster_red(c, "overcommitted", "with task %s the tasks of %s take more than it has", s->task_id,
                    s->machine->h->name);
    resources_done(&all);
    if (c->health == NULL) life_plan(s, most); /* The health checker's tasks run until they are killed. */
    if (s->signal != 0) signal_take(s, s->signal);
    if (s->watch != NULL) world_soon(s->machine->h, rng_between(&c->rng, 10, 2000), tell_up, s->watch);
}

static void begin(void *ctx) {
    struct shim *s = ctx;
    struct cluster *c = s->machine->h->c;
    if (s->gone) return;
    if (!work_launch_start(s->files, s, s->pid, shim_now_us(s->machine->h) / MS)) {
        gone(s, 0); /* another one has it, or it was taken back */
        return;
    }
    world_at(s->machine->h, rng_between(&c->rng, 100, 4000), run, s);
}

unsigned tasks_running(const struct machine *m) {
    unsigned n = 0;
    for (const struct queue *q = m->shims.next; q != &m->shims; q = q->next)
        n++;
    return n;
}

unsigned tasks_running_named(const struct machine *m, const char *id_prefix) {
    unsigned n = 0;
    for (const struct queue *q = m->shims.next; q != &m->shims; q = q->next) {
        const struct shim *s = QUEUE_ENTRY(q, const struct shim, on_machine);
        n += s->runs && strncmp(s->task_id, id_prefix, strlen(id_prefix)) == 0;
    }
    return n;
}

bool tasks_have(const struct machine *m, const char *id) {
    for (const struct queue *q = m->shims.next; q != &m->shims; q = q->next)
        if (strcmp(QUEUE_ENTRY(q, const struct shim, on_machine)->task_id, id) == 0) return true;
    return false;
}

static void killed(struct shim *s) {
    if (work_launch_shim(s->files) == s) work_launch_end(s->files, NULL);
    gone(s, SIGKILL);
}

void tasks_kill_one(struct machine *m, uint64_t n) {
    unsigned count = tasks_running(m);
    if (count == 0) return;
    struct queue *q = m->shims.next;
    for (n %= count; n > 0; n--)
        q = q->next;
    killed(QUEUE_ENTRY(q, struct shim, on_machine));
}

void tasks_power_lost(struct machine *m) {
    while (!queue_empty(&m->shims))
        killed(QUEUE_ENTRY(m->shims.next, struct shim, on_machine));
}

void tasks_kill_strays(struct machine *m) {
    for (struct queue *q = m->shims.next, *next; q != &m->shims; q = next) {
        struct shim *s = QUEUE_ENTRY(q, struct shim, on_machine);
        next = q->next;
        if (work_launch(m->work, s->path) != s->files) killed(s);
    }
}

void tasks_unwatch(struct machine *m) {
    for (struct queue *q = m->shims.next; q != &m->shims; q = q->next)
        QUEUE_ENTRY(q, struct shim, on_machine)->watch = NULL;
}

/* ---- runner.h ---- */

int runner_open(uv_loop_t *loop, int work_fd, const char *work, const char *endpoint,
                const struct containment *containment, struct tasks_scope *scope,
                const struct runner_callbacks *callbacks, void *ctx, struct runner **ret, struct err *err) {
    struct runner *r = calloc(1, sizeof *r);
    (void)loop, (void)work_fd, (void)work, (void)endpoint, (void)containment, (void)scope, (void)err;
    CHECK(r != NULL);
    *r = (struct runner){*callbacks, ctx};
    *ret = r;
    return 0;
}

void runner_close(struct runner *r) {
    (void)r; /* processes are killed here, they do not close */
}

void runner_free(struct runner *r) {
    free(r);
}

static void watch(struct runner *r, struct instance *task, struct shim *s, bool up) {
    struct watch *w = calloc(1, sizeof *w);
    CHECK(w != NULL && s->watch == NULL);
    *w = (struct watch){.runner = r, .task = task, .shim = s, .up_told = up};
    task->watch = s->watch = w;
}

int runner_spawn(struct runner *r, struct instance *task, struct err *err) {
    struct machine *m = world_machine(shim_host);
    struct cluster *c = m->h->c;
    CHECK(task->watch == NULL && task->path != NULL);
    if (rng_below(&c->rng, 300) == 0 && !c->world->closing) return err_set(err, ERR_IO, "no process can be made");
    struct shim *s = calloc(1, sizeof *s); /* left to the end of the run */
    CHECK(s != NULL);
    resources_copy(&s->taken, &task->resources);
    s->machine = m;
    s->holder = task->lease_ms ? holder_new(c, task) : NULL;
    s->tenant = s->holder ? NULL : tenant_of(task);
    s->process = stack_process_find(c->world, task);
    s->attempt = attempt_find(c->world, task->key.task_id);
    s->files = work_launch(m->work, task->path);
    s->pid = 100 + ++m->pids;
    s->stubborn = rng_below(&c->rng, s->holder != NULL ? 2 : 5) == 0;
    s->end_us = UINT64_MAX;
    snprintf(s->path, sizeof s->path, "%s", task->path);
    snprintf(s->task_id, sizeof s->task_id, "%s", task->key.task_id);
    queue_push(&m->shims, &s->on_machine);
    watch(r, task, s, false);
    world_at(m->h, rng_between(&c->rng, 300, rng_below(&c->rng, 20) == 0 ? 1500000 : 15000), begin, s);
    return 0;
}

void runner_tick(struct runner *r) {
    (void)r;
}

int runner_adopt(struct runner *r, struct instance *task, bool up, struct err *err) {
    struct machine *m = world_machine(shim_host);
    struct shim *s = work_launch_shim(work_launch(m->work, task->path));
    if (s == NULL) return err_set(err, ERR_NOT_FOUND, "no live shim");
    watch(r, task, s, up);
    if (!up) world_soon(m->h, 20 * MS, tell_up, task->watch);
    return 0;
}

void runner_signal(struct instance *task, int sig) {
    if (task->watch == NULL) return;
    struct shim *s = task->watch->shim;
    if (s->runs)
        signal_take(s, sig);
    else
        s->signal = sig;
}

void runner_end(struct instance *task) {
    if (task->watch != NULL && !task->watch->shim->gone) killed(task->watch->shim);
}

pid_t runner_shim_pid(const struct instance *task) {
    (void)task;
    return 0;
}

uint32_t runner_command_pid(const struct instance *task, uint32_t inner) {
    (void)task;
    return inner;
}

/* ---- probe.h: a copy accepts connections on its port, unless it is sick ---- */

struct probe {
    uint16_t port;
    void (*done)(void *ctx, const struct probe_answer *answer); /* NULL: it was stopped */
    void *ctx;
};

static void probe_ends(void *ctx) {
    const struct probe probe = *(struct probe *)ctx;
    struct machine *m = world_machine(shim_host);
    struct probe_answer answer = {.code = ERR_IO, .text = "connection refused"};
    struct resources port;
    char text[32];
    free(ctx);
    snprintf(text, sizeof text, "ports:[%u-%u]", probe.port, probe.port);
    CHECK(resources_parse_text(text, &port, NULL) == 0);
    for (struct queue *q = m->shims.next; q != &m->shims; q = q->next) {
        const struct shim *s = QUEUE_ENTRY(q, const struct shim, on_machine);
        const struct copy *copy =
            s->runs && resources_contains(&s->taken, &port) ? copy_find(m->h->c->world, s->task_id) : NULL;
        if (copy != NULL && strcmp(copy->command, "sick") != 0) answer.code = 0;
    }
    resources_done(&port);
    if (probe.done != NULL) probe.done(probe.ctx, &answer);
}

/* ---- and a machine's kernel answers a master, unless it has no power ---- */

static void machine_answers(void *ctx) {
    const struct probe *probe = ctx;
    if (probe->done != NULL) probe->done(probe->ctx, &(struct probe_answer){.code = ERR_CLOSED, .refused = true});
    free(ctx);
}

static void machine_times_out(void *ctx) {
    const struct probe *probe = ctx;
    if (probe->done != NULL) probe->done(probe->ctx, &(struct probe_answer){.code = ERR_TIMEOUT});
    free(ctx);
}

struct probe *probe_start(struct net *net, const struct probe_target *target,
                          void (*done)(void *ctx, const struct probe_answer *answer), void *ctx) {
    struct probe *probe = malloc(sizeof *probe);
    (void)net;
    CHECK(probe != NULL);
    *probe = (struct probe){target->port, done, ctx};
    if (shim_host->runs != RUNS_MASTER)
        world_soon(shim_host, rng_between(&shim_host->c->rng, 50, 5000), probe_ends, probe);
    else if (world_host(shim_host->c, target->ip)->dark)
        world_soon(shim_host, (uint64_t)target->timeout_ms * MS, machine_times_out, probe);
    else
        world_soon(shim_host, 2 * wire_delay(shim_host->c), machine_answers, probe);
    return probe;
}

void probe_stop(struct probe *p) {
    p->done = NULL;
}

/* ---- strays.h ---- */

int strays_find(const struct store *s, const char *endpoint, struct strays *ret, struct err *err) {
    struct machine *m = world_machine(shim_host);
    (void)s;
    (void)endpoint;
    (void)err;
    *ret = (struct strays){0};
    for (struct queue *q = m->shims.next; q != &m->shims; q = q->next) {
        const struct shim *shim = QUEUE_ENTRY(q, const struct shim, on_machine);
        if (work_launch(m->work, shim->path) == shim->files) continue;
        ret->n++;
        (void)resources_add(&ret->used, &shim->taken);
    }
    return 0;
}

void strays_done(struct strays *strays) {
    resources_done(&strays->used);
    strays->n = 0;
}
