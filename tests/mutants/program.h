/* SPDX-License-Identifier: Apache-2.0 */
#ifndef CONCLAVE_TESTS_MUTANTS_PROGRAM_H
#define CONCLAVE_TESTS_MUTANTS_PROGRAM_H

#include <stdbool.h>

/* Whether CONCLAVE_MUTANT in the environment names this bug. */
bool mutant(const char *name);

#endif
