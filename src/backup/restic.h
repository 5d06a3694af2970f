/* SPDX-License-Identifier: Apache-2.0
 * Runs restic commands on the repository of one request.
 *
 * restic gets a clean environment, which carries the password and the credential variables. Key files are in memory, so
 * no secret appears in a command line or on disk. */
#ifndef CONCLAVE_BACKUP_RESTIC_H
#define CONCLAVE_BACKUP_RESTIC_H

#include <stdbool.h>

#include "backup/diagnosis.h"
#include "backup/monitor.h"
#include "backup/restic_output.h"
#include "backup/scratch.h"
#include "backup/target.h"

#define RESTIC_WORDS(...) ((const char *const[]){__VA_ARGS__, NULL})

struct restic {
    /* Set by the caller before restic_open. */
    const Conclave__Backup__Request *request;
    const struct backup_monitor *monitor; /* may be NULL */
    struct arena *arena;

    /* Read-only. */
    struct backup_url url;
    struct restic_version version;
    struct scratch scratch;
    const char *ssh_options;           /* for ssh and sftp, separated by spaces; NULL for other backends */
    const char *ca_path;               /* may be NULL */
    Conclave__Backup__Failure failure; /* of the last function that failed */
    struct err err;
    bool lost_packs;  /* the last command has named a missing or truncated pack file */
    char detail[256]; /* restic's own message for that failure, or "" */

    /* Private. */
    const char *backend_option;
    const char *rest_password; /* escaped for a URL */
    const char *location;      /* the target's URL with any login */
    int memory_fds[3];
    size_t memory_fd_count;
    int ssh_log_fd;      /* one of them, or -1 */
    uint64_t bytes_read; /* by the commands that have finished */
};

struct restic_command {
    const char *const *words; /* the subcommand and its options, NULL-terminated */
    char *const *operands;
    size_t operand_count;
    const char *directory; /* the working directory; NULL: the scratch directory */
    struct buf *output;    /* NULL discards it */
    const char *stop_at;   /* a progress message in `output` at which a read-only command has done enough; or NULL */
    bool restores;         /* it writes untrusted files into `directory` */
    bool skips_damaged;    /* a damaged snapshot that restic skips is not an error */
    bool without_key;      /* address the cluster repository, with a password that cannot open it */
};

/* Validates the target and restic's version. Call restic_close even if this fails. */
int restic_open(struct restic *r);
void restic_close(struct restic *r);
int restic_run(struct restic *r, const struct restic_command *command);

/* Records a failure, and returns its negative error code. */
int restic_fail(struct restic *r, Conclave__Backup__Failure failure, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
/* Formats a string in the arena. If the arena is full, it returns "", and the next restic_run fails. */
char *restic_format(struct restic *r, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
const char *restic_url_escape(struct restic *r, const char *text); /* likewise */

#ifdef __clang_analyzer__ /* as in base/err.h */
#define restic_fail(...) ((void)(restic_fail)(__VA_ARGS__), ERR_IO)
#endif

#endif
