/* SPDX-License-Identifier: Apache-2.0
 * The commands of the binary. Each is one row of the table in command.c, which usage.h explains. To add one, write its
 * function in the file of its noun, declare it here and add a row. The commands for services and jobs are in
 * service_*.c. One that only proposes a command of the log is a row of OPERATOR_COMMANDS. */
#ifndef CONCLAVE_CLI_COMMAND_H
#define CONCLAVE_CLI_COMMAND_H

#include "scheduler/state/command.h"

/* Runs the command that argv names and returns its exit status: 0, 1 for an error, or one of base/exit_status.h. */
int command_main(int argc, char **argv);

/* Each of these gets what follows its own words in argv[1..argc), and returns an exit status. */
int status_main(int argc, char **argv);
int completion_main(int argc, char **argv);
int events_main(int argc, char **argv);
int hash_main(int argc, char **argv);
int cert_ca_main(int argc, char **argv);
int cert_master_main(int argc, char **argv);
int cert_agent_main(int argc, char **argv);
int cert_show_main(int argc, char **argv);
int login_main(int argc, char **argv);
int logout_main(int argc, char **argv);
int user_add_main(int argc, char **argv);
int user_ls_main(int argc, char **argv);
int user_show_main(int argc, char **argv);
int user_grant_main(int argc, char **argv);
int user_revoke_main(int argc, char **argv);
int user_token_main(int argc, char **argv);
int user_rm_main(int argc, char **argv);
int user_import_main(int argc, char **argv);
int audit_main(int argc, char **argv);
int config_get_main(int argc, char **argv);
int config_set_main(int argc, char **argv);
int log_ls_main(int argc, char **argv);
int log_show_main(int argc, char **argv);
int log_verify_main(int argc, char **argv);
int log_tail_main(int argc, char **argv);
int log_grep_main(int argc, char **argv);
int log_stat_main(int argc, char **argv);
int log_export_main(int argc, char **argv);
int state_show_main(int argc, char **argv);
int state_diff_main(int argc, char **argv);
int task_history_main(int argc, char **argv);
int snapshot_save_main(int argc, char **argv);
int snapshot_ls_main(int argc, char **argv);
int snapshot_inspect_main(int argc, char **argv);
int snapshot_verify_main(int argc, char **argv);
int snapshot_restore_main(int argc, char **argv);
int recover_plan_main(int argc, char **argv);
int recover_apply_main(int argc, char **argv);
int members_ls_main(int argc, char **argv);
int members_add_main(int argc, char **argv);
int members_promote_main(int argc, char **argv);
int members_demote_main(int argc, char **argv);
int members_remove_main(int argc, char **argv);
int members_replace_main(int argc, char **argv);
int members_transfer_main(int argc, char **argv);
int volume_ls_main(int argc, char **argv);
int volume_show_main(int argc, char **argv);
int volume_save_main(int argc, char **argv);
int volume_load_main(int argc, char **argv);
int volume_rm_main(int argc, char **argv);
int volume_move_main(int argc, char **argv);
int volume_choose_main(int argc, char **argv);
int volume_abandon_main(int argc, char **argv);
int task_ls_main(int argc, char **argv);
int task_show_main(int argc, char **argv);
int task_stats_main(int argc, char **argv);
int task_exec_main(int argc, char **argv);
int task_attach_main(int argc, char **argv);
int task_logs_main(int argc, char **argv);
int agent_ls_main(int argc, char **argv);
int framework_ls_main(int argc, char **argv);
int run_main(int argc, char **argv);
int up_main(int argc, char **argv);
int down_main(int argc, char **argv);
int ps_main(int argc, char **argv);
int inspect_main(int argc, char **argv);
int why_main(int argc, char **argv);
int logs_main(int argc, char **argv);
int scale_main(int argc, char **argv);
int update_main(int argc, char **argv);
int rollback_main(int argc, char **argv);
int restart_main(int argc, char **argv);
int stop_main(int argc, char **argv);
int history_main(int argc, char **argv);
int doctor_main(int argc, char **argv);
int bundle_main(int argc, char **argv);
int upgrade_check_main(int argc, char **argv);
int upgrade_convert_main(int argc, char **argv);
int job_run_main(int argc, char **argv);
int job_ls_main(int argc, char **argv);
int job_history_main(int argc, char **argv);
int init_main(int argc, char **argv);
int join_main(int argc, char **argv);
int join_token_create_main(int argc, char **argv);
int join_token_ls_main(int argc, char **argv);
int join_token_revoke_main(int argc, char **argv);
int config_check_main(int argc, char **argv);
int release_networks_main(int argc, char **argv);
int dev_main(int argc, char **argv);
int dev_up_main(int argc, char **argv);
int dev_status_main(int argc, char **argv);
int dev_kill_main(int argc, char **argv);
int dev_stop_main(int argc, char **argv);
int dev_pause_main(int argc, char **argv);
int dev_resume_main(int argc, char **argv);
int dev_down_main(int argc, char **argv);
int dev_clean_main(int argc, char **argv);

#define OPERATOR_DECLARE(field, noun, verb, ...) int noun##_##verb##_main(int argc, char **argv);
OPERATOR_COMMANDS(OPERATOR_DECLARE) /* operate.c */
#undef OPERATOR_DECLARE

#endif
