/* SPDX-License-Identifier: Apache-2.0
 * Puts the files that `up` has shipped into their volume, and later each edit of them, as long as no copy has changed
 * anything there (agent/volumes/disk/shipped.h). Other containers may have the volume mounted, so it is changed in
 * place, each file by a rename. After a crash the next launch goes on.
 *
 * In a volume with nested mounts (Tree.per_file), the rule applies to each file separately. Otherwise a database in a
 * subdirectory would block all edits of the source code around it. New files there get the owner of their directory.
 *
 * A service brings files only if they differ from those that it brought before. So a rollback takes an edit back, and
 * the restart of a service that has not been updated does not. The files of a one-off command are only a draft, which
 * the next task replaces with its own. */
#ifndef CONCLAVE_AGENT_PREPARE_SHIPPED_FILES_H
#define CONCLAVE_AGENT_PREPARE_SHIPPED_FILES_H

#include "agent/prepare/job.h"

/* Returns the directory or the single file that the task brings for this named volume, or NULL. */
const Conclave__Secrets__Item *shipped_item(const struct job *job, const struct container_volume *v);
/* The caller has locked the notes. */
int shipped_files_put(const struct job *job, const Conclave__Secrets__Item *item, int notes, int directory,
                      struct err *err);
/* Returns the descriptor of the single file, or an error. */
int shipped_file_open(int directory, struct err *err);

#endif
