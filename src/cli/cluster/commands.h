/* SPDX-License-Identifier: Apache-2.0
 * The directory cli/cluster shows and changes masters, agents, frameworks and settings, and judges the health of the
 * cluster. */
#ifndef CONCLAVE_CLI_CLUSTER_COMMANDS_H
#define CONCLAVE_CLI_CLUSTER_COMMANDS_H

#include "scheduler/state/command.h"

int status_main(int argc, char **argv);
int hash_main(int argc, char **argv);
int config_get_main(int argc, char **argv);
int config_set_main(int argc, char **argv);
int members_ls_main(int argc, char **argv);
int members_add_main(int argc, char **argv);
int members_promote_main(int argc, char **argv);
int members_demote_main(int argc, char **argv);
int members_remove_main(int argc, char **argv);
int members_replace_main(int argc, char **argv);
int members_transfer_main(int argc, char **argv);
int agent_ls_main(int argc, char **argv);
int agent_demand_main(int argc, char **argv);
int agent_release_brake_main(int argc, char **argv);
int maintenance_ls_main(int argc, char **argv);
int maintenance_add_main(int argc, char **argv);
int maintenance_cancel_main(int argc, char **argv);
int maintenance_down_main(int argc, char **argv);
int maintenance_up_main(int argc, char **argv);
int framework_ls_main(int argc, char **argv);
int reservation_ls_main(int argc, char **argv);
int reservation_add_main(int argc, char **argv);
int reservation_release_main(int argc, char **argv);
int role_ls_main(int argc, char **argv);
int role_show_main(int argc, char **argv);
int role_set_main(int argc, char **argv);
int role_reset_main(int argc, char **argv);
int doctor_main(int argc, char **argv);
int bundle_main(int argc, char **argv);
int upgrade_check_main(int argc, char **argv);

#define OPERATOR_DECLARE(field, noun, verb, ...) int noun##_##verb##_main(int argc, char **argv);
OPERATOR_COMMANDS(OPERATOR_DECLARE) /* operate.c */
#undef OPERATOR_DECLARE

#endif
