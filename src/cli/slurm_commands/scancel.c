/* SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>
#include <strings.h>

#include "cli/batch/cancel.h"
#include "cli/slurm_commands/jobs.h"
#include "cli/slurm_commands/program.h"

enum { ME = OPTION_LONG, ALWAYS };

/* 'b', 'f', 'H' and ALWAYS choose among ways of sending a signal, of which a cancel has only one. */
static const struct option options[] = {{"account", required_argument, NULL, 'A'},
                                        {"batch", no_argument, NULL, 'b'},
                                        {"clusters", required_argument, NULL, 'M'},
                                        {"ctld", no_argument, NULL, ALWAYS},
                                        {"full", no_argument, NULL, 'f'},
                                        {"hurry", no_argument, NULL, 'H'},
                                        {"jobname", required_argument, NULL, 'n'},
                                        {"me", no_argument, NULL, ME},
                                        {"name", required_argument, NULL, 'n'},
                                        {"partition", required_argument, NULL, 'p'},
                                        {"qos", required_argument, NULL, 'q'},
                                        {"quiet", no_argument, NULL, 'Q'},
                                        {"signal", required_argument, NULL, 's'},
                                        {"state", required_argument, NULL, 't'},
                                        {"user", required_argument, NULL, 'u'},
                                        {"verbose", no_argument, NULL, 'v'},
                                        {0}};

struct scancel {
    struct job_query query;
    struct batch_client changes;
    bool filters, quiet, verbose;
    uint64_t last; /* the batch that was cancelled as a whole */
    int status;
};

static int signal_check(const char *signal) {
    const char *name = signal + (strncasecmp(signal, "SIG", 3) ? 0 : 3);
    if (!strcasecmp(name, "KILL") || !strcmp(name, "9")) return 0;
    if (strcasecmp(name, "TERM") && strcmp(name, "15"))
        return slurm_fail(
            "Conclave cannot send signal %.20s to a job, so nothing was done; omit --signal to cancel the job", signal);
    fputs("scancel: note: a job that does not exit on SIGTERM is killed after its grace period\n", stderr);
    return 0;
}

static int option_take(struct scancel *s, int found) {
    s->filters |= found == ME || (found > 0 && found < OPTION_LONG && strchr("Anpqtu", found));
    switch (found) {
    case OPTION_REFUSED:
        return 1;
    case 'A':
        s->query.accounts = optarg;
        break;
    case 'M':
        return slurm_clusters_check(optarg);
    case 'n':
        s->query.names = optarg;
        break;
    case ME:
        s->query.users = options_user();
        break;
    case 'p':
        s->query.partitions = optarg;
        break;
    case 'q':
        s->query.qos = optarg;
        break;
    case 'Q':
        s->quiet = true;
        break;
    case 's':
        return signal_check(optarg);
    case 't':
        return job_states_read(optarg, &s->query.states);
    case 'u':
        s->query.users = optarg;
        break;
    case 'v':
        s->verbose = true;
        break;
    default:
        break;
    }
    return 0;
}

static void cancel(struct scancel *s, uint64_t number, const char *indices) {
    struct batch_client *c = &s->changes;
    if (!indices && number == s->last) return;
    if (!indices) s->last = number;
    if (s->verbose)
        fprintf(stderr, "scancel: Terminating job %" PRIu64 "%s%s\n", number, indices ? "_" : "",
                indices ? indices : "");
    bool done = indices ? batch_indices_cancel(c, number, indices) != NULL
                        : batch_call(c, API(cancel_batch, NULL, .number = number)) == 0;
    if (!done && !(s->quiet && c->err.code == ERR_NOT_FOUND))
        s->status = slurm_fail("Kill job error on job id %" PRIu64 ": %s", number, c->err.text);
    arena_done(&c->arena);
}

static int job_cancel(struct job *job, void *ctx) {
    struct scancel *s = ctx;
    bool whole = s->query.states == JOBS_ACTIVE && !s->query.ids;
    cancel(s, job->batch->number, whole ? NULL : job->indices);
    return 0;
}

/* A NULL list is all jobs. */
static int list_cancel(struct scancel *s, struct batch_client *c, const char *ids) {
    struct job_id id;
    s->query.ids = ids;
    if (s->filters) return jobs_each(c, &s->query, job_cancel, s);
    while (job_id_next(&ids, &c->arena, &id))
        cancel(s, id.batch, id.indices);
    return 0;
}

/* All ids are read before the first job is cancelled. */
static int ids_check(struct batch_client *c, char *const *words, int count) {
    struct job_id id;
    for (int i = 0; i < count; i++) {
        const char *rest = words[i];
        while (job_id_next(&rest, &c->arena, &id))
            continue;
        if (*rest) return slurm_fail("Invalid job id %.60s; expected JOB, JOB_INDEX or JOB_[INDICES]", words[i]);
    }
    return 0;
}

int scancel_main(int argc, char **argv) {
    struct scancel s = {.query = {.states = JOBS_ACTIVE, .exact_labels = true}};
    struct batch_client c;
    for (int found; (found = slurm_option_next(argc, argv, options, false, NULL)) != -1;)
        if (option_take(&s, found)) return 1;
    if (optind == argc && !s.filters) return slurm_fail("No job identification provided");
    s.query.states &= JOBS_ACTIVE;
    if (slurm_client_begin(&c) || slurm_client_begin(&s.changes)) return 1;
    int rc = optind == argc ? list_cancel(&s, &c, NULL) : ids_check(&c, argv + optind, argc - optind);
    for (int i = optind; i < argc && rc == 0; i++)
        rc = list_cancel(&s, &c, argv[i]);
    arena_done(&c.arena);
    return rc ? rc : s.status;
}
