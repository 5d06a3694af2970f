/* SPDX-License-Identifier: Apache-2.0
 * The flags that describe a service, for conclave run, job run and update. Each sets one key of a Compose file. */
#ifndef CONCLAVE_CLI_SERVICE_FLAGS_H
#define CONCLAVE_CLI_SERVICE_FLAGS_H

#include "base/flags.h"
#include "services/body/compose.h"
#include "wire/resources_compose.h"

#define SERVICE_FLAGS_MAX 32

enum flag_use { FOR_SERVICE = 1, FOR_JOB = 2, FOR_UPDATE = 4, FOR_TASK = 8, FOR_BATCH = 16 };

struct service_flags {
    struct resources_asked resources;
    char *const *words; /* the command: a line for the shell, or a program and its arguments */
    size_t word_count;
    struct flag_list values[SERVICE_FLAGS_MAX]; /* private */
};

/* Appends the flags for these uses to the table. */
void service_flags_add(struct service_flags *flags, unsigned uses, struct flag table[FLAGS_MAX]);
/* Returns the first flag that was given, other than those for resources, as "name,n"; or NULL. */
const char *service_flags_first(const struct service_flags *flags);
/* Returns the first flag that was given and that a single task does not take, or NULL. */
const char *service_flags_foreign(const struct service_flags *flags);
/* Returns the last value of a flag, named as "name,n"; or NULL. */
const char *service_flags_last(const struct service_flags *flags, const char *flag);
/* Returns the values of a flag, named as "name,n", for a caller that uses them itself. It counts as not given then. */
struct flag_list service_flags_take(struct service_flags *flags, const char *flag);
/* Checks the command. ERR_INVALID. */
int service_flags_check(const struct service_flags *flags, struct err *err);
/* Sets the keys of the flags, but neither resources nor the command. It warns if the command would erase its own
 * output. ERR_INVALID with a text that names the flag. */
int service_flags_set(const struct service_flags *flags, struct compose_service *service, struct arena *arena,
                      struct err *err);
/* Changes the service as the flags say, and checks it. ERR_INVALID with a text that names the flag. */
int service_flags_apply(const struct service_flags *flags, struct compose_service *service, struct arena *arena,
                        struct err *err);

#endif
