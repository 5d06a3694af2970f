/* SPDX-License-Identifier: Apache-2.0
 * Lists the driver of each kind of operation. */
#include "scheduler/operations/certs/cert_rotation.h"
#include "scheduler/operations/keys/key_rotation.h"
#include "scheduler/operations/operations.h"
#include "scheduler/operations/roll/roll.h"
#include "scheduler/operations/removal/removal.h"

const struct op_driver *op_driver_of(enum op_kind kind) {
    static const struct op_driver *const drivers[OP_KINDS] = {
        [OP_DRILL] = NULL, /* scheduler/drills drives it */
        [OP_ROLL] = &roll_driver,
        [OP_UPGRADE] = &roll_driver,
        [OP_SCHEDULE] = &schedule_driver,
        [OP_CERT_ROTATE] = &cert_rotation_driver,
        [OP_KEY_ROTATE] = &key_rotation_driver,
        [OP_HOST_REMOVE] = &removal_driver,
    };
    return drivers[kind];
}
