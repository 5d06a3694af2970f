/* SPDX-License-Identifier: Apache-2.0
 * conclave_mutant: the program with planted bugs, for ./dev jepsen mutants and tests/integration/forgotten.py. The
 * linker puts these functions in front of the real ones (-Wl,--wrap), so that no source of the program knows of them.
 * CONCLAVE_MUTANT in the environment names one; without it the program is the program. */
#include "program.h"

#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>

#include "agent/link/hello.h"
#include "agent/task/fence.h"
#include "consensus/replica.h"
#include "mutant.h"
#include "scheduler/state/command.h"
#include "scheduler/state/state.h"

/* Hosts with systemd do not pass the environment on, so the product campaign overwrites this in a copy of the file. */
static const char *volatile built_in = "<the name of the planted bug>";

bool mutant(const char *name) {
    const char *wanted = getenv("CONCLAVE_MUTANT");
    return strcmp(wanted ? wanted : built_in, name) == 0;
}

/* ---- those that the simulator has, too (consensus.c, replica.c) ---- */

__attribute__((constructor)) static void choose(void) {
#define CHOOSE(name, text, bug)                                                                                        \
    if (mutant(text)) mutant_planted = MUTANT_##name;
    MUTANTS(CHOOSE)
#undef CHOOSE
}

/* ---- fence-off: the agent obeys whoever speaks, also after a later term has, and tells nobody of that term (a master
 * that hears of one refuses by itself) ---- */

enum fence_verdict __real_fence_judge(const struct fence *highest, const uint8_t *pinned, const struct fence *offered);
enum fence_verdict __wrap_fence_judge(const struct fence *highest, const uint8_t *pinned, const struct fence *offered);

enum fence_verdict __wrap_fence_judge(const struct fence *highest, const uint8_t *pinned, const struct fence *offered) {
    enum fence_verdict verdict = __real_fence_judge(highest, pinned, offered);
    return verdict == FENCE_OLDER && mutant("fence-off") ? FENCE_NEWER : verdict;
}

int __real_hello_make(const struct agent_profile *profile, const struct store *store, const struct engine *engine,
                      bool watch_only, struct buf *ret);
int __wrap_hello_make(const struct agent_profile *profile, const struct store *store, const struct engine *engine,
                      bool watch_only, struct buf *ret);

int __wrap_hello_make(const struct agent_profile *profile, const struct store *store, const struct engine *engine,
                      bool watch_only, struct buf *ret) {
    struct fence *fence = (struct fence *)(uintptr_t)&store->fence;
    bool set = fence->set;
    if (mutant("fence-off")) fence->set = false;
    int rc = __real_hello_make(profile, store, engine, watch_only, ret);
    fence->set = set;
    return rc;
}

/* ---- read-local: a linearizable read is answered from what this master has applied ---- */

void __real_replica_read(struct replica *replica, void (*cb)(void *ctx, int status), void *ctx);
void __wrap_replica_read(struct replica *replica, void (*cb)(void *ctx, int status), void *ctx);

void __wrap_replica_read(struct replica *replica, void (*cb)(void *ctx, int status), void *ctx) {
    if (mutant("read-local"))
        cb(ctx, 0);
    else
        __real_replica_read(replica, cb, ctx);
}

/* ---- state-differs, apply-aborts: a command that has these words in it is applied as another one is, or ends the
 * program ---- */

#define MARK_DIFFERS "applied-as-another"
#define MARK_ABORTS  "applied-by-nobody"

int __real_state_admit(const struct state *state, struct command_batch *batch, const uint8_t *data, size_t len,
                       struct err *err);
int __wrap_state_admit(const struct state *state, struct command_batch *batch, const uint8_t *data, size_t len,
                       struct err *err);

int __wrap_state_admit(const struct state *state, struct command_batch *batch, const uint8_t *data, size_t len,
                       struct err *err) {
    uint8_t *mark = mutant("state-differs") ? memmem(data, len, MARK_DIFFERS, strlen(MARK_DIFFERS)) : NULL;
    if (mark) *mark = 'A'; /* the replica's own copy */
    return __real_state_admit(state, batch, data, len, err);
}

static void abort_if_marked(const uint8_t *data, size_t len) {
    if (!mutant("apply-aborts") || !memmem(data, len, MARK_ABORTS, strlen(MARK_ABORTS))) return;
    struct rlimit no_core = {0};
    (void)setrlimit(RLIMIT_CORE, &no_core);
    abort();
}

int __real_state_apply(struct state *state, uint64_t index, uint32_t n, const struct command *command,
                       struct outcome *outcome, struct effects *effects, struct err *err);
int __wrap_state_apply(struct state *state, uint64_t index, uint32_t n, const struct command *command,
                       struct outcome *outcome, struct effects *effects, struct err *err);

int __wrap_state_apply(struct state *state, uint64_t index, uint32_t n, const struct command *command,
                       struct outcome *outcome, struct effects *effects, struct err *err) {
    abort_if_marked(command->data, command->len);
    return __real_state_apply(state, index, n, command, outcome, effects, err);
}

/* The CLI replays the log with state_follow, whose own call of state_apply the linker cannot redirect. */
__typeof__(state_follow) __real_state_follow, __wrap_state_follow;

int __wrap_state_follow(struct state *state, struct command_batch *batch, uint64_t index, uint32_t n,
                        const uint8_t *data, size_t len, struct outcome *outcome, struct effects *effects,
                        struct err *err) {
    abort_if_marked(data, len);
    return __real_state_follow(state, batch, index, n, data, len, outcome, effects, err);
}
