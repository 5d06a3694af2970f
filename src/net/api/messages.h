/* SPDX-License-Identifier: Apache-2.0
 * The messages that operations.def can name. */
#ifndef CONCLAVE_NET_API_MESSAGES_H
#define CONCLAVE_NET_API_MESSAGES_H

#include "conclave/admin.pb-c.h"
#include "conclave/backup_api.pb-c.h"
#include "conclave/batch_api.pb-c.h"
#include "conclave/catalog.pb-c.h"
#include "conclave/deployments.pb-c.h"
#include "conclave/drill_api.pb-c.h"
#include "conclave/history.pb-c.h"
#include "conclave/images.pb-c.h"
#include "conclave/incident_api.pb-c.h"
#include "conclave/join.pb-c.h"
#include "conclave/log.pb-c.h"
#include "conclave/maintenance.pb-c.h"
#include "conclave/operation_api.pb-c.h"
#include "conclave/output.pb-c.h"
#include "conclave/point_api.pb-c.h"
#include "conclave/recovery_api.pb-c.h"
#include "conclave/rotation.pb-c.h"
#include "conclave/roles.pb-c.h"
#include "conclave/roll_api.pb-c.h"
#include "conclave/secrets.pb-c.h"
#include "conclave/sites.pb-c.h"
#include "conclave/stacks.pb-c.h"
#include "conclave/tools.pb-c.h"

#endif
