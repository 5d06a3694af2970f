/* SPDX-License-Identifier: Apache-2.0
 * Prints the plan and the report of a drill for people. */
#ifndef CONCLAVE_CLI_CLUSTER_DRILL_PRINT_H
#define CONCLAVE_CLI_CLUSTER_DRILL_PRINT_H

#include "cli/service/client.h"

typedef Conclave__DrillApi__Drill DrillReport;

void drill_plan_print(const struct service_client *c, const DrillReport *plan);
void drill_report_print(const struct service_client *c, const DrillReport *report);

#endif
