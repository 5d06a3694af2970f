/* SPDX-License-Identifier: Apache-2.0
 * sbatch, and srun outside a job. Both turn their options into #SBATCH lines, so cli/slurm honours or names each. */
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/check.h"
#include "base/saved_text.h"
#include "cli/batch/commands.h"
#include "cli/batch/run.h"
#include "cli/slurm/submission.h"
#include "cli/slurm_commands/jobs.h"
#include "cli/slurm_commands/program.h"
#include "cli/term/interrupt.h"

#define TEXT_BYTES     (1u << 20)
#define PAUSE_LEAST_MS 50
#define PAUSE_MOST_MS  2000

enum { PASSED = OPTION_LONG, REFUSED, PARSABLE, WRAP };

#define VALUE(name, letter)                                                                                            \
    { &(name)[2], required_argument, NULL, letter }
#define MAYBE(name, letter)                                                                                            \
    { &(name)[2], optional_argument, NULL, letter }
#define ALONE(name, letter)                                                                                            \
    { &(name)[2], no_argument, NULL, letter }

/* All those of sbatch(1), because only their number of values tells where the script's name stands. */
#define SHARED_OPTIONS                                                                                                 \
    VALUE("--account", 'A'), VALUE("--acctg-freq", PASSED), VALUE("--bb", PASSED), VALUE("--bbf", PASSED),             \
        VALUE("--begin", 'b'), VALUE("--chdir", 'D'), VALUE("--cluster-constraint", PASSED), VALUE("--clusters", 'M'), \
        VALUE("--comment", PASSED), VALUE("--constraint", 'C'), VALUE("--container", PASSED),                          \
        ALONE("--contiguous", PASSED), VALUE("--core-spec", 'S'), VALUE("--cores-per-socket", PASSED),                 \
        VALUE("--cpu-freq", PASSED), VALUE("--cpus-per-gpu", PASSED), VALUE("--cpus-per-task", 'c'),                   \
        VALUE("--deadline", PASSED), VALUE("--delay-boot", PASSED), VALUE("--dependency", 'd'),                        \
        VALUE("--distribution", 'm'), VALUE("--error", 'e'), VALUE("--exclude", 'x'), MAYBE("--exclusive", PASSED),    \
        VALUE("--export", PASSED), VALUE("--extra-node-info", 'B'), VALUE("--gid", REFUSED),                           \
        VALUE("--gpu-bind", PASSED), VALUE("--gpu-freq", PASSED), VALUE("--gpus", 'G'),                                \
        VALUE("--gpus-per-node", PASSED), VALUE("--gpus-per-socket", PASSED), VALUE("--gpus-per-task", PASSED),        \
        VALUE("--gres", PASSED), VALUE("--gres-flags", PASSED), VALUE("--hint", PASSED), ALONE("--hold", 'H'),         \
        VALUE("--input", 'i'), VALUE("--job-name", 'J'), VALUE("--licenses", 'L'), VALUE("--mail-type", PASSED),       \
        VALUE("--mail-user", PASSED), VALUE("--mcs-label", PASSED), VALUE("--mem", PASSED),                            \
        VALUE("--mem-bind", PASSED), VALUE("--mem-per-cpu", PASSED), VALUE("--mem-per-gpu", PASSED),                   \
        VALUE("--mincpus", PASSED), VALUE("--network", PASSED), MAYBE("--nice", PASSED), MAYBE("--no-kill", 'k'),      \
        VALUE("--nodefile", 'F'), VALUE("--nodelist", 'w'), VALUE("--nodes", 'N'), VALUE("--ntasks", 'n'),             \
        VALUE("--ntasks-per-core", PASSED), VALUE("--ntasks-per-gpu", PASSED), VALUE("--ntasks-per-node", PASSED),     \
        VALUE("--ntasks-per-socket", PASSED), VALUE("--open-mode", PASSED), VALUE("--output", 'o'),                    \
        ALONE("--overcommit", 'O'), ALONE("--oversubscribe", 's'), VALUE("--partition", 'p'),                          \
        VALUE("--power", PASSED), VALUE("--prefer", PASSED), VALUE("--priority", PASSED), VALUE("--profile", PASSED),  \
        MAYBE("--propagate", PASSED), VALUE("--qos", 'q'), ALONE("--quiet", 'Q'), ALONE("--reboot", PASSED),           \
        VALUE("--reservation", PASSED), VALUE("--signal", PASSED), VALUE("--sockets-per-node", PASSED),                \
        ALONE("--spread-job", PASSED), VALUE("--switches", PASSED), VALUE("--tasks-per-node", PASSED),                 \
        ALONE("--test-only", REFUSED), VALUE("--thread-spec", PASSED), VALUE("--threads-per-core", PASSED),            \
        VALUE("--time", 't'), VALUE("--time-min", PASSED), VALUE("--tmp", PASSED), VALUE("--uid", REFUSED),            \
        ALONE("--use-min-nodes", PASSED), ALONE("--verbose", 'v'), VALUE("--wckey", PASSED)

static const struct option sbatch_options[] = {SHARED_OPTIONS,
                                               VALUE("--array", 'a'),
                                               VALUE("--batch", PASSED),
                                               VALUE("--export-file", REFUSED),
                                               MAYBE("--get-user-env", PASSED),
                                               ALONE("--ignore-pbs", PASSED),
                                               VALUE("--kill-on-invalid-dep", PASSED),
                                               ALONE("--no-requeue", PASSED),
                                               ALONE("--parsable", PARSABLE),
                                               ALONE("--requeue", PASSED),
                                               ALONE("--wait", 'W'),
                                               VALUE("--wait-all-nodes", PASSED),
                                               VALUE("--workdir", PASSED),
                                               VALUE("--wrap", WRAP),
                                               {0}};

static const struct option srun_options[] = {
    SHARED_OPTIONS,         VALUE("--cpu-bind", PASSED), MAYBE("--kill-on-bad-exit", 'K'), ALONE("--label", 'l'),
    VALUE("--mpi", PASSED), ALONE("--pty", REFUSED),     ALONE("--unbuffered", 'u'),       {0}};

struct submit {
    struct buf options, script;
    const char *wrap;
    bool parsable, quiet;
    struct buf step; /* options of the srun within the job, as words for the shell */
};

/* ---- options ---- */

static void word_quote(struct buf *to, const char *word) {
    (void)buf_append_str(to, " '");
    for (; *word; word++)
        (void)(*word == '\'' ? buf_append_str(to, "'\\''") : buf_append_byte(to, (uint8_t)*word));
    (void)buf_append_byte(to, '\'');
}

static int option_add(struct submit *r, const char *name, const char *value) {
    if (value && !*value && !strcmp(name, "dependency")) return 0; /* what a loop has before its first job */
    if (submission_option_add(&r->options, name, value)) return 0;
    return slurm_fail("the value of --%s must not contain a newline", name);
}

/* sbatch(1) has a variable for many options. It wins over the script, and gives way to the command line. */
static int variables_read(struct submit *r) {
    static const char *const longer[][2] = {
        {"SBATCH_ARRAY", "_INX"}, {"SBATCH_TIME", "LIMIT"}, {"SBATCH_MEM", "_PER_NODE"}};
    for (const struct option *row = sbatch_options; row->name; row++) {
        char name[40] = "SBATCH_", *at = name + strlen(name);
        for (const char *c = row->name; *c; c++)
            *at++ = *c == '-' ? '_' : (char)(*c - 'a' + 'A');
        for (size_t i = 0; i < sizeof longer / sizeof *longer; i++)
            if (!strcmp(name, longer[i][0])) at = stpcpy(at, longer[i][1]);
        const char *value = row->val <= PASSED ? getenv(name) : NULL;
        if (value && *value && option_add(r, row->name, row->has_arg == required_argument ? value : NULL)) return 1;
    }
    return 0;
}

static bool is_of_step(const struct option *row) {
    return row >= srun_options + sizeof(struct option[]){SHARED_OPTIONS} / sizeof *row ||
           (row->val < OPTION_LONG && strchr("eio", row->val));
}

static int options_read(struct submit *r, int argc, char **argv, const struct option *table) {
    const struct option *row;
    for (int found; (found = slurm_option_next(argc, argv, table, true, &row)) != -1;) {
        char word[TEXT_BYTES / 256];
        if (found == OPTION_REFUSED) return 1;
        if (found == REFUSED)
            return slurm_fail("Conclave does not support --%s, so nothing was submitted%s", row->name,
                              strcmp(row->name, "pty") ? "" : "; to open a shell in a task, use conclave task exec");
        if (found == WRAP) {
            r->wrap = optarg;
        } else if (found == PARSABLE || found == 'Q') {
            *(found == 'Q' ? &r->quiet : &r->parsable) = true;
        } else if (table == srun_options && is_of_step(row)) {
            if (snprintf(word, sizeof word, "--%s%s%s", row->name, optarg ? "=" : "", optarg ? optarg : "") >=
                (int)sizeof word)
                return slurm_fail("the value of --%s is too long", row->name);
            word_quote(&r->step, word);
        } else if (found == 'M' ? slurm_clusters_check(optarg) : option_add(r, row->name, optarg)) {
            return 1;
        }
    }
    return 0;
}

/* ---- the job ---- */

/* `words` are flags of conclave batch run, and `name` and `arguments` those of the script. */
static int job_submit(struct submit *r, const char *const *words, const char *name, char **arguments, int count,
                      uint64_t *ret_number) {
    char **line = calloc((size_t)count + 8, sizeof *line);
    int n = 0;
    CHECK(line);
    if (buf_append_byte(&r->options, '\0') || buf_append_byte(&r->script, '\0') || r->options.failed ||
        r->script.failed) {
        free(line);
        return slurm_fail("the script or its options exceed the size limit");
    }
    const struct slurm_submission submission = {(const char *)r->script.data, (const char *)r->options.data};
    char *role = getenv("CONCLAVE_ROLE");
    line[n++] = (char *)"run";
    if (role && *role) {
        line[n++] = (char *)"--role";
        line[n++] = role;
    }
    while (*words)
        line[n++] = (char *)*words++;
    line[n++] = (char *)name;
    for (int i = 0; i < count; i++)
        line[n++] = arguments[i];
    (void)unsetenv("CONCLAVE_GPUS"); /* In a job it names that job's cards, and would be read as the flag --gpus. */
    int status = batch_script_submit(n, line, &submission, ret_number);
    free(line);
    return status != 0;
}

static int status_note(struct job *job, void *ctx) {
    int *worst = ctx, status = job_shell_status(job);
    if (status > *worst) *worst = status;
    return 0;
}

/* Returns the highest exit status of its tasks. */
static int job_await(uint64_t number) {
    struct batch_client c;
    struct job_query query = {0};
    const Batch *batch = NULL;
    char id[24];
    int worst = 0;
    if (slurm_client_begin(&c)) return 1;
    c.patience = PATIENCE_LONG;
    for (unsigned ms = PAUSE_LEAST_MS; !interrupted(); ms += ms < PAUSE_MOST_MS ? ms / 4 : 0) {
        arena_done(&c.arena);
        batch = batch_get(&c, number, true);
        if (!batch || batch->ended) break;
        interrupt_sleep_ms(ms);
    }
    (void)snprintf(id, sizeof id, "%" PRIu64, number);
    query.ids = id;
    query.states = ~(1u << JOB_COMPLETED);
    int rc = interrupted() ? EXIT_INTERRUPTED : !batch ? slurm_fail("%s", c.err.text) : 0;
    if (rc == 0) rc = jobs_each(&c, &query, status_note, &worst);
    arena_done(&c.arena);
    return rc ? rc : worst;
}

static int submit_run(int (*run)(struct submit *r, int argc, char **argv), int argc, char **argv) {
    struct submit r = {0};
    buf_init(&r.options, TEXT_BYTES);
    buf_init(&r.script, TEXT_BYTES);
    buf_init(&r.step, TEXT_BYTES);
    int status = run(&r, argc, argv);
    buf_done(&r.options);
    buf_done(&r.script);
    buf_done(&r.step);
    return status;
}

/* ---- sbatch ---- */

/* A NULL path is standard input. */
static int script_load(struct buf *ret, const char *path) {
    const char *name = path ? path : "the standard input";
    FILE *file = path ? fopen(path, "re") : stdin;
    struct err err;
    if (!file) return slurm_fail("Unable to open file %.200s: %s", name, strerror(errno));
    uint8_t *room = buf_reserve(ret, TEXT_BYTES / 8);
    CHECK(room);
    ret->len = fread(room, 1, TEXT_BYTES / 8, file);
    int sys = ferror(file) ? errno : 0;
    (void)fclose(file);
    if (sys) return slurm_fail("Unable to read %.200s: %s", name, strerror(sys));
    if (saved_text_clean(ret, &err)) return slurm_fail("%.200s: %s", name, err.text);
    if (ret->len < 2 || memcmp(ret->data, "#!", 2) != 0 || memchr(ret->data, '\0', ret->len))
        return slurm_fail("%.200s does not look like a batch script: its first line must begin with #! and the path of "
                          "an interpreter",
                          name);
    return 0;
}

/* Two options are about sbatch itself, and the script may have them too. The job is made, so both texts are sound. */
static bool is_asked(const struct submit *r, enum sbatch_option option) {
    const struct slurm_submission submission = {NULL, (const char *)r->options.data};
    struct directive of[SBATCH_OPTIONS];
    struct arena arena;
    struct buf notes;
    struct err err;
    arena_init(&arena, 8 * TEXT_BYTES);
    buf_init(&notes, TEXT_BYTES);
    bool asked = directives_read((const char *)r->script.data, &arena, of, &notes, &err) == 0 &&
                 submission_overlay(&submission, &arena, of, &notes, &err) == 0 && of[option].value;
    buf_done(&notes);
    arena_done(&arena);
    return asked;
}

static int sbatch_run(struct submit *r, int argc, char **argv) {
    static const char *const words[] = {"--detach", "--", NULL};
    uint64_t number;
    if (variables_read(r) || options_read(r, argc, argv, sbatch_options)) return 1;
    const char *path = optind < argc ? argv[optind++] : NULL;
    if (r->wrap && path) return slurm_fail("Script arguments are not permitted with the --wrap option");
    if (r->wrap)
        (void)buf_printf(&r->script, "#!/bin/sh\n:\n%s\n", r->wrap);
    else if (script_load(&r->script, path))
        return 1;
    if (job_submit(r, words, path ? path : r->wrap ? "wrap" : "sbatch", argv + optind, argc - optind, &number))
        return 1;
    if (r->parsable || is_asked(r, SBATCH_PARSABLE))
        printf("%" PRIu64 "\n", number);
    else if (!r->quiet)
        printf("Submitted batch job %" PRIu64 "\n", number);
    (void)fflush(stdout);
    return is_asked(r, SBATCH_WAIT) ? job_await(number) : 0;
}

int sbatch_main(int argc, char **argv) {
    return submit_run(sbatch_run, argc, argv);
}

/* ---- srun ---- */

static void input_report(void) {
    struct stat about;
    if (fstat(STDIN_FILENO, &about) == 0 && (S_ISFIFO(about.st_mode) || S_ISREG(about.st_mode)))
        fputs("conclave: note: srun does not forward standard input to the job; use --input to specify an input file\n",
              stderr);
}

/* The job is a script that calls its own srun. What it writes stays with its task, and is followed from there. */
static int srun_run(struct submit *r, int argc, char **argv) {
    static const char *const words[] = {"--detach", "--env=SLURM_WRAP_OUTPUT=", "--", NULL};
    static const struct verb logs = {"batch", "logs", batch_logs_main, .operands = "BATCH [INDEX]", .help = ""};
    struct batch_client c;
    uint64_t number;
    char id[24];
    if (options_read(r, argc, argv, srun_options)) return 1;
    if (optind == argc) return slurm_fail("No command given to execute");
    (void)buf_printf(&r->script, "#!/bin/bash\nexec srun%.*s -- \"$@\"\n", (int)r->step.len,
                     r->step.len ? (const char *)r->step.data : "");
    input_report();
    if (job_submit(r, words, argv[optind], argv + optind, argc - optind, &number)) return 1;
    (void)snprintf(id, sizeof id, "%" PRIu64, number);
    if (slurm_client_begin(&c)) return 1;
    /* The first member of a multi-node job runs the script, and so has all of the output. */
    const Batch *batch = batch_get(&c, number, true);
    char *first = batch && !strcmp(batch->kind, "gang") ? (char *)"0" : NULL;
    arena_done(&c.arena);
    usage_begin(&logs);
    int copied = batch_logs_main(first ? 4 : 3, (char *[]){(char *)"logs", (char *)"--follow", id, first, NULL});
    int status = copied ? 1 : job_await(number);
    if (!copied && !interrupted()) return status;
    if (slurm_client_begin(&c)) return 1;
    if (batch_call(&c, API(cancel_batch, NULL, .number = number)))
        (void)slurm_fail("job %s may still be running: %s", id, c.err.text);
    arena_done(&c.arena);
    return interrupted() ? EXIT_INTERRUPTED : 1;
}

int srun_main(int argc, char **argv) {
    slurm_job_program_exec("srun", argv);
    return submit_run(srun_run, argc, argv);
}
