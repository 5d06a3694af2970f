/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/slurm_step/layout.h"

#include "cli/slurm/values.h"

#define TASKS_MAX   100000
#define NAMES_BYTES (1u << 20)
#define UNAVAILABLE "Requested node configuration is not available"

/* Marks the members in a host list. An excluded name need not belong to the job. */
static int hosts_mark(struct step_layout *layout, const struct step_allocation *allocation, const char *list,
                      bool required, struct err *err) {
    struct buf names;
    int rc = 0;
    if (!list) return 0;
    buf_init(&names, NAMES_BYTES);
    if (!slurm_hosts(list, SLURM_COUNT_MAX, &names)) rc = err_set(err, ERR_INVALID, "Invalid host list: %.100s", list);
    for (size_t at = 0; rc == 0 && at < names.len; at += strlen((const char *)names.data + at) + 1) {
        const char *name = (const char *)names.data + at;
        unsigned member = 0;
        while (member < allocation->count && strcmp(allocation->names[member], name) != 0)
            member++;
        if (member < allocation->count)
            layout->choices[member] = required ? NODE_REQUIRED : NODE_EXCLUDED;
        else if (required)
            rc = err_set(err, ERR_INVALID, UNAVAILABLE ": %.100s is not in SLURM_JOB_NODELIST", name);
    }
    buf_done(&names);
    return rc;
}

static unsigned tasks_of(const struct step_request *request, const struct step_allocation *allocation, unsigned nodes,
                         struct buf *warnings) {
    const unsigned spread = nodes * (request->tasks_per_node ? request->tasks_per_node : 1);
    if (request->tasks) return request->tasks;
    if (!allocation->tasks) return spread;
    if (request->tasks_per_node && spread != allocation->tasks)
        (void)buf_printf(warnings,
                         "srun: Warning: --ntasks-per-node does not match the job's %u tasks, and is ignored\n",
                         allocation->tasks);
    return allocation->tasks;
}

int step_layout_plan(struct step_layout *ret, const struct step_request *request,
                     const struct step_allocation *allocation, struct buf *warnings, struct err *err) {
    unsigned usable = 0;
    *ret = (struct step_layout){.cyclic = request->cyclic, .cpus_per_task = request->cpus_per_task};
    if (!ret->cpus_per_task) ret->cpus_per_task = allocation->cpus_per_task;
    for (unsigned member = request->relative; member < allocation->count; member++)
        ret->choices[member] = NODE_ALLOWED;
    if (hosts_mark(ret, allocation, request->nodelist, true, err) ||
        hosts_mark(ret, allocation, request->exclude, false, err))
        return ERR_INVALID;
    for (unsigned member = 0; member < allocation->count; member++)
        usable += ret->choices[member] != NODE_EXCLUDED;
    ret->nodes = request->nodes ? request->nodes : usable;
    if (!usable || ret->nodes > usable)
        return err_set(err, ERR_INVALID, UNAVAILABLE ": the step can use only %u of the job's nodes", usable);
    ret->tasks = tasks_of(request, allocation, ret->nodes, warnings);
    if (ret->tasks > TASKS_MAX) return err_set(err, ERR_INVALID, "A step can have at most %d tasks", TASKS_MAX);
    if (ret->tasks >= ret->nodes) return 0;
    if (!request->quiet)
        (void)buf_printf(warnings, "srun: Warning: can't run %u processes on %u nodes, setting nnodes to %u\n",
                         ret->tasks, ret->nodes, ret->tasks);
    ret->nodes = ret->tasks;
    return 0;
}

static bool is_better(const struct step_layout *layout, const unsigned *used_cpus, unsigned member, unsigned other) {
    if (layout->choices[member] != layout->choices[other]) return layout->choices[member] > layout->choices[other];
    if (used_cpus[member] != used_cpus[other]) return used_cpus[member] < used_cpus[other];
    return member < other;
}

bool step_layout_place(struct step_layout *layout, const struct step_allocation *allocation,
                       const unsigned *used_cpus) {
    unsigned node = 0;
    bool fits = true;
    for (unsigned member = 0; member < allocation->count; member++) {
        unsigned better = 0;
        for (unsigned other = 0; other < allocation->count; other++)
            better += is_better(layout, used_cpus, other, member);
        if (better >= layout->nodes) continue;
        const uint64_t needed = (uint64_t)step_layout_count(layout, node) * layout->cpus_per_task;
        fits &= !used_cpus[member] || used_cpus[member] + needed <= allocation->cpus_per_node;
        layout->members[node++] = member;
    }
    return fits;
}

unsigned step_layout_count(const struct step_layout *layout, unsigned node) {
    return layout->tasks / layout->nodes + (node < layout->tasks % layout->nodes);
}

unsigned step_layout_task_id(const struct step_layout *layout, unsigned node, unsigned local_id) {
    const unsigned larger = layout->tasks % layout->nodes;
    if (layout->cyclic) return local_id * layout->nodes + node;
    return node * (layout->tasks / layout->nodes) + (node < larger ? node : larger) + local_id;
}
