/* SPDX-License-Identifier: Apache-2.0
 * Planted bugs for mode l. The linker puts these functions in front of the real ones (mutants.c). */
#include "../../mutants/mutant.h"
#include "scheduler/reader/survival/contention.h"
#include "scheduler/reader/survival/images.h"
#include "scheduler/reader/survival/risks.h"
#include "scheduler/reader/survival/successor.h"

__typeof__(risk_of) __real_risk_of, __wrap_risk_of;
__typeof__(room_search) __real_room_search, __wrap_room_search;
__typeof__(successor_wait) __real_successor_wait, __wrap_successor_wait;
__typeof__(image_judge) __real_image_judge, __wrap_image_judge;
__typeof__(contention_judge) __real_contention_judge, __wrap_contention_judge;

struct place __wrap_contention_judge(const struct contention *c, struct rooms *rooms, const struct version *version,
                                     struct place found) {
    return MUTANT(ROOM_ASSUMED) ? found : __real_contention_judge(c, rooms, version, found);
}

void __wrap_image_judge(const struct view *view, const struct version *version, struct outage *outage) {
    if (!MUTANT(IMAGE_ASSUMED)) __real_image_judge(view, version, outage);
}

enum risk_level __wrap_risk_of(const struct view *view, const struct service *service, struct buf *ret_text) {
    enum risk_level level = __real_risk_of(view, service, ret_text);
    if (MUTANT(FIRST_SYNC_PAGES) && level == RISK_EXPECTED) return RISK_PROBLEM;
    if (MUTANT(FIRST_SYNC_PROTECTS) && level == RISK_EXPECTED) {
        buf_clear(ret_text);
        return RISK_NONE;
    }
    return MUTANT(RISK_ONLY_NOTED) && level == RISK_PROBLEM ? RISK_EXPECTED : level;
}

struct place __wrap_room_search(struct rooms *rooms, const struct version *version, bool thorough) {
    struct place place = __real_room_search(rooms, version, thorough);
    if (MUTANT(ROOM_ASSUMED) && place.why.misfit == MISFIT_FULL) place.result = PLACE_FOUND;
    return place;
}

struct outage __wrap_successor_wait(const struct view *view, const struct slot *slot, const struct task *copy) {
    struct outage o = __real_successor_wait(view, slot, copy);
    if (MUTANT(VOLUME_ASSUMED) && o.cause == CAUSE_HOME)
        return (struct outage){.service = o.service, .ms = SWAP_MS, .cause = CAUSE_SILENCE};
    return o;
}
