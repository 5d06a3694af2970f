/* SPDX-License-Identifier: Apache-2.0
 * The stream between a backup worker and its parent, a socket on the worker's standard input. Both are the same binary.
 *
 *   to the worker     a deadline, a frame with the Request, and then any number of later deadlines
 *   from the worker   frames with a Report; the last one has the result
 *
 * A deadline is a u64 in milliseconds of the boot clock. A frame is a u32 length and a protobuf message. Integers are
 * little-endian. The end of the parent's stream cancels the operation. */
#ifndef CONCLAVE_BACKUP_WORKER_PROTOCOL_H
#define CONCLAVE_BACKUP_WORKER_PROTOCOL_H

#include "base/buf.h"
#include "wire/protobuf.h"

#define WORKER_FRAME_MAX (256u << 20)

static inline int worker_frame_append(struct buf *stream, const ProtobufCMessage *message) {
    int rc = buf_append_u32(stream, (uint32_t)protobuf_c_message_get_packed_size(message));
    return rc ? rc : protobuf_print(message, stream);
}

#endif
