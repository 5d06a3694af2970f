/* SPDX-License-Identifier: Apache-2.0
 * The bytes of a whole state (state_snapshot, state_snapshot_begin, state_restore, state_loader_* in state.h).
 *
 *   8 bytes  "CNCLSTA4"
 *   records  {1 byte kind, 4 bytes length little endian, the record as records.h has it}
 *            globals, leader, config, masters; all other records in any order; end
 *
 * One state gives one set of records. state_snapshot writes them by kind and number, so one state gives one byte
 * string. An incremental snapshot has them in the order in which it met them. A restore builds a separate state, and
 * checks every length, range, reference and sum, and the hash. The new state replaces the old one only if all checks
 * pass. The order of the histories is in the records (completed_seq, removed_seq). */
#ifndef CONCLAVE_SCHEDULER_SNAPSHOT_H
#define CONCLAVE_SCHEDULER_SNAPSHOT_H

#define SNAPSHOT_MAGIC        "CNCLSTA4" /* the last byte is the format */
#define SNAPSHOT_MAGIC_BYTES  8
#define SNAPSHOT_RECORD_BYTES 5         /* kind and length */
#define SNAPSHOT_RECORD_MAX   (4 << 20) /* bytes of one record */

/* The kind of hash (STATE_HASH_KIND) that the end record does not name, because release e321a4b has no field for it. */
#define SNAPSHOT_HASH_KIND_UNNAMED 4

#endif
