/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/slurm/srun_options.h"

#define HONOURED(name, letter, value)                                                                                  \
    { name, letter, SRUN_##value, SRUN_HONOURED }
#define LEFT_OUT(name, letter, value)                                                                                  \
    { name, letter, SRUN_##value, SRUN_LEFT_OUT }
#define REFUSED(name, letter, value)                                                                                   \
    { name, letter, SRUN_##value, SRUN_REFUSED }

const struct srun_option srun_options[] = {
    HONOURED("--chdir", 'D', VALUE),
    HONOURED("--cpus-per-task", 'c', VALUE),
    HONOURED("--error", 'e', VALUE),
    HONOURED("--exact", 0, NO_VALUE),
    HONOURED("--exclusive", 0, ATTACHED_VALUE),
    HONOURED("--export", 0, VALUE),
    HONOURED("--external-launcher", 0, ATTACHED_VALUE),
    HONOURED("--gpus-per-task", 0, VALUE),
    HONOURED("--help", 'h', NO_VALUE),
    HONOURED("--input", 'i', VALUE),
    HONOURED("--job-name", 'J', VALUE),
    HONOURED("--jobid", 0, VALUE),
    HONOURED("--kill-on-bad-exit", 'K', ATTACHED_VALUE),
    HONOURED("--label", 'l', NO_VALUE),
    HONOURED("--nodes", 'N', VALUE),
    HONOURED("--ntasks", 'n', VALUE),
    HONOURED("--ntasks-per-node", 0, VALUE),
    HONOURED("--open-mode", 0, VALUE),
    HONOURED("--output", 'o', VALUE),
    HONOURED("--overcommit", 'O', NO_VALUE),
    HONOURED("--overlap", 0, NO_VALUE),
    HONOURED("--preserve-env", 'E', NO_VALUE),
    HONOURED("--quiet", 'Q', NO_VALUE),
    HONOURED("--tasks-per-node", 0, VALUE),
    HONOURED("--time", 't', VALUE),
    HONOURED("--unbuffered", 'u', NO_VALUE),
    HONOURED("--usage", 0, NO_VALUE),
    HONOURED("--version", 'V', NO_VALUE),
    LEFT_OUT("--accel-bind", 0, VALUE),
    LEFT_OUT("--account", 'A', VALUE),
    LEFT_OUT("--acctg-freq", 0, VALUE),
    LEFT_OUT("--bb", 0, VALUE),
    LEFT_OUT("--bbf", 0, VALUE),
    LEFT_OUT("--bcast", 0, ATTACHED_VALUE),
    LEFT_OUT("--bcast-exclude", 0, VALUE),
    LEFT_OUT("--begin", 'b', VALUE),
    LEFT_OUT("--cluster-constraint", 0, VALUE),
    LEFT_OUT("--comment", 0, VALUE),
    LEFT_OUT("--compress", 0, ATTACHED_VALUE),
    LEFT_OUT("--consolidate-segments", 0, NO_VALUE),
    LEFT_OUT("--constraint", 'C', VALUE),
    LEFT_OUT("--contiguous", 0, NO_VALUE),
    LEFT_OUT("--core-spec", 'S', VALUE),
    LEFT_OUT("--cores-per-socket", 0, VALUE),
    LEFT_OUT("--cpu-bind", 0, VALUE),
    LEFT_OUT("--cpu-freq", 0, VALUE),
    LEFT_OUT("--cpu_bind", 0, VALUE),
    LEFT_OUT("--cpus-per-gpu", 0, VALUE),
    LEFT_OUT("--deadline", 0, VALUE),
    LEFT_OUT("--delay-boot", 0, VALUE),
    LEFT_OUT("--dependency", 'd', VALUE),
    LEFT_OUT("--disable-status", 'X', NO_VALUE),
    LEFT_OUT("--distribution", 'm', VALUE),
    LEFT_OUT("--exclude", 'x', VALUE),
    LEFT_OUT("--extra", 0, VALUE),
    LEFT_OUT("--extra-node-info", 'B', VALUE),
    LEFT_OUT("--gpu-bind", 0, VALUE),
    LEFT_OUT("--gpu-freq", 0, VALUE),
    LEFT_OUT("--gpus", 'G', VALUE),
    LEFT_OUT("--gpus-per-node", 0, VALUE),
    LEFT_OUT("--gpus-per-socket", 0, VALUE),
    LEFT_OUT("--gres", 0, VALUE),
    LEFT_OUT("--gres-flags", 0, VALUE),
    LEFT_OUT("--hint", 0, VALUE),
    LEFT_OUT("--hold", 'H', NO_VALUE),
    LEFT_OUT("--ignore-signals", 0, VALUE),
    LEFT_OUT("--immediate", 'I', ATTACHED_VALUE),
    LEFT_OUT("--interactive", 0, NO_VALUE),
    LEFT_OUT("--licenses", 'L', VALUE),
    LEFT_OUT("--mail-type", 0, VALUE),
    LEFT_OUT("--mail-user", 0, VALUE),
    LEFT_OUT("--mcs-label", 0, VALUE),
    LEFT_OUT("--mem", 0, VALUE),
    LEFT_OUT("--mem-bind", 0, VALUE),
    LEFT_OUT("--mem-per-cpu", 0, VALUE),
    LEFT_OUT("--mem-per-gpu", 0, VALUE),
    LEFT_OUT("--mem-update", 0, VALUE),
    LEFT_OUT("--mem_bind", 0, VALUE),
    LEFT_OUT("--mincpus", 0, VALUE),
    LEFT_OUT("--mpi", 0, VALUE),
    LEFT_OUT("--msg-timeout", 0, VALUE),
    LEFT_OUT("--network", 0, VALUE),
    LEFT_OUT("--nice", 0, ATTACHED_VALUE),
    LEFT_OUT("--no-kill", 'k', ATTACHED_VALUE),
    LEFT_OUT("--nodefile", 'F', VALUE),
    LEFT_OUT("--nodelist", 'w', VALUE),
    LEFT_OUT("--ntasks-per-core", 0, VALUE),
    LEFT_OUT("--ntasks-per-gpu", 0, VALUE),
    LEFT_OUT("--ntasks-per-socket", 0, VALUE),
    LEFT_OUT("--ntasks-per-tres", 0, VALUE),
    LEFT_OUT("--oom-kill-step", 0, ATTACHED_VALUE),
    LEFT_OUT("--oversubscribe", 's', NO_VALUE),
    LEFT_OUT("--partition", 'p', VALUE),
    LEFT_OUT("--power", 0, VALUE),
    LEFT_OUT("--prefer", 0, VALUE),
    LEFT_OUT("--priority", 0, VALUE),
    LEFT_OUT("--profile", 0, VALUE),
    LEFT_OUT("--propagate", 0, ATTACHED_VALUE),
    LEFT_OUT("--pty", 0, ATTACHED_VALUE),
    LEFT_OUT("--qos", 'q', VALUE),
    LEFT_OUT("--quit-on-interrupt", 0, NO_VALUE),
    LEFT_OUT("--reboot", 0, NO_VALUE),
    LEFT_OUT("--relative", 'r', VALUE),
    LEFT_OUT("--reservation", 0, VALUE),
    LEFT_OUT("--resources", 0, VALUE),
    LEFT_OUT("--resv-ports", 0, ATTACHED_VALUE),
    LEFT_OUT("--segment", 0, VALUE),
    LEFT_OUT("--send-libs", 0, ATTACHED_VALUE),
    LEFT_OUT("--signal", 0, VALUE),
    LEFT_OUT("--slurmd-debug", 0, VALUE),
    LEFT_OUT("--sockets-per-node", 0, VALUE),
    LEFT_OUT("--spread-job", 0, NO_VALUE),
    LEFT_OUT("--spread-segments", 0, NO_VALUE),
    LEFT_OUT("--stepmgr", 0, NO_VALUE),
    LEFT_OUT("--switches", 0, VALUE),
    LEFT_OUT("--thread-spec", 0, VALUE),
    LEFT_OUT("--threads", 'T', VALUE),
    LEFT_OUT("--threads-per-core", 0, VALUE),
    LEFT_OUT("--time-min", 0, VALUE),
    LEFT_OUT("--tmp", 0, VALUE),
    LEFT_OUT("--treewidth", 0, VALUE),
    LEFT_OUT("--tres-bind", 0, VALUE),
    LEFT_OUT("--tres-per-task", 0, VALUE),
    LEFT_OUT("--use-min-nodes", 0, NO_VALUE),
    LEFT_OUT("--verbose", 'v', NO_VALUE),
    LEFT_OUT("--wait", 'W', VALUE),
    LEFT_OUT("--wait-for-children", 0, NO_VALUE),
    LEFT_OUT("--wckey", 0, VALUE),
    LEFT_OUT("--whole", 0, NO_VALUE),
    LEFT_OUT("--x11", 0, ATTACHED_VALUE),
    REFUSED("--async", 0, NO_VALUE),
    REFUSED("--clusters", 'M', VALUE),
    REFUSED("--container", 0, VALUE),
    REFUSED("--container-id", 0, VALUE),
    REFUSED("--epilog", 0, VALUE),
    REFUSED("--gid", 0, VALUE),
    REFUSED("--het-group", 0, VALUE),
    REFUSED("--multi-prog", 0, NO_VALUE),
    REFUSED("--no-allocate", 'Z', NO_VALUE),
    REFUSED("--pack-group", 0, VALUE),
    REFUSED("--prolog", 0, VALUE),
    REFUSED("--task-epilog", 0, VALUE),
    REFUSED("--task-prolog", 0, VALUE),
    REFUSED("--test-only", 0, NO_VALUE),
    REFUSED("--uid", 0, VALUE),
    {0},
};
_Static_assert(sizeof srun_options / sizeof *srun_options <= SRUN_OPTIONS_MAX, "callers have a mark for each");

const struct srun_option *srun_option_by_name(const char *name, size_t len) {
    const struct srun_option *begun = NULL;
    unsigned count = 0;
    for (const struct srun_option *row = srun_options; row->name; row++) {
        if (strncmp(row->name, name, len) != 0) continue;
        if (!row->name[len]) return row;
        begun = row;
        count++;
    }
    return count == 1 ? begun : NULL;
}

const struct srun_option *srun_option_by_letter(char letter) {
    for (const struct srun_option *row = srun_options; row->name; row++)
        if (row->letter == letter) return row;
    return NULL;
}

bool srun_option_places_tasks(const struct srun_option *option) {
    return option->letter && strchr("mrwx", option->letter);
}

void srun_options_print(struct buf *ret) {
    for (const struct srun_option *row = srun_options; row->name; row++)
        (void)buf_printf(ret, "%s,%s,%c%c ", row->name + 2, (const char[]){row->letter, '\0'}, row->value, row->fate);
}
