/* SPDX-License-Identifier: Apache-2.0 */
#ifndef CONCLAVE_TESTS_MUTANTS_PROGRAM_H
#define CONCLAVE_TESTS_MUTANTS_PROGRAM_H

#include <stdbool.h>

/* Declares both sides of a function that the linker wraps. */
#define WRAPPED(name) __typeof__(name) __real_##name, __wrap_##name

/* Whether CONCLAVE_MUTANT in the environment names this bug. */
bool mutant(const char *name);

#endif
