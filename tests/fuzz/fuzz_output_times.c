/* SPDX-License-Identifier: Apache-2.0
 * The file of an output's times, as a full disk or a power cut may leave it. The input is three numbers of a question,
 * and then both that file and the output. The answer must be a Times whose offsets lie within the output. */
#include <sys/mman.h>
#include <unistd.h>

#include "agent/api/times.h"
#include "base/check.h"
#include "conclave/output.pb-c.h"
#include "wire/json.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct times_question question;
    ProtobufCMessage *message = NULL;
    struct json_writer w;
    struct arena arena;
    struct buf text;
    if (size < sizeof question) return 0;
    memcpy(&question, data, sizeof question);
    size -= sizeof question;
    int fd = memfd_create("output", MFD_CLOEXEC);
    CHECK(fd >= 0 && write(fd, data + sizeof question, size) == (ssize_t)size);
    buf_init(&text, 1u << 20);
    arena_init(&arena, 1u << 20);
    json_writer_init(&w, &text);
    output_times_write(&w, &(struct output_log){fd, fd}, &question);
    CHECK(json_writer_finish(&w) == 0);
    CHECK(json_parse(&conclave__output__times__descriptor, text.data, text.len, &arena, &message, NULL) == 0);
    const Conclave__Output__Times *times = (const Conclave__Output__Times *)message;
    CHECK(times->size == size && times->begin <= size && times->end <= size && times->next <= size);
    CHECK(times->n_offsets == times->n_wall_us && times->n_offsets <= OUTPUT_MARKS_MAX);
    arena_done(&arena);
    buf_done(&text);
    (void)close(fd);
    return 0;
}
