/* SPDX-License-Identifier: Apache-2.0
 * The two commands that most of a busy log consists of, TaskReport and TaskAcknowledge, written and read by hand
 * (wire/canonical.h). All that it takes is of feature level 1. Used by command.c. */
#ifndef CONCLAVE_SCHEDULER_COMMAND_CODEC_H
#define CONCLAVE_SCHEDULER_COMMAND_CODEC_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "conclave/log.pb-c.h"
#include "wire/canonical.h"

/* Storage for one decoded command. Its texts follow each other in `texts`. */
struct command_room {
    Conclave__Log__Command command;
    union {
        struct {
            Conclave__Log__TaskReport report;
            Conclave__Log__LaunchId launch;
        };
        Conclave__Log__TaskAcknowledge acknowledge;
    };
    size_t texts_len;
    char texts[3 * (CANONICAL_TEXT_MAX + 1)];
};

/* The command, in *room and pointing into `data`; or NULL: another command, or not canonical: protobuf-c decides. */
Conclave__Log__Command *command_codec_decode(struct command_room *room, const uint8_t *data, size_t len);
/* The bytes of the room, from its beginning, that the decoded command needs. */
size_t command_room_used(const struct command_room *room);

/* Most that command_codec_encode writes of it; 0: it does not know this command. */
size_t command_codec_bound(const Conclave__Log__Command *command);
/* Writes what protobuf-c's pack would; returns its length. */
size_t command_codec_encode(const Conclave__Log__Command *command, uint8_t *ret);

#endif
