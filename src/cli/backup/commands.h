/* SPDX-License-Identifier: Apache-2.0
 * The directory cli/backup saves, checks and restores snapshots, and recovers a cluster that has lost its majority. */
#ifndef CONCLAVE_CLI_BACKUP_COMMANDS_H
#define CONCLAVE_CLI_BACKUP_COMMANDS_H

int snapshot_save_main(int argc, char **argv);
int snapshot_ls_main(int argc, char **argv);
int snapshot_inspect_main(int argc, char **argv);
int snapshot_verify_main(int argc, char **argv);
int snapshot_restore_main(int argc, char **argv);
int recover_plan_main(int argc, char **argv);
int recover_apply_main(int argc, char **argv);

#endif
