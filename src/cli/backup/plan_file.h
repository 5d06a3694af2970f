/* SPDX-License-Identifier: Apache-2.0
 * The plan of a recovery as a file. Its first line is JSON (conclave.tools.RecoverPlan), which an operator reviews. Its
 * second line is a CRC-32C of the first, so that a plan that was edited or cut off is refused. */
#ifndef CONCLAVE_CLI_BACKUP_PLAN_FILE_H
#define CONCLAVE_CLI_BACKUP_PLAN_FILE_H

#include "base/buf.h"
#include "base/err.h"
#include "conclave/tools.pb-c.h"
#include "consensus/replica.h"
#include "wire/arena.h"

#define PLAN_BYTES_MAX       (1u << 20)
#define PLAN_FORMAT          "conclave-recover"
#define PLAN_VERSION         1u
#define PLAN_DIRECTORIES_MAX REPLICA_MEMBERS_MAX

int plan_print(const Conclave__Tools__RecoverPlan *plan, struct buf *ret);
/* Reads a plan into the arena. ERR_CORRUPT: this is no plan, or it was changed; ERR_INCOMPATIBLE: it has another
 * version.
 *
 * A plan that is returned is sound. It has 1 to PLAN_DIRECTORIES_MAX directories, and each belongs to exactly one
 * member. No id and no directory comes twice. The chosen node is among them, and all positions are possible. */
int plan_parse(const uint8_t *data, size_t len, struct arena *arena, Conclave__Tools__RecoverPlan **ret,
               struct err *err);

#endif
