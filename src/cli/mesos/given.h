/* SPDX-License-Identifier: Apache-2.0
 * Reads flags as Mesos does, and then judges them all.
 *
 * A flag is --NAME=VALUE, in any case of letters. A switch is also --NAME or --no-NAME. A variable such as MESOS_<NAME>
 * counts unless the command line has the flag, and one that names no flag is ignored. A name that Mesos does not have,
 * and that has no underscore, is taken for one of Conclave's own flags, whose value may also be the next word. */
#ifndef CONCLAVE_CLI_MESOS_GIVEN_H
#define CONCLAVE_CLI_MESOS_GIVEN_H

#include "cli/mesos/verdicts.h"

/* Tells by the last part of a path which program of Mesos it is. MESOS_PROGRAMS: none. */
enum mesos_program mesos_program_of(const char *path);
/* Returns the program's i-th flag, or NULL behind the last. */
const struct mesos_flag *mesos_flag_nth(enum mesos_program program, size_t i);

/* All texts are borrowed. `value` is NULL for a name alone. */
void given_flag(struct translation *t, const char *name, const char *value, enum source source);
void given_words(struct translation *t, int count, char *const *words);
/* Whether given_variable would do anything with it. */
bool given_variable_counts(struct translation *t, const char *name);
void given_variable(struct translation *t, const char *name, const char *value);
void given_environment(struct translation *t, char *const *environment);

/* Fills in settings, keys, weights and remarks. Call it once. ERR_LIMIT: there was too much for them. */
int given_judge(struct translation *t, struct err *err);

#endif
