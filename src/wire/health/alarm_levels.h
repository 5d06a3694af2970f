/* SPDX-License-Identifier: Apache-2.0
 * Says which alarms make a cluster degraded, so that an upgrade alone never changes its health. Pure.
 *
 * An alarm counts from the feature level of the release that brought it. Below that level it is a warning: it is shown
 * in the same way, but `conclave status` still exits with 0. A new code needs no entry here, because it belongs to the
 * level that is not released yet. */
#ifndef CONCLAVE_WIRE_HEALTH_ALARM_LEVELS_H
#define CONCLAVE_WIRE_HEALTH_ALARM_LEVELS_H

#include <stdbool.h>
#include <stdint.h>

/* Whether the code is only a warning in a cluster at this feature level. 0: the level is not known. */
bool alarm_only_warns(const char *code, uint32_t level);

#endif
