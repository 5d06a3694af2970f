/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/constraints.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "mesos/v1/mesos.pb-c.h"
#include "services/spec/spec.h"
#include "wire/protobuf.h"

#define INFO_ARENA_BYTES (4u << 20)

/* An agent tells an attribute that looks like a number as a scalar, so "3" equals "3.0". */
static bool attribute_is(const Mesos__V1__AgentInfo *info, const char *key, const char *value) {
    for (size_t i = 0; info && i < info->n_attributes; i++) {
        const Mesos__V1__Attribute *attribute = info->attributes[i];
        char *end;
        if (strcmp(attribute->name, key) != 0) continue;
        if (attribute->text && strcmp(attribute->text->value, value) == 0) return true;
        if (attribute->scalar && strtod(value, &end) == attribute->scalar->value && !*end) return true;
    }
    return false;
}

const char *constraints_unmet(const Conclave__Services__Spec *spec, const struct agent *agent) {
    struct arena arena;
    ProtobufCMessage *info = NULL;
    const char *broken = NULL;
    arena_init(&arena, INFO_ARENA_BYTES);
    for (size_t i = 0; i < spec->n_constraints && !broken; i++) {
        struct constraint c;
        CHECK(constraint_read(spec->constraints[i], &c, NULL) == 0); /* spec_read has seen it */
        if (c.subject == CONSTRAINT_ATTRIBUTE && !info && agent->info.len > 0)
            (void)protobuf_parse(&mesos__v1__agent_info__descriptor, agent->info.data, agent->info.len, 0, &arena,
                                 &info, NULL);
        bool equal = c.subject == CONSTRAINT_ATTRIBUTE
                         ? attribute_is((const Mesos__V1__AgentInfo *)info, c.key, c.value)
                         : strcmp(c.subject == CONSTRAINT_ID ? agent->id : agent->hostname, c.value) == 0;
        if (equal != c.equal) broken = spec->constraints[i];
    }
    arena_done(&arena);
    return broken;
}
