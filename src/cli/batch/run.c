/* SPDX-License-Identifier: Apache-2.0
 * conclave batch run. All that can be checked here is checked before the masters hear of the batch. */
#include "cli/batch/run.h"

#include <inttypes.h>
#include <unistd.h>

#include "base/check.h"
#include "base/err_cause.h"
#include "base/hash.h"
#include "base/number.h"
#include "base/rng.h"
#include "cli/batch/commands.h"
#include "cli/batch/environment.h"
#include "cli/batch/lines.h"
#include "cli/batch/usage_checks.h"
#include "cli/batch/wait.h"
#include "cli/client/connection.h"
#include "cli/service/flags.h"
#include "cli/service/role_hints.h"
#include "cli/slurm/reads.h"
#include "cli/slurm/script.h"
#include "cli/term/interrupt.h"
#include "services/body/batch.h"
#include "services/body/batch_array.h"
#include "services/body/duration.h"
#include "scheduler/state/batches/batches.h"
#include "wire/resources_compose.h"

#define ARRAY_BYTES        100000
#define SCRIPT_WORDS_BYTES (64u << 20)

struct run {
    struct batch_client client;
    struct service_flags flags;
    struct batch_waiting waiting;
    bool detach, script, no_requeue;
    bool elastic, no_elastic;
    bool no_requeue_required; /* The flag is on the command line, and not only in the script. */
    const char *array, *lines_path, *time, *priority, *export;
    const char *identity;
    struct slurm_script slurm;
    struct err fit_error;
    uint64_t gang, retries, max_running;
    struct flag_list secrets, after[AFTER(SAME_INDEX) + 1]; /* the second by their condition */
    /* what is made of these */
    struct compose_batch batch;
    Conclave__Services__Spec spec;
    struct batch_typed typed;
    struct lines lines;
    char key[33], input_hash[17];
    uint64_t number; /* of the batch, once it is made */
};

/* *r must be all zeros. False: help or an error was printed. */
static bool run_read(struct run *r, int argc, char **argv, int *ret_exit) {
    struct flag table[FLAGS_MAX] = {
        OPTION_FLAGS(r->client.o),
        {"array,a", FLAG_STRING, &r->array, 1, ARRAY_BYTES, false, "INDICES",
         "run one task per index, such as 1-1000 or 1,3,10-90:10; 1-1000%20 runs 20 at a time"},
        {"lines", FLAG_STRING, &r->lines_path, 1, 0, false, "FILE",
         "run one task per line of this file; - means standard input"},
        {"gang", FLAG_U64, &r->gang, 1, BATCH_GANG_MAX, false, "N",
         "run N tasks that start together and can discover each other"},
        {"name", FLAG_STRING, &r->batch.name, 1, BATCH_TEXT_MAX, false, "NAME",
         "batch name, which can be used in place of the batch number"},
        {"detach,d", FLAG_BOOL, &r->detach, 0, 0, false, "", "print the batch number and return immediately"},
        QUIET_FLAG(r->waiting),
        {"time,t", FLAG_STRING, &r->time, 1, 40, false, "DURATION",
         "time limit per attempt, such as 90s or 1h30m (default: no limit)"},
        {"retries", FLAG_U64, &r->retries, 0, BATCH_RETRIES_MAX, false, "N",
         "number of times to retry a failed task (default: 0)"},
        {"no-requeue", FLAG_BOOL, &r->no_requeue, 0, 0, false, "",
         "fail a task that is lost or evicted instead of running it again"},
        {"elastic", FLAG_BOOL, &r->elastic, 0, 0, false, "",
         "let waiting work of other roles evict tasks while the role exceeds its fair share"},
        {"no-elastic", FLAG_BOOL, &r->no_elastic, 0, 0, false, "",
         "do not make the batch elastic, even if that is the role's default"},
        {"max-running", FLAG_U64, &r->max_running, 1, BATCH_TASKS_MAX, false, "N",
         "maximum number of concurrent tasks (default: as many as fit)"},
        {"priority", FLAG_STRING, &r->priority, 1, 40, false, "N",
         "priority within the role; higher values run first (default: 0)"},
        {"after", FLAG_LIST, &r->after[AFTER(SUCCEEDED)], 1, 0, false, "BATCH,...",
         "start after these batches succeed"},
        {"after-ended", FLAG_LIST, &r->after[AFTER(ENDED)], 1, 0, false, "BATCH,...",
         "start after these batches finish, regardless of the result"},
        {"after-index", FLAG_LIST, &r->after[AFTER(SAME_INDEX)], 1, 0, false, "BATCH,...",
         "start each task after the task with the same index succeeds in these batches"},
        {"hold", FLAG_BOOL, &r->batch.held, 0, 0, false, "", "hold the batch until you run conclave batch release"},
        {"key", FLAG_STRING, &r->batch.key, 1, BATCH_TEXT_MAX, false, "TEXT",
         "idempotency key; repeating the command with this key does not create a duplicate batch"},
        {"secret", FLAG_LIST, &r->secrets, 1, 0, false, "NAME[:TO]",
         "expose a secret to tasks; TO is a file path or the name of an environment variable"},
        {"export", FLAG_STRING, &r->export, 1, 0, false, "LIST",
         "environment variables to pass to tasks (stored encrypted): ALL, NAME or NAME=VALUE"},
        {"identity", FLAG_STRING, &r->identity, 1, 40, false, "KIND",
         "give tasks a credential: none, job, or submit to let them submit batches (default: the role's setting)"},
        {"timeout", FLAG_ABSENT,
         .help = "use --time to limit each task, or conclave batch wait --timeout to limit the wait"},
        {"jobs,j", FLAG_ABSENT, .help = "use --max-running N to limit concurrent tasks"},
        {"wrap", FLAG_ABSENT, .help = "omit this flag; a command passed as a single argument already runs in a shell"},
        {"retry", FLAG_ABSENT, .help = "use --retries instead"},
        {"job-name,J", FLAG_ABSENT, .help = "use --name instead"},
        {"count", FLAG_ABSENT, .help = "use --array 1-N to run N tasks"},
        {"dependency", FLAG_ABSENT, .help = "use --after, --after-ended or --after-index instead"},
    };
    int rest;
    service_flags_add(&r->flags, FOR_BATCH, table);
    if (batch_client_begin(&r->client, table, argc, argv, &rest, ret_exit)) return false;
    r->flags.words = argv + rest;
    r->flags.word_count = (size_t)(argc - rest);
    return true;
}

/* Masters below feature level 6 reject the question, and run every job on one machine. Any other error fails the
 * submission, because the job's layout must not depend on an outage. */
static struct slurm_fit fit_ask(void *ctx, struct slurm_size size) {
    struct run *r = ctx;
    const Conclave__BatchApi__Fit *fit = NULL;
    if (r->fit_error.code) return (struct slurm_fit){0};
    int rc = batch_call(&r->client,
                        API(count_fitting_agents, &fit, .role = service_flags_last(&r->flags, "role"),
                            .processors = size.processors, .megabytes = size.megabytes, .devices = size.devices));
    if (rc == 0) return (struct slurm_fit){fit->multi_node, fit->machines, fit->fitting};
    const bool too_old =
        rc == ERR_LEVEL || rc == ERR_NOT_FOUND || rc == ERR_PARSE || r->client.err.cause == ERR_CAUSE_LEVEL_TOO_LOW;
    if (!too_old) r->fit_error = r->client.err;
    return (struct slurm_fit){0};
}

/* If the command is a script for Slurm, this reads the command line again, behind the flags that the script has. */
static bool script_read(struct run *r, const struct slurm_submission *submission, bool unsealed, int argc, char **argv,
                        int *ret_exit) {
    static struct arena words; /* they live as long as those of main */
    const struct service_flags *f = &r->flags;
    const struct slurm_given given = {.name = r->batch.name,
                                      .array = r->array,
                                      .processors = resources_asked_processors(&f->resources),
                                      .time = r->time,
                                      .role = service_flags_last(f, "role"),
                                      .gang = r->gang,
                                      .lines = r->lines_path,
                                      .memory = resources_asked_memory(&f->resources),
                                      .resources = f->resources.all,
                                      .after = r->after[AFTER(SUCCEEDED)].count || r->after[AFTER(ENDED)].count ||
                                               r->after[AFTER(SAME_INDEX)].count,
                                      .workdir = service_flags_last(f, "workdir,w"),
                                      .image = service_flags_last(f, "image"),
                                      .user = service_flags_last(f, "user,u"),
                                      .retries = r->retries > 0,
                                      .no_requeue = r->no_requeue,
                                      .export = r->export,
                                      .functions = environment_has_functions(),
                                      .unsealed = unsealed,
                                      .submission = submission,
                                      .after_index = r->after[AFTER(SAME_INDEX)].count > 0,
                                      .fit = fit_ask,
                                      .ctx = r};
    struct slurm_command line = {.argc = argc, .argv = argv};
    arena_init(&words, SCRIPT_WORDS_BYTES);
    int rc = slurm_command_rewrite(&line, argc - (int)f->word_count, &given, &words, &r->client.err);
    if (rc == 0 && r->fit_error.code) {
        r->client.err = r->fit_error;
        rc = r->fit_error.code;
    }
    if (rc == 0 && line.argv == argv) return true;
    *ret_exit = batch_client_end(&r->client, rc);
    memset(r, 0, sizeof *r);
    r->script = rc == 0 && run_read(r, line.argc, line.argv, ret_exit);
    r->slurm = line.script;
    r->no_requeue_required = given.no_requeue;
    return r->script;
}

/* ---- from flags to terms ---- */

static void secrets_add(struct run *r, struct arena *arena) {
    r->spec.secrets = arena_alloc(arena, r->secrets.count * sizeof *r->spec.secrets);
    for (size_t i = 0; i < r->secrets.count; i++) {
        Conclave__Services__SecretUse *use =
            ARENA_MESSAGE(arena, Conclave__Services__SecretUse, CONCLAVE__SERVICES__SECRET_USE__INIT);
        char *to = arena_strndup(arena, r->secrets.items[i], strlen(r->secrets.items[i]));
        CHECK(r->spec.secrets && use && to);
        use->name = strsep(&to, ":");
        if (to && strchr(to, '/'))
            use->target = to;
        else
            use->variable = to;
        r->spec.secrets[r->spec.n_secrets++] = use;
    }
}

static int spec_make(struct run *r, struct arena *arena, struct err *err) {
    struct compose_service task = {.spec = &r->spec};
    conclave__services__spec__init(&r->spec);
    if (!r->flags.word_count && !service_flags_last(&r->flags, "image"))
        return err_set(err, ERR_INVALID, "COMMAND is missing: specify a command or --image");
    secrets_add(r, arena);
    if (service_flags_apply(&r->flags, &task, arena, err)) return ERR_INVALID;
    if (task.has_count)
        return err_set(err, ERR_INVALID, "deploy.replicas: not supported for batches; use --array 1-N to run N tasks");
    /* The masters give a batch that a job submits the user of that job. */
    if (!r->spec.user && !r->spec.image && !connection_get()->by_job) r->spec.user = (char *)options_user();
    r->batch.role = task.role;
    r->batch.terms.spec = &r->spec;
    r->typed = (struct batch_typed){.words = r->flags.words,
                                    .word_count = r->flags.word_count,
                                    .spec = &r->spec,
                                    .name = r->batch.name,
                                    .array = r->array,
                                    .lines = r->lines_path,
                                    .script = r->script};
    return usage_check(&r->typed, err);
}

/* A number alone is refused as a time, because it means minutes to Slurm and seconds to conclave run. */
static int numbers_read(const struct run *r, Conclave__Batches__Terms *t, struct err *err) {
    uint64_t size;
    t->has_gang = (t->gang = (uint32_t)r->gang) != 0;
    t->has_retries = (t->retries = (uint32_t)r->retries) != 0;
    t->has_max_running = (t->max_running = (uint32_t)r->max_running) != 0;
    t->has_no_requeue = t->no_requeue = r->no_requeue;
    t->has_elastic = r->elastic || r->no_elastic;
    t->elastic = r->elastic;
    if (r->elastic && r->no_elastic)
        return err_set(err, ERR_INVALID, "--elastic and --no-elastic cannot be combined; specify only one");
    t->has_time_limit_ms = r->time != NULL;
    if (r->time && !duration_parse(r->time, &t->time_limit_ms) && !compose_time_read(r->time, &t->time_limit_ms))
        return err_set(err, ERR_INVALID, "--time: invalid duration '%s'; include a unit, as in 90s, 1h30m or 2d",
                       r->time);
    if (!r->priority) return 0;
    const char *digits = r->priority + (*r->priority == '-');
    if (!number_parse(digits, strlen(digits), BATCH_PRIORITY_MAX, &size))
        return err_set(err, ERR_INVALID, "--priority: invalid value '%s'; expected an integer from -%d to %d",
                       r->priority, BATCH_PRIORITY_MAX, BATCH_PRIORITY_MAX);
    t->has_priority = true;
    t->priority = digits == r->priority ? (int32_t)size : -(int32_t)size;
    return 0;
}

static int terms_make(struct run *r, struct arena *arena, struct err *err) {
    Conclave__Batches__Terms *terms = &r->batch.terms;
    struct policy policy;
    conclave__batches__terms__init(terms);
    if (!!r->array + !!r->lines_path + !!r->gang > 1)
        return err_set(err, ERR_INVALID, "--array, --lines and --gang are mutually exclusive");
    r->batch.identity = job_identity_parse(r->identity);
    if (r->identity && !r->batch.identity)
        return err_set(err, ERR_INVALID, "--identity: invalid value '%s'; expected " JOB_IDENTITY_CHOICES, r->identity);
    if (numbers_read(r, terms, err) || spec_make(r, arena, err)) return ERR_INVALID;
    if (r->array && batch_array_read(r->array, arena, terms, err)) return err_wrap(err, "--array");
    if (compose_batch_finish(&r->batch, arena, err) || batch_terms_read(terms, &policy, err)) return ERR_INVALID;
    policy_done(&policy);
    if (r->export && environment_export(&r->batch, r->export, arena, err)) return ERR_INVALID;
    if (r->slurm.multi_node) environment_key_add(&r->batch, arena);
    if (r->slurm.text) environment_unmet_report(&r->batch, r->slurm.text, r->export);
    if (r->array && !r->array[strspn(r->array, "0123456789")] && terms->array[0]->first > 1)
        fprintf(stderr, "conclave: note: --array %s runs only one task; did you mean --array 1-%s?\n", r->array,
                r->array);
    return 0;
}

static int awaited_add(struct run *r, const char *list, Conclave__Batches__After__Condition condition) {
    struct batch_client *c = &r->client;
    Conclave__Batches__Terms *terms = &r->batch.terms;
    char *rest = arena_strndup(&c->arena, list, strlen(list));
    if (!terms->after) terms->after = arena_alloc(&c->arena, BATCH_AFTER_MAX * sizeof *terms->after);
    CHECK(rest && terms->after);
    for (const char *word; (word = strsep(&rest, ","));) {
        if (terms->n_after == BATCH_AFTER_MAX)
            return err_set(&c->err, ERR_INVALID, "a batch can depend on at most %d other batches", BATCH_AFTER_MAX);
        const Batch *earlier = batch_find(c, word);
        if (!earlier) return c->err.code;
        Conclave__Batches__After *after =
            ARENA_MESSAGE(&c->arena, Conclave__Batches__After, CONCLAVE__BATCHES__AFTER__INIT);
        CHECK(after);
        after->batch = earlier->number;
        after->condition = condition;
        terms->after[terms->n_after++] = after;
    }
    return 0;
}

/* The masters drop the lines of a batch that has succeeded. So its key tells other lines apart only by the terms. A
 * variable is the part of those that is hidden from viewers, as the lines are. */
static void input_hash_add(struct run *r) {
    struct arena *arena = &r->client.arena;
    Conclave__Services__Pair **all = arena_alloc(arena, (r->spec.n_environment + 1) * sizeof *all);
    Conclave__Services__Pair *pair = ARENA_MESSAGE(arena, Conclave__Services__Pair, CONCLAVE__SERVICES__PAIR__INIT);
    CHECK(all && pair);
    (void)snprintf(r->input_hash, sizeof r->input_hash, "%016" PRIx64,
                   hash64_of(r->lines.text.data, r->lines.text.len));
    pair->key = (char *)"CONCLAVE_INPUT_HASH";
    pair->value = r->input_hash;
    for (size_t i = 0; i < r->spec.n_environment; i++)
        all[i] = r->spec.environment[i];
    all[r->spec.n_environment++] = pair;
    r->spec.environment = all;
}

/* Adds what takes a file or the masters. */
static int terms_complete(struct run *r) {
    int rc = 0;
    for (Conclave__Batches__After__Condition k = AFTER(SUCCEEDED); k <= AFTER(SAME_INDEX); k++)
        for (size_t i = 0; i < r->after[k].count && rc == 0; i++)
            rc = awaited_add(r, r->after[k].items[i], k);
    if (rc || !r->lines_path) return rc;
    rc = lines_read(r->lines_path, &r->lines, &r->client.err);
    r->batch.terms.has_lines = true;
    r->batch.terms.lines = r->lines.count;
    if (rc == 0) input_hash_add(r);
    if (rc == 0) usage_lines_report(&r->typed, &r->lines);
    return rc;
}

/* ---- the batch ---- */

static const BatchChanged *put_send(struct run *r) {
    struct json_writer w;
    struct buf body;
    uint64_t random[2];
    random_bytes(random, sizeof random);
    (void)snprintf(r->key, sizeof r->key, "%016" PRIx64 "%016" PRIx64, random[0], random[1]);
    if (!r->batch.key) r->batch.key = r->key;
    buf_init(&body, COMPOSE_FILE_MAX);
    json_writer_init(&w, &body);
    compose_batch_print(&w, &r->batch);
    CHECK(buf_append_byte(&body, '\0') == 0);
    const BatchChanged *made = NULL;
    (void)batch_call(&r->client, API_JSON(create_batch, (const char *)body.data, &made));
    buf_done(&body);
    if (!made && r->client.unsure)
        fprintf(stderr,
                "conclave: note: the batch may have been created; retry with --key %s to avoid creating a duplicate\n",
                r->batch.key);
    return made;
}

/* Clusters below feature level 5 have always run scripts that contain --no-requeue, so they still do, with a warning.
 * Older masters reject the key as invalid. */
static const BatchChanged *put_send_compatible(struct run *r) {
    const struct batch_client *c = &r->client;
    const BatchChanged *made = put_send(r);
    if (made || c->unsure || !r->script || !r->no_requeue || r->no_requeue_required) return made;
    if (c->err.cause != ERR_CAUSE_LEVEL_TOO_LOW && c->err.code != ERR_INVALID) return NULL;
    r->batch.terms.has_no_requeue = r->batch.terms.no_requeue = false;
    made = put_send(r);
    if (made)
        fputs("conclave: note: --no-requeue requires feature level 5, so this job will run again if it is evicted or "
              "lost; see conclave upgrade check\n",
              stderr);
    return made;
}

/* Some tools parse the stderr of sbatch together with its stdout. So, unless the script is known to count CPUs, only a
 * person at a terminal gets the note. */
static void cpu_binding_report(const struct run *r, const Batch *batch) {
    if (!r->slurm.text || !batch || !batch->has_cpu_binding || batch->cpu_binding) return;
    if (!slurm_script_counts_cpus(r->slurm.text) && !isatty(STDERR_FILENO)) return;
    fprintf(stderr,
            "conclave: note: the job will see all CPUs of its machine; to limit it to the CPUs it requests, run "
            "conclave role set '%s' --cpu-binding on\n",
            batch->role);
}

/* Returns the last answer. A batch that its key has found gets all lines again, and the masters compare them. */
static const BatchChanged *lines_send(struct run *r, const BatchChanged *answer) {
    struct batch_client *c = &r->client;
    struct lines_cursor at = {0};
    struct buf body;
    buf_init(&body, BATCH_INPUT_MAX);
    while (answer && lines_part_next(&r->lines, &at, &body)) {
        CHECK(!body.failed);
        int rc =
            interrupted()
                ? err_set(&c->err, ERR_CLOSED, "interrupted while uploading the input lines")
                : batch_call(c, API_JSON(add_batch_lines, (const char *)body.data, &answer, .number = answer->number));
        if (rc) answer = NULL;
        buf_clear(&body);
    }
    buf_done(&body);
    return answer;
}

/* The masters would remove it too, but its lines would take space until then. */
static int upload_abandon(struct batch_client *c, uint64_t number, bool own) {
    int status = batch_client_end(c, c->err.code);
    if (c->unsure)
        fprintf(stderr,
                "conclave: batch %" PRIu64
                " will run only if all input lines were received; check its state with conclave batch show\n",
                number);
    else if (own && status != EXIT_NO_QUORUM && batch_call(c, API(delete_batch, NULL, .number = number)) == 0)
        fputs("conclave: no tasks were started\n", stderr);
    return interrupted() ? EXIT_INTERRUPTED : status;
}

static int run_cancel(struct batch_client *c, uint64_t number) {
    if (batch_call(c, API(cancel_batch, NULL, .number = number)) == 0)
        fprintf(stderr,
                "conclave: batch %" PRIu64
                " is cancelled; to run the remaining tasks, use conclave batch retry %" PRIu64 "\n",
                number, number);
    else
        fprintf(stderr,
                "conclave: batch %" PRIu64 " may still be running (%s); to stop it, run conclave batch cancel %" PRIu64
                "\n",
                number, c->err.text, number);
    return EXIT_INTERRUPTED;
}

/* Nobody watches a detached batch, and one that fits no machine or no limit waits for good. */
static void misfit_report(struct batch_client *c, uint64_t number) {
    (void)fflush(stdout);
    c->patience = PATIENCE_NONE;
    const Conclave__BatchApi__Why *why = NULL;
    (void)batch_call(c, API(explain_batch, &why, .number = number));
    if (!why || (strcmp(why->kind, "no-machine") != 0 && strcmp(why->kind, "over-limit") != 0)) return;
    text_plain(why->reason);
    fprintf(stderr, "conclave: note: batch %" PRIu64 " is waiting: %s\n", number, why->reason);
}

/* With `silent` it prints no number. */
static int run_submit(struct run *r, bool silent) {
    struct batch_client *c = &r->client;
    role_new_report(&c->o, r->batch.role, true);
    interrupt_catch();
    const BatchChanged *made = put_send_compatible(r);
    if (!made) return c->err.code;
    cpu_binding_report(r, made->batch);
    const uint64_t number = r->number = made->number;
    bool own = made->changed || r->batch.key == r->key;
    if (!own)
        fprintf(stderr, "conclave: note: batch %" PRIu64 " already uses this key, so no new batch was created\n",
                number);
    if (!r->waiting.quiet) usage_input_report(&r->typed);
    made = lines_send(r, made);
    buf_done(&r->lines.text);
    if (!made) return upload_abandon(c, number, own);
    if (r->detach) {
        if (!silent && c->o.output != OUTPUT_TABLE && made->batch)
            print_row(&made->batch->base);
        else if (!silent)
            printf("%" PRIu64 "\n", number);
        if (!r->waiting.quiet) misfit_report(c, number);
        return 0;
    }
    uint32_t count = batch_terms_count(&r->batch.terms);
    if (!r->waiting.quiet)
        fprintf(stderr,
                "batch %" PRIu64 ": %" PRIu32 " task%s; view the output with conclave batch logs %" PRIu64
                ", or press Ctrl-C to cancel\n",
                number, count, count == 1 ? "" : "s", number);
    int rc = batch_wait(c, number, &r->waiting);
    return rc == EXIT_INTERRUPTED ? run_cancel(c, number) : rc;
}

static bool cannot_seal(const struct run *r) {
    return r->batch.environment.len && !r->number && !r->batch.terms.no_requeue &&
           r->client.err.cause == ERR_CAUSE_LEVEL_TOO_LOW;
}

/* A script whose own line says --export=ALL still runs in a cluster that cannot seal, with a note. */
static int run_whole(int argc, char **argv, const struct slurm_submission *submission, uint64_t *ret_number) {
    static struct run r;
    struct batch_client *c = &r.client;
    int rc;
    for (bool unsealed = false;; unsealed = true) {
        memset(&r, 0, sizeof r);
        if (!run_read(&r, argc, argv, &rc)) return rc;
        bool insists = r.export || submission;
        if (!script_read(&r, submission, unsealed, argc, argv, &rc)) return rc;
        rc = terms_make(&r, &c->arena, &c->err) ? usage_error(&c->err) : terms_complete(&r);
        if (rc == 0 && r.script && slurm_wrapper_add(&r.spec, &r.slurm, &c->arena, &c->err)) rc = usage_error(&c->err);
        if (rc == 0) rc = run_submit(&r, submission);
        buf_done(&r.lines.text);
        *ret_number = r.number;
        if (rc >= 0 || !cannot_seal(&r)) return batch_client_end(c, rc);
        if (insists)
            return batch_client_end(c, err_set(&c->err, ERR_LEVEL,
                                               "exporting the environment requires feature level 3: see conclave "
                                               "upgrade check, or pass --export=NONE"));
        (void)batch_client_end(c, 0);
    }
}

CLI_COMMAND(
    "batch", "run", batch_run_main, "[COMMAND [ARG...]]", .help = "run a command as a batch of parallel tasks",
    .about = "A single argument is run by the shell; multiple arguments are executed directly. Flags must come "
             "first.\nEach task receives its index in $CONCLAVE_INDEX and its input line in $CONCLAVE_LINE, so use "
             "single quotes.\nA script that contains #SBATCH directives is uploaded, and the directives are applied as "
             "flags.\nExits with 0 if all tasks succeed, and 1 otherwise. Ctrl-C cancels the batch and exits with 130.",
    .like = "sbatch qsub xargs parallel batch-submit",
    .examples = "conclave batch run --array 1-10 'echo $CONCLAVE_INDEX'\n"
                "conclave batch run --lines files.txt 'gzip \"$CONCLAVE_LINE\"'\n");
int batch_run_main(int argc, char **argv) {
    uint64_t number;
    return run_whole(argc, argv, NULL, &number);
}

int batch_script_submit(int argc, char **argv, const struct slurm_submission *submission, uint64_t *ret_number) {
    static const struct verb run = {"batch", "run", batch_run_main, .operands = "[COMMAND [ARG...]]", .help = ""};
    usage_begin(&run);
    return run_whole(argc, argv, submission, ret_number);
}
