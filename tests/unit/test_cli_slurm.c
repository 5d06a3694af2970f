/* SPDX-License-Identifier: Apache-2.0
 * From #SBATCH lines to flags, notes and errors. The meanings are those of sbatch(1) of Slurm 22.05. */
#include "../lib/cmocka_all.h"

#include <stdio.h>

#include "cli/slurm/job.h"
#include "cli/slurm/reads.h"

static char *variable(const char *name) {
    return strcmp(name, "PATH") == 0 || strcmp(name, "TOKEN") == 0 ? (char *)"mine" : NULL;
}

/* Returns "|FLAG|FLAG|NOTES" or "error TEXT". The options begin on line 2. */
static const char *result_of(const char *options, struct slurm_given given) {
    static char result[4096];
    char text[512];
    struct buf flags, notes;
    struct err err;
    (void)snprintf(text, sizeof text, "#!/bin/sh\n#SBATCH %s", options);
    buf_init(&flags, 2000);
    buf_init(&notes, 2000);
    int rc = slurm_job_flags(text, &(struct slurm_caller){"job.sh", "/data", given, variable}, &flags, &notes, &err);
    for (size_t i = 0; i < flags.len; i++)
        if (!flags.data[i]) flags.data[i] = '|';
    assert_false(buf_append_byte(&flags, 0) || buf_append_byte(&notes, 0));
    if (rc)
        (void)snprintf(result, sizeof result, "error %s", err.text);
    else
        (void)snprintf(result, sizeof result, "|%s%s", (char *)flags.data, (char *)notes.data);
    buf_done(&flags);
    buf_done(&notes);
    return result;
}

/* A part that begins with ! must be missing. */
static void gives(const char *options, struct slurm_given given, const char *part) {
    const char *result = result_of(options, given);
    bool right = *part == '!' ? *result == '|' && !strstr(result, part + 1) : strstr(result, part) != NULL;
    if (!right) fail_msg("%s: wanted %s in %s", options, part, result);
}

#define EACH_GIVES(rows)                                                                                               \
    for (size_t i = 0; i < sizeof(rows) / sizeof *(rows); i++)                                                         \
    gives((rows)[i][0], (struct slurm_given){0}, (rows)[i][1])

static void options_are_found_in_every_spelling(void **unused) {
    (void)unused;
    static const char *const rows[][2] = {
        {"", "|--name=job.sh|"},
        {"-Ja", "|--name=a|"},
        {"\t-J  a  # it's -J b", "|--name=a|"},
        {"-J a#b", "|--name=a|"},
        {"--job-name 'a #b'", "|--name=a #b|"},
        {"--job=\"it's\"\\#", "|--name=it's#|"},
        {"-H -J a", "|--hold|"},
        {"-J a\n\n# text\n#SBATCH -J b\n##SBATCH -J c\n# SBATCH -J d", "|--name=b|"},
        {"--reboot -J a", "|--name=a|"},
        {"--wckey x -J a", "|--name=a|"},
        {"--workdir=run", "|--workdir=/data/run|"},
        {"-D /run", "!WRAP_DIR"},
    };
    EACH_GIVES(rows);
}

static void values_mean_what_they_mean_to_slurm(void **unused) {
    (void)unused;
    static const char *const rows[][2] = {
        {"-t 90", "|--time=90m|"},
        {"-t 10:01", "|--time=11m|"},
        {"-t 02:08:00", "|--time=128m|"},
        {"-t 1-2", "|--time=1560m|"},
        {"-t 0-4:30", "|--time=270m|"},
        {"-t 1-0:0:1", "|--time=1441m|"},
        {"-t 0", "!--time"},
        {"-t UNLIMITED", "!--time"},
        {"", "|--cpus=1|--mem=1024|"},
        {"--mem=64gb", "|--mem=65536|"},
        {"--mem 1025K", "|--mem=2|"},
        {"-n 3 -c 2 --mem-per-cpu=100", "|--mem=600|"},
        {"-N 2-4 --ntasks-per-node=4", "|--cpus=8|"},
        {"-N2 --mem=5", "|--mem=10|"},
        {"--gres=gpu", "|--gpus=1|"},
        {"--gres=gpu:3090:2,scratch:9", "|--gpus=2|"},
        {"--gres=gpu:0", "!--gpus"},
        {"-n2 --gpus-per-task=2 --cpus-per-gpu=3", "|--cpus=12|"},
        {"-G2 --mem-per-gpu=1G", "|--mem=2048|"},
        {"-a 0-15:4%2", "|--array=0-15:4|--max-running=2|"},
        {"-a 0-15:4", "TASK_MAX=12|"},
        {"-a 9,3", "TASK_MIN=3|"},
        {"-a 1-2", "OUTPUT=slurm-%A_%a.out|"},
        {"-t 2 --signal=B:USR1@50", "SIGNAL=B:10|--env=SLURM_WRAP_SIGNAL_AFTER=70|"},
        {"-t 2 --signal=SIGTERM", "SIGNAL=15|--env=SLURM_WRAP_SIGNAL_AFTER=60|"},
        {"-t 1 --signal=RB:2@90", "SIGNAL=B:2|--env=SLURM_WRAP_SIGNAL_AFTER=10|"},
        {"-p a,b", "JOB_PARTITION=a|"},
        {"", "!NTASKS"},
        {"", "!CPUS_PER_TASK"},
        {"--nice", "|--priority=-100|"},
        {"--nice=-5", "|--priority=5|"},
        {"-d afterok:1:2,aftercorr:3,afterany:4", "|--after=1|--after=2|--after-index=3|--after-ended=4|"},
        {"-w n1", "|--constraint=node.hostname == n1|"},
        {"-x a,n[09-10]", " != a|"},
        {"-x n[09-10]", " != n09|--constraint=node.hostname != n10|"},
        {"", "|--env=PATH=mine|"},
        {"--export=ALL", "!=mine"},
        {"--export=ALL", "|--export=ALL|"},
        {"--export=NONE", "!PATH"},
        {"--export=TOKEN,UNSET,A=b", "|--env=TOKEN=mine|--env=A=b|"},
    };
    EACH_GIVES(rows);
}

static void what_is_left_out_is_named_with_its_line(void **unused) {
    (void)unused;
    static const char *const rows[][2] = {
        {"-p short", "|2: ignoring unsupported option --partition"},
        {"--time-min=5", "|2: ignoring unsupported option --time-min"},
        {"--arary=1-5", "did you mean --array?"},
        {"\ndate\n#SBATCH -c 2", "|4: this line is ignored"},
        {"\ndate\n#SBATCH -c 2", "|--cpus=1|"},
        {"\n #SBATCH -c 2", "is indented"},
        {"--gres=gpu:a100", "the GPU type"},
        {"--mem=0", "|2: --mem=0: "},
        {"-N 2", "|2: --nodes=2: the script runs on a single node, so the whole job must fit on one machine"},
        {"-x n[1-17]", "|2: --exclude"},
        {"-w a,b", "!--constraint="},
        {"--requeue -N1", "!2: "},
        {"-o /tmp/out", "2: --output=/tmp/out: each task has a private /tmp"},
        {"-o /tmpfs/out", "!private /tmp"},
        {"--signal=USR1", "2: --signal=USR1: the signal will never be sent"},
    };
    EACH_GIVES(rows);
}

static void what_a_script_asks_of_slurm_in_vain_is_named(void **unused) {
    (void)unused;
    static const char *const rows[][2] = {
        {"-n4\nsrun ./a", "3: srun does not set up MPI"},
        {"-N2\nx=$(time srun a)", "3: srun does not set up MPI"},
        {"\nsrun -n $N a", "3: srun does not set up MPI"},
        {"-n4\n./steps.sh", "2: srun does not set up MPI"},
        {"-n4\nsrun -ln1 a", "!independent"},
        {"-n4\nmpiexec a # srun a", "!independent"},
        {"\nsrun -J 'a b' \\\n --cpu-b=x a --mem 1", "4: srun option --cpu-bind is not supported, so it is ignored"},
        {"\nsrun -J $(a b) -r 0 --hint x a --mem 1", "NAMED=,relative,hint|"},
        {"\nRUN=\"srun --mpi=pmix\"", "3: srun option --mpi"},
        {"\nsrun -o --mem a", "!srun option"},
        {"\nsrun --multi-prog a", "3: srun option --multi-prog is not supported, so this step and its job will fail"},
        {"\nsrun --new=1 a", "3: unrecognized srun option --new"},
        {"-n4\nsrun --ntasks-per-node 1 a", "3: the job's task count (4) overrides srun --ntasks-per-node"},
        {"\n/usr/bin/srun a", "3: /usr/bin/srun is not provided by Conclave"},
        {"\na && scontrol update x", "3: within a script, scontrol supports only"},
        {"\ntrap 'scontrol requeue $A' USR1; b=$(scontrol -o show job 1)", "!3: "},
        {"\nif a; then sbatch $0; fi", "3: sbatch requires Conclave credentials"},
        {"\necho use sbatch", "!3: "},
    };
    EACH_GIVES(rows);
}

static void a_wrong_value_is_refused_with_its_line(void **unused) {
    (void)unused;
    static const char *const wrong[] = {"-t 1h",
                                        "-t 1:2:3:4",
                                        "-t 400-0",
                                        "--mem=1.5G",
                                        "--mem=17T",
                                        "--mem=1 --mem-per-cpu=1",
                                        "-c 0",
                                        "-c $N",
                                        "-a 5-1",
                                        "-J",
                                        "-J 'a",
                                        "--mem = 4G",
                                        "-c 2 cores",
                                        "hetjob",
                                        "-d singleton",
                                        "-d afternotok:3",
                                        "-d afterok:1?afterok:2",
                                        "-d afterok",
                                        "-G many",
                                        "--signal=B:",
                                        "--signal=USR1@1m",
                                        "--open-mode=x"};
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
        gives(wrong[i], (struct slurm_given){0}, "error 2: ");
}

static void the_command_line_also_changes_what_follows_from_a_line(void **unused) {
    (void)unused;
    gives("-c 8 --mem-per-cpu=10", (struct slurm_given){.processors = "2"}, "|--mem=20|");
    gives("-c 8", (struct slurm_given){.processors = "0.5"}, "CPUS_PER_TASK=1|");
    gives("-c 8", (struct slurm_given){.resources = true}, "!--cpus");
    gives("-a 1-9", (struct slurm_given){.array = "4-5"}, "TASK_MAX=5|");
    gives("-a 1-9", (struct slurm_given){.lines = true}, "!--array");
    gives("-t 9 --signal=1@5", (struct slurm_given){.time = "1m30s"}, "SIGNAL_AFTER=85|");
    gives("-J a", (struct slurm_given){.name = "b"}, "JOB_NAME=b|");
    gives("-d singleton", (struct slurm_given){.after = true}, "!--after");
    gives("-N 2 -n 8", (struct slurm_given){.gang = 2}, "|--cpus=4|");
    gives("", (struct slurm_given){.image = true}, "!PATH");
}

static void a_variable_is_required_if_it_is_read_without_a_default_or_a_test(void **unused) {
    (void)unused;
    static const char *const required[] = {"echo $X",
                                           "echo \"a # ${X}\"",
                                           "mpiexec -n $X a",
                                           "[ -f a ] && mpiexec -n \"$X\" a",
                                           "echo $((2 * X))",
                                           "echo ${X:?}",
                                           "echo ${N:-$X}",
                                           "echo ${X:-4} $X",
                                           "[ $X -gt 1 ]",
                                           "[ \"$X\" = 1 ]",
                                           "export X=$X",
                                           "echo X=$X",
                                           "set -euo pipefail\n[ -n \"$X\" ]",
                                           "set -o nounset; test -z $X",
                                           "sh -c 'echo $X'",
                                           "printenv X",
                                           "n = os.environ[\"X\"] // 2",
                                           "int(os.getenv('X'))",
                                           "print $ENV{X};"};
    static const char *const optional[] = {"",
                                           "# $X",
                                           "true # $X",
                                           "echo $X_PER_NODE $MY_X",
                                           "echo X: ${X:-4} ${X-4}",
                                           "a ${X:+-t ${X} -u $X}",
                                           ": ${X:=4}\necho $X",
                                           "X=${X:-4}\necho $X",
                                           "if [ -n \"$X\" ]; then\necho $X\nfi",
                                           "[[ ! -z ${X} ]] && echo $X",
                                           "[ \"$X\" ] && echo $X",
                                           "[ \"$X\" != \"\" ] && echo $X",
                                           "[ \"x$X\" = x ] || echo $X",
                                           "[[ -v X ]] && echo $X",
                                           "set -u\n[ -z \"${X+x}\" ] || echo $X",
                                           "set -u\nset +u\ntest -n \"$X\"",
                                           "os.environ.get(\"X\", 4)",
                                           "os.getenv(\"X\") or 4",
                                           "if \"X\" in os.environ:\n n = os.environ[\"X\"]",
                                           "$ENV{X} // 4"};
    for (size_t i = 0; i < sizeof required / sizeof *required; i++)
        if (!slurm_script_requires(required[i], "X")) fail_msg("not required: %s", required[i]);
    for (size_t i = 0; i < sizeof optional / sizeof *optional; i++)
        if (slurm_script_requires(optional[i], "X")) fail_msg("required: %s", optional[i]);
}

/* Three machines with 8 CPUs, 16 GB and 2 GPUs each. `ctx` is not NULL if the role has --multi-node on. */
static struct slurm_fit three_machines(void *ctx, struct slurm_size size) {
    const bool fits = size.processors <= 8 && size.megabytes <= 16384 && size.devices <= 2;
    return (struct slurm_fit){ctx != NULL, 3, fits ? 3 : 0};
}

static void a_job_spans_machines_by_its_role_or_its_size(void **unused) {
    (void)unused;
    static const char *const off[][2] = {
        {"-N 2 -c 4", "!--gang"},
        {"-N 2 -c 4", "run conclave role set 'lab' --multi-node on"},
        {"-N 2 -c 5", "|--cpus=5|--mem=5120|--gang=2|--max-per-machine=1|--env=SLURM_WRAP_SPAN=1(x2)|"},
        {"-N 2 --mem=9G", "|--mem=9216|--gang=2|"},
        {"-N 3 --gres=gpu:2", "|--gpus=2|--gang=3|"},
        {"-n 8", "!--gang"},
        {"-n 17", "|--gang=3|--max-per-machine=1|--env=SLURM_WRAP_SPAN=6(x2),5|"},
        {"-n 25", "!--gang"},
        {"-N 1 -n 9", "!--gang"},
        {"-n 12 --ntasks-per-node=4", "|--gang=3|"}};
    static const char *const on[][2] = {{"-N 2", "|--gang=2|"},
                                        {"-N 2", "!NTASKS"},
                                        {"-N 2 -n 1", "!--gang"},
                                        {"-N 3 -n 2", "|--gang=2|"},
                                        {"-n 4", "!--gang"},
                                        {"-N 2 -a 1-3", "an array cannot span machines"},
                                        {"-N 2 -d aftercorr:7", "!--gang"},
                                        {"-N 2 -w a", "!--constraint"},
                                        {"-N 2\nsrun -w a -x b true", "!not supported"}};
    struct slurm_given given = {.role = "lab", .fit = three_machines};
    for (size_t i = 0; i < sizeof off / sizeof *off; i++)
        gives(off[i][0], given, off[i][1]);
    given.ctx = &given;
    for (size_t i = 0; i < sizeof on / sizeof *on; i++)
        gives(on[i][0], given, on[i][1]);
    given.image = true;
    gives("-N 2", given, "!--gang");
    gives("-N 2 -c 8", given, "its image must contain the conclave program");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(options_are_found_in_every_spelling),
        cmocka_unit_test(values_mean_what_they_mean_to_slurm),
        cmocka_unit_test(what_is_left_out_is_named_with_its_line),
        cmocka_unit_test(what_a_script_asks_of_slurm_in_vain_is_named),
        cmocka_unit_test(a_wrong_value_is_refused_with_its_line),
        cmocka_unit_test(the_command_line_also_changes_what_follows_from_a_line),
        cmocka_unit_test(a_variable_is_required_if_it_is_read_without_a_default_or_a_test),
        cmocka_unit_test(a_job_spans_machines_by_its_role_or_its_size),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
