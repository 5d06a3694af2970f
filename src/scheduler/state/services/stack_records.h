/* SPDX-License-Identifier: Apache-2.0
 * The tables of the three records that stacks.h explains. records.h describes the format. */
#ifndef CONCLAVE_SCHEDULER_STATE_SERVICES_STACK_RECORDS_H
#define CONCLAVE_SCHEDULER_STATE_SERVICES_STACK_RECORDS_H

#define STACK_RECORD(X)                                                                                                \
    X(1, number, U64)                                                                                                  \
    X(2, role, TEXT)                                                                                                   \
    X(3, name, TEXT)                                                                                                   \
    X(4, edited, FLAG)           /* a service was updated or scaled after the latest revision */                       \
    X(5, removed_wall_ms, U64)   /* 0: it has services */                                                              \
    X(920, ticket, U64)          /* of the latest manual rollback */                                                   \
    X(1020, tested_wall_ms, U64) /* these three describe its last restore test (backups/restore_tests.h); 0: none */   \
    X(1021, test_duration_ms, U64)                                                                                     \
    X(1022, test_error, TEXT)                                                                                          \
    X(1310, point_floor, U64)   /* restore points up to this number belong to a deleted history */                     \
    X(1320, removed_index, U64) /* of the entry that removed it; 0: it has services, or that was below level 6 */

#define REVISION_RECORD(X)                                                                                             \
    X(1, number, U64)                                                                                                  \
    X(2, stack, U64)                                                                                                   \
    X(3, ordinal, U64) /* 1, 2, 3 in each stack */                                                                     \
    X(4, action, U32)  /* enum revision_action */                                                                      \
    X(5, status, U32)  /* enum revision_status */                                                                      \
    X(6, members, BLOB)                                                                                                \
    X(7, base, U64)     /* ordinal of the revision that a rollback returns to, or 0 */                                 \
    X(8, restored, U64) /* of a rollback: ordinal of its target */                                                     \
    X(9, ticket, U64)                                                                                                  \
    X(10, atomic, FLAG)                                                                                                \
    X(11, creates, FLAG) /* the stack had no services before */                                                        \
    X(12, created_wall_ms, U64)                                                                                        \
    X(13, user, TEXT)                                                                                                  \
    X(14, message, TEXT)                                                                                               \
    X(15, commit, TEXT)                                                                                                \
    X(16, repository, TEXT)                                                                                            \
    X(17, failure, TEXT)                                                                                               \
    X(18, notes, TEXT)          /* one per line */                                                                     \
    X(940, data_ticket, U64)    /* of a rollback with data: the ticket in the points that it set aside */              \
    X(941, data_restored, FLAG) /* that rollback has replaced all of its data */                                       \
    X(942, point_count, U32)    /* volumes whose data was saved right before this revision */                          \
    X(1320, directory, TEXT)    /* of the Compose file in `repository`; "." for its root */

/* The fields that a saved version keeps of VERSION_RECORD, and those that it adds. */
#define SAVED_VERSION_RECORD(X) SAVED_VERSION_KEPT(X) SAVED_VERSION_ADDED(X)
#define SAVED_VERSION_KEPT(X)                                                                                          \
    X(1, number, U64)                                                                                                  \
    X(3, ordinal, U64)                                                                                                 \
    X(4, spec, SERVICE_SPEC)                                                                                           \
    X(131, digest, TEXT)                                                                                               \
    X(135, root_right, FLAG)                                                                                           \
    X(250, keeps_image_volumes, FLAG)                                                                                  \
    X(251, image_volumes, TEXT)                                                                                        \
    X(281, succeeded, FLAG)                                                                                            \
    X(390, knows_paths, FLAG)                                                                                          \
    X(391, stays_with_paths, FLAG)                                                                                     \
    X(392, remote_paths, TEXT)                                                                                         \
    X(440, keeps_files, FLAG)                                                                                          \
    X(441, written_files, TEXT)                                                                                        \
    X(700, wrote_index, U64)                                                                                           \
    X(701, origin, U64)
#define SAVED_VERSION_ADDED(X)                                                                                         \
    X(710, role, TEXT)                                                                                                 \
    X(711, name, TEXT)       /* of its service */                                                                      \
    X(712, secret_last, U64) /* a secret with a higher number only has the name of one that it mounted */              \
    X(713, holds_secrets, FLAG)

#endif
