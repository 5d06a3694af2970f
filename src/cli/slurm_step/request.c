/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/slurm_step/request.h"

#include <stdlib.h>

#include "base/number.h"
#include "cli/slurm/srun_options.h"
#include "cli/slurm/values.h"
#include "cli/slurm_commands/program.h"

enum { ACCEPTED = -1 }; /* any other result is the exit status */

/* Most scripts continue after a failed command. Their job must not succeed if Slurm might have run that command. */
static int refuse(const struct step_job *job, const char *problem, const char *word) {
    char line[200];
    (void)snprintf(line, sizeof line, "srun %s %.100s\n", problem, word);
    step_job_append(job, STEP_REFUSED_FILE, line);
    (void)slurm_fail("%s %.100s", problem, word);
    return SRUN_EXIT_USAGE;
}

static int invalid(const char *name, const char *value) {
    (void)slurm_fail("Invalid value \"%.60s\" for %s", value, name);
    return SRUN_EXIT_USAGE;
}

/* Of a range of nodes, the upper bound is taken; the step never gets more nodes than the job has. */
static int nodes_take(struct step_request *r, const struct step_job *job, const char *value) {
    const char *dash = strchr(value, '-');
    uint64_t least = 0, most = 0;
    if (!number_parse(value, strcspn(value, "-"), SLURM_COUNT_MAX, &least) || !least ||
        (dash && !number_parse(dash + 1, strlen(dash + 1), SLURM_COUNT_MAX, &most)))
        return invalid("--nodes", value);
    if (most > job->count) most = job->count;
    r->nodes = (unsigned)(most > least ? most : least);
    return ACCEPTED;
}

/* Takes the options that store their value, or only their presence. */
static int plain_take(struct step_request *r, const char *name, const char *value) {
    const struct {
        const char *name;
        bool *flag;
        const char **text;
        unsigned *count;
    } rows[] = {{"--chdir", .text = &r->directory},
                {"--cpus-per-task", .count = &r->cpus_per_task},
                {"--error", .text = &r->error},
                {"--exact", .flag = &r->exclusive},
                {"--exclude", .text = &r->exclude},
                {"--exclusive", .flag = &r->exclusive},
                {"--export", .text = &r->export},
                {"--gpus-per-task", .count = &r->gpus_per_task},
                {"--input", .text = &r->input},
                {"--job-name", .text = &r->name},
                {"--label", .flag = &r->label},
                {"--nodelist", .text = &r->nodelist},
                {"--ntasks", .count = &r->tasks},
                {"--ntasks-per-node", .count = &r->tasks_per_node},
                {"--output", .text = &r->output},
                {"--overcommit", .flag = &r->overlap},
                {"--overlap", .flag = &r->overlap},
                {"--preserve-env", .flag = &r->preserve_env},
                {"--quiet", .flag = &r->quiet},
                {"--relative", .count = &r->relative},
                {"--tasks-per-node", .count = &r->tasks_per_node},
                {"--unbuffered", .flag = &r->unbuffered}};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        if (strcmp(rows[i].name, name) != 0) continue;
        if (rows[i].flag) *rows[i].flag = true;
        if (rows[i].text) *rows[i].text = value;
        if (!rows[i].count) break;
        const char *colon = strrchr(value, ':'), *digits = colon ? colon + 1 : value; /* GPUs may have a type */
        uint64_t count = 0;
        if (!number_parse(digits, strlen(digits), 10 * (uint64_t)SLURM_COUNT_MAX, &count) ||
            (!count && rows[i].count != &r->relative))
            return invalid(name, value);
        *rows[i].count = (unsigned)count;
    }
    return ACCEPTED;
}

static int option_take(struct step_request *r, const struct step_job *job, const struct srun_option *option,
                       const char *value) {
    const char *name = option->name, *named = getenv("SLURM_WRAP_NAMED"), *id = getenv("SLURM_JOB_ID");
    if (option->fate == SRUN_REFUSED) return refuse(job, "does not support", name);
    if (option->fate == SRUN_LEFT_OUT && !srun_option_places_tasks(option)) {
        if (!named || !slurm_list_has(named, name + 2, strlen(name + 2), strncmp))
            fprintf(stderr, "srun: %s is not supported, so it is ignored\n", name);
        return ACCEPTED;
    }
    if (!strcmp(name, "--help") || !strcmp(name, "--usage"))
        return puts("usage: srun [OPTION...] COMMAND [ARG...]") < 0;
    if (!strcmp(name, "--version")) return puts("slurm " SLURM_RELEASE) < 0;
    if (!strcmp(name, "--nodes")) return nodes_take(r, job, value);
    if (!strcmp(name, "--jobid") && id && strcmp(value, id) != 0)
        return refuse(job, "cannot start a step in job", value);
    if (!strcmp(name, "--time") && !slurm_minutes(value, &r->minutes)) return invalid(name, value);
    if (!strcmp(name, "--kill-on-bad-exit")) r->kill_on_bad_exit = strcmp(value, "0") != 0;
    if (!strcmp(name, "--open-mode")) {
        if (!*value || !strchr("aAtT", *value)) return invalid(name, value);
        r->append = strchr("aA", *value);
    }
    if (!strcmp(name, "--distribution")) {
        r->cyclic = !strncmp(value, "cyclic", strlen("cyclic"));
        if (!r->cyclic && *value != '*' && strncmp(value, "block", strlen("block")) != 0)
            return refuse(job, "supports only the block and cyclic distributions, not", value);
    }
    return plain_take(r, name, value);
}

static int options_read(struct step_request *r, const struct step_job *job, int argc, char **argv) {
    struct option table[SRUN_OPTIONS_MAX] = {{0}};
    const struct option *row;
    for (int i = 0; srun_options[i].name; i++) {
        const struct srun_option *o = &srun_options[i];
        const int attached = o->value == SRUN_ATTACHED_VALUE ? optional_argument : no_argument;
        table[i] = (struct option){o->name + 2, o->value == SRUN_VALUE ? required_argument : attached, NULL,
                                   o->letter ? o->letter : OPTION_LONG + i};
    }
    for (int found; (found = slurm_option_next(argc, argv, table, true, &row)) != -1;) {
        if (found == OPTION_REFUSED) {
            step_job_append(job, STEP_REFUSED_FILE, "srun was called with an unknown or incomplete option\n");
            return SRUN_EXIT_USAGE;
        }
        const int status = option_take(r, job, &srun_options[row - table], optarg ? optarg : "");
        if (status != ACCEPTED) return status;
    }
    for (int i = optind; i < argc; i++)
        if (!strcmp(argv[i], ":")) return refuse(job, "does not support", "heterogeneous steps");
    r->argv = argv + optind;
    if (optind < argc) return ACCEPTED;
    (void)slurm_fail("No command given to execute");
    return SRUN_EXIT_USAGE;
}

bool step_request_read(struct step_request *ret, const struct step_job *job, int argc, char **argv, int *ret_exit) {
    const char *open_mode = getenv("SLURM_OPEN_MODE");
    *ret = (struct step_request){.cpus_per_task = step_variable_number("SRUN_CPUS_PER_TASK", 0),
                                 .gpus_per_task = step_variable_number("SLURM_GPUS_PER_TASK", 0),
                                 .label = step_variable_number("SLURM_LABELIO", 0),
                                 .kill_on_bad_exit = step_variable_number("SLURM_KILL_BAD_EXIT", 0),
                                 .append = open_mode && *open_mode == 'a'};
    *ret_exit = options_read(ret, job, argc, argv);
    return *ret_exit == ACCEPTED;
}
