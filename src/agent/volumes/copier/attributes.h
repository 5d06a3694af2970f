/* SPDX-License-Identifier: Apache-2.0
 * The extended attributes and ACLs of one entry, between the disk and a tar.
 *
 * An ACL is written twice: as text, which other programs read, and as the kernel's attribute, because libarchive cannot
 * read ids above 2^31 from the text. The attribute prevails. */
#ifndef CONCLAVE_AGENT_VOLUMES_COPIER_ATTRIBUTES_H
#define CONCLAVE_AGENT_VOLUMES_COPIER_ATTRIBUTES_H

#include <archive_entry.h>
#include <stdbool.h>

/* These return 0 or an errno. `path` is followed, so one in /proc/self/fd serves for every type of file. */

/* E2BIG: they are more than a reader of tars takes. */
int attributes_read(const char *path, struct archive_entry *entry);
/* Without `privileges` it gives only those in `user.`. The file has its owner already, and gets its mode next. */
int attributes_give(const char *path, struct archive_entry *entry, bool privileges);
/* The file has its mode already. */
int acls_give(const char *path, struct archive_entry *entry);

#endif
