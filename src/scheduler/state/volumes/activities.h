/* SPDX-License-Identifier: Apache-2.0
 * Answers whether a volume is busy: what is happening to it, and what that means for each operation. Pure.
 *
 * apply depends on the table, so a released verdict can change only with a new feature level. The page
 * docs/reference/VOLUME-OPERATIONS.md is generated from the two lists. */
#ifndef CONCLAVE_SCHEDULER_STATE_VOLUMES_ACTIVITIES_H
#define CONCLAVE_SCHEDULER_STATE_VOLUMES_ACTIVITIES_H

#include "scheduler/state/volumes/volumes.h"

/* X(name, heading in the manual) */
#define VOLUME_ACTIVITIES(X)                                                                                           \
    X(MOVING, "Moving")                                                                                                \
    X(ARRIVED, "Arrived")                                                                                              \
    X(RESTORING, "Restoring")                                                                                          \
    X(HELD, "Held")                                                                                                    \
    X(INCOMPLETE, "Partly restored")                                                                                   \
    X(CONVERTING, "Converting")                                                                                        \
    X(UNCONFIRMED, "Unconfirmed")                                                                                      \
    X(WAITING, "Waiting")

/* X(name, heading in the manual, a verdict for each activity in the order above) */
#define VOLUME_OPERATIONS(X)                                                                                           \
    X(START, "Start a task", WAIT, ALLOW, ALLOW, WAIT, ALLOW, ALLOW, WAIT, ALLOW)                                      \
    X(CONVERT, "Convert or grow", WAIT, ALLOW, ALLOW, ALLOW, ALLOW, ALLOW, WAIT, ALLOW)                                \
    X(FAIL_OVER, "Fail over", ALLOW, ALLOW, ALLOW, ALLOW, ALLOW, WAIT, WAIT, ALLOW)                                    \
    X(MOVE, "Move or drain", REJECT, ALLOW, REJECT, REJECT, ALLOW, REJECT, REJECT, REJECT)                             \
    X(SNAPSHOT, "Take a snapshot", REJECT, WAIT, REJECT, ALLOW, REJECT, REJECT, REJECT, REJECT)                        \
    X(SCHEDULE, "Scheduled snapshot", WAIT, WAIT, WAIT, ALLOW, REJECT, WAIT, WAIT, REJECT)                             \
    X(RUNNING_SNAPSHOT, "A running snapshot", ALLOW, ALLOW, ALLOW, ABORT, ALLOW, ABORT, ABORT, ALLOW)                  \
    X(RESTORE, "Restore", REJECT, WAIT, REJECT, ALLOW, ALLOW, REJECT, REJECT, REJECT)                                  \
    X(RUNNING_RESTORE, "A running restore", ALLOW, ALLOW, ALLOW, ALLOW, ALLOW, ABORT, ABORT, ALLOW)                    \
    X(RECOVER, "Restore as missing", REJECT, ALLOW, REJECT, ALLOW, ALLOW, ALLOW, ALLOW, ALLOW)                         \
    X(REMOVE, "Remove or set aside", REJECT, ALLOW, REJECT, ALLOW, ALLOW, ALLOW, ALLOW, ALLOW)                         \
    X(ADOPT, "Give to a framework", REJECT, ALLOW, REJECT, REJECT, ALLOW, ALLOW, ALLOW, ALLOW)

#define ACTIVITY_INDEX(name, heading) ACTIVITY_INDEX_##name,
enum { VOLUME_ACTIVITIES(ACTIVITY_INDEX) ACTIVITY_COUNT };
#undef ACTIVITY_INDEX
#define ACTIVITY(name) (1u << ACTIVITY_INDEX_##name)

#define OPERATION_NAME(name, ...) VOLUME_TO_##name,
enum volume_operation { VOLUME_OPERATIONS(OPERATION_NAME) VOLUME_OPERATION_COUNT };
#undef OPERATION_NAME

/* Each returns a set of ACTIVITY bits. */
unsigned volume_activities(const struct volume *volume);
/* The volume's activities that do not allow the operation. */
unsigned volume_blockers(const struct volume *volume, enum volume_operation operation);
/* Those of them for whose end the operation waits. */
unsigned volume_awaited(const struct volume *volume, enum volume_operation operation);

#endif
