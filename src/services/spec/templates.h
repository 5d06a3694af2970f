/* SPDX-License-Identifier: Apache-2.0
 * Swarm's templates in the variables and the host name of a stack's service, such as {{.Task.Slot}}. Only the fields of
 * .Service, .Task and .Node are known, and all other braces stay text. Pure. */
#ifndef CONCLAVE_SERVICES_SPEC_TEMPLATES_H
#define CONCLAVE_SERVICES_SPEC_TEMPLATES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "conclave/services.pb-c.h"

#define TEMPLATES_GROWTH_MAX 8192 /* bytes that the templates in the variables of a service may add */
#define HOST_NAME_BYTES      65

struct template_values { /* of one copy */
    const Conclave__Services__Spec *spec;
    const char *service, *task_id, *agent_id, *machine;
    uint64_t slot;
};

bool template_found(const char *text);
/* Appends the text with its templates filled in. */
void template_fill(const char *text, const struct template_values *values, struct buf *ret);

/* Returns the option of docker run with this key, or NULL. */
const char *spec_option(const Conclave__Services__Spec *spec, const char *key);
bool spec_host_name_is_template(const Conclave__Services__Spec *spec);
/* Writes the copy's `hostname`, or "" if it has none. A template's result is cut, and has '-' for other characters. */
void template_host_name(const struct template_values *values, char ret[HOST_NAME_BYTES]);
/* Whether Spec.docker_names would change what the copies get. */
bool spec_needs_docker_names(const Conclave__Services__Spec *spec);
/* ERR_INVALID: the templates give no host name, or too much text. */
int spec_templates_check(const Conclave__Services__Spec *spec, struct err *err);

#endif
