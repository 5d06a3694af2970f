/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/slurm_commands/jobs.h"

#include <inttypes.h>
#include <strings.h>

#include "base/check.h"
#include "base/number.h"
#include "base/reason_codes.h"
#include "base/released_text.h"
#include "cli/batch/cancel.h"
#include "cli/slurm/job.h"
#include "cli/slurm_commands/program.h"
#include "scheduler/state/batches/batches.h"

#define DIGITS        "0123456789"
#define INDICES_BYTES (1u << 20)
#define FOLDED_MAX    100000 /* tasks that one row names; it then ends with "..." */

struct job_walk {
    struct batch_client batch_client, page_client; /* their arenas last for one batch, and for one page of its tasks */
    struct job_query *query;
    int (*each)(struct job *job, void *ctx);
    void *ctx;
    const Batch *batch, *details;
    const Conclave__BatchApi__Tasks *members; /* of a gang that has started */
    const Conclave__Batches__Terms *asked;    /* the indices of the id; NULL: all */
    bool failed;
    struct buf folded; /* the indices of those that have not started, up to the last range */
    uint32_t folded_count, first, last;
};

/* ---- states and ids ---- */

static const char *const state_names[JOB_STATES][2] = {
    {"PENDING", "PD"},   {"RUNNING", "R"},  {"COMPLETING", "CG"},     {"COMPLETED", "CD"}, {"FAILED", "F"},
    {"CANCELLED", "CA"}, {"TIMEOUT", "TO"}, {"OUT_OF_MEMORY", "OOM"}, {"NODE_FAIL", "NF"}, {"PREEMPTED", "PR"}};

const char *job_state_name(enum job_state state, bool in_short) {
    return state_names[state][in_short];
}

int job_states_read(const char *list, uint32_t *ret) {
    static const char never[] = "BF,BOOT_FAIL,CF,CONFIGURING,DL,DEADLINE,RD,RESV_DEL_HOLD,RF,REQUEUE_FED,RH,"
                                "REQUEUE_HOLD,RQ,REQUEUED,RS,RESIZING,RV,REVOKED,SI,SIGNALING,SE,SPECIAL_EXIT,SO,"
                                "STAGE_OUT,ST,STOPPED,S,SUSPENDED";
    *ret = 0;
    for (size_t len; *list; list += len + (list[len] == ',')) {
        len = strcspn(list, ",");
        uint32_t named = slurm_list_has("all", list, len, strncasecmp) ? ~0u : 0;
        for (unsigned i = 0; i < 2 * JOB_STATES; i++)
            named |= (uint32_t)slurm_list_has(state_names[i / 2][i % 2], list, len, strncasecmp) << i / 2;
        if (!named && !slurm_list_has(never, list, len, strncasecmp))
            return slurm_fail("Invalid job state specified: %.*s", (int)len, list);
        *ret |= named;
    }
    return 0;
}

bool job_id_next(const char **rest, struct arena *arena, struct job_id *ret) {
    const char *at = *rest += strspn(*rest, ", ");
    size_t len = strspn(at, DIGITS);
    char own[NUMBER_DIGITS_MAX];
    *ret = (struct job_id){0};
    if (!number_parse(at, len, UINT64_MAX, &ret->batch)) return false;
    at += len;
    if (*at == '_' && at[1] == '*') {
        at += 2;
    } else if (*at == '_') {
        len = at[1] == '[' && strchr(at, ']') ? strcspn(at, "]") : strspn(at + 1, DIGITS);
        if (len == 0) return false;
        ret->indices = arena_strndup(arena, at + 1, len);
        CHECK(ret->indices);
        at += len + 1;
    } else if (ret->batch >= JOB_ID_FACTOR) {
        ret->indices = arena_strndup(arena, own, number_print(ret->batch % JOB_ID_FACTOR, own));
        CHECK(ret->indices);
        ret->batch /= JOB_ID_FACTOR;
    }
    if (*at && *at != ',' && *at != ' ') return false;
    *rest = at;
    return true;
}

bool batch_is_array(const Batch *batch) {
    return !strcmp(batch->kind, "array") || !strcmp(batch->kind, "lines");
}

static enum job_state state_of(const Batch *batch, const BatchTask *task) {
    static const struct {
        const char *cause;
        enum job_state state;
    } ends[] = {{TASK_CAUSE_TIME_LIMIT, JOB_TIMEOUT}, {TASK_CAUSE_OUT_OF_MEMORY, JOB_OUT_OF_MEMORY},
                {TASK_CAUSE_KILLED, JOB_CANCELLED},   {TASK_CAUSE_CANCELLED, JOB_CANCELLED},
                {TASK_CAUSE_LOST, JOB_NODE_FAIL},     {TASK_CAUSE_PREEMPTED, JOB_PREEMPTED}};
    bool cancelling = !strcmp(batch->state, "cancelling");
    if (!task || !strcmp(task->state, "waiting")) return batch->ended || cancelling ? JOB_CANCELLED : JOB_PENDING;
    if (!strcmp(task->state, "running")) return cancelling ? JOB_COMPLETING : JOB_RUNNING;
    if (!strcmp(task->state, "succeeded")) return JOB_COMPLETED;
    for (size_t i = 0; task->cause && i < sizeof ends / sizeof *ends; i++)
        if (!strcmp(released_task_cause(task->cause_code, task->cause), ends[i].cause)) return ends[i].state;
    return JOB_FAILED;
}

int job_shell_status(const struct job *job) {
    if (job->state == JOB_COMPLETED) return 0;
    return job->task && job->task->exit_status ? (int)job->task->exit_status : 1;
}

/* ---- one batch ---- */

const Batch *job_details(struct job *job) {
    struct job_walk *w = job->walk;
    if (!w->details) w->details = batch_get(&w->batch_client, w->batch->number, false);
    if (!w->details) {
        w->failed = w->batch_client.err.code != ERR_NOT_FOUND; /* It may have been removed just now. */
        w->details = w->batch;
    }
    return w->details;
}

const char *job_variable(struct job *job, const char *name) {
    const Conclave__Services__Spec *spec = job_details(job)->spec;
    for (size_t i = 0; spec && i < spec->n_environment; i++)
        if (!strcmp(spec->environment[i]->key, name)) return spec->environment[i]->value;
    return NULL;
}

bool job_machines_append(struct job *job, struct buf *ret) {
    const Conclave__BatchApi__Tasks *members = job->walk->members;
    if (!job->task || !members || !job_variable(job, SLURM_SPAN_VARIABLE)) return false;
    for (size_t i = 0; i < members->n_tasks; i++)
        if (!members->tasks[i]->machine) return false;
    for (size_t i = 0; i < members->n_tasks; i++)
        (void)buf_printf(ret, "%s%s", i ? "," : "", members->tasks[i]->machine);
    return true;
}

static bool is_listed(const char *list, const char *word) {
    return !list || slurm_list_has(list, word, strlen(word), strncmp);
}

/* A job that has named no partition, account or QOS counts as in each, because it would be in the default one. */
static bool is_in(struct job *job, const char *list, const char *variable) {
    const char *own = list ? job_variable(job, variable) : NULL;
    if (own && !strcmp(own, SLURM_CLUSTER)) return true;
    for (size_t len; own && *own; own += len + (own[len] == ','))
        if (slurm_list_has(list, own, len = strcspn(own, ","), strncmp)) return true;
    return !own;
}

/* `unnamed` is what squeue displays for a job without this label. */
static bool label_matches(struct job *job, const char *list, const char *variable, const char *unnamed) {
    if (!list || !job->walk->query->exact_labels) return is_in(job, list, variable);
    const char *own = job_variable(job, variable);
    return is_listed(list, own && *own ? own : unnamed);
}

static bool batch_is_asked(struct job_walk *w) {
    const struct job_query *q = w->query;
    const Batch *b = w->batch;
    struct job job = {.walk = w};
    if ((b->ended && b->ended_wall_ms < q->since_wall_ms) ||
        (q->until_wall_ms && b->created_wall_ms > q->until_wall_ms))
        return false;
    return is_listed(q->names, b->name) && is_listed(q->users, b->user ? b->user : b->owner) &&
           label_matches(&job, q->partitions, "SLURM_JOB_PARTITION", SLURM_CLUSTER) &&
           label_matches(&job, q->accounts, "SLURM_JOB_ACCOUNT", JOB_NO_ACCOUNT) &&
           label_matches(&job, q->qos, "SLURM_JOB_QOS", JOB_DEFAULT_QOS);
}

static int job_tell(struct job_walk *w, const char *indices, const BatchTask *task, enum job_state state) {
    struct job job = {w->batch, state, indices, task, w};
    int rc = w->query->states & 1u << state ? w->each(&job, w->ctx) : 0;
    return w->failed ? slurm_fail("%s", w->batch_client.err.text) : rc;
}

/* Begins with the first task if `from` is NULL. */
static Conclave__BatchApi__Tasks *page_get(struct job_walk *w, const char *state, const uint32_t *from,
                                           unsigned limit) {
    Conclave__BatchApi__Tasks *page = NULL;
    arena_done(&w->page_client.arena);
    (void)batch_call(&w->page_client, API(list_batch_tasks, &page, .number = w->batch->number, .task_state.word = state,
                                          .from = from ? *from : 0, .has_from = from != NULL, .limit = limit));
    return page;
}

static int page_fail(const struct job_walk *w) {
    return w->page_client.err.code == ERR_NOT_FOUND ? 0 : slurm_fail("%s", w->page_client.err.text);
}

/* Of a gang, a member speaks that runs, or else the first that has failed by itself. */
static int whole_tell(struct job_walk *w) {
    const Batch *b = w->batch;
    if (!b->attempts->started) return job_tell(w, NULL, NULL, state_of(b, NULL));
    const Conclave__BatchApi__Tasks *page = page_get(w, "all", NULL, BATCH_GANG_MAX);
    const BatchTask *speaker = NULL;
    if (!page) return page_fail(w);
    for (size_t i = 0; i < page->n_tasks; i++) {
        const BatchTask *task = page->tasks[i];
        const bool bystander = speaker && speaker->cause_code && !strcmp(speaker->cause_code, TASK_CAUSE_GANG_FAILED);
        if (!speaker || !strcmp(task->state, "running") || (bystander && task->cause) ||
            (strcmp(speaker->state, "running") && !speaker->has_exit_status && task->has_exit_status))
            speaker = task;
    }
    w->members = page;
    return job_tell(w, NULL, speaker, state_of(b, speaker));
}

static bool index_is_asked(const struct job_walk *w, uint32_t index) {
    for (size_t i = 0; w->asked && i < w->asked->n_array; i++) {
        const Conclave__Batches__Indices *r = w->asked->array[i];
        if (index >= r->first && index <= r->last && (index - r->first) % batch_indices_step(r) == 0) return true;
    }
    return !w->asked;
}

static void range_close(struct job_walk *w) {
    (void)buf_printf(&w->folded, "%c%" PRIu32, w->folded.len ? ',' : '[', w->first);
    if (w->last > w->first) (void)buf_printf(&w->folded, "-%" PRIu32, w->last);
}

static int task_tell(struct job_walk *w, const BatchTask *task) {
    char index[NUMBER_DIGITS_MAX + 1] = "";
    if (!index_is_asked(w, task->index)) return 0;
    if (w->query->expands || w->asked || task->has_attempt || strcmp(task->state, "waiting") != 0) {
        (void)number_print(task->index, index);
        return job_tell(w, index, task, state_of(w->batch, task));
    }
    bool goes_on = w->folded_count && w->last + 1 == task->index;
    if (w->folded_count++ && !goes_on) range_close(w);
    if (!goes_on) w->first = task->index;
    w->last = task->index;
    return 0;
}

static int tasks_tell(struct job_walk *w, const char *state) {
    const Conclave__Batches__Terms *asked = w->asked;
    bool one = asked && asked->n_array == 1 && asked->array[0]->first == asked->array[0]->last;
    const uint32_t *from = one ? &asked->array[0]->first : NULL;
    uint32_t next;
    for (int rc = 0;;) {
        const Conclave__BatchApi__Tasks *page = page_get(w, state, from, one ? 1 : 1000);
        if (!page) return page_fail(w);
        for (size_t i = 0; i < page->n_tasks && rc == 0; i++)
            rc = task_tell(w, page->tasks[i]);
        if (rc || one || !page->has_next || (asked && page->next > asked->array[asked->n_array - 1]->last)) return rc;
        if (w->folded_count >= FOLDED_MAX && !strcmp(state, "waiting")) return 0;
        next = page->next;
        from = &next;
    }
}

/* A task that starts between two reads must not be missed, because tools take a job that is not listed for ended. One
 * read of all tasks has each once. Of a large array, those that wait are read first, so it is rather seen twice. */
static int array_tell(struct job_walk *w) {
    static const char *const states[] = {"waiting", "running", "succeeded", "failed"};
    const uint32_t asked = w->query->states, ended = asked & ~JOBS_ACTIVE;
    const bool needed[] = {asked & (1u << JOB_PENDING | 1u << JOB_CANCELLED), asked & JOBS_ACTIVE,
                           asked & 1u << JOB_COMPLETED, ended & ~(1u << JOB_COMPLETED)};
    bool at_once = w->asked || w->batch->count <= FOLDED_MAX / 10;
    buf_clear(&w->folded);
    w->folded_count = 0;
    int rc = at_once ? tasks_tell(w, "all") : 0;
    for (size_t i = 0; !at_once && rc == 0 && i < sizeof states / sizeof *states; i++)
        if (needed[i]) rc = tasks_tell(w, states[i]);
    if (rc || w->folded_count == 0) return rc;
    range_close(w);
    (void)buf_printf(&w->folded, "%s]%c", w->folded_count >= FOLDED_MAX ? "..." : "", '\0');
    CHECK(!w->folded.failed);
    return job_tell(w, (const char *)w->folded.data, NULL, state_of(w->batch, NULL));
}

static int batch_tell(struct job_walk *w, const Batch *batch) {
    arena_done(&w->batch_client.arena);
    w->batch = batch;
    w->details = NULL;
    bool asked = (!batch->ended || w->query->states & ~JOBS_ACTIVE) && batch_is_asked(w);
    if (w->failed) return slurm_fail("%s", w->batch_client.err.text);
    if (!asked) return 0;
    return batch_is_array(batch) ? array_tell(w) : w->asked ? 0 : whole_tell(w);
}

/* ---- all of them ---- */

static int named_tell(struct job_walk *w, struct batch_client *c) {
    const char *rest = w->query->ids;
    struct job_id id;
    while (job_id_next(&rest, &c->arena, &id))
        continue;
    if (*rest) return slurm_fail("Invalid job id: %.60s", rest);
    for (rest = w->query->ids; job_id_next(&rest, &c->arena, &id); arena_done(&c->arena)) {
        Conclave__Batches__Terms asked;
        if (id.indices && batch_indices_read(id.indices, &c->arena, &asked, &c->err))
            return slurm_fail("Invalid job id: %s", c->err.text);
        const Batch *batch = batch_get(c, id.batch, true);
        if (!batch && c->err.code != ERR_NOT_FOUND) return slurm_fail("%s", c->err.text);
        w->query->unknown += !batch;
        w->asked = id.indices ? &asked : NULL;
        int rc = batch ? batch_tell(w, batch) : 0;
        w->asked = NULL;
        if (rc) return rc;
    }
    return 0;
}

static int listed_tell(struct job_walk *w, struct batch_client *c) {
    const char *names = w->query->names;
    bool one_name = names && !strchr(names, ',') && strlen(names) <= BATCH_TEXT_MAX;
    const Conclave__BatchApi__Batches *list = NULL;
    (void)batch_call(c, API(list_batches, &list, .limit = STATE_BATCHES_MAX, .name = one_name ? names : NULL,
                            .batch_state.word = w->query->states & ~JOBS_ACTIVE ? "all" : "active"));
    int rc = list ? 0 : slurm_fail("%s", c->err.text);
    for (size_t i = list ? list->n_batches : 0; i > 0 && rc == 0; i--)
        rc = batch_tell(w, list->batches[i - 1]);
    return rc;
}

int jobs_each(struct batch_client *c, struct job_query *query, int (*each)(struct job *job, void *ctx), void *ctx) {
    struct job_walk w = {.batch_client = *c, .page_client = *c, .query = query, .each = each, .ctx = ctx};
    arena_init(&w.batch_client.arena, CLIENT_ANSWER_MAX);
    arena_init(&w.page_client.arena, CLIENT_ANSWER_MAX);
    buf_init(&w.folded, 2 * INDICES_BYTES);
    int rc = query->ids ? named_tell(&w, c) : listed_tell(&w, c);
    buf_done(&w.folded);
    arena_done(&w.page_client.arena);
    arena_done(&w.batch_client.arena);
    return rc;
}
