/* SPDX-License-Identifier: Apache-2.0
 * The files from which the packages of Mesos make a command line, by their script mesos-init-wrapper:
 *
 *   /etc/mesos/zk                      the address of ZooKeeper
 *   /etc/default/mesos, mesos-master   variables for the shell: MESOS_<NAME>, and short ones such as IP and PORT
 *   /etc/mesos-master/NAME             the value of --NAME; a file ?NAME is the switch --NAME
 *   /etc/mesos-agent/attributes/NAME   one attribute, and likewise in resources/
 *
 * The files of an agent are called mesos-agent or mesos-slave. Nothing is run: a line that needs a shell is refused. */
#ifndef CONCLAVE_CLI_MESOS_ETC_H
#define CONCLAVE_CLI_MESOS_ETC_H

#include "cli/mesos/translation.h"

/* Gives the translation what the files below its root have for its program. Returns false if it has no files. */
bool etc_read(struct translation *t);
/* The same for the text of one file of variables, which refusals call `path`. */
void etc_variables_read(struct translation *t, const char *path, const char *text);

#endif
