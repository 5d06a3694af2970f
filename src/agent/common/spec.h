/* SPDX-License-Identifier: Apache-2.0
 * The directory agent/common has what several of the agent's programs link: the agent itself, the shim, the preparer,
 * the fetcher and the copier. That is the files through which they talk (this header, preparer.h, sealed.h), control
 * groups, and helpers for processes and directory trees.
 *
 * The spec says what a shim shall run, and the exit record says how it ended.
 * Both are sealed files (sealed.h) of text, so that the shim needs no Mesos message, no allocation per field and no
 * library.
 *
 *   The spec's body is "key=value" NUL "key=value" NUL ...
 *   The exit record's body is "KIND CODE OOM TIME TEXT" NUL. It may go on with "stopped" NUL, with "lapsed" NUL,
 *   and then with "ran MS PEAK_BYTES UNPROMPTED" NUL.
 *
 * Neither file needs to survive a reboot, but an exit record that does is used. A torn one is refused, never guessed.
 * Pure. */
#ifndef CONCLAVE_AGENT_COMMON_SPEC_H
#define CONCLAVE_AGENT_COMMON_SPEC_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "agent/common/cpu_mask.h"
#include "base/buf.h"
#include "base/err.h"

#define SPEC_MAGIC       0x53534e43u /* "CNSS" */
#define EXIT_MAGIC       0x58534e43u /* "CNSX" */
#define SPEC_BYTES_MAX   (1u << 20)
#define SPEC_STRINGS_MAX 2048 /* arguments, and environment variables, and groups */
#define SPEC_RLIMITS     16
#define SPEC_CGROUPS_MAX 4

#define SPEC_TOOL_COPY      "copy"
#define SPEC_TOOL_PROCESSES "processes"

/* As the last variable of a nested command in an image, this lets its background processes outlive it. It is not an
 * option, because an older shim must still run the command. */
#define SPEC_KEEP_CHILDREN "CONCLAVE_KEEP_CHILDREN=1"

enum spec_runtime { RUNTIME_NONE, RUNTIME_CRUN, RUNTIME_RUNC };

struct spec_rlimit {
    const char *name; /* NULL: not set */
    uint64_t soft, hard;
};

struct spec_command {
    const char *file;                       /* what to exec, looked up in the task's PATH when it has no '/' */
    const char *args[SPEC_STRINGS_MAX + 1]; /* the whole argv, NULL-terminated */
    size_t arg_n;
    const char *env[SPEC_STRINGS_MAX + 1];
    size_t env_n;
};

struct spec { /* strings are borrowed from the decoded buffer, or from the caller for encoding */
    struct spec_command command;
    struct spec_command check;      /* of the task's health; its `env` comes on top of the task's; no `file`: none */
    uint64_t check_timeout_ms;      /* 0: it may take any time */
    struct spec_command info_check; /* the same two for TaskInfo.check */
    uint64_t info_check_timeout_ms;
    const char *sandbox;       /* absolute path of the directory that gets stdout, stderr and the URIs */
    const char *working_dir;   /* of the command and its check; NULL: the sandbox */
    int stop_signal;           /* asks the task to end; 0: SIGTERM */
    bool brief;                /* a plain command of a batch, whose start may be told SPEC_BRIEF_MS late */
    bool leased;               /* it runs only until the time in its lease file (lease_file.h) */
    bool prepare;              /* the preparer runs before the command (preparer.h) */
    enum spec_runtime runtime; /* the commands are this runtime's, which applies user and working directory */
    bool terminal;             /* stdin, stdout and stderr are a terminal */
    uint16_t rows, columns;
    bool stdin_open;       /* LABEL_STDIN_OPEN */
    bool attached;         /* it runs only while its client is there: LABEL_ATTACHED */
    uint16_t connect_port; /* of a nested container: it has no command, but is a TCP connection to this port */
    /* Options of a nested container (wire/nested_call.h). Older shims reject their keys. */
    const char *exec_user, *exec_dir;
    const char *tool; /* runs instead of a program of the image, and gets the command's arguments */
    bool detached;    /* it has no input, and its output is discarded */
    bool own_network;
    const char *hostname; /* NULL: the host's */
    bool no_new_privs;
    uint64_t caps_dropped, caps_granted;      /* from the bounding set; to a user other than root */
    struct spec_rlimit rlimits[SPEC_RLIMITS]; /* indexed by RLIMIT_* */
    bool switch_user;                         /* set uid, gid and groups */
    uint32_t uid, gid;
    uint32_t groups[64];
    size_t group_n;
    unsigned cgroup_version;               /* 0: none, 1, 2 */
    const char *cgroups[SPEC_CGROUPS_MAX]; /* "controller:directory" for each; on v2 ":directory" comes first */
    size_t cgroup_n;
    unsigned spare;        /* cgroup_spares.h; 0: the groups are new, and are removed */
    uint64_t mem_bytes;    /* 0: no limit */
    uint64_t cpu_shares;   /* 1024 a cpu; 0: leave */
    uint64_t cpu_milli;    /* the quota; 0: none */
    uint64_t pids;         /* 0: no limit */
    uint64_t output_bytes; /* what stdout and stderr keep each; 0: all */
    /* The second release refuses a spec with an unknown key. So each of these is a file beside the spec, with
     * one number, which exists only if that is not 0. */
    int reserved_mb;        /* SPEC_RESERVED; 0: the task cannot exceed its reservation */
    bool stop_scope_turned; /* SPEC_STOP_SCOPE: all processes of an image get the signal, or a plain command's first */
    int syscall_limits;     /* SPEC_SYSCALLS: bits of base/syscall_limits.h */
    int oom_adjustment;     /* not stored: the shim works it out for the processes that it starts */

    struct cpu_mask cpu_mask; /* from the file SPEC_CPU_MASK; empty: the task is not bound to CPUs */
};

#define SPEC_BRIEF_MS   900
#define SPEC_RESERVED   "reserved-mb"
#define SPEC_STOP_SCOPE "stop-scope-turned"
#define SPEC_SYSCALLS   "syscall-limits"
#define SPEC_CPU_MASK   "cpu-mask"
#define SPEC_UNSTARTED  "unstarted" /* an empty file that becomes the start marker, if it is there */

/* Appends the file's bytes. Returns ERR_LIMIT if they are too many. */
int spec_encode(const struct spec *spec, struct buf *ret, struct err *err);
/* `data` is changed and must outlive *ret, which must be all zero (the shim's untouched pages cost nothing).
 * ERR_CORRUPT, ERR_INCOMPATIBLE (a key this shim does not know), ERR_LIMIT. */
int spec_decode(char *data, size_t len, struct spec *ret, struct err *err);

enum workload_exit {
    EXIT_STATUS = 1, /* code: exit status */
    EXIT_SIGNAL,     /* code: signal number */
    EXIT_NOT_RUN,    /* never exec'd; text says why; code: errno if the host is to blame, 0: the task */
    EXIT_SHIM_LOST,  /* the shim was killed, and its agent wrote this; text says what is known */
    EXIT_LATE        /* of a health check alone: it took too long, and was killed */
};

#define EXIT_TEXT_MAX 512

/* How the command ended. The shim writes it to a file, and it is handed on whole. */
struct exit_record {
    enum workload_exit kind;
    int code;
    bool oom;        /* a process of the task was killed for more memory than the task may count on */
    bool stopped;    /* the shim was told to stop the task before that had ended */
    bool lapsed;     /* the shim killed the task, or did not start it, because its lease had ended */
    uint64_t at_ms;  /* the host's monotonic clock */
    bool measured;   /* The next three are known. Released shims do not tell them. */
    bool unprompted; /* the command had ended before the shim passed any signal to it */
    uint64_t run_ms, peak_bytes;
    char text[EXIT_TEXT_MAX];
};

/* The file of the exit record. Returns the number of bytes written to `ret`. */
#define EXIT_RECORD_MAX 1024
size_t exit_record_encode(const struct exit_record *record, uint8_t ret[EXIT_RECORD_MAX]);
int exit_record_decode(char *data, size_t len, struct exit_record *ret, struct err *err);

#endif
