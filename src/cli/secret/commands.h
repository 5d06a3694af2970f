/* SPDX-License-Identifier: Apache-2.0
 * The directory cli/secret has the commands that list, set, show and remove secrets and configs. */
#ifndef CONCLAVE_CLI_SECRET_COMMANDS_H
#define CONCLAVE_CLI_SECRET_COMMANDS_H

int secret_ls_main(int argc, char **argv);
int secret_set_main(int argc, char **argv);
int secret_show_main(int argc, char **argv);
int secret_rm_main(int argc, char **argv);

#endif
