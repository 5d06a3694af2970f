/* SPDX-License-Identifier: Apache-2.0
 * Edits a shallow copy of a specification. Changed lists are allocated again, so the original stays as it is. */
#ifndef CONCLAVE_CLI_PROXY_SPEC_EDITS_H
#define CONCLAVE_CLI_PROXY_SPEC_EDITS_H

#include <stdbool.h>

#include "conclave/services.pb-c.h"
#include "wire/arena.h"

typedef Conclave__Services__Spec Spec;

bool text_begins(const char *text, const char *prefix);
bool text_ends(const char *text, const char *suffix);
char *text_format(struct arena *arena, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

/* Returns a copy of an array of pointers, with space for one more. */
void *pointers_grow(struct arena *arena, const void *items, size_t count);

/* Returns "" if the variable is not set, or if `spec` is NULL. */
const char *example_variable(const Spec *spec, const char *name);
bool has_variable_with_prefix(const Spec *spec, const char *prefix);
void variable_set(struct arena *arena, Spec *spec, const char *name, const char *value);
void variables_remove(struct arena *arena, Spec *spec, const char *prefix);
void deploy_label_set(struct arena *arena, Spec *spec, const char *name, const char *value);

#endif
