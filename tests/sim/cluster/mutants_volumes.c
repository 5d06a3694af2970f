/* SPDX-License-Identifier: Apache-2.0
 * Planted bugs of kept volumes. The linker puts these functions in front of the real ones (mutants.c). WRITERS_OVERLAP
 * is in mutants_services.c. */
#include "../../mutants/mutant.h"
#include "scheduler/state/volumes/homes.h"
#include "scheduler/state/volumes/inventory.h"

__typeof__(slot_home) __real_slot_home, __wrap_slot_home;
__typeof__(slot_may_start_at) __real_slot_may_start_at, __wrap_slot_may_start_at;
__typeof__(slot_earlier_writer) __real_slot_earlier_writer, __wrap_slot_earlier_writer;
__typeof__(volume_awaits_seal) __real_volume_awaits_seal, __wrap_volume_awaits_seal;
__typeof__(found_is_news) __real_found_is_news, __wrap_found_is_news;

struct home __wrap_slot_home(const struct state *state, const struct slot *slot) {
    return MUTANT(HOME_IGNORED) ? (struct home){.kind = HOME_ANY} : __real_slot_home(state, slot);
}

const struct task *__wrap_slot_earlier_writer(const struct state *state, const struct slot *slot,
                                              const struct agent *agent) {
    const struct task *task = __real_slot_earlier_writer(state, slot, agent);
    return MUTANT(LOST_WRITER_IGNORED) && task != NULL && task->number != slot->old_task ? NULL : task;
}

/* The real one calls the two above within its own file, where the linker cannot step in. */
bool __wrap_slot_may_start_at(const struct state *state, const struct slot *slot, const struct agent *agent) {
    if (!MUTANT(HOME_IGNORED) && !MUTANT(LOST_WRITER_IGNORED)) return __real_slot_may_start_at(state, slot, agent);
    const struct home home = __wrap_slot_home(state, slot);
    return (home.kind == HOME_ANY || (home.kind == HOME_AT && home.agent == agent)) &&
           volumes_obstacle(state, state_version(state, slot->version), agent).kind == OBSTACLE_NONE &&
           __wrap_slot_earlier_writer(state, slot, agent) == NULL;
}

const struct volume *__wrap_volume_awaits_seal(const struct state *state, const struct volume *volume) {
    return MUTANT(SEAL_UNAWAITED) ? NULL : __real_volume_awaits_seal(state, volume);
}

/* The leader asks this of each entry that it then proposes. */
bool __wrap_found_is_news(const struct state *state, const struct agent *agent,
                          const Conclave__Log__VolumeFound *found) {
    if (MUTANT(HOME_EARLY) && found->condition == FOUND(ARRIVING) && found->bytes > 0)
        ((Conclave__Log__VolumeFound *)found)->condition = FOUND(ARRIVED);
    return __real_found_is_news(state, agent, found);
}
