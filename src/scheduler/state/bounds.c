/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/bounds.h"

#include <string.h>

#include "base/check.h"
#include "scheduler/state/state_private.h"

#define TASK_LEAST  256u  /* a struct task, its places in indexes, and pieces of a few bytes each */
#define OTHER_LEAST 1024u /* an agent or a framework; they are counted in whole KiB */
#define TASK_FIXED  160u  /* of a task's record, beside what its launch brings */
#define SPEC_TIMES  8u    /* a version is also kept parsed, where each short text takes a block of the heap */

enum size_class {
    SIZE_SMALL,  /* counted in BOUNDS_UNIT, and as at least TASK_LEAST */
    SIZE_LARGE,  /* counted in whole KiB */
    SIZE_PARSED, /* likewise, after multiplying by SPEC_TIMES */
    SIZE_EXEMPT  /* not counted: the table has its own limit, and must not take space from workloads */
};

#define SIZE_CLASS(number, name, fields, type, size, ...) [number] = SIZE_##size,
static const enum size_class size_classes[RECORD_LAST + 1] = {RECORDS(SIZE_CLASS)};

uint32_t bounds_count(enum record_kind kind, uint64_t len) {
    if (size_classes[kind] == SIZE_EXEMPT) return 0;
    bool small = size_classes[kind] == SIZE_SMALL;
    if (size_classes[kind] == SIZE_PARSED) len *= SPEC_TIMES;
    uint64_t count = (len + OTHER_LEAST - 1) / OTHER_LEAST * OTHER_LEAST;
    if (small) count = (len + BOUNDS_UNIT - 1) / BOUNDS_UNIT * BOUNDS_UNIT;
    if (small && count < TASK_LEAST) count = TASK_LEAST;
    CHECK(count <= UINT32_MAX);
    return (uint32_t)count;
}

uint32_t task_bytes(const struct task *task) {
    return task->units * BOUNDS_UNIT;
}

uint64_t growth_of_launch(const Conclave__Log__TaskLaunch *launch) {
    uint64_t len = TASK_FIXED + launch->info.len + launch->view.len + strlen(launch->task_id) + strlen(launch->name);
    return bounds_count(RECORD_TASK, len);
}

/* Growth is counted in whole KiB. So an agent or framework can return with another host name when the state is full. */
static uint64_t growth(enum record_kind kind, uint64_t len, uint32_t known) {
    uint32_t count = bounds_count(kind, len);
    return count > known ? count - known : 0;
}

uint64_t growth_of_subscribe(const struct framework *known, const Conclave__Log__FrameworkSubscribe *c) {
    uint64_t len = c->info.len + strlen(c->name) + strlen(c->user) + (c->principal ? strlen(c->principal) : 0);
    for (size_t i = 0; i < c->n_roles; i++)
        len += strlen(c->roles[i]);
    return growth(RECORD_FRAMEWORK, len + c->constraints.len, known ? known->record_bytes : 0);
}

uint64_t growth_of_register(const struct agent *known, const Conclave__Log__AgentRegister *c) {
    return growth(RECORD_AGENT, c->info.len + strlen(c->hostname) + strlen(c->http), known ? known->record_bytes : 0);
}

const char *growth_refusal(const struct state *state, const struct framework *framework, uint64_t bytes) {
    const struct config_record *config = &state->config;
    if (bytes == 0) return NULL;
    if (framework && framework->bytes + bytes > config->framework_bytes)
        return "The framework and its tasks take all of framework_bytes: end tasks, or raise it (conclave config set)";
    if (state->bytes + bytes > config->state_bytes)
        return "The state takes all of state_bytes: end tasks and frameworks, or raise it (conclave config set)";
    return NULL;
}
