/* SPDX-License-Identifier: Apache-2.0
 * Reads the secrets of a backup target. They are never arguments, because every user of a host can read those. */
#ifndef CONCLAVE_CLI_OFFSITE_TARGET_INPUT_H
#define CONCLAVE_CLI_OFFSITE_TARGET_INPUT_H

#include "backup/target.h"
#include "base/flags.h"
#include "cli/volume/recovery_key.h"

struct target_input {
    const char *key_file;
    struct backup_credential_files files; /* for backup_credentials_collect */
};

#define TARGET_FILE_FLAG(name, path, help)                                                                             \
    { name, FLAG_STRING, &(path), 1, 0, false, "FILE", help }
#define TARGET_INPUT_FLAGS(input)                                                                                      \
    TARGET_FILE_FLAG("key-file", (input).key_file, "read the recovery key of existing backups; - is standard input"),  \
        TARGET_FILE_FLAG("ssh-key", (input).files.ssh_key, "private key for an SFTP target, without a passphrase"),    \
        TARGET_FILE_FLAG("known-hosts", (input).files.known_hosts, "host key of an SFTP target"),                      \
        TARGET_FILE_FLAG("storage-ca", (input).files.ca_certificate, "CA certificate of an S3 or REST target")

struct opened_target { /* must not be moved */
    struct backup_url url;
    char key[BACKUP_KEY_BYTES];
    char password[BACKUP_PASSWORD_BYTES];
    Conclave__Backup__Repository repository; /* the cluster repository; its credentials are in the arena */
};

/* Reads everything that this process needs to open a target without a cluster. */
int target_input_open(const struct target_input *input, const char *url, struct arena *arena, struct opened_target *ret,
                      struct err *err);

#endif
