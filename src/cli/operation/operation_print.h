/* SPDX-License-Identifier: Apache-2.0
 * Prints the plan and the report of an operation for people. */
#ifndef CONCLAVE_CLI_OPERATION_OPERATION_PRINT_H
#define CONCLAVE_CLI_OPERATION_OPERATION_PRINT_H

#include "cli/operation/operation_client.h"

void operation_plan_print(const struct service_client *c, const OperationReport *plan);
void operation_report_print(const struct service_client *c, const OperationReport *report);

#endif
