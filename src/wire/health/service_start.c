/* SPDX-License-Identifier: Apache-2.0 */
#include "wire/health/service_start.h"

struct start_steps start_steps_of(const struct start_facts *facts, bool recreates) {
    if (facts->is_active && !facts->is_stopped && !facts->is_backing_off && !recreates)
        return (struct start_steps){.retries = facts->has_unsuccessful};
    bool stops = facts->is_stopped || facts->is_job ? facts->is_active : !facts->is_running;
    return (struct start_steps){
        .stops = stops, .restarts = stops || facts->is_stopped || !facts->is_job, .runs = facts->runs_once};
}
