/* SPDX-License-Identifier: Apache-2.0
 * Resources as Compose writes them. A service keeps them as one text; NULL stands for a small command. Pure. */
#ifndef CONCLAVE_WIRE_RESOURCES_COMPOSE_H
#define CONCLAVE_WIRE_RESOURCES_COMPOSE_H

#include "wire/arena.h"
#include "wire/resources_need.h"

/* X(key below deploy.resources.reservations, name of the resource) */
#define RESOURCES_COMPOSE_AMOUNTS(X) X("cpus", "cpus"), X("memory", "mem"), X("x-disk", "disk")

/* X(key below deploy.resources.limits, field of the specification) */
#define RESOURCES_COMPOSE_LIMITS(X) X("cpus", "cpu_limit"), X("memory", "memory_limit")
/* Keys that people write right under a service, each with the key of the reservations that they mean. */
#define RESOURCES_COMPOSE_MISPLACED(X) X("cpu", "cpus"), X("cpus", "cpus"), X("mem", "memory"), X("memory", "memory")

struct resource_limit {
    const char *name; /* NULL: not set */
    int64_t milli;
};
#define RESOURCE_LIMITS 2
/* Agents take this for no limit (resources/task.c). Unlike infinity it is a number that every reader of JSON takes. */
#define RESOURCE_UNLIMITED INT64_C(1000000000000000)
/* Reads those two values, which may be NULL. A limit must not be below what is reserved. */
int resources_compose_limits(const char *cpu, const char *memory, const struct resources *reserved,
                             struct resource_limit ret[RESOURCE_LIMITS], struct err *err);

/* Makes the memory unlimited, unless it has a limit. */
void resources_compose_unlimit(struct resource_limit limits[RESOURCE_LIMITS]);

bool resources_compose_is_memory(const char *name);
/* Sets one of the amounts. A size without a unit is in bytes. A value of NULL restores the default. */
int resources_compose_set(char **resources, const char *name, const char *value, struct arena *arena, struct err *err);
/* Tells whether resources_compose_set alone can make exactly this text. */
bool resources_compose_suffices(const char *resources);
/* Appends "0.5" or "256M", or nothing if there is none of it. */
void resources_compose_print(const char *resources, const char *name, struct buf *ret);

bool resources_asked_any(const struct resources_asked *asked);
/* Tells whether the flags decide the memory. */
bool resources_asked_memory(const struct resources_asked *asked);
/* Returns the text of the flag for processors, or NULL. */
const char *resources_asked_processors(const struct resources_asked *asked);
/* Sets what flags ask for, and returns their number of ports. A size without a unit is in megabytes here. */
int resources_compose_flags(char **resources, const struct resources_asked *asked, struct arena *arena,
                            uint64_t *ret_ports, struct err *err);

#endif
