/* SPDX-License-Identifier: Apache-2.0
 * The directory agent/shim is the shim's program. It is linked statically and runs once for each container, so it uses
 * only agent/common and a few files of base.
 *
 * The shim is one small process for one container, in a session of its own, and outlives its agent. It owns the
 * container's control group, makes the start marker just before the command is exec'd, waits, and leaves an exit record
 * on disk.
 *
 * Where the host permits it, the shim is the init of a PID namespace of its own (spawn.h). Then everything that the
 * task starts is below it, and the kernel ends all of that when the shim ends for any reason.
 *
 * The shim must be started inside its directory D. `--dir D` only lets others recognise the process (strays.h).
 * The agent makes D (container_dir.h), which holds:
 *   lock     held (fcntl) as long as the shim lives; who holds it is the shim, so its process id needs no file
 *   spec     what to run (spec.h); a directory without it was taken back, and nothing is started
 *   started  made by the shim with O_EXCL before the command may exec: "PID MONOTONIC_MS", the inodes of stdout
 *            and stderr, its capabilities, and the ticks of user and system time that its children have used. After
 *            a preparation the shim replaces it, so that it has these times as of the command's start
 *   up       made when the command was exec'd; empty
 *   exit     the exit record (spec.h), renamed into place when nothing of the task runs any more; for a shim that was
 *            killed, its agent writes it
 *   switchboard, nested/   made by the shim, for looking inside (switchboard.h, nested.h)
 *   tasks/   with the sandbox that the spec names: the command's working directory, with its stdout and stderr
 *
 * Two guards make a second start impossible: the lock (a second shim at the same time exits), and the marker (a later
 * shim finds it and exits). The marker is not fsynced: it survives the end of agent and shim without that. After a
 * reboot the agent's journal, which was synced before the shim was spawned, says that this launch may have started.
 * Only the agent lifts the second guard, by renaming the marker for a local restart (lifecycle/restart_files.h).
 *
 * Orders are signals, which need no connection and so survive the agent:
 *   SIGTERM  pass the task's stop signal, usually SIGTERM, to its first process (stop.h) or to all of them
 *   SIGUSR1  pass SIGKILL to every process of the task
 *   SIGUSR2  run the task's health check once (check.h)
 *   SIGURG   the same for TaskInfo.check
 * An init obeys only senders outside of its namespace, because the task itself can send these signals too. File
 * descriptor 3, if open, gets "up\n" when the command was exec'd, and is closed then. */
#ifndef CONCLAVE_AGENT_SHIM_SHIM_H
#define CONCLAVE_AGENT_SHIM_SHIM_H

#define SHIM_FD_NOTICE  3
#define SHIM_FD_TMP     4 /* the host's /tmp and /var/tmp, where the task has its own: URIs are fetched from there */
#define SHIM_FD_VAR_TMP 5
#define SHIM_FD_NETWORK 9  /* the host's network, if the shim was started in that of a task group */
#define SHIM_FD_SECRETS 11 /* below; only of a task that has secrets */
#define SHIM_TERMINATE  SIGTERM
#define SHIM_FORCE      SIGUSR1
#define SHIM_CHECK      SIGUSR2
#define SHIM_INFO_CHECK SIGURG

/* SHIM_FD_SECRETS is a sealed file in memory, so that no value is in `spec` or `order`. It has a length u32, so many
 * bytes of NAME=VALUE with a NUL after each, and then a conclave.secrets.Parcel for the preparer. */
#define SHIM_SECRETS_HEAD 4

/* What a shim can do beyond those of the first release, which name no capabilities. A shim outlives upgrades. */
#define SHIM_LOCKS_VOLUMES 1u
#define SHIM_CAPABILITIES  SHIM_LOCKS_VOLUMES

enum shim_status {
    SHIM_DONE = 0,    /* an exit record was written */
    SHIM_FAILED = 1,  /* not even that could be done */
    SHIM_NOT_MINE = 3 /* another shim has it, it was started before, or the directory was taken back */
};

/* See agent.h; the shim's own small program (program.c) has nothing but this. */
int shim_main(int argc, char **argv);

#endif
