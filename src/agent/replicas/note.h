/* SPDX-License-Identifier: Apache-2.0
 * The file `note` of a side. Writes may stay suspended until a new note is on the disk, so that must work on a full
 * one: the file has a fixed size, and is overwritten in place. It has the note twice. The second slot is written when
 * the first is on the disk, so one is always whole, and neither is older than what the agent has acted on. Pure. */
#ifndef CONCLAVE_AGENT_REPLICAS_NOTE_H
#define CONCLAVE_AGENT_REPLICAS_NOTE_H

#include "agent/replicas/side.h"

#define NOTE_MAGIC      0x52534e43u /* "CNSR" */
#define NOTE_SLOT_BYTES ((size_t)4096)
#define NOTE_FILE_BYTES (2 * NOTE_SLOT_BYTES)

/* A slot is sealed (agent/common/sealed.h). It has a length, a conclave.link.ReplicaNote, and zeros. */
void note_encode(const struct side_note *note, const char *boot_id, uint8_t ret[NOTE_SLOT_BYTES]);
/* Reads the first whole slot. A note of another boot is not `intact`. Returns false if all are damaged. */
bool note_decode(const uint8_t *file, size_t len, const char *boot_id, struct side_note *ret);

#endif
