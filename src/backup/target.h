/* SPDX-License-Identifier: Apache-2.0
 * The URL of a backup target, its storage credentials, and the names of the repositories in it.
 *
 *   /DIRECTORY
 *   s3:[http[s]://]HOST[:PORT]/BUCKET[/PREFIX]
 *   sftp:USER@HOST:PATH   or   sftp://USER@HOST[:PORT]/PATH
 *   rest:http[s]://HOST[:PORT][/PATH]
 *
 * This is restic's syntax, except that a URL never contains a password. It is therefore safe to print. */
#ifndef CONCLAVE_BACKUP_TARGET_H
#define CONCLAVE_BACKUP_TARGET_H

#include <stdint.h>

#include "base/err.h"
#include "conclave/backup_target.pb-c.h"
#include "wire/arena.h"

#define BACKUP_URL_MAX               1024
#define BACKUP_CREDENTIALS_MAX       (64u << 10) /* packed bytes */
#define BACKUP_REPOSITORY_NAME_BYTES 104

enum backup_backend { BACKUP_DIRECTORY, BACKUP_S3, BACKUP_SFTP, BACKUP_REST };

struct backup_url {
    enum backup_backend backend;
    char text[BACKUP_URL_MAX + 1]; /* without trailing slashes */
    char user[65];                 /* only for SFTP */
    char host[256];                /* empty for a directory */
    uint16_t port;                 /* 0: the default */
};

/* ERR_INVALID. The error does not repeat the text, which may contain a password. */
int backup_url_parse(const char *text, struct backup_url *ret, struct err *err);
/* Checks the URL, and that the credentials (which may be NULL) are allowed and sufficient for it. ERR_INVALID. */
int backup_target_check(const char *url, const Conclave__Backup__Credentials *credentials, struct err *err);

/* The values of --ssh-key, --known-hosts and --storage-ca; each may be NULL. */
struct backup_credential_files {
    const char *ssh_key, *known_hosts, *ca_certificate;
};

/* For the CLI: collects the URL's credentials from this process's environment and from the files, and checks them. */
int backup_credentials_collect(const char *url, const struct backup_credential_files *files, struct arena *arena,
                               Conclave__Backup__Credentials **ret, struct err *err);
/* Returns the value of a variable, or NULL. `credentials` may be NULL. */
const char *backup_credential(const Conclave__Backup__Credentials *credentials, const char *name);

/* Writes and returns "cluster" for a NULL role, and otherwise "roles/NAME", where NAME has no slash. */
const char *backup_repository_name(const char *role, char ret[BACKUP_REPOSITORY_NAME_BYTES]);
/* The same for a generation of the recovery key, which may be NULL: "roles/GENERATION._cluster" or
 * "roles/GENERATION.NAME". The bucket policies and REST servers that permit the other names also permit these. */
const char *backup_generation_name(const char *generation, const char *role, char ret[BACKUP_REPOSITORY_NAME_BYTES]);

#endif
