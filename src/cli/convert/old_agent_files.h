/* SPDX-License-Identifier: Apache-2.0
 * The files of an agent of 5b80e55 whose form has changed. Pure; all bytes may be anything, and errors are ERR_CORRUPT.
 *
 *   meta/fence     40 bytes: magic, version 1, cluster id, incarnation u32, term u64, CRC-32C
 *   meta/launches  as agent/store/journal.h, but a record has no count of tasks between its two ids
 *   launch         a sealed conclave.old.Launch
 *   spec           as agent/common/spec.h, but with keys for URIs, and without the sandbox
 *   kill           as agent/store/task_dir.h, but the reason and the blank before it may be missing */
#ifndef CONCLAVE_CLI_CONVERT_OLD_AGENT_FILES_H
#define CONCLAVE_CLI_CONVERT_OLD_AGENT_FILES_H

#include "agent/task/fence.h"
#include "agent/task/launch_key.h"
#include "agent/store/task_dir.h"

int old_fence_decode(const uint8_t *data, size_t len, struct fence *ret, struct err *err);

struct old_journal_record {
    enum { OLD_STARTED = 1, OLD_SETTLED, OLD_DROPPED } type;
    struct launch_key key; /* borrowed */
    uint32_t state;        /* these two are of a settled launch */
    const uint8_t *uuid;
};
typedef int (*old_journal_cb)(void *ctx, const struct old_journal_record *record, struct err *err);
/* Calls back for each record until an error. A torn last group is left out, as the old agent did. */
int old_journal_replay(const uint8_t *data, size_t len, old_journal_cb cb, void *ctx, struct err *err);

/* Appends the conclave.link.Launch of today to `ret`. The caller frees *ret_key with launch_key_done. */
int old_launch_convert(const uint8_t *data, size_t len, struct buf *ret, struct launch_key *ret_key, struct err *err);

/* Fills the empty `ret` with a spec that today's agent can read. No shim runs it, but it names the control groups in
 * which a killed shim may have left processes. */
int old_spec_convert(const uint8_t *data, size_t len, const char *sandbox, struct buf *ret, struct err *err);

int old_kill_parse(const char *text, struct kill_note *ret, struct err *err);

#endif
