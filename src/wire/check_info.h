/* SPDX-License-Identifier: Apache-2.0
 * Reads TaskInfo.check, which is run like a health check. Pure. */
#ifndef CONCLAVE_WIRE_CHECK_INFO_H
#define CONCLAVE_WIRE_CHECK_INFO_H

#include "wire/health_check.h"

/* Returns ERR_INVALID with the field named. */
int check_info_read(const Mesos__V1__CheckInfo *from, struct health_check *ret, struct err *err);

#endif
