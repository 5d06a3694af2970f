/* SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>
#include <stdlib.h>
#include <strings.h>

#include "base/number.h"
#include "cli/slurm/values.h"
#include "cli/slurm_commands/fields.h"
#include "cli/slurm_commands/program.h"
#include "scheduler/state/batches/terms.h"

#define TEXT_BYTES (4u << 20)
#define MINUTE_MS  60000

/* 'a' and 'd' ask for more than there is. */
static const struct option options[] = {{"all", no_argument, NULL, 'a'},
                                        {"clusters", required_argument, NULL, 'M'},
                                        {"details", no_argument, NULL, 'd'},
                                        {"oneliner", no_argument, NULL, 'o'},
                                        {0}};

/* ---- show ---- */

static int job_show(struct job *job, void *one_line) {
    static const struct {
        const char *key;
        enum job_field field;
        bool begins; /* a line */
    } pairs[] = {{"JobId", JOB_ID_RAW, false},
                 {"ArrayJobId", JOB_ARRAY_ID, false},
                 {"ArrayTaskId", JOB_ARRAY_INDEX, false},
                 {"JobName", JOB_NAME, false},
                 {"UserId", JOB_USER, true},
                 {"Priority", JOB_PRIORITY, true},
                 {"Account", JOB_ACCOUNT, false},
                 {"QOS", JOB_QOS, false},
                 {"JobState", JOB_STATE, true},
                 {"Reason", JOB_REASON, false},
                 {"Restarts", JOB_RESTARTS, true},
                 {"ExitCode", JOB_EXIT_CODE, false},
                 {"RunTime", JOB_ELAPSED, true},
                 {"TimeLimit", JOB_TIME_LIMIT, false},
                 {"SubmitTime", JOB_SUBMITTED, true},
                 {"StartTime", JOB_STARTED, true},
                 {"EndTime", JOB_ENDED, false},
                 {"Partition", JOB_PARTITION, true},
                 {"NodeList", JOB_NODE_LIST, true},
                 {"NumNodes", JOB_NODES, true},
                 {"NumCPUs", JOB_CPUS, false},
                 {"NumTasks", JOB_TASKS, false},
                 {"MinMemoryNode", JOB_MEMORY, true},
                 {"WorkDir", JOB_DIRECTORY, true}};
    const bool flat = *(const bool *)one_line;
    struct buf text;
    buf_init(&text, TEXT_BYTES);
    for (size_t i = 0; i < sizeof pairs / sizeof *pairs; i++) {
        enum job_field field = pairs[i].field;
        if (!job->indices && (field == JOB_ARRAY_ID || field == JOB_ARRAY_INDEX)) continue;
        const char *value = job_field_text(job, field, field == JOB_NODE_LIST ? STYLE_SQUEUE : STYLE_SACCT, &text);
        printf("%s%s=%s",
               i == 0                     ? ""
               : pairs[i].begins && !flat ? "\n   "
                                          : " ",
               pairs[i].key, *value ? value : "(null)");
    }
    (void)fputs(flat ? "\n" : "\n\n", stdout);
    buf_done(&text);
    return ferror(stdout) != 0;
}

static int jobs_show(struct batch_client *c, const char *ids, bool one_line) {
    struct job_query query = {.ids = ids, .states = ids ? ~0u : JOBS_ACTIVE};
    int rc = jobs_each(c, &query, job_show, &one_line);
    return rc == 0 && query.unknown ? slurm_fail("Invalid job id specified") : rc;
}

static int hostnames_show(const char *list) {
    struct buf names;
    if (!list) return slurm_fail("the host list is empty");
    buf_init(&names, TEXT_BYTES);
    bool known = slurm_hosts(list, SLURM_COUNT_MAX, &names);
    for (size_t at = 0; known && at < names.len; at += strlen((const char *)names.data + at) + 1)
        (void)puts((const char *)names.data + at);
    buf_done(&names);
    return known ? 0 : slurm_fail("Invalid hostlist: %.100s", list);
}

/* These are the keys that tools read. */
static int config_show(void) {
    printf("ClusterName             = " SLURM_CLUSTER
           "\nMaxArraySize            = %d\nMinJobAge               = %d sec\n"
           "SLURM_VERSION           = " SLURM_RELEASE "\n",
           JOB_ID_FACTOR, JOB_AGE_S);
    return 0;
}

/* ---- changes ---- */

static int job_change(struct batch_client *c, const struct job_id *id, const char *verb) {
    bool requeues = !strcmp(verb, "requeue");
    enum api_id action = strcmp(verb, "hold") ? API_release_batch : API_hold_batch;
    if (id->indices)
        return slurm_fail("cannot %s individual array tasks from outside the job; use job ID %" PRIu64
                          " for the whole array",
                          verb, id->batch);
    const Batch *batch = batch_get(c, id->batch, true);
    if (!batch) return slurm_fail("%s", c->err.text);
    if (requeues && batch->no_requeue)
        return slurm_fail("Requested operation is presently disabled for job %" PRIu64
                          ", which was submitted with --no-requeue; submit it again",
                          id->batch);
    if (requeues && (!batch->ended || batch->succeeded == batch->count))
        return slurm_fail("job %" PRIu64 " is %s; only failed or cancelled jobs can be requeued from outside the job",
                          id->batch, batch->state);
    return batch_send(c, requeues ? API_retry_batch : action, batch) ? 0 : slurm_fail("%s", c->err.text);
}

static int jobs_change(struct batch_client *c, const char *verb, char *const *words, int count) {
    int status = count ? 0 : slurm_fail("%s requires a job ID", verb);
    for (int i = 0; i < count; i++) {
        const char *rest = words[i] + (strncasecmp(words[i], "JobId=", 6) ? 0 : 6);
        for (struct job_id id; job_id_next(&rest, &c->arena, &id);)
            status |= job_change(c, &id, verb);
        if (*rest) status = slurm_fail("Invalid job id specified: %.60s", rest);
    }
    return status;
}

/* ---- update ---- */

struct update {
    const char *ids;
    Conclave__BatchApi__Update body;
    int sign; /* 1 or -1: the time limit in `body` is added to the present one, or subtracted from it */
};

static bool is_word(const char *given, const char *word, size_t least) {
    return given && strlen(given) >= least && !strncasecmp(given, word, strlen(given));
}

/* Slurm takes both TimeLimit+=30 and TimeLimit=+30. Its -1 is no limit, and not one minute less. */
static int time_limit_read(const char *value, char sign, struct update *u) {
    uint64_t minutes = 0;
    const char *rest = value;
    if (!sign && strcmp(value, "-1") != 0 && (*value == '+' || *value == '-')) sign = *rest++;
    if (!slurm_minutes(rest, &minutes) || minutes > BATCH_TIME_MAX_MS / MINUTE_MS)
        return slurm_fail("Invalid TimeLimit value: %.60s", value);
    u->body.has_time_limit_ms = true;
    u->body.time_limit_ms = minutes * MINUTE_MS;
    u->sign = sign == '+' ? 1 : -(sign == '-');
    return 0;
}

static int setting_read(const char *word, struct update *u) {
    char key[32], sign = 0;
    size_t len = strcspn(word, "=");
    if (len == 0 || !word[len]) return slurm_fail("Invalid input: %.60s; expected KEY=VALUE", word);
    const char *value = word + len + 1;
    if (word[len - 1] == '+' || word[len - 1] == '-') sign = word[--len];
    (void)snprintf(key, sizeof key, "%.*s", (int)(len < sizeof key ? len : sizeof key - 1), word);
    if (is_word(key, "TimeLimit", 5)) return time_limit_read(value, sign, u);
    if (!sign && is_word(key, "JobId", 3)) {
        u->ids = value;
        return 0;
    }
    if (sign || !is_word(key, "ArrayTaskThrottle", 10))
        return slurm_fail("Update of this parameter is not supported: %.60s; Conclave can change only TimeLimit and "
                          "ArrayTaskThrottle, so nothing was done",
                          word);
    uint64_t count;
    if (!number_parse(value, strlen(value), UINT32_MAX, &count))
        return slurm_fail("Invalid ArrayTaskThrottle value: %.60s", value);
    u->body.has_max_running = true;
    u->body.max_running = (uint32_t)count;
    return 0;
}

static int job_update(struct batch_client *c, const struct job_id *id, const struct update *u) {
    Conclave__BatchApi__Update body = u->body;
    BatchChanged *changed = NULL;
    if (id->indices)
        return slurm_fail("cannot update individual array tasks; use job ID %" PRIu64 " for the whole array",
                          id->batch);
    const Batch *batch = batch_get(c, id->batch, false);
    if (!batch) return slurm_fail("%s", c->err.code == ERR_NOT_FOUND ? "Invalid job id specified" : c->err.text);
    if (batch->ended) return slurm_fail("Job has already finished for job %" PRIu64, id->batch);
    if (u->sign && !batch->has_time_limit_ms)
        return slurm_fail("job %" PRIu64 " has no time limit to add to or subtract from; specify TimeLimit=TIME",
                          id->batch);
    if (u->sign < 0 && body.time_limit_ms >= batch->time_limit_ms)
        return slurm_fail("TimeLimit decrement is not smaller than the current time limit of job %" PRIu64, id->batch);
    if (u->sign > 0) body.time_limit_ms += batch->time_limit_ms;
    if (u->sign < 0) body.time_limit_ms = batch->time_limit_ms - body.time_limit_ms;
    body.has_if_revision = u->sign != 0; /* Otherwise a concurrent change would be lost. */
    body.if_revision = batch->revision;
    return batch_call(c, API_BODY(update_batch, &body, &changed, .number = id->batch)) ? slurm_fail("%s", c->err.text)
                                                                                       : 0;
}

static int jobs_update(struct batch_client *c, char *const *words, int count) {
    struct update u = {.body = CONCLAVE__BATCH_API__UPDATE__INIT};
    int status = 0, first = 0;
    if (count > 1 && (is_word(words[0], "JobId", 3))) { /* as in "update job 17" */
        u.ids = words[1];
        first = 2;
    }
    for (int i = first; i < count; i++)
        if (setting_read(words[i], &u)) return 1;
    if (!u.ids || !*u.ids) return slurm_fail("update requires a job ID, as in JobId=17");
    if (!u.body.has_time_limit_ms && !u.body.has_max_running) return slurm_fail("No changes specified");
    for (struct job_id id; job_id_next(&u.ids, &c->arena, &id);)
        status |= job_update(c, &id, &u);
    return *u.ids ? slurm_fail("Invalid job id specified: %.60s", u.ids) : status;
}

/* ---- the command ---- */

static int command_run(struct batch_client *c, char *const *words, int count, bool one_line) {
    const char *verb = count > 0 ? words[0] : "", *what = count > 1 ? words[1] : NULL,
               *which = count > 2 ? words[2] : NULL;
    bool shows = !strcasecmp(verb, "show") && count <= 3;
    if (shows && (is_word(what, "jobs", 3) || is_word(what, "jobid", 5))) return jobs_show(c, which, one_line);
    if (shows && what && !which && (!strncasecmp(what, "job=", 4) || !strncasecmp(what, "jobid=", 6)))
        return jobs_show(c, strchr(what, '=') + 1, one_line);
    if (shows && is_word(what, "hostnames", 5)) return hostnames_show(which ? which : getenv("SLURM_JOB_NODELIST"));
    if (shows && is_word(what, "config", 4) && !which) return config_show();
    if (!strcmp(verb, "hold") || !strcmp(verb, "release") || !strcmp(verb, "requeue"))
        return jobs_change(c, verb, words + 1, count - 1);
    if (is_word(verb, "update", 1)) return jobs_update(c, words + 1, count - 1);
    if (strcmp(verb, "ping") != 0 || what)
        return slurm_fail(
            "Conclave supports only show job, show hostnames, show config, update, hold, release, requeue and "
            "ping, so nothing was done");
    if (batch_call(c, API(list_batches, NULL, .limit = 1))) return slurm_fail("%s", c->err.text);
    return puts("Slurmctld(primary) at " SLURM_CLUSTER " is UP"), 0;
}

int scontrol_main(int argc, char **argv) {
    struct batch_client c;
    bool one_line = false;
    if (argc > 1 && !strcmp(argv[1], "requeue")) slurm_job_program_exec("scontrol", argv);
    for (int found; (found = slurm_option_next(argc, argv, options, false, NULL)) != -1;) {
        if (found == OPTION_REFUSED || (found == 'M' && slurm_clusters_check(optarg))) return 1;
        one_line |= found == 'o';
    }
    if (slurm_client_begin(&c)) return 1;
    int rc = command_run(&c, argv + optind, argc - optind, one_line);
    arena_done(&c.arena);
    return rc;
}
