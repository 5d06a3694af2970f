/* SPDX-License-Identifier: Apache-2.0
 * Checks the calls that look inside a container, and turns them into frames for a switchboard. Pure. */
#ifndef CONCLAVE_AGENT_API_NESTED_FRAMES_H
#define CONCLAVE_AGENT_API_NESTED_FRAMES_H

#include "agent/shim/nested.h"
#include "wire/encoding.h"
#include "wire/nested_call.h"
#include "wire/recordio.h"

#define NESTED_PARENT_MISSING "Expecting 'container_id.parent' to be present: only masters launch and kill tasks"
#define NESTED_RECORD_MAX     (64u << 10) /* bytes of one record of ATTACH_CONTAINER_INPUT */

/* Writes the name of a nested container's file. */
void nested_file_name(const char *id, char ret[NESTED_NAME_LEN + 1]);
/* Appends the first frame of the call's connection. An error says what is wrong with the call. */
int nested_request_frame(const struct nested_call *call, struct buf *ret, struct err *err);
/* Appends the frame for one record of ATTACH_CONTAINER_INPUT. A heartbeat has none, and the first record needs none. */
int nested_input_frame(struct recordio_record record, enum encoding encoding, bool first, struct buf *ret,
                       struct err *err);
/* Whether enough of a RecordIO body has come to judge its first record. */
bool nested_input_begun(const uint8_t *body, size_t len);

#endif
