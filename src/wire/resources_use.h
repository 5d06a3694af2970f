/* SPDX-License-Identifier: Apache-2.0
 * What others ask of resources by meaning, so that they need not know the names. Pure. */
#ifndef CONCLAVE_WIRE_RESOURCES_USE_H
#define CONCLAVE_WIRE_RESOURCES_USE_H

#include "wire/resources.h"

/* Text of --resources, also for help. */
#define RESOURCES_AGENT_USUAL "cpus:4;mem:4096;disk:10000;ports:[31000-32000]" /* a small agent */

/* Rows of a name that people type by mistake, and the one that they mean. */
#define RESOURCES_TYPOS {"cpu", "cpus"}, {"memory", "mem"}, {"gpu", "gpus"}, {"port", "ports"},
/* Further rows, whose names an agent may well declare. They only explain a list that is refused anyway. */
#define RESOURCES_DOUBTS {"ram", "mem"}, {"RAM", "mem"}, {"storage", "disk"},

/* What a task's control group and its sandbox are held to. */
#define RESOURCES_DISK "disk" /* which the sizes of replicated volumes count as */

struct resources_limits {
    uint64_t cpu_milli;  /* thousandths of a processor */
    uint64_t mem_bytes;  /* of whole MB; 0: it asked for none */
    uint64_t disk_bytes; /* 0: it asked for none, and is not measured */
};
struct resources_limits resources_limits(const struct resources *r);

/* Whether an offer of it is of use: it has at least 0.01 cpus and 32 MB, or what is reserved of it is worth one. */
bool resources_worth_offering(const struct resources *free_now);
/* Reserved processors, memory and volumes are, so that they can be given back. Bare disk and ports are not, as in
 * Mesos: every full machine has some left, and would be offered for ever. */
bool resources_reserved_worth_offering(const struct resources *free_now);
/* Whether it is offered only to frameworks with the capability GPU_RESOURCES. */
bool resources_need_gpu_framework(const struct resources *free_now);
/* Returns the number of its GPUs, which are always whole. */
uint64_t resources_devices(const struct resources *r);

bool resources_have_scalars(const struct resources *r);

/* The amounts that decide nearly every question of fit, in thousandths. They compare without a look at any name. */
enum resources_axis { AXIS_PROCESSORS, AXIS_MEMORY, AXIS_DEVICES, AXES };
#define RESOURCES_AXIS_NAMES "cpus", "mem", "gpus"
struct resources_size {
    int64_t milli[AXES];
};
struct resources_size resources_size(const struct resources *r);
static inline bool resources_size_within(const struct resources_size *part, const struct resources_size *whole) {
    return part->milli[AXIS_PROCESSORS] <= whole->milli[AXIS_PROCESSORS] &&
           part->milli[AXIS_MEMORY] <= whole->milli[AXIS_MEMORY] &&
           part->milli[AXIS_DEVICES] <= whole->milli[AXIS_DEVICES];
}

/* Raises each scalar of `most` to that of `r`. */
void resources_raise(struct resources *most, const struct resources *r);
/* Cuts a fraction of 0 to 1 out of `whole`. A scalar is rounded up to a multiple of what `unit` has of it, so that at
 * least one such task fits. Devices stay whole, ranges are cut from below, and sets are not cut. `ret` is initialised.
 */
void resources_fraction(const struct resources *whole, struct resources_share fraction, const struct resources *unit,
                        struct resources *ret);

/* Scalars by name, as a limit or a guarantee has them. Unlike in a set, an amount may be 0. */
#define RESOURCES_AMOUNTS_MAX   16
#define RESOURCES_AMOUNT_BYTES  (RESOURCES_NAME_MAX + 25) /* of the text of one */
#define RESOURCES_AMOUNTS_BYTES (RESOURCES_AMOUNTS_MAX * RESOURCES_AMOUNT_BYTES)
#define RESOURCES_AMOUNTS_USUAL "cpus:10;mem:20G" /* for help */
struct resources_amounts {
    uint32_t count;
    struct resources_named_amount {
        char name[RESOURCES_NAME_MAX + 1];
        int64_t milli;
    } items[RESOURCES_AMOUNTS_MAX]; /* sorted by name */
};
/* Reads the text of --resources. ERR_INVALID or ERR_LIMIT with the reason, also for ranges and sets. */
int resources_amounts_parse(const char *text, struct resources_amounts *ret, struct err *err);
/* Both write that form, and return `ret`. */
const char *resources_amounts_text(const struct resources_amounts *amounts, char ret[RESOURCES_AMOUNTS_BYTES]);
const char *resources_amount_text(const char *name, int64_t milli, char ret[RESOURCES_AMOUNT_BYTES]);
/* Returns the thousandths of that name, or -1 if it has none. */
int64_t resources_amounts_get(const struct resources_amounts *amounts, const char *name);

/* Returns the thousandths of a scalar that are reserved for nobody. Limits and guarantees are about those. */
int64_t resources_unreserved(const struct resources *r, const char *name);
/* Lowers them to `milli`, if they are more. */
void resources_cap(struct resources *r, const char *name, int64_t milli);
/* Returns how much of a scalar every offer has at least: resources_worth_offering. */
int64_t resources_least_offered(const char *name);

/* What an agent finds on its host. */
struct resources_host {
    uint64_t processors, memory_mb, disk_mb, devices;
};
/* Reads an agent's --resources; what the text does not name is taken from the host, and the ports 31000 to 32000. */
int resources_parse_agent(const char *text, const struct resources_host *host, struct resources *ret, struct err *err);

/* The i-th scalar for figures and JSON: first the four that clients of Mesos expect, though they be 0, then all others.
 * NULL: there are no more. */
const char *resources_figure(const struct resources *r, uint32_t i, int64_t *ret_milli);

/* How many base units a whole one of this resource is: mem and disk are given in MB and measured in bytes, everything
 * else is counted as it is. */
uint64_t resources_base_units(const char *name);

#endif
